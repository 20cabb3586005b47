//! The socket of a shared-memory openais or corosync 1 client, which carries one byte per event, and the descriptor
//! that the event loop polls.
//!
//! The daemon normally learns of free space in the ring buffer when the client reads a byte from the socket. But the
//! client reads an event's byte before it frees the event, and no read follows the last event. Once the client has read
//! all bytes, a timer therefore makes the daemon check for free space.

use std::io::{self, Read};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::sys::epoll::{EpollEvent, EpollFlags};

use super::semaphores::Semaphores;
use crate::ipc::connection::Liveness;
use crate::ipc::fault::Fault;
use crate::ipc::openais::codec::shm::{new_owner, NOTICE_SIZE};
use crate::ipc::shared::{ready_events, EventSocket, HANG_UP, INPUT};
use crate::sys::socket::peer_has_read_all;

/// The key of the waiter in the epoll set.
const WAITER: u64 = EventSocket::TIMER + 1;
/// The timer's first delay. The delay doubles at each expiry while the client stays in its callback, up to `DELAY_MAX`.
const DELAY_MIN: Duration = Duration::from_micros(100);
const DELAY_MAX: Duration = Duration::from_millis(500);
/// The maximum number of socket reads in one call of `read_notices`. A *notice* reports the client's new effective
/// user. A client sends one notice and then waits for its effect, so a client that reaches the limit is flooding.
const READS_MAX: usize = 64;

/// Wake-ups in both directions.
#[derive(Debug)]
pub struct Notifier {
    pub socket: EventSocket,
    timer_runs: bool,
    delay: Duration,
    notice: Vec<u8>,
}

impl Notifier {
    pub fn new(socket: UnixStream, waiter: impl AsFd) -> io::Result<Notifier> {
        let socket = EventSocket::new(socket)?;
        socket.epoll.add(waiter, EpollEvent::new(INPUT, WAITER))?;
        Ok(Notifier { socket, timer_runs: false, delay: DELAY_MIN, notice: Vec::new() })
    }

    /// Handles readiness, and applies the client's notices to its `semaphores`.
    pub fn on_ready(&mut self, semaphores: &Semaphores) -> Result<Liveness, Fault> {
        for event in ready_events(&self.socket.epoll) {
            match event.data() {
                EventSocket::SOCKET if event.events().intersects(HANG_UP) => return Ok(Liveness::HungUp),
                EventSocket::SOCKET if event.events().contains(EpollFlags::EPOLLIN) => self.read_notices(semaphores)?,
                EventSocket::TIMER => (self.timer_runs, self.delay) = (false, DELAY_MAX.min(self.delay * 2)),
                _ => {}
            }
        }
        self.socket.send_owed();
        self.socket.rearm();
        Ok(Liveness::Open)
    }

    /// Signals `count` published events.
    pub fn signal(&mut self, count: u32) {
        (self.timer_runs, self.delay) = (false, DELAY_MIN);
        self.socket.signal(count);
    }

    /// Makes the descriptor ready when the client may have freed events.
    pub fn notify_on_space(&mut self) {
        self.socket.notify_on_space();
        if !self.timer_runs && peer_has_read_all(&self.socket.stream) {
            self.timer_runs = self.socket.start_timer(self.delay);
        }
    }

    fn read_notices(&mut self, semaphores: &Semaphores) -> Result<(), Fault> {
        let mut bytes = [0; NOTICE_SIZE];
        for _ in 0..READS_MAX {
            // A Unix socket fails only if it is empty or closed, and epoll reports the latter.
            let Ok(count @ 1..) = self.socket.stream.read(&mut bytes[self.notice.len()..]) else { return Ok(()) };
            self.notice.extend_from_slice(&bytes[self.notice.len()..][..count]);
            if let Some((uid, gid)) = new_owner(&self.notice)? {
                self.notice.clear();
                semaphores.set_owner(uid, gid)?;
            }
        }
        Err(Fault::invalid("it floods its socket"))
    }
}
