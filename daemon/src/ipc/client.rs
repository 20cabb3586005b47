//! One client: its connection and the state that the server keeps for it in every dialect.

use std::time::{Duration, Instant};

use evensong_proto::Service;

use super::backlog::Backlog;
use super::backpressure::{Backpressure, Space};
use super::chunk::Pool;
use super::connection::{BacklogState, Connection};
use super::fault::Fault;
use super::listener::Accepted;
use super::reassembly::Reassembly;
use super::requests::Wait;
use super::stats::{ClientStats, Counters};

/// A connected client.
#[derive(Debug)]
pub struct Client {
    /// Its connection.
    pub connection: Box<dyn Connection>,
    /// The service that it uses.
    pub service: Service,
    /// Its process id according to the kernel.
    pub peer_pid: i32,
    /// Whether the event loop polls it for requests.
    pub active: bool,
    /// What its next request waits for.
    pub wait: Option<Wait>,
    /// It has hung up: its remaining requests are served, and it gets no more events.
    pub gone: bool,
    /// It is about to be disconnected.
    pub(super) closing: bool,
    /// It has events that are not flushed yet.
    pub(super) dirty: bool,
    pub(super) backlog: Backlog,
    /// Bytes of the backlog that arrived while it could not read.
    pub(super) excused: u64,
    /// Its backlog is so large that it must read before it sends.
    pub(super) must_read: bool,
    pub(super) backpressure: Backpressure,
    pub(super) reassembly: Box<Reassembly>,
    /// When it last got a reply.
    pub(super) answered: Option<Instant>,
    pub(super) counters: Counters,
}

impl Client {
    pub(super) fn new(accepted: Accepted, pool: Pool) -> Client {
        Client {
            connection: accepted.connection,
            service: accepted.service,
            peer_pid: accepted.peer_pid,
            active: false,
            wait: None,
            gone: false,
            closing: false,
            dirty: false,
            backlog: Backlog::new(pool),
            excused: 0,
            must_read: false,
            backpressure: Backpressure::default(),
            reassembly: Box::default(),
            answered: None,
            counters: Counters::default(),
        }
    }

    /// Its statistics.
    pub fn stats(&self) -> ClientStats {
        let (queued, blocked) = (self.backlog.len(), self.wait == Some(Wait::Reader));
        ClientStats { service: self.service, pid: self.peer_pid, queued, blocked, counters: self.counters }
    }

    /// Whether a message of `len` bytes fits into its event queue.
    #[inline]
    pub(super) fn space(&mut self, len: u32) -> Result<Space, Fault> {
        if self.backlog.is_empty() {
            self.connection.space(len)
        } else {
            Ok(Space::Full)
        }
    }

    /// Moves as much of the backlog into the event queue as fits.
    pub(super) fn drain_backlog(&mut self) -> Result<(), Fault> {
        let before = self.backlog.record_bytes();
        self.backlog.drain(|entry| self.connection.push_queued(entry))?;
        if !self.backlog.is_empty() {
            // Space that was freed before this request causes no notification, so try once more.
            self.connection.notify_on_space();
            self.backlog.drain(|entry| self.connection.push_queued(entry))?;
        }
        self.excused = self.excused.saturating_sub(before - self.backlog.record_bytes());
        Ok(())
    }

    /// Whether it waits in a call or did so within `span`.
    pub(super) fn was_in_call(&mut self, span: Duration, now: Instant) -> Result<bool, Fault> {
        Ok(self.connection.level()?.in_call || self.answered.is_some_and(|at| now.duration_since(at) < span))
    }

    /// See [`Connection::flush`].
    pub(super) fn flush(&mut self) -> bool {
        self.connection.flush(match self.must_read {
            _ if self.backlog.is_empty() => BacklogState::Empty,
            true => BacklogState::Full,
            false => BacklogState::Pending,
        })
    }
}
