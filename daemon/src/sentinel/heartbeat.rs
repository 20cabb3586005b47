//! The time of the event loop's last iteration, in memory shared with the sentinel process. The sentinel detects a
//! stalled daemon by the age of that time.

use std::fs::File;
use std::io;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::time::Duration;

use nix::sys::memfd::{memfd_create, MFdFlags};

use crate::sys::clock::time_since_boot;
use crate::sys::mapping::Mapping;

/// Offset of the flag for a clean shutdown. The time is at offset 0.
const CLEAN_EXIT: u32 = 4;
const SIZE: u32 = 8;

/// The time of the last beat, in wrapping milliseconds since boot. Unlike a counter, a time lets the sentinel sleep
/// until the earliest moment at which the daemon could count as stalled.
#[derive(Debug)]
pub struct Heartbeat(Mapping);

impl Heartbeat {
    /// Creates a heartbeat, and the file through which the sentinel maps it.
    pub fn create() -> io::Result<(Heartbeat, File)> {
        let file = File::from(memfd_create(c"heartbeat", MFdFlags::MFD_CLOEXEC)?);
        file.set_len(SIZE.into())?;
        let heartbeat = Heartbeat::open(&file)?;
        heartbeat.beat(time_since_boot());
        Ok((heartbeat, file))
    }

    pub fn open(file: &File) -> io::Result<Heartbeat> {
        Mapping::new(file, SIZE).map(Heartbeat)
    }

    #[inline]
    pub fn beat(&self, now: Duration) {
        self.0.word(0).store(wrapped(now), Release);
    }

    /// Marks a clean shutdown, so that the sentinel does not record a crash.
    pub fn mark_clean_exit(&self) {
        self.0.word(CLEAN_EXIT).store(1, Release);
    }

    pub fn is_clean_exit(&self) -> bool {
        self.0.word(CLEAN_EXIT).load(Acquire) != 0
    }

    /// The time since the last beat.
    pub fn age(&self) -> Duration {
        // The beat is read before the clock, so that it is never later than the clock's value.
        let last = self.0.word(0).load(Acquire);
        Duration::from_millis(wrapped(time_since_boot()).wrapping_sub(last).into())
    }
}

#[inline]
fn wrapped(time: Duration) -> u32 {
    (time.as_secs() as u32).wrapping_mul(1000).wrapping_add(time.subsec_millis())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_age_is_shared_and_survives_the_wrap() {
        let (daemon, file) = Heartbeat::create().expect("shared memory");
        let (sentinel, hour) = (Heartbeat::open(&file).expect("a mapping"), Duration::from_secs(3600));
        assert!(sentinel.age() < hour);
        // The stored time wraps at 2^32 ms, so this beat is equivalent to one an hour ago.
        daemon.beat(time_since_boot() + Duration::from_millis(1 << 32) - hour);
        assert!((hour..2 * hour).contains(&sentinel.age()));
    }
}
