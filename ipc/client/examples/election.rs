//! Leader election with a fencing token. Run it on every node: each prints the leader, whenever that changes.
//!
//! A leader that is cut off learns of that only after a timeout, so two processes can believe that they lead. The one
//! that was elected later has the greater token. A leader passes its token with each request to a shared resource, and
//! the resource refuses any token below the greatest that it has seen.

use std::io;
use std::time::Duration;

use evensong_client::{Daemon, Error, OnLoss, Replica, ReplicaId, ReplicaOptions, Stamp, StateMachine, Update};

/// The leader and its token.
#[derive(Default)]
struct Election(Option<(ReplicaId, Stamp)>);

impl StateMachine for Election {
    type Output = ();

    // Every update is a candidacy. The first in the order wins, and its place in the order is its token.
    fn execute(&mut self, update: Update<'_>) {
        self.0.get_or_insert((update.sender, update.stamp));
    }

    // A leader that has departed is deposed. So is one that was elected before the replicas may have lost updates
    // (`history` has grown since), because its token may be outdated.
    fn set_members(&mut self, members: &[ReplicaId], stamp: Stamp) {
        self.0.take_if(|(leader, token)| !members.contains(leader) || token.history != stamp.history);
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        let fields = |(id, token): (ReplicaId, Stamp)| {
            [id.node.into(), id.pid.into(), id.incarnation, token.history, token.position]
        };
        Ok(self.0.into_iter().flat_map(fields).flat_map(u64::to_le_bytes).collect())
    }

    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()> {
        let fields = Vec::from_iter(snapshot.as_chunks().0.iter().copied().map(u64::from_le_bytes));
        self.0 = match fields[..] {
            [] => None,
            [node, pid, incarnation, history, position] => {
                Some((ReplicaId { node: node as u32, pid: pid as u32, incarnation }, Stamp { history, position }))
            }
            _ => return Err(io::Error::other("not a snapshot of an election")),
        };
        Ok(())
    }
}

/// Reads the leader through a majority, and stands for election if there is no leader.
fn leader(election: &Replica<Election>) -> Result<(ReplicaId, Stamp), Error> {
    loop {
        match election.read(|election| election.0)? {
            Some(leader) => return Ok(leader),
            None => election.update(b"candidacy")?,
        }
    }
}

fn run() -> Result<(), Error> {
    // If the state is lost, the replicas simply elect again, with a greater token. If all replicas have stopped, the
    // next token is derived from the system clock, so it is greater only if the clocks are synchronized.
    let options = ReplicaOptions::new(|_| OnLoss::Continue).timeout(Duration::from_secs(2));
    let election = Replica::join_with(&Daemon::from_env(), "election", Election::default(), options)?;
    let mut shown = String::new();
    loop {
        let status = election.status();
        let line = match leader(&election) {
            Ok((leader, token)) if leader == status.id => format!("I lead with token {token}"),
            Ok((leader, token)) => format!("{leader} leads with token {token}"),
            Err(error @ (Error::Unavailable(_) | Error::UnknownOutcome)) => format!("no leader: {error}"),
            Err(error) => return Err(error),
        };
        if line != shown {
            println!("{line}");
            shown = line;
        }
        // Read again after a second even without a change, so that a leader notices if its daemon is frozen.
        election.wait_for_change(&status, Duration::from_secs(1))?;
    }
}

fn main() {
    if let Err(error) = run() {
        eprintln!("election: {error}");
        std::process::exit(1);
    }
}
