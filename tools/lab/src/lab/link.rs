//! Traffic shaping: a bandwidth and a finite queue for one direction of a node's link.

use serde_json::Value;

use crate::process::Program;

/// A queue size in kB that is large enough not to overflow in the tests.
pub const DEEP_QUEUE: u32 = 20_000;
/// The queue size in kB of a small switch. It has space for one window of frames at corosync's default `window_size`.
pub const SHALLOW_QUEUE: u32 = 128;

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
        let line = format!("{command} dev {} {options}", self.device);
        self.tc.clone().args(line.split(' ')).run().expect_success().stdout.clone()
    }
}
