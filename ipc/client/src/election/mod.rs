//! Leader election on replicated state.
//!
//! `office` is the state machine, which elects the first candidate and deposes a leader that has departed. The lease in
//! `replica::protocol::lease` makes a hung candidate depart.

mod office;
mod options;

pub(crate) use self::office::{Office, CANDIDACY};
pub use self::options::ElectionOptions;
pub(crate) use self::options::CAMPAIGN_PERIOD;
use crate::replica::LeaseRequest;
use crate::{Daemon, Replica, ReplicaId, Result, Stamp, Status};

/// A candidate in the election of one leader. Run one on every node. Dropping it leaves the election, and deposes the
/// candidate if it leads.
///
/// This example needs a cluster of one node, such as that of `evensong sandbox --nodes 1 -- cargo run`:
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// use evensong_client::{Daemon, Election, ElectionOptions, OnLoss};
///
/// let options = ElectionOptions::new(|_| OnLoss::Continue);
/// # let options = options.timeout(std::time::Duration::from_secs(60));
/// let mut election = Election::join(&Daemon::from_env(), "scheduler", options)?;
/// let first = election.campaign()?;
/// assert!(first.is_me);
/// election.resign()?;
/// assert_eq!(election.leader()?, None);
/// assert!(election.campaign()?.token > first.token);
/// # Ok::<(), evensong_client::Error>(())
/// ```
///
/// A program calls [`Election::campaign`] and [`Election::wait_for_change`] in a loop, as `examples/election.rs` does.
/// It leads while the latest campaign has returned a [`Leader`] with `is_me`. After an error it does not know, and must
/// not act as the leader.
///
/// An election needs candidates on more than half of the nodes, like any [`Replica`]. A deposed leader learns of that
/// only from its next campaign, so **two processes can believe that they lead**, and a shared resource must check
/// [`Leader::token`]. `docs/programming/REPLICATED-STATE.md` in evensong's documentation has the rules for that token,
/// and says how soon a leader is replaced.
#[derive(Debug)]
pub struct Election {
    replica: Replica<Office>,
    /// The status before the latest read of the leader.
    seen: Status,
}

/// The leader of an [`Election`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Leader {
    /// Its replica. A candidate gets a new incarnation when it resigns or its lease ends.
    pub id: ReplicaId,
    /// Its fencing token, which is greater than that of every earlier leader.
    pub token: Stamp,
    /// Whether it is the candidate that has asked.
    pub is_me: bool,
}

impl Leader {
    /// The holder of the office, as the candidate `me` sees it.
    pub(crate) fn new((id, token): (ReplicaId, Stamp), me: ReplicaId) -> Leader {
        Leader { id, token, is_me: id == me }
    }
}

impl Election {
    /// Joins the election with this name, in the group of the [`Replica`] with the same name. It neither waits for the
    /// other candidates nor stands for election.
    pub fn join(daemon: &Daemon, name: &str, options: ElectionOptions) -> Result<Election> {
        let replica = Replica::join_with(daemon, name, Office::default(), options.into_replica_options()?)?;
        Ok(Election { seen: replica.status(), replica })
    }

    /// Renews the lease, stands for election if there is no leader, and returns the leader. It does not wait until this
    /// candidate leads.
    ///
    /// [`Error::Unavailable`](crate::Error::Unavailable) and [`Error::UnknownOutcome`](crate::Error::UnknownOutcome)
    /// end when the cluster recovers, so repeat the call after those.
    pub fn campaign(&mut self) -> Result<Leader> {
        let leader = self.elect();
        // The wait for the other candidates must not count against this one's lease.
        self.replica.request_lease(LeaseRequest::Renew);
        leader
    }

    fn elect(&mut self) -> Result<Leader> {
        loop {
            self.replica.request_lease(LeaseRequest::Renew);
            if let Some(leader) = self.leader()? {
                return Ok(leader);
            }
            self.replica.update(CANDIDACY)?;
        }
    }

    /// Reads the leader through a majority. It neither renews the lease nor stands for election.
    pub fn leader(&mut self) -> Result<Option<Leader>> {
        self.seen = self.replica.status();
        let holder = self.replica.read(Office::holder)?;
        Ok(holder.map(|holder| Leader::new(holder, self.replica.status().id)))
    }

    /// Ends the lease, and returns once this candidate does not lead. It stands again at its next campaign.
    pub fn resign(&mut self) -> Result<()> {
        self.replica.request_lease(LeaseRequest::End);
        // The replica orders this read after the view in which its previous id has departed.
        self.replica.read(|_| ())
    }

    /// Waits until the leader may have changed since it was last read, or for at most 0.5 s. It fails only if the
    /// replica has stopped.
    pub fn wait_for_change(&self) -> Result<()> {
        // After a change and after the timeout alike, the caller reads the leader again.
        self.replica.wait_for_change(&self.seen, CAMPAIGN_PERIOD).map(drop)
    }

    /// As [`Replica::stop_waiting`].
    pub fn stop_waiting(&self) -> Result<()> {
        self.replica.stop_waiting()
    }

    /// As [`Replica::status`].
    pub fn status(&self) -> Status {
        self.replica.status()
    }

    /// As [`Replica::control`].
    #[doc(hidden)]
    pub fn control(&self) -> crate::embedding::Control {
        self.replica.control()
    }
}
