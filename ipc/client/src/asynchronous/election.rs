//! Leader election for tokio.

use crate::election::{Office, CAMPAIGN_PERIOD, CANDIDACY};
use crate::replica::LeaseRequest;
use crate::{AsyncReplica, Daemon, ElectionOptions, Leader, Result, Status};

/// An [`Election`](crate::Election) for a tokio runtime with time enabled. All its futures are cancel-safe, but a
/// cancelled campaign may still elect this candidate, until its lease ends.
#[derive(Debug)]
pub struct AsyncElection {
    replica: AsyncReplica<Office>,
    /// The status before the latest read of the leader.
    seen: Status,
}

impl AsyncElection {
    /// As [`Election::join`](crate::Election::join).
    pub async fn join(daemon: &Daemon, name: &str, options: ElectionOptions) -> Result<AsyncElection> {
        let replica = AsyncReplica::join(daemon, name, Office::default(), options.into_replica_options()?).await?;
        Ok(AsyncElection { seen: replica.status(), replica })
    }

    /// As [`Election::campaign`](crate::Election::campaign).
    pub async fn campaign(&mut self) -> Result<Leader> {
        let leader = self.elect().await;
        // The wait for the other candidates must not count against this one's lease.
        self.replica.request_lease(LeaseRequest::Renew);
        leader
    }

    async fn elect(&mut self) -> Result<Leader> {
        loop {
            self.replica.request_lease(LeaseRequest::Renew);
            if let Some(leader) = self.leader().await? {
                return Ok(leader);
            }
            self.replica.update(CANDIDACY).await?;
        }
    }

    /// As [`Election::leader`](crate::Election::leader).
    pub async fn leader(&mut self) -> Result<Option<Leader>> {
        self.seen = self.replica.status();
        let holder = self.replica.read(Office::holder).await?;
        Ok(holder.map(|holder| Leader::new(holder, self.replica.status().id)))
    }

    /// As [`Election::resign`](crate::Election::resign).
    pub async fn resign(&mut self) -> Result<()> {
        self.replica.request_lease(LeaseRequest::End);
        self.replica.read(|_| ()).await
    }

    /// As [`Election::wait_for_change`](crate::Election::wait_for_change).
    pub async fn wait_for_change(&self) -> Result<()> {
        // After a change and after the timeout alike, the caller reads the leader again.
        match tokio::time::timeout(CAMPAIGN_PERIOD, self.replica.changed(&self.seen)).await {
            Ok(changed) => changed.map(drop),
            Err(_elapsed) => Ok(()),
        }
    }

    /// As [`Election::stop_waiting`](crate::Election::stop_waiting).
    pub fn stop_waiting(&self) -> Result<()> {
        self.replica.stop_waiting()
    }

    /// As [`Election::status`](crate::Election::status).
    pub fn status(&self) -> Status {
        self.replica.status()
    }
}
