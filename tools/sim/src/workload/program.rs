//! What a program does, and what it has achieved.

/// The rate of a sender that always has a message ready.
pub const FLOOD: u64 = u64::MAX;

/// The behaviour of a program. Times are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    /// Its host.
    pub host: usize,
    /// Its group, from 1 on.
    pub group: usize,
    /// It uses evs instead of cpg.
    pub evs: bool,
    /// Messages per second, or [`FLOOD`].
    pub rate: u64,
    /// Bytes per message.
    pub size: u32,
    /// Messages after which it stops sending.
    pub count: u64,
    /// When it starts to send.
    pub start: u64,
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
        Spec { host, group, evs: false, rate, size, count: u64::MAX, start: Spec::START }
    }
}

/// What a program has achieved, over all its connections.
#[derive(Clone, Debug, Default)]
pub struct Stats {
    /// Messages that the daemon accepted.
    pub sent: u64,
    /// Bytes delivered to it.
    pub received: u64,
    /// For each delivery of its messages to any program, the nanoseconds since it first tried to send.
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
#[derive(Debug)]
pub struct Program {
    /// Its behaviour.
    pub spec: Spec,
    /// What it has achieved.
    pub stats: Stats,
    /// Its latest connection, as an index of the world's clients.
    pub client: Option<usize>,
    /// When its next message is due.
    due: u64,
    /// Since when it has tried to send that message.
    pub(super) offered: Option<u64>,
}

impl Program {
    pub(super) fn new(spec: Spec) -> Program {
        Program { spec, stats: Stats::default(), client: None, due: spec.start, offered: None }
    }

    /// It has a new connection.
    pub(crate) fn attach(&mut self, client: usize, now: u64) {
        (self.client, self.offered, self.due) = (Some(client), None, self.due.max(now));
    }

    /// When its next message is due, if it has one.
    pub(super) fn due(&self) -> Option<u64> {
        (self.spec.rate > 0 && self.stats.sent < self.spec.count).then_some(self.due)
    }

    /// The daemon accepted a message. Returns when it was first offered.
    pub(super) fn accepted(&mut self, now: u64) -> u64 {
        self.stats.sent += 1;
        // Even a flood takes time: 200 ns per call and 1 ns per byte, and it is at most 2 ms ahead of the daemon.
        let gap = (1_000_000_000 / self.spec.rate).max(200 + u64::from(self.spec.size));
        let floor = if self.spec.rate == FLOOD { now.saturating_sub(2_000_000) } else { 0 };
        self.due = self.due.max(floor) + gap;
        self.offered.take().unwrap_or(now)
    }
}
