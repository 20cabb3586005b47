//! Leader election with a fencing token. Run it on every node: each prints the leader, whenever that changes.
//!
//! A leader that crashes is replaced within 0.5 s, and one that hangs within 13 s. A leader that hangs or is cut off
//! learns of its successor late, so two processes can believe that they lead. The one that was elected later has the
//! greater token. A leader passes its token with each request to a shared resource, and the resource refuses any token
//! below the greatest that it has seen.

use evensong_client::{Daemon, Election, ElectionOptions, Error, OnLoss};

fn run() -> Result<(), Error> {
    // After a loss, the candidates simply elect again. If none of them remembers the last token, the next one is
    // derived from the system clock, so it is greater only if the clocks are synchronized.
    let options = ElectionOptions::new(|loss| {
        eprintln!("note: {loss}");
        OnLoss::Continue
    });
    let mut election = Election::join(&Daemon::from_env(), "election", options)?;
    let mut shown = String::new();
    loop {
        // Each campaign renews the lease. A leader does its work in this loop, so that it is replaced if that hangs.
        let line = match election.campaign() {
            Ok(leader) if leader.is_me => format!("I lead with token {}", leader.token),
            Ok(leader) => format!("{} leads with token {}", leader.id, leader.token),
            Err(error @ (Error::Unavailable(_) | Error::UnknownOutcome)) => format!("no leader: {error}"),
            Err(error) => return Err(error),
        };
        if line != shown {
            println!("{line}");
            shown = line;
        }
        election.wait_for_change()?;
    }
}

fn main() {
    if let Err(error) = run() {
        eprintln!("election: {error}");
        std::process::exit(1);
    }
}
