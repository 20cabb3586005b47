//! Lets the sentinel process determine for certain that its parent, the daemon, has exited.
//!
//! A hang-up of the daemon's socket is no proof: the kernel closes an exiting process's descriptors one by one, so the
//! daemon's clients may still be connected.

use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use nix::poll::{poll, PollFd, PollFlags, PollTimeout};
use nix::unistd::{getppid, Pid};

use crate::sys::process::pidfd;

/// The daemon's process.
#[derive(Debug)]
pub struct Parent {
    pid: Pid,
    /// The daemon's pidfd. This is `None` if the daemon was already gone, or if `pidfd_open` failed, as it does before
    /// Linux 5.3 and under a seccomp filter that refuses it.
    pidfd: Option<OwnedFd>,
}

impl Parent {
    pub fn new(pid: Pid) -> Parent {
        // If `pid` is still the parent after the pidfd was opened, no other process has reused that id.
        Parent { pid, pidfd: pidfd(pid).ok().filter(|_| getppid() == pid) }
    }

    /// A descriptor that is readable once [`Parent::has_exited`] holds. If there is none, the caller must poll.
    pub fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.pidfd.as_ref().map(AsFd::as_fd)
    }

    /// Whether all threads of the daemon have exited. By then the kernel has closed all its descriptors.
    pub fn has_exited(&self) -> bool {
        match self.fd() {
            Some(fd) => poll(&mut [PollFd::new(fd, PollFlags::POLLIN)], PollTimeout::ZERO) == Ok(1),
            // The sentinel gets a new parent as soon as the daemon's last thread begins to exit, so the threads are
            // counted too. One may remain, because the main thread stays listed in `/proc` until the daemon is reaped.
            None => getppid() != self.pid && threads(self.pid) <= 1,
        }
    }
}

fn threads(pid: Pid) -> usize {
    std::fs::read_dir(format!("/proc/{pid}/task")).map_or(0, Iterator::count)
}
