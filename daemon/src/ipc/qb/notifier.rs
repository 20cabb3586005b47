//! The socket of a libqb connection, which carries one byte for each request and each event.
//!
//! A flooding client would wake the daemon for every message. Its wake-ups are coalesced: the daemon ignores the socket
//! and polls at intervals.

use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use nix::sys::epoll::EpollFlags;
use nix::sys::socket::{recv, MsgFlags};

use super::flood::FloodDetector;
use crate::ipc::connection::Liveness;
use crate::ipc::shared::{ready_events, EventSocket, HANG_UP};

/// The polling interval. The socket holds about 280 one-byte writes, and a client spins while the socket is full. The
/// interval must therefore be so short that the socket does not fill up.
const INTERVAL: Duration = Duration::from_micros(200);

/// Wake-ups in both directions.
#[derive(Debug)]
pub struct Notifier {
    pub socket: EventSocket,
    detector: Option<FloodDetector>,
    /// The end of the current polling interval; `None` while every request wakes the daemon.
    due: Option<Instant>,
}

impl Notifier {
    /// `may_flood` is true if the service has requests without a response, which a client can send without waiting.
    pub fn new(socket: UnixStream, may_flood: bool) -> io::Result<Notifier> {
        Ok(Notifier { socket: EventSocket::new(socket)?, detector: may_flood.then(FloodDetector::default), due: None })
    }

    /// Handles readiness. The caller looks for requests afterwards.
    pub fn on_ready(&mut self) -> Liveness {
        let ready: EpollFlags = ready_events(&self.socket.epoll).map(|event| event.events()).collect();
        if ready.intersects(HANG_UP) {
            (self.detector, self.due) = (None, None);
            return Liveness::HungUp;
        }
        if ready.contains(EpollFlags::EPOLLOUT) {
            self.socket.send_owed();
        }
        if ready.contains(EpollFlags::EPOLLIN) {
            self.drain();
        }
        self.socket.rearm();
        Liveness::Open
    }

    /// Whether a timer wakes the daemon, and not each request.
    pub fn is_polling(&self) -> bool {
        self.due.is_some()
    }

    /// Records that a call has been answered. The client's next request may be a call too, so it must wake the daemon.
    pub fn on_call(&mut self) {
        if let Some(detector) = &mut self.detector {
            detector.on_call();
        }
        self.due = None;
        self.socket.watch(EpollFlags::EPOLLIN, true);
    }

    /// Whether to look for new requests now. If not, the descriptor becomes ready when it is time.
    pub fn may_poll(&mut self) -> bool {
        match self.due {
            Some(due) if Instant::now() < due => return false,
            Some(_) => self.drain(),
            None => {}
        }
        true
    }

    /// Discards the client's wake-up bytes, even those of blocked requests, and decides whether to coalesce the next
    /// wake-ups.
    fn drain(&mut self) {
        // An error counts as no bytes. If it means that the socket is closed, epoll reports that to `on_ready`.
        let count = recv(self.socket.stream.as_raw_fd(), &mut [0; 2048], MsgFlags::MSG_DONTWAIT).unwrap_or(0);
        let floods = self.detector.as_mut().is_some_and(|detector| detector.floods(count));
        // If the timer cannot be started, every request wakes the daemon, as it does without a flood.
        self.due = (floods && self.socket.start_timer(INTERVAL)).then(|| Instant::now() + INTERVAL);
        self.socket.watch(EpollFlags::EPOLLIN, self.due.is_none());
    }
}
