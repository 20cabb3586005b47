//! Waits, before a backup, until a directory has every update that has succeeded so far on any node.
//!
//! The directory's replica passes a barrier, and answers with its stamp (see `model::barrier`). No pause proves
//! anything here: the timeout only decides when the backup gives up, and says that it cannot know.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_proto::replica::GROUP_PREFIX;
use evensong_proto::text::printable;

use crate::replica::disk::{self, Files, Identity, Progress, SystemDirectory};
use crate::replica::model::barrier::{BarrierMessage, BARRIER_KEY};
use crate::replica::public::Stamp;
use crate::{Change, Daemon, Error, Map, Value, Watch};

const POLL: Duration = Duration::from_millis(20);

/// Why a directory is not known to be current.
pub type Doubt = String;

/// The wait of one backup.
pub struct Currency<'a> {
    directory: &'a Arc<SystemDirectory>,
    progress: &'a Progress,
    timeout: Duration,
    began: Instant,
}

impl<'a> Currency<'a> {
    pub fn new(directory: &'a Arc<SystemDirectory>, timeout: Duration, progress: &'a Progress) -> Currency<'a> {
        Currency { directory, progress, timeout, began: Instant::now() }
    }

    /// Returns a stamp that covers all those updates, once the log shows its position as committed.
    pub fn establish(&self, daemon: &Daemon) -> Result<Stamp, Doubt> {
        let identity = Identity::read(&**self.directory).map_err(|error| error.to_string())?;
        self.check_running()?;
        if identity.needs_migration() {
            return Err("the replica is of release 0.7.0, which cannot confirm a backup".to_owned());
        }
        let node = daemon.node_id().map_err(daemon_failure)?;
        if node != identity.node {
            return Err(format!("the directory belongs to node {}, and the daemon to node {node}", identity.node));
        }
        let stamp = self.ask(daemon, &identity)?;
        let files: Arc<dyn Files> = self.directory.clone();
        // The backup itself reports why a directory cannot be read.
        while disk::recorded_index(&files, &identity).unwrap_or(0) < stamp.position {
            self.check_deadline("logged the group's latest updates")?;
            std::thread::sleep(POLL);
        }
        Ok(stamp)
    }

    fn ask(&self, daemon: &Daemon, identity: &Identity) -> Result<Stamp, Doubt> {
        let ticket = RandomState::new().hash_one(identity.salt);
        let request = BarrierMessage::Request { ticket, group: printable(format!("{GROUP_PREFIX}{}", identity.group)) };
        let map = Map::configuration(daemon).map_err(daemon_failure)?;
        let mut answers = map.watch(BARRIER_KEY).map_err(daemon_failure)?;
        map.set(BARRIER_KEY, Value::Text(request.encode())).map_err(daemon_failure)?;
        let answer = self.await_answer(&mut answers, ticket);
        // Only the changes of the key count, so a value that stays does no harm.
        let _ = map.remove(BARRIER_KEY);
        answer
    }

    fn await_answer(&self, answers: &mut Watch<Change>, own: u64) -> Result<Stamp, Doubt> {
        loop {
            self.check_deadline("heard from a majority of its group")?;
            let change = answers.recv_timeout(POLL).map_err(daemon_failure)?;
            let Some(Change { new: Some(Value::Text(text)), .. }) = change else { continue };
            match BarrierMessage::decode(&text) {
                Some(BarrierMessage::Passed { ticket, stamp }) if ticket == own => return Ok(stamp),
                Some(BarrierMessage::Failed { ticket, reason }) if ticket == own => return Err(printable(reason)),
                _ => {}
            }
        }
    }

    /// Fails if it is time to stop waiting until the replica has done what is `awaited`.
    fn check_deadline(&self, awaited: &str) -> Result<(), Doubt> {
        self.progress.advance(0).map_err(|error| error.to_string())?;
        self.check_running()?;
        if self.began.elapsed() >= self.timeout {
            return Err(format!("the replica has not {awaited} within {} s", self.timeout.as_secs_f64()));
        }
        Ok(())
    }

    fn check_running(&self) -> Result<(), Doubt> {
        if !self.directory.may_be_in_use() {
            return Err("no replica runs on the directory, and its group may have gone on".to_owned());
        }
        Ok(())
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
fn daemon_failure(error: Error) -> Doubt {
    format!("the replica cannot be asked through its daemon: {error}")
}
