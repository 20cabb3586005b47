//! The clock of the protocol core. It keeps counting while the host is suspended, because the other members' timeouts
//! for this node keep running during that time.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use evensong_core::time::Instant as CoreInstant;
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};

use crate::failures::Operation;
use crate::ipc::Now;
use crate::log;
use crate::sys::clock::time_since_boot;

/// `CLOCK_BOOTTIME` since the loop's start. That clock keeps counting while the host is suspended, as the other
/// members' timeouts for this node do.
///
/// An epoll timeout stops running while the host is suspended. A `CLOCK_BOOTTIME` timer would keep running, but cost a
/// system call each time that the loop sleeps. Instead, this clock has a descriptor that becomes readable when the host
/// resumes, so that the loop recomputes its timeout.
#[derive(Debug)]
pub struct Clock {
    epoch: Duration,
    /// Never expires. The kernel cancels it when the wall clock jumps relative to monotonic time, as it does on resume.
    resume: TimerFd,
}

impl Clock {
    pub fn new() -> io::Result<Clock> {
        let resume = TimerFd::new(ClockId::CLOCK_REALTIME, TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK)?;
        let how = TimerSetTimeFlags::TFD_TIMER_ABSTIME | TimerSetTimeFlags::TFD_TIMER_CANCEL_ON_SET;
        resume.set(Expiration::OneShot(TimeSpec::new(libc::time_t::MAX, 0)), how)?;
        Ok(Clock { epoch: time_since_boot(), resume })
    }

    #[inline]
    pub fn now(&self) -> Now {
        Now { system: Instant::now(), core: CoreInstant((time_since_boot() - self.epoch).as_nanos() as u64) }
    }

    /// The value of `CLOCK_BOOTTIME` at `now`.
    #[inline]
    pub fn time_since_boot(&self, now: Now) -> Duration {
        self.epoch + Duration::from_nanos(now.core.0)
    }

    /// Clears the readiness of the descriptor after a resume.
    pub fn acknowledge(&self) {
        // The read fails with ECANCELED, which `wait` takes for success, and the timer stays armed.
        log::ok_or_report(Operation::Poll, self.resume.wait());
    }
}

impl AsFd for Clock {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.resume.as_fd()
    }
}
