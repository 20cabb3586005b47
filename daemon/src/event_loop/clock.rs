//! The core's clock. It includes suspend, because the other members count that time against this node's lease.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use evensong_core::time::Instant as CoreInstant;
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};

use crate::ipc::Now;
use crate::sys::clock::boot_time;

/// `CLOCK_BOOTTIME` since the loop's start.
///
/// An epoll timeout excludes suspend, and a boot time timer would cost a system call for each sleep. The descriptor
/// therefore becomes readable when the host resumes, and the loop plans its sleep again.
#[derive(Debug)]
pub struct Clock {
    epoch: Duration,
    /// Never expires. The kernel cancels it when real time jumps against monotonic time, as it does on resume.
    resume: TimerFd,
}

impl Clock {
    pub fn new() -> io::Result<Clock> {
        let resume = TimerFd::new(ClockId::CLOCK_REALTIME, TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK)?;
        let how = TimerSetTimeFlags::TFD_TIMER_ABSTIME | TimerSetTimeFlags::TFD_TIMER_CANCEL_ON_SET;
        resume.set(Expiration::OneShot(TimeSpec::new(libc::time_t::MAX, 0)), how)?;
        Ok(Clock { epoch: boot_time(), resume })
    }

    #[inline]
    pub fn now(&self) -> Now {
        Now { system: Instant::now(), core: CoreInstant((boot_time() - self.epoch).as_nanos() as u64) }
    }

    /// The boot time at `now`.
    #[inline]
    pub fn boot_time(&self, now: Now) -> Duration {
        self.epoch + Duration::from_nanos(now.core.0)
    }

    /// Resets the descriptor.
    pub fn acknowledge(&self) {
        // The read fails with ECANCELED, and the timer stays armed.
        let _cancelled = self.resume.wait();
    }
}

impl AsFd for Clock {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.resume.as_fd()
    }
}
