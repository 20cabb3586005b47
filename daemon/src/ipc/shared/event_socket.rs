//! A socket that carries one byte per event, in the epoll set that the event loop polls for its connection.
//!
//! The client does not report free space. But the kernel signals writability whenever the client has read all bytes of
//! one `send`, so edge-triggered polling for `EPOLLOUT` tells the daemon when the client makes progress.

use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};

use super::{is_closed, send, INPUT};
use crate::failures::Operation;
use crate::log;

/// The maximum number of bytes per `send`. The kernel reports progress only when a whole `send` has been read, so this
/// limit lets the daemon learn of free space before the client has emptied the event ring buffer.
const SEND_MAX: usize = 512;

/// The socket, its epoll set, and a timer that is created on first use.
#[derive(Debug)]
pub struct EventSocket {
    pub stream: UnixStream,
    pub epoll: Epoll,
    interest: EpollFlags,
    /// The number of events whose byte the socket has not accepted yet.
    owed: usize,
    /// Whether the timer or the last send has failed although the socket was not full, so that no event may follow.
    has_failed: bool,
    /// Whether the next progress of the reader must be reported.
    wants_space: bool,
    timer: Option<TimerFd>,
}

impl EventSocket {
    /// Keys in the epoll set.
    pub const SOCKET: u64 = 0;
    pub const TIMER: u64 = 1;

    pub fn new(stream: UnixStream) -> io::Result<EventSocket> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        epoll.add(&stream, EpollEvent::new(INPUT, Self::SOCKET))?;
        Ok(EventSocket { stream, epoll, interest: INPUT, owed: 0, has_failed: false, wants_space: false, timer: None })
    }

    /// Signals `count` published events.
    pub fn signal(&mut self, count: u32) {
        let was_full = self.owed > 0;
        self.owed += count as usize;
        if !was_full {
            self.send_owed();
        }
    }

    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    pub fn send_owed(&mut self) {
        self.has_failed = false;
        while self.owed > 0 {
            match send(&self.stream, &[0; SEND_MAX][..self.owed.min(SEND_MAX)]) {
                Ok(sent) => self.owed -= sent,
                Err(error) if is_closed(&error) => self.owed = 0,
                Err(error) => {
                    self.has_failed = error.kind() != ErrorKind::WouldBlock;
                    return self.watch(EpollFlags::EPOLLOUT, true);
                }
            }
        }
    }

    /// Makes the epoll set ready when the client has read bytes from the socket, and so has freed space for events.
    pub fn notify_on_space(&mut self) {
        self.wants_space = true;
        self.watch(EpollFlags::EPOLLOUT, true);
    }

    /// Called after readiness was handled. After a `notify_on_space`, `EPOLLOUT` stays registered through one call of
    /// this function. The server usually asks for space again, and registering `EPOLLOUT` afresh would make the
    /// descriptor ready at once, even if the client had read nothing.
    pub fn rearm(&mut self) {
        let wanted = std::mem::take(&mut self.wants_space);
        self.watch(EpollFlags::EPOLLOUT, wanted || self.owed > 0);
    }

    pub fn watch(&mut self, flag: EpollFlags, on: bool) {
        if self.interest.contains(flag) != on {
            self.interest.toggle(flag);
            let changed = self.epoll.modify(&self.stream, &mut EpollEvent::new(self.interest, Self::SOCKET));
            if log::ok_or_report(Operation::Poll, changed).is_none() {
                // The client would wait for its events forever, so it gets an error instead.
                let _peer_may_be_gone = self.stream.shutdown(std::net::Shutdown::Both);
            }
        }
    }

    /// Makes the epoll set ready after `delay`, and returns true. If that fails, the server's own timer for failed
    /// wake-ups takes over.
    pub fn start_timer(&mut self, delay: Duration) -> bool {
        let is_started = log::ok_or_report(Operation::Notify, self.set_timer(delay)).is_some();
        self.has_failed |= !is_started;
        is_started
    }

    fn set_timer(&mut self, delay: Duration) -> nix::Result<()> {
        let timer = match &mut self.timer {
            Some(timer) => timer,
            none => {
                let timer = TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_CLOEXEC)?;
                self.epoll.add(&timer, EpollEvent::new(INPUT, Self::TIMER))?;
                none.insert(timer)
            }
        };
        timer.set(Expiration::OneShot(delay.into()), TimerSetTimeFlags::empty())
    }
}
