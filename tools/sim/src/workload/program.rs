//! One client ("program") of the workload: its sending and reading behaviour, its state and its statistics.

use std::fmt;

use evensong_core::config::ReaderLimits;
use evensong_core::submit::Wait;
use evensong_proto::{Guarantee, Payload, Request};

use super::unread::Unread;
use crate::check::flow::blocking_backlog;
use crate::clients::State;
use crate::world::World;

/// The rate of a sender that always has a message ready.
pub const FLOOD: u64 = u64::MAX;

/// How a program stops being a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// It closes its connection.
    Exit,
    /// It leaves its cpg group, but keeps its connection and its unread events.
    Leave,
}

/// The behaviour of a program. Times are in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Spec {
    /// Its host.
    pub host: usize,
    /// Its group, from 1 on.
    pub group: usize,
    /// Whether it uses evs instead of cpg.
    pub evs: bool,
    /// Messages per second, or [`FLOOD`].
    pub rate: u64,
    /// Bytes per message.
    pub size: u32,
    /// Messages after which it stops sending.
    pub count: u64,
    /// When it starts to send.
    pub start: u64,
    /// Whether it asks for safe delivery.
    pub safe: bool,
    /// Whether it sends all its messages from one callback, and reads nothing meanwhile.
    pub in_callback: bool,
    /// Time that it spends on each message that it reads.
    pub read_time: u64,
    /// The start and end of a period in which it does not read.
    pub stall: (u64, u64),
    /// When and how it ends.
    pub end: Option<(u64, End)>,
}

impl Spec {
    /// The default start, by which a ring has formed and all programs have joined.
    pub const START: u64 = 1_000_000_000;

    /// A cpg member that sends nothing and reads at once.
    pub fn reader(host: usize, group: usize) -> Spec {
        Spec::sender(host, group, 0, 0)
    }

    /// A cpg member that sends without end and reads at once.
    pub fn sender(host: usize, group: usize, rate: u64, size: u32) -> Spec {
        Spec { host, group, rate, size, count: u64::MAX, start: Spec::START, ..Spec::default() }
    }

    pub(super) fn request(&self, payload: Payload) -> Request {
        let guarantee = if self.safe { Guarantee::Safe } else { Guarantee::Agreed };
        if self.evs {
            Request::EvsMcastJoined { guarantee, payload }
        } else {
            Request::CpgMcast { guarantee, payload }
        }
    }
}

/// A program's statistics, over all its connections.
#[derive(Clone, Debug, Default)]
pub struct Stats {
    /// Messages that the daemon accepted.
    pub sent: u64,
    /// Bytes delivered to it.
    pub received: u64,
    /// Its largest backlog from other senders, in bytes.
    pub peak_backlog: u64,
    /// Whether backpressure from a slow reader ever blocked it.
    pub blocked: bool,
    /// Whether it was ever delayed briefly so that a fast reader could catch up.
    pub paced: bool,
    /// For each delivery of its messages to any program, the nanoseconds since it first tried to send that message.
    pub latencies: Vec<u64>,
}

impl Stats {
    /// A percentile of the latencies, in milliseconds; infinite if nothing was delivered.
    pub fn latency_ms(&self, percent: usize) -> f64 {
        let Some(last) = self.latencies.len().checked_sub(1) else { return f64::INFINITY };
        *self.latencies.clone().select_nth_unstable(last * percent / 100).1 as f64 / 1e6
    }
}

/// A running program. It connects again when its daemon restarts.
#[derive(Debug, Default)]
pub struct Program {
    /// Its behaviour.
    pub spec: Spec,
    /// Its statistics.
    pub stats: Stats,
    /// Its unread messages.
    pub unread: Unread,
    /// Why flow control delays its next message, if it does.
    pub wait: Option<Wait>,
    /// Whether the daemon has disconnected it.
    pub evicted: bool,
    /// When it last read a message.
    pub read_at: u64,
    /// When one of its own messages last came back.
    pub returned_at: u64,
    /// When its backlog from other senders was last large enough to block senders.
    pub over_at: u64,
    /// When its backlog from other senders was last too small to block senders.
    pub under_at: u64,
    /// Whether it was behind in reading when the daemon last measured it.
    pub(super) watched: bool,
    /// When it is ready to read the next message.
    ready: u64,
    limits: ReaderLimits,
    /// Its latest connection, as an index of the world's clients.
    client: Option<usize>,
    /// When its next message is due.
    due: u64,
    /// Since when it has tried to send that message.
    offered: Option<u64>,
}

impl Program {
    pub(super) fn new(spec: Spec, limits: ReaderLimits) -> Program {
        Program { spec, limits, unread: Unread::new((limits.soft / 16).min(4 << 20)), ..Program::default() }
    }

    /// Resets the program for a new connection, but keeps its statistics.
    pub(crate) fn attach(&mut self, client: usize, now: u64) {
        let (stats, due) = (std::mem::take(&mut self.stats), self.spec.start.max(now));
        *self = Program { client: Some(client), stats, due, ..Program::new(self.spec, self.limits) };
    }

    /// Its connection, as an index of the world's clients, while that is open.
    pub fn connection(&self, world: &World) -> Option<usize> {
        self.client.filter(|client| {
            let client = &world.clients[*client];
            client.life == world.hosts[client.host].life && !matches!(client.state, State::New | State::Gone)
        })
    }

    /// Queues a delivered message, and reads it at once if the program is able to.
    pub(super) fn receive(&mut self, len: u64, own: bool, now: u64) {
        if self.evicted {
            return;
        }
        if self.unread.is_empty() {
            self.ready = self.ready.max(now);
        }
        if own {
            self.returned_at = now;
        }
        self.unread.push(len, own);
        self.stats.received += len;
        if self.spec.read_time == 0 && self.unread.level().backlog == 0 {
            self.read(now, false);
        }
        self.stats.peak_backlog = self.stats.peak_backlog.max(self.unread.foreign());
    }

    /// Reads the messages that it has had time for, or all of them if `everything` is set.
    pub(super) fn read(&mut self, now: u64, everything: bool) {
        let Spec { stall: (from, until), in_callback, start, read_time, .. } = self.spec;
        if (from..until).contains(&now) || (in_callback && now >= start && self.due().is_some()) {
            self.ready = self.ready.max(now + 1);
        }
        while !self.unread.is_empty() && (self.ready <= now || everything) {
            self.unread.pop();
            (self.ready, self.read_at) = (self.ready + read_time, now);
        }
        if self.unread.foreign() > blocking_backlog(&self.limits) {
            self.over_at = now;
        } else {
            self.under_at = now;
        }
    }

    /// Records that flow control delays its message.
    pub(super) fn waits(&mut self, wait: Wait, now: u64) {
        self.offered.get_or_insert(now);
        self.wait = Some(wait);
        self.stats.blocked |= wait == Wait::Blocked;
        self.stats.paced |= wait == Wait::Paced;
    }

    /// When its next message is due, if it has one.
    pub(super) fn due(&self) -> Option<u64> {
        (self.spec.rate > 0 && self.stats.sent < self.spec.count).then_some(self.due)
    }

    /// Records that the daemon has accepted a message. Returns the time at which the program first tried to send it.
    pub(super) fn accepted(&mut self, now: u64) -> u64 {
        self.stats.sent += 1;
        self.unread.expect(self.spec.size.into());
        self.due = self.due_after(self.due, now);
        self.offered.take().unwrap_or(now)
    }

    /// How many of its messages are due to be sent, up to `most`. This is unrelated to its backlog of unread events.
    pub(super) fn backlog(&self, most: u32, now: u64) -> usize {
        let times = std::iter::successors(self.due(), |due| Some(self.due_after(*due, now)));
        times.take((self.spec.count - self.stats.sent).min(most.into()) as usize).take_while(|due| *due <= now).count()
    }

    /// When the next message is due, if the previous one was due at `due` and is accepted `now`.
    fn due_after(&self, due: u64, now: u64) -> u64 {
        // Even a flood takes time: 200 ns per call and 1 ns per byte. While the daemon accepts nothing, a flooding
        // sender builds up at most 2 ms of overdue messages.
        let gap = (1_000_000_000 / self.spec.rate).max(200 + u64::from(self.spec.size));
        let floor = if self.spec.rate == FLOOD { now.saturating_sub(2_000_000) } else { 0 };
        due.max(floor) + gap
    }
}

impl fmt::Display for Program {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Spec { host, group, rate, size, .. } = self.spec;
        write!(out, "the client on host {host} in group {group} ({rate} x {size} bytes per second)")
    }
}
