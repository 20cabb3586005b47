//! The socket of a native connection: sends the bytes that wake the client (see [`evensong_shm::wakeup_bytes`]).

use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::sync::atomic::Ordering;

use evensong_shm::wakeup_bytes::Further;
use evensong_shm::{signal, Control};
use nix::errno::Errno;
use nix::sys::socket::{recv, MsgFlags};

use crate::failures::Operation;
use crate::ipc::connection::Liveness;
use crate::ipc::shared::{is_closed, send};
use crate::log;

/// Wake-ups in both directions.
#[derive(Debug)]
pub struct Notifier {
    socket: OwnedFd,
    /// The position up to which events are published.
    tail: u32,
    /// Whether events have been published since the last byte.
    has_news: bool,
    /// Whether a byte could not be sent.
    has_failed: bool,
}

impl Notifier {
    pub fn new(socket: OwnedFd) -> Notifier {
        Notifier { socket, tail: 0, has_news: false, has_failed: false }
    }

    pub fn fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }

    /// Reads the bytes with which the client has woken the daemon.
    pub fn on_ready(&self) -> Liveness {
        let mut bytes = [0; 64];
        match recv(self.socket.as_raw_fd(), &mut bytes, MsgFlags::MSG_DONTWAIT) {
            Ok(1..) | Err(Errno::EAGAIN | Errno::EINTR) => {}
            Ok(0) | Err(Errno::ECONNRESET | Errno::ENOTCONN) => return Liveness::HungUp,
            Err(error) => log::report_failure(Operation::Poll, error),
        }
        Liveness::Open
    }

    /// Records that events are published up to `tail`.
    pub fn on_published(&mut self, tail: u32) {
        self.has_news |= std::mem::replace(&mut self.tail, tail) != tail;
    }

    /// Makes the client's descriptor readable if events are pending and it is not readable yet.
    pub fn notify_if_armed(&mut self, control: Control<'_>) {
        if signal::must_notify(control.event_armed(), control.event_head(), self.tail) {
            control.wakeup_bytes().count_first();
            self.has_news = false;
            self.send_byte(control);
        }
    }

    /// Wakes an edge-triggered waiter for the pending events that arrived while its descriptor was readable.
    pub fn notify_again(&mut self, control: Control<'_>) {
        if self.has_unseen_news(control) {
            let further = control.wakeup_bytes().count_further();
            self.has_news = further == Further::Later;
            if further == Further::Counted {
                self.send_byte(control);
            }
        }
    }

    /// Whether [`Notifier::notify_again`] has work.
    pub fn has_unseen_news(&self, control: Control<'_>) -> bool {
        self.has_news && control.event_head().load(Ordering::Relaxed) != self.tail
    }

    /// Whether [`Notifier::retry`] has work.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Sends a byte that could not be sent before, unless the client no longer needs it.
    pub fn retry(&mut self, control: Control<'_>) {
        if self.has_failed && control.wakeup_bytes().take_unsent() {
            self.send_byte(control);
        }
        self.has_failed &= control.wakeup_bytes().has_unsent();
    }

    fn send_byte(&mut self, control: Control<'_>) {
        // The event loop's poll reports a closed socket.
        if send(&self.socket, b"!").is_err_and(|error| !is_closed(&error)) {
            control.wakeup_bytes().add_unsent();
            self.has_failed = true;
        }
    }
}
