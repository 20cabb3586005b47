//! How far an operator's command on a directory has come, for another thread to show.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;

/// A part of an operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Phase {
    /// No file is being read yet. A backup waits here for the replica to confirm that it is current.
    #[default]
    Waiting,
    /// The files are read, and compared with their checksums.
    Verifying,
    /// The state is copied.
    Copying,
    /// The copy is made permanent.
    Syncing,
}

/// Lets another thread follow or cancel an operation. All clones refer to the same operation.
#[derive(Clone, Debug, Default)]
pub struct Progress(Arc<Mutex<Meter>>);

#[derive(Debug, Default)]
struct Meter {
    phase: Phase,
    /// The bytes that this phase has read, and an estimate of all that it reads.
    done: u64,
    total: u64,
    is_cancelled: bool,
}

impl Progress {
    /// The current phase, and how much of it is done, in percent.
    pub fn current(&self) -> (Phase, u64) {
        let meter = self.0.lock();
        let percent = meter.done.saturating_mul(100) / meter.total.max(1);
        (meter.phase, percent.min(100))
    }

    /// Makes the operation fail at its next read, and remove what it has written.
    pub fn cancel(&self) {
        self.0.lock().is_cancelled = true;
    }

    pub(crate) fn begin(&self, phase: Phase, total: u64) {
        let mut meter = self.0.lock();
        meter.phase = phase;
        meter.done = 0;
        meter.total = total;
    }

    pub(crate) fn advance(&self, len: usize) -> io::Result<()> {
        let mut meter = self.0.lock();
        if meter.is_cancelled {
            return Err(io::Error::other("the operation was cancelled"));
        }
        meter.done += len as u64;
        Ok(())
    }
}
