//! The descriptor that a program polls for a handle's events.
//!
//! It is one end of a socket pair, and each byte from the other end is a wake-up. Unlike an eventfd, a socket also
//! raises `SIGIO`. So every way of waiting that works with libcpg works here too.

use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::net::UnixStream;

use nix::sys::socket::{recv, send, MsgFlags};

/// The most wake-ups between two dispatch calls. Further events share these, which spares a system call for each.
const WAKEUPS_MAX: usize = 8;

pub struct Descriptor {
    /// This end comes first, so that it is closed first. Closing the other one would raise a last `SIGIO`.
    polled: UnixStream,
    writer: UnixStream,
    /// The bytes in the socket.
    wakeups: usize,
}

impl Descriptor {
    pub fn new() -> io::Result<Descriptor> {
        let (polled, writer) = UnixStream::pair()?;
        polled.set_nonblocking(true)?;
        Ok(Descriptor { polled, writer, wakeups: 0 })
    }

    pub fn fd(&self) -> RawFd {
        self.polled.as_raw_fd()
    }

    pub fn is_readable(&self) -> bool {
        self.wakeups > 0
    }

    /// Makes the descriptor readable, and wakes an edge-triggered waiter even if it was readable already.
    pub fn wake(&mut self) {
        if self.wakeups >= WAKEUPS_MAX {
            return;
        }
        // The call fails if the program has closed the descriptor, or if the kernel has no memory. The next change of
        // the queue then tries again, and dispatch does not depend on it.
        if send(self.writer.as_raw_fd(), &[0], MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL).is_ok() {
            self.wakeups += 1;
        }
    }

    /// Replaces the earlier wake-ups with a new one. The descriptor stays readable meanwhile.
    pub fn renew(&mut self) {
        self.discard_down_to(1);
        self.wake();
    }

    pub fn clear(&mut self) {
        self.discard_down_to(0);
    }

    fn discard_down_to(&mut self, kept: usize) {
        if self.wakeups <= kept {
            return;
        }
        let mut bytes = [0; WAKEUPS_MAX];
        // The call fails only if the program has read or closed the descriptor, and the bytes are then gone too.
        let _ = recv(self.fd(), &mut bytes[..self.wakeups - kept], MsgFlags::MSG_DONTWAIT);
        self.wakeups = kept;
    }
}
