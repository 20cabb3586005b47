//! The deadlines of SA Forum timers on one system clock, with a timerfd that is readable while one of them is due.

use std::collections::BTreeSet;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};

use evensong_proto::Status;

use crate::arguments::ensure;
use crate::Result;

const SECOND: i64 = 1_000_000_000;
const ZERO: libc::timespec = libc::timespec { tv_sec: 0, tv_nsec: 0 };

pub struct Clock {
    id: libc::clockid_t,
    fd: OwnedFd,
    /// Pairs of a deadline in nanoseconds and a timer id.
    deadlines: BTreeSet<(i64, u64)>,
}

/// Creates the selection object, the SA Forum's term for the descriptor that a client polls. It is an epoll descriptor
/// to which each `Clock` adds its timerfd, so it is readable while any deadline is due.
pub fn selection_object() -> Result<OwnedFd> {
    // SAFETY: the call returns a new descriptor or -1.
    unsafe { own(libc::epoll_create1(libc::EPOLL_CLOEXEC)) }
}

unsafe fn own(fd: RawFd) -> Result<OwnedFd> {
    ensure(fd >= 0, Status::NoResources)?;
    // SAFETY: the caller has just created it.
    Ok(unsafe { OwnedFd::from_raw_fd(fd) })
}

impl Clock {
    pub fn new(id: libc::clockid_t, selection_object: &OwnedFd) -> Result<Clock> {
        // SAFETY: the call returns a new descriptor or -1.
        let fd = unsafe { own(libc::timerfd_create(id, libc::TFD_CLOEXEC)) }?;
        let mut event = libc::epoll_event { events: libc::EPOLLIN as u32, u64: 0 };
        // SAFETY: two open descriptors, and an event on our stack.
        let added = unsafe {
            libc::epoll_ctl(selection_object.as_raw_fd(), libc::EPOLL_CTL_ADD, fd.as_raw_fd(), &raw mut event)
        };
        ensure(added == 0, Status::NoResources)?;
        Ok(Clock { id, fd, deadlines: BTreeSet::new() })
    }

    pub fn now(&self) -> i64 {
        self.query(libc::clock_gettime)
    }

    pub fn resolution(&self) -> i64 {
        self.query(libc::clock_getres)
    }

    #[allow(clippy::useless_conversion, reason = "the fields have 32 bits on some targets")]
    fn query(&self, function: unsafe extern "C" fn(libc::clockid_t, *mut libc::timespec) -> libc::c_int) -> i64 {
        let mut time = ZERO;
        // SAFETY: a valid clock, and a timespec on our stack.
        unsafe { function(self.id, &raw mut time) };
        i64::from(time.tv_sec) * SECOND + i64::from(time.tv_nsec)
    }

    pub fn first(&self) -> Option<(i64, u64)> {
        self.deadlines.first().copied()
    }

    pub fn insert(&mut self, deadline: i64, timer: u64) {
        self.deadlines.insert((deadline, timer));
        self.arm();
    }

    pub fn remove(&mut self, deadline: i64, timer: u64) {
        self.deadlines.remove(&(deadline, timer));
        self.arm();
    }

    /// Sets the timerfd to the first deadline, which also clears an earlier expiration.
    pub fn arm(&self) {
        // A time of zero disarms the timerfd, so a real deadline must be at least 1.
        let time = self.first().map_or(0, |(deadline, _)| deadline.max(1));
        let tv_sec = libc::time_t::try_from(time / SECOND).unwrap_or(libc::time_t::MAX);
        let setting =
            libc::itimerspec { it_interval: ZERO, it_value: libc::timespec { tv_sec, tv_nsec: (time % SECOND) as _ } };
        // SAFETY: our timerfd and a valid setting, so the call cannot fail.
        unsafe {
            libc::timerfd_settime(
                self.fd.as_raw_fd(),
                libc::TFD_TIMER_ABSTIME,
                &raw const setting,
                std::ptr::null_mut(),
            )
        };
    }
}
