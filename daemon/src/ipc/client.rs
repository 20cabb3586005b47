//! One client: its connection, and the state that the server keeps for it regardless of its IPC protocol.

use evensong_core::submit::Wait;
use evensong_proto::Service;
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};

use super::backlog::Backlog;
use super::chunk::Pool;
use super::connection::{BacklogState, Connection, Leave};
use super::fault::{Fault, FaultKind};
use super::lag::Lag;
use super::reassembly::Reassembly;
use super::refusal::RecentRefusal;
use super::stats::{ClientStats, Counters};

/// A client that completed its handshake.
#[derive(Debug)]
pub struct Accepted {
    /// Its connection.
    pub connection: Box<dyn Connection>,
    /// The service that it uses.
    pub service: Service,
    /// Its process id in its own pid namespace, or `peer_pid` if the dialect does not transmit that.
    pub pid: u32,
    /// Its process id according to the kernel.
    pub peer_pid: i32,
    /// Its user id.
    pub uid: u32,
    /// Whose client library it uses, as `evensong status` shows it.
    pub library: &'static str,
}

/// A connected client.
#[derive(Debug)]
pub struct Client {
    /// Its connection.
    pub connection: Box<dyn Connection>,
    /// The service that it uses.
    pub service: Service,
    /// Its process id according to the kernel.
    pub peer_pid: i32,
    /// Its process id as it appears in groups.
    pub(super) pid: u32,
    /// Whose client library it uses.
    pub library: &'static str,
    /// Whether the event loop polls it for requests.
    pub active: bool,
    /// What its next request waits for.
    pub wait: Option<Wait>,
    /// Whether it has hung up. If so, its remaining requests are served, and it gets no more events.
    pub gone: bool,
    /// Whether it is about to be disconnected.
    pub(super) closing: bool,
    /// Whether it has events that are not flushed yet.
    pub(super) dirty: bool,
    /// Whether the table has it on the list of owed wake-ups.
    pub(super) is_owed: bool,
    pub(super) backlog: Backlog,
    /// Whether its backlog is so large that it must read before it sends.
    pub(super) must_read: bool,
    /// Whether the daemon is stopping, and accepts no further message or join from it.
    pub(super) is_stopping: bool,
    /// Keeps it blocked for a while after flow control has refused one of its calls.
    pub(super) refusal: RecentRefusal,
    pub(super) lag: Lag,
    pub(super) reassembly: Box<Reassembly>,
    pub(super) counters: Counters,
}

impl Client {
    pub(super) fn new(accepted: Accepted, pool: Pool) -> Client {
        Client {
            connection: accepted.connection,
            service: accepted.service,
            peer_pid: accepted.peer_pid,
            pid: accepted.pid,
            library: accepted.library,
            active: false,
            wait: None,
            gone: false,
            closing: false,
            dirty: false,
            is_owed: false,
            backlog: Backlog::new(pool),
            must_read: false,
            is_stopping: false,
            refusal: RecentRefusal::default(),
            lag: Lag::default(),
            reassembly: Box::default(),
            counters: Counters::default(),
        }
    }

    /// Whether its messages are under backpressure. While `must_read` is set, a native client's library refuses to
    /// send, so the client counts as blocked even if none of its requests is waiting here.
    pub(super) fn is_blocked(&self) -> bool {
        self.must_read || self.is_stopping || self.wait == Some(Wait::Blocked)
    }

    /// Whether its service has messages that are sent without a reply.
    pub(super) fn sends_messages(&self) -> bool {
        matches!(self.service, Service::Cpg | Service::Evs | Service::Saf)
    }

    /// Whether it can send nothing until the daemon has answered its call, for example after a background task.
    pub fn awaits_reply(&self) -> bool {
        !self.sends_messages() && self.counters.requests > self.counters.responses
    }

    /// Whether it has asked to leave its group or has closed its connection, even if the event loop has yet to notice.
    #[cold]
    pub(super) fn is_departing(&self) -> bool {
        // poll(2) reports `POLLHUP` even with an empty event mask.
        let mut socket = [PollFd::new(self.connection.fd(), PollFlags::empty())];
        self.gone || self.connection.leave() != Leave::None || poll(&mut socket, PollTimeout::ZERO) == Ok(1)
    }

    /// Called when it has hung up. It reads no more events, so their memory is freed.
    pub fn on_hangup(&mut self) {
        self.gone = true;
        self.backlog.clear();
        *self.reassembly = Reassembly::default();
    }

    /// Called when it is disconnected because of `fault`. If it was only slow and has queued messages, this hangs up on
    /// it and returns true. The caller must then serve it like a client that has exited.
    pub fn keep_for_messages(&mut self, fault: &Fault) -> bool {
        if fault.kind() != FaultKind::Slow || self.gone || self.connection.queued_messages() == 0 {
            return false;
        }
        self.connection.hang_up();
        self.closing = false;
        true
    }

    /// Its statistics.
    pub fn stats(&self) -> ClientStats {
        let (queued, blocked) = (self.backlog.len(), self.is_blocked());
        ClientStats {
            service: self.service,
            pid: self.peer_pid,
            library: self.library,
            queued,
            blocked,
            counters: self.counters,
        }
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
