//! Traffic shaping: a bandwidth and a finite queue, or a queue for each flow, for one direction of a node's link.

use serde_json::Value;

use crate::process::Program;

/// A queue size in kB that is large enough not to overflow in the tests.
pub const DEEP_QUEUE: u32 = 20_000;
/// The queue size in kB of a small switch. It has space for one window of frames at corosync's default `window_size`.
pub const SHALLOW_QUEUE: u32 = 128;

/// The HTB class of the packets that no filter matches.
const DEFAULT_CLASS: u32 = 2;
/// The priorities of HTB classes.
const HIGH_PRIORITY: u32 = 0;
const LOW_PRIORITY: u32 = 1;

/// One direction of a link: see [`super::Lab::uplink`] and [`super::Lab::switch_port`].
pub struct Link {
    /// `tc`, in the namespace of the device.
    pub(super) tc: Program,
    pub(super) device: String,
}

/// Packet counters of a shaped link.
#[derive(Clone, Copy, Debug)]
pub struct LinkStats {
    /// Packets that passed.
    pub sent: u64,
    /// Packets that found the queue full.
    pub dropped: u64,
}

impl LinkStats {
    /// Share of the offered packets that were dropped.
    pub fn dropped_percent(self) -> f64 {
        100.0 * self.dropped as f64 / (self.sent + self.dropped).max(1) as f64
    }
}

impl Link {
    /// Sets or changes bandwidth and queue size. Queued packets and the counters are kept.
    pub fn shape(&self, mbit_per_second: u32, queue_kb: u32) {
        let burst_kb = (mbit_per_second / 3).clamp(16, 64);
        self.run(
            "qdisc replace",
            &format!("root tbf rate {mbit_per_second}mbit burst {burst_kb}kb limit {queue_kb}kb"),
        );
    }

    /// Limits the bandwidth, and shares it equally among the flows. The queue is fq_codel if the kernel has it. The
    /// substitute has a class for each of the IPv4 `destinations`, and one for all other packets, such as multicasts.
    pub fn shape_fairly(&self, mbit_per_second: u32, destinations: &[String]) {
        self.add_classes(mbit_per_second);
        let fq_codel = self.tc("qdisc replace", &format!("parent 1:{DEFAULT_CLASS} handle 2: fq_codel")).run();
        if fq_codel.code() == Some(0) {
            return;
        }
        for (class, destination) in (DEFAULT_CLASS + 1..).zip(destinations) {
            self.add_class(class, mbit_per_second, LOW_PRIORITY);
            self.classify(destination, class);
        }
    }

    /// Limits the bandwidth, and sends the packets for one IPv4 `destination` before all others.
    pub fn shape_with_priority(&self, mbit_per_second: u32, destination: &str) {
        self.add_classes(mbit_per_second);
        self.add_class(DEFAULT_CLASS + 1, mbit_per_second, HIGH_PRIORITY);
        self.classify(destination, DEFAULT_CLASS + 1);
    }

    /// Adds an HTB whose class 1 has the bandwidth, with the default class below it.
    fn add_classes(&self, mbit_per_second: u32) {
        self.run("qdisc add", &format!("root handle 1: htb default {DEFAULT_CLASS}"));
        self.run("class add", &format!("parent 1: classid 1:1 htb rate {mbit_per_second}mbit quantum 1514"));
        self.add_class(DEFAULT_CLASS, mbit_per_second, LOW_PRIORITY);
    }

    /// Adds a class that has almost no bandwidth of its own, and so takes turns with the others in borrowing it.
    fn add_class(&self, class: u32, mbit_per_second: u32, priority: u32) {
        let rates = format!("rate 8kbit ceil {mbit_per_second}mbit quantum 1514");
        self.run("class add", &format!("parent 1:1 classid 1:{class} htb {rates} prio {priority}"));
    }

    fn classify(&self, destination: &str, class: u32) {
        self.run("filter add", &format!("parent 1: protocol ip u32 match ip dst {destination}/32 flowid 1:{class}"));
    }

    /// Ends shaping. Queued packets are lost.
    pub fn unshape(&self) {
        self.run("qdisc delete", "root");
    }

    /// Counters since shaping began. Without [`super::Lab::disable_gso`], a dropped GSO batch counts as one packet.
    pub fn stats(&self) -> LinkStats {
        let text = self.run("-s -j qdisc show", "root");
        let shown: Value = serde_json::from_str(&text).unwrap_or_else(|e| panic!("tc: {e}: {text}"));
        let counter = |name: &str| shown[0][name].as_u64().unwrap_or_else(|| panic!("tc shows no {name}: {text}"));
        LinkStats { sent: counter("packets"), dropped: counter("drops") }
    }

    fn run(&self, command: &str, options: &str) -> String {
        self.tc(command, options).run().expect_success().stdout.clone()
    }

    fn tc(&self, command: &str, options: &str) -> Program {
        let line = format!("{command} dev {} {options}", self.device);
        self.tc.clone().args(line.split(' '))
    }
}
