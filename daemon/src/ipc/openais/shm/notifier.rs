//! The socket of a connection, which carries one byte per event, and the descriptor that the event loop polls.
//!
//! The client does not report free space, but the socket becomes writable as it reads those bytes. It frees the last
//! event only after it has read the last byte, so a timer covers that step.

use std::io::{self, ErrorKind, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};

use super::semaphores::Semaphores;
use crate::ipc::connection::Liveness;
use crate::ipc::fault::Fault;
use crate::ipc::openais::channel::{HANG_UP, INPUT};
use crate::ipc::openais::codec::shm::{new_owner, NOTICE_SIZE};
use crate::ipc::shared::send;
use crate::sys::socket::peer_has_read_all;

/// Keys in the epoll set.
const SOCKET: u64 = 0;
const WAITER: u64 = 1;
const TIMER: u64 = 2;
/// Most bytes per `send`, so that space is reported before the ring runs empty.
const SEND_MAX: usize = 512;
/// The timer's delay doubles between these while the client stays in its callback.
const DELAY_MIN: Duration = Duration::from_micros(100);
const DELAY_MAX: Duration = Duration::from_millis(500);
/// A client sends one notice and then waits for its effect.
const READS_MAX: usize = 64;

/// Wake-ups in both directions.
#[derive(Debug)]
pub struct Notifier {
    socket: UnixStream,
    epoll: Epoll,
    /// Bytes that the socket has not accepted yet.
    owed: usize,
    wants_space: bool,
    watches_space: bool,
    timer: Option<TimerFd>,
    timer_runs: bool,
    delay: Duration,
    notice: Vec<u8>,
}

impl Notifier {
    pub fn new(socket: UnixStream, waiter: impl AsFd) -> io::Result<Notifier> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        epoll.add(&socket, EpollEvent::new(INPUT, SOCKET))?;
        epoll.add(waiter, EpollEvent::new(INPUT, WAITER))?;
        Ok(Notifier {
            socket,
            epoll,
            owed: 0,
            wants_space: false,
            watches_space: false,
            timer: None,
            timer_runs: false,
            delay: DELAY_MIN,
            notice: Vec::new(),
        })
    }

    /// Handles readiness, and applies the client's notices to its `semaphores`.
    pub fn on_ready(&mut self, semaphores: &Semaphores) -> Result<Liveness, Fault> {
        let mut events = [EpollEvent::empty(); 3];
        // After an interrupted wait the descriptor is still ready.
        let count = self.epoll.wait(&mut events, EpollTimeout::ZERO).unwrap_or(0);
        for event in &events[..count] {
            match event.data() {
                SOCKET if event.events().intersects(HANG_UP) => return Ok(Liveness::HungUp),
                SOCKET if event.events().contains(EpollFlags::EPOLLIN) => self.read_notices(semaphores)?,
                TIMER => (self.timer_runs, self.delay) = (false, DELAY_MAX.min(self.delay * 2)),
                _ => {}
            }
        }
        self.send_owed();
        // The interest outlasts one notification: the server usually asks again, and registering reports at once.
        let wanted = std::mem::take(&mut self.wants_space);
        self.watch_space(wanted || self.owed > 0);
        Ok(Liveness::Open)
    }

    /// Signals `count` published events.
    pub fn signal(&mut self, count: u32) {
        (self.timer_runs, self.delay) = (false, DELAY_MIN);
        self.owed += count as usize;
        if self.owed == count as usize {
            self.send_owed();
        }
    }

    /// Makes the descriptor ready when the client may have freed events.
    pub fn notify_on_space(&mut self) {
        self.wants_space = true;
        self.watch_space(true);
        if !self.timer_runs && peer_has_read_all(&self.socket) {
            // Without a timer, the next iteration of the event loop finds the space.
            self.timer_runs = self.start_timer().is_ok();
        }
    }

    fn read_notices(&mut self, semaphores: &Semaphores) -> Result<(), Fault> {
        let mut bytes = [0; NOTICE_SIZE];
        for _ in 0..READS_MAX {
            let Ok(count @ 1..) = self.socket.read(&mut bytes[self.notice.len()..]) else { return Ok(()) };
            self.notice.extend_from_slice(&bytes[self.notice.len()..][..count]);
            if let Some((uid, gid)) = new_owner(&self.notice)? {
                self.notice.clear();
                semaphores.set_owner(uid, gid)?;
            }
        }
        Err(Fault::invalid("it floods its socket"))
    }

    fn send_owed(&mut self) {
        while self.owed > 0 {
            match send(&self.socket, &[0; SEND_MAX][..self.owed.min(SEND_MAX)]) {
                Ok(sent) => self.owed -= sent,
                Err(error) if error.kind() == ErrorKind::BrokenPipe => self.owed = 0,
                Err(_) => return self.watch_space(true),
            }
        }
    }

    fn watch_space(&mut self, on: bool) {
        if std::mem::replace(&mut self.watches_space, on) != on {
            let flags = if on { INPUT | EpollFlags::EPOLLOUT } else { INPUT };
            // Cannot fail: the socket is open and registered.
            let _registered = self.epoll.modify(&self.socket, &mut EpollEvent::new(flags, SOCKET));
        }
    }

    fn start_timer(&mut self) -> nix::Result<()> {
        let timer = match &mut self.timer {
            Some(timer) => timer,
            none => {
                let timer = TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_CLOEXEC)?;
                self.epoll.add(&timer, EpollEvent::new(INPUT, TIMER))?;
                none.insert(timer)
            }
        };
        timer.set(Expiration::OneShot(self.delay.into()), TimerSetTimeFlags::empty())
    }
}

impl AsFd for Notifier {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}
