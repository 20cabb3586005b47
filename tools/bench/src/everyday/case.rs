//! One case of the `everyday` section: what its clients do, what it reports, and the network's limit for that.

use super::links::Network;
use super::trace::{percentile, Trace};

/// The node that sends, and the node that answers or sends beside it. Neither is the ring's representative, which
/// holds the token of an idle ring.
pub const SENDER: usize = 2;
const OTHER: usize = 3;
/// The least number of rounds of a case that pauses for long before each.
const IDLE_ROUNDS: usize = 3;
/// The warm-up of a continuous load, as a share of the measuring time.
const WARM_UP: f64 = 0.15;

/// What the clients do.
#[derive(Clone, Copy, PartialEq)]
pub enum Pattern {
    /// Pauses and then sends this many bytes, repeatedly.
    Transfer(usize),
    /// The same once. It must be the first case of its cluster.
    FirstTransfer(usize),
    /// Sends this many bytes once, and pauses after each `CS_ERR_TRY_AGAIN`.
    Backoff(usize),
    /// Sends as fast as possible.
    Flood,
    /// The same, while another node sends this many small messages per second.
    FloodBesideLight(u32),
    /// Keeps this many messages outstanding, and reports MB/s.
    Window(usize),
    /// The same on every node, and reports their total.
    Windows(usize),
    /// One `Window` as part of a sweep over sizes, which reports messages per second.
    Sweep(usize),
    /// Sends this many messages per second, and reports the packets on the network.
    Packets(u32),
    /// The same, and reports the time until a message has reached all nodes.
    Light(u32),
    /// The same, while another node is a `Writer`.
    LightBesideWriter(u32),
    /// Every node sends this many messages per second at random times. Reports the time until a message has reached
    /// all nodes, and the packets on the network.
    Scattered(u32),
    /// Sends this many safe messages per second, and reports the time until the sender receives each.
    Safe(u32),
    /// Keeps this many safe messages outstanding, and reports messages per second.
    SafeWindow(usize),
    /// Pauses, sends a message and waits for it, repeatedly.
    Writer,
    /// The same on every node.
    Writers,
    /// The same on one node of each site.
    SiteWriters,
    /// Pauses, sends a message and waits for another node's answer, repeatedly.
    Request,
}

/// The required and the desired gain over corosync. A gain above 1 is a higher rate, or a lower time or cost.
#[derive(Clone, Copy)]
pub struct Gain {
    pub floor: f64,
    pub aim: f64,
}

#[derive(Clone)]
pub struct Case {
    pub title: String,
    pub nodes: usize,
    /// The one-way delay.
    pub delay_ms: f64,
    pub network: Network,
    pub pattern: Pattern,
    /// The bytes of each message.
    pub size: usize,
    pub pause_ms: f64,
    pub gain: Option<Gain>,
}

/// One result of a case.
pub struct Metric {
    /// The end of its row's name.
    pub suffix: &'static str,
    pub unit: &'static str,
    pub is_rate: bool,
    pub limit: f64,
    pub gain: Option<Gain>,
}

impl Case {
    pub fn name(&self) -> String {
        format!("{} nodes, {} ms: {}", self.nodes, self.delay_ms, self.title)
    }

    /// The options of `cpgpattern` for each node that sends.
    pub fn senders(&self, seconds: f64) -> Vec<(usize, String)> {
        let (size, pause) = (self.size, (self.pause_ms * 1e3).round());
        let steady = format!("-t {seconds} -u {}", seconds * WARM_UP);
        let send = |options: String| (SENDER, format!("-m send -s {size} {options}"));
        let light = |rate| (OTHER, format!("-m send -r {rate} -e {steady}"));
        let (flood, write) = (send(format!("-b 0 {steady}")), send(format!("-p {pause} {steady}")));
        let transfer = |bytes: usize, options| vec![send(format!("-b {} {options}", bytes.div_ceil(size)))];
        let everywhere = |(_, options): (usize, String)| (1..=self.nodes).map(|node| (node, options.clone())).collect();
        match self.pattern {
            Pattern::Transfer(bytes) => transfer(bytes, format!("-p {pause} -t {seconds} -c {IDLE_ROUNDS}")),
            Pattern::FirstTransfer(bytes) => transfer(bytes, format!("-p {pause} -t 0.001")),
            Pattern::Backoff(bytes) => transfer(bytes, format!("-y {} -t 0.001", pause.max(1.0))),
            Pattern::Flood => vec![flood],
            Pattern::FloodBesideLight(rate) => vec![flood, light(rate)],
            Pattern::Window(count) | Pattern::Sweep(count) => vec![send(format!("-b 0 -w {count} {steady}"))],
            Pattern::Windows(count) => everywhere(send(format!("-b 0 -w {count} {steady}"))),
            Pattern::Scattered(rate) => everywhere(send(format!("-x -r {rate} -t {seconds}"))),
            Pattern::Packets(rate) => vec![send(format!("-r {rate} -t {seconds}"))],
            Pattern::Light(rate) => vec![send(format!("-r {rate} {steady}"))],
            Pattern::LightBesideWriter(rate) => vec![write, light(rate)],
            Pattern::Safe(rate) => vec![send(format!("-a -r {rate} {steady}"))],
            Pattern::SafeWindow(count) => vec![send(format!("-a -b 0 -w {count} {steady}"))],
            Pattern::Writer => vec![write],
            Pattern::Writers => everywhere(write),
            Pattern::SiteWriters => vec![(self.nodes, write.1.clone()), write],
            Pattern::Request => vec![
                (SENDER, format!("-m ask -s {size} -p {pause} -t {seconds} -c {IDLE_ROUNDS}")),
                (OTHER, format!("-m answer -s {size}")),
            ],
        }
    }

    /// The case's results, in the order of [`Case::values`].
    ///
    /// Each has the network's limit, which no protocol can exceed. With the one-way delay *d*:
    /// - A rate is at most the payload of one link, 114 MB/s at 1 Gbit/s. Nodes can relay, so the sender need send only
    ///   one copy. If all *n* nodes send, each receives only the others' part, which allows *n* / (*n* - 1) times that.
    /// - Data reaches all nodes after its time on one link and *d*.
    /// - An answer, or the confirmation of a safe message, takes 2 *d*.
    /// - A lone writer needs no other node to order its message, so only its pause and the link limit it. Writers on
    ///   several nodes each also wait for 2 *d*. Of two writers, only one must.
    /// - A message costs one packet to each other node, and one acknowledgement from each.
    pub fn metrics(&self) -> Vec<Metric> {
        let metric = |unit, is_rate, limit| Metric { suffix: "", unit, is_rate, limit, gain: self.gain };
        let (capacity, nodes) = (self.network.capacity(), self.nodes as f64);
        let on_link_ms = |bytes: usize| bytes as f64 / capacity * 1e3;
        let (time, messages) = (|limit| metric("ms", false, limit), |limit| metric("msg/s", true, limit));
        let (bulk, delay) = (metric("MB/s", true, capacity / 1e6), self.delay_ms);
        let cycle = self.pause_ms.max(on_link_ms(self.size));
        let p99 = Metric { suffix: ", p99 of the light sender", ..time(delay) };
        let packets = metric("packets", false, 2.0 * (nodes - 1.0));
        match self.pattern {
            Pattern::Transfer(bytes) | Pattern::FirstTransfer(bytes) => vec![time(on_link_ms(bytes) + delay)],
            Pattern::Backoff(_) | Pattern::Flood | Pattern::Window(_) => vec![bulk],
            Pattern::FloodBesideLight(_) => vec![bulk, Metric { gain: Some(Gain { floor: 1.0, aim: 1.0 }), ..p99 }],
            Pattern::Sweep(_) => vec![messages(capacity / self.size as f64)],
            Pattern::Windows(_) => vec![Metric { limit: bulk.limit * nodes / (nodes - 1.0), ..bulk }],
            Pattern::Packets(_) => vec![packets],
            Pattern::Scattered(_) => vec![time(delay), Metric { suffix: ", packets per message", ..packets }],
            Pattern::Light(_) => vec![time(delay)],
            Pattern::LightBesideWriter(_) => {
                vec![time(delay), p99, Metric { suffix: ", rate of the writer", ..messages(1e3 / cycle) }]
            }
            Pattern::Safe(_) | Pattern::Request => vec![time(2.0 * delay)],
            Pattern::SafeWindow(count) => {
                vec![messages((count as f64 * 1e3 / (2.0 * delay)).min(capacity / self.size as f64))]
            }
            Pattern::Writer => vec![messages(1e3 / cycle)],
            Pattern::Writers => vec![messages(nodes * 1e3 / (cycle + 2.0 * delay))],
            Pattern::SiteWriters => vec![messages(1e3 / cycle + 1e3 / (cycle + 2.0 * delay))],
        }
    }

    /// The results of a run during which the nodes sent `packets`.
    pub fn values(&self, trace: &Trace, packets: u64) -> Vec<f64> {
        let ms = |times, percent| percentile(times, percent) * 1e3;
        let megabytes = || trace.rate(SENDER, 0.0) * self.size as f64 / 1e6;
        let writes = |node| trace.rate(node, self.pause_ms / 1e3);
        let other = |percent| ms(trace.times_to_all(OTHER), percent);
        match self.pattern {
            Pattern::Transfer(_) | Pattern::FirstTransfer(_) | Pattern::Light(_) => {
                vec![ms(trace.times_to_all(SENDER), 50)]
            }
            Pattern::Backoff(_) | Pattern::Flood | Pattern::Window(_) => vec![megabytes()],
            Pattern::FloodBesideLight(_) => vec![megabytes(), other(99)],
            Pattern::Windows(_) => vec![trace.total_rate() * self.size as f64 / 1e6],
            Pattern::Scattered(_) => {
                let times = Vec::from_iter((1..=self.nodes).flat_map(|node| trace.times_to_all(node)));
                let per_message = packets as f64 / (times.len() as f64 + 1.0);
                vec![ms(times, 50), per_message]
            }
            Pattern::Sweep(_) | Pattern::SafeWindow(_) => vec![trace.rate(SENDER, 0.0)],
            // The members' joins, which come at the same time, cost about as much as one more message.
            Pattern::Packets(_) => vec![packets as f64 / (trace.messages(SENDER) + 1.0)],
            Pattern::LightBesideWriter(_) => vec![other(50), other(99), writes(SENDER)],
            Pattern::Safe(_) => vec![ms(trace.round_trips(SENDER, SENDER), 50)],
            Pattern::Writer => vec![writes(SENDER)],
            Pattern::Writers | Pattern::SiteWriters => vec![(1..=self.nodes).map(writes).sum()],
            Pattern::Request => vec![ms(trace.round_trips(SENDER, OTHER), 50)],
        }
    }
}
