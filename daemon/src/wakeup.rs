//! How the parts of the daemon wake the event loop: other threads through a [`Wakeup`], and sockets through an epoll set
//! that is nested in the loop's.

use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollEvent, EpollTimeout};
use nix::sys::eventfd::{EfdFlags, EventFd};

use crate::failures::Operation;
use crate::log;

/// The pause between two attempts to wake the loop.
const RETRY: Duration = Duration::from_millis(100);

/// An eventfd that is readable from [`Wakeup::signal`] to [`Wakeup::reset`].
#[derive(Debug)]
pub struct Wakeup(EventFd);

impl Wakeup {
    pub fn new() -> nix::Result<Wakeup> {
        EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK).map(Wakeup)
    }

    /// Wakes the loop. Nothing else would make it look at the thread's result, so this blocks until it has succeeded.
    pub fn signal(&self) {
        while !self.try_signal() {
            std::thread::sleep(RETRY);
        }
    }

    /// Makes one attempt to wake the loop, and returns whether it succeeded.
    pub fn try_signal(&self) -> bool {
        log::ok_or_report(Operation::Wake, self.0.write(1)).is_some()
    }

    /// Ends the readiness, if there is any.
    pub fn reset(&self) {
        if let Some(error) = self.0.read().err().filter(|error| *error != Errno::EAGAIN) {
            log::report_failure(Operation::Poll, error);
        }
    }
}

impl AsFd for Wakeup {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// Fills `events` with those of a nested epoll set, without waiting. A failure loses none, because the set stays ready.
#[inline]
pub fn ready<'a>(epoll: &Epoll, events: &'a mut [EpollEvent]) -> &'a [EpollEvent] {
    let count = match epoll.wait(events, EpollTimeout::ZERO) {
        Err(Errno::EINTR) => 0,
        result => log::ok_or_report(Operation::Poll, result).unwrap_or(0),
    };
    &events[..count]
}
