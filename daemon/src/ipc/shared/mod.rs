//! Helpers that the openais and libqb protocols share. The clients of those protocols control the shared memory and its
//! files: they can choose the files' names, overwrite them and truncate them. So the daemon checks every access.

mod event_socket;
mod file;
mod semaphore;
mod zero_copy;

use std::io;
use std::os::fd::AsRawFd;

use evensong_shm::Body;
pub use event_socket::EventSocket;
pub use file::ClientFile;
use nix::sys::epoll::{Epoll, EpollEvent, EpollFlags};
use nix::sys::socket::{self, MsgFlags};
pub use semaphore::Semaphore;
pub use zero_copy::ZeroCopyBuffers;

use super::connection::Buffer;
use super::fault::Fault;
use crate::failures::Operation;
use crate::log;
use crate::sys::mapping::{Mapping, Words};
use crate::wakeup::ready;

/// Edge-triggered, so that a blocked request does not keep the descriptor ready.
pub const INPUT: EpollFlags = EpollFlags::EPOLLIN.union(EpollFlags::EPOLLRDHUP).union(EpollFlags::EPOLLET);
pub const HANG_UP: EpollFlags = EpollFlags::EPOLLRDHUP.union(EpollFlags::EPOLLHUP).union(EpollFlags::EPOLLERR);

/// The events of a connection's own epoll set, which has at most three members.
pub fn ready_events(epoll: &Epoll) -> impl Iterator<Item = EpollEvent> + use<> {
    let mut events = [EpollEvent::empty(); 3];
    let count = ready(epoll, &mut events).len();
    events.into_iter().take(count)
}

/// Writes without blocking and without `SIGPIPE`. An error that is not the client's doing is reported.
pub fn send(socket: &impl AsRawFd, bytes: &[u8]) -> io::Result<usize> {
    let sent = socket::send(socket.as_raw_fd(), bytes, MsgFlags::MSG_NOSIGNAL | MsgFlags::MSG_DONTWAIT);
    sent.map_err(io::Error::from).inspect_err(|error| {
        if !is_closed(error) && error.kind() != io::ErrorKind::WouldBlock {
            log::report_failure(Operation::Notify, error);
        }
    })
}

/// Whether [`send`] has failed because the connection has ended. Any other error may pass.
pub fn is_closed(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EPIPE | libc::ECONNRESET | libc::ENOTCONN))
}

/// Fails if an earlier access to the mapping has faulted.
#[inline]
pub fn intact(mapping: &Words) -> Result<(), Fault> {
    match mapping.is_lost() {
        true => Err(Fault::invalid("its shared memory was truncated, or /dev/shm is full")),
        false => Ok(()),
    }
}

impl Buffer for Mapping {
    fn body(&self, at: u32, len: u32) -> Body<'_> {
        Mapping::body(self, at, len)
    }
}
