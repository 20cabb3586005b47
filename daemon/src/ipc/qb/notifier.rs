//! The socket of a connection, which carries one byte for each request and each event.
//!
//! The client does not report free space. But the kernel signals writability whenever the client has read all bytes of
//! one `send`, so edge-triggered polling follows its progress without a timer.
//!
//! A flooding client would wake the daemon for every message. Its wake-ups are coalesced: the daemon ignores the socket
//! and polls at intervals.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use nix::sys::socket::{recv, send, MsgFlags};
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};

use super::flood::FloodDetector;
use crate::ipc::connection::Liveness;

/// The socket holds about 280 single bytes, after which the client spins. It must not get there in one interval.
const INTERVAL: Duration = Duration::from_micros(200);
/// Most bytes per `send`, so that space is reported before the event ring runs empty.
const SEND_MAX: usize = 512;
const ALWAYS: EpollFlags = EpollFlags::EPOLLET.union(EpollFlags::EPOLLRDHUP);

/// Wake-ups in both directions.
#[derive(Debug)]
pub struct Notifier {
    socket: UnixStream,
    epoll: Epoll,
    interest: EpollFlags,
    /// Bytes for events that the socket has not taken yet.
    owed: usize,
    /// Whether the next progress of the reader must be reported.
    wants_space: bool,
    detector: Option<FloodDetector>,
    /// The end of the current interval.
    due: Option<Instant>,
    timer: Option<TimerFd>,
}

impl Notifier {
    /// `may_flood`: the service has requests without a response.
    pub fn new(socket: UnixStream, may_flood: bool) -> io::Result<Notifier> {
        let (epoll, interest) = (Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?, ALWAYS | EpollFlags::EPOLLIN);
        epoll.add(&socket, EpollEvent::new(interest, 0))?;
        Ok(Notifier {
            socket,
            epoll,
            interest,
            owed: 0,
            wants_space: false,
            detector: may_flood.then(FloodDetector::default),
            due: None,
            timer: None,
        })
    }

    /// Handles readiness. The caller looks for requests afterwards.
    pub fn on_ready(&mut self) -> Liveness {
        let mut events = [EpollEvent::empty(); 2];
        // After an interrupted wait the descriptor is still ready.
        let count = self.epoll.wait(&mut events, EpollTimeout::ZERO).unwrap_or(0);
        let ready: EpollFlags = events[..count].iter().map(EpollEvent::events).collect();
        if ready.intersects(EpollFlags::EPOLLRDHUP | EpollFlags::EPOLLHUP | EpollFlags::EPOLLERR) {
            (self.detector, self.due) = (None, None);
            return Liveness::HungUp;
        }
        if ready.contains(EpollFlags::EPOLLOUT) {
            self.send_owed();
        }
        if ready.contains(EpollFlags::EPOLLIN) {
            self.drain();
        }
        // The interest outlasts one notification, because the server usually asks again.
        let wanted = std::mem::take(&mut self.wants_space);
        self.watch(EpollFlags::EPOLLOUT, wanted || self.owed > 0);
        Liveness::Open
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

    /// Signals `count` published events.
    pub fn signal(&mut self, count: u32) {
        let was_full = self.owed > 0;
        self.owed += count as usize;
        if !was_full {
            self.send_owed();
        }
    }

    /// Makes the descriptor ready when the client has read events.
    pub fn notify_on_space(&mut self) {
        self.wants_space = true;
        self.watch(EpollFlags::EPOLLOUT, true);
    }

    fn send_owed(&mut self) {
        while self.owed > 0 {
            let bytes = &[0; SEND_MAX][..self.owed.min(SEND_MAX)];
            match send(self.socket.as_raw_fd(), bytes, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL) {
                Ok(sent) => self.owed -= sent,
                Err(_) => return self.watch(EpollFlags::EPOLLOUT, true),
            }
        }
    }

    /// Discards the client's bytes, even those of blocked requests, and decides whether to coalesce the next ones.
    fn drain(&mut self) {
        // Polling reports a closed socket.
        let count = recv(self.socket.as_raw_fd(), &mut [0; 2048], MsgFlags::MSG_DONTWAIT).unwrap_or(0);
        let floods = self.detector.as_mut().is_some_and(|detector| detector.floods(count));
        // Without a timer, every request wakes the daemon.
        self.due = (floods && self.start_timer().is_ok()).then(|| Instant::now() + INTERVAL);
        self.watch(EpollFlags::EPOLLIN, self.due.is_none());
    }

    fn start_timer(&mut self) -> nix::Result<()> {
        let timer = match &mut self.timer {
            Some(timer) => timer,
            none => {
                let timer = TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK)?;
                self.epoll.add(&timer, EpollEvent::new(EpollFlags::EPOLLIN | EpollFlags::EPOLLET, 0))?;
                none.insert(timer)
            }
        };
        timer.set(Expiration::OneShot(INTERVAL.into()), TimerSetTimeFlags::empty())
    }

    fn watch(&mut self, flag: EpollFlags, on: bool) {
        if self.interest.contains(flag) != on {
            self.interest.toggle(flag);
            // Cannot fail: the socket is open and registered.
            let _registered = self.epoll.modify(&self.socket, &mut EpollEvent::new(self.interest, 0));
        }
    }
}

impl AsFd for Notifier {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}
