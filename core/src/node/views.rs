//! What others ask a node, which changes nothing.

use evensong_proto::ids::NodeId;

use super::{Counters, Node};
use crate::map::Map;
use crate::stats::{RingCounters, Stats};

impl Node {
    /// The statistics of the ring as of the last input.
    pub fn stats(&self) -> Stats {
        Stats {
            window: self.ring.window_stats(),
            ..self.meter.stats(self.ring.counters(), self.ring.waiting().1, self.now)
        }
    }

    /// What happened on the network.
    pub fn ring_counters(&self) -> RingCounters {
        self.ring.counters()
    }

    /// Its id.
    pub fn id(&self) -> NodeId {
        self.config.node
    }

    /// Whether the token is here and stays until clients have something to send, or for a while.
    pub fn has_token(&self) -> bool {
        self.ring.has_token()
    }

    /// Whether other nodes have the token, and it comes around soon: until then nothing of clients can go out.
    pub fn awaits_token(&self) -> bool {
        self.ring.awaits_token()
    }

    /// Whether it is on a ring, and not on the way to another one.
    pub fn is_on_ring(&self) -> bool {
        self.ring.is_operational()
    }

    /// Whether it knows of any reader's hold, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn has_holds(&self) -> bool {
        self.flow.has_holds()
    }

    /// Members of the ring.
    pub fn members(&self) -> &[NodeId] {
        self.ring.members()
    }

    /// The configuration map.
    pub fn map(&self) -> &Map {
        &self.maps.config
    }

    /// What was dropped.
    pub fn counters(&self) -> Counters {
        Counters { bad_frames: self.ring.counters().bad_frames, unknown_node: self.cpg.unknown_node, ..self.counters }
    }

    /// Restates all invariants (tests, simulator).
    pub fn check(&self) {
        self.ring.check();
    }
}
