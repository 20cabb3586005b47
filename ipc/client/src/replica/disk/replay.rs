//! Brings the application's state to where its directory has left off: loads the snapshot, and applies the committed
//! entries after it.

use std::io;

use super::batch::Chain;
use super::segments::Segment;
use super::Home;
use crate::replica::model::current::Current;
use crate::replica::model::log::Log;
use crate::replica::model::work::{Recovered, Root, Standing};
use crate::replica::public::{SnapshotReader, StateMachine, Version};
use crate::{Error, Result};

/// What a verified directory has.
pub struct Contents {
    pub(super) home: Home,
    pub(super) standing: Standing,
    pub(super) stored: Option<Stored>,
}

/// A state on disk.
pub struct Stored {
    pub snapshot: SnapshotReader,
    pub version: Version,
    /// The segments with the entries after the snapshot.
    pub segments: Vec<Segment>,
}

impl Contents {
    pub fn home(&self) -> &Home {
        &self.home
    }

    pub fn replay<S: StateMachine>(self, current: &mut Current<S>) -> Result<Recovered> {
        let Contents { home, standing, stored } = self;
        let mut recovered = Recovered { limits: home.limits, standing, state: None, logged: 0 };
        let Some(stored) = stored else { return Ok(recovered) };
        let index = stored.version.position.index;
        let root = Root { file: recovered.standing.snapshot, index, size: stored.snapshot.size() };
        let replayed = current.call(|current| replay_stored(&home, stored, current, &mut recovered.logged))?;
        let log = replayed.map_err(|error| Error::Storage(error.to_string()))?;
        recovered.state = Some((root, log));
        Ok(recovered)
    }
}

fn replay_stored<S: StateMachine>(
    home: &Home,
    mut stored: Stored,
    current: &mut Current<S>,
    logged: &mut u64,
) -> io::Result<Log> {
    if let Err(error) = current.load_from(&mut stored.snapshot) {
        return Err(io::Error::other(format!("the state cannot load its snapshot: {error}")));
    }
    current.on_restore(&stored.version);

    let mismatch = || io::Error::other("the log does not continue its snapshot");
    let index = stored.version.position.index;
    let mut chain = Chain::new(stored.version);
    for segment in &stored.segments {
        let bytes = segment.read(home)?;
        let batches = segment.batches(home, &bytes);
        if batches.iter().map(|batch| batch.bytes.len() as u64).sum::<u64>() != segment.size {
            return Err(io::Error::other(format!("{} has changed since it was verified", segment.name())));
        }
        // Only the first segment has batches that reach back to the snapshot, and the last of them replaces the others.
        let first = batches.iter().rposition(|batch| batch.reaches_back_to(index)).unwrap_or(0);
        for batch in &batches[first..] {
            let log = chain.follow(batch).ok_or_else(mismatch)?;
            while let Some(entry) = log.pop_until(batch.applied) {
                current.apply(&entry, log.start());
            }
            current.version.clone_from(log.start());
            *logged += batch.bytes.len() as u64;
        }
    }
    chain.into_log().ok_or_else(mismatch)
}
