//! How things are, for the log: asked for by a signal or a key of the map.

use evensong_core::output::LogLevel;

use super::{EventLoop, Surroundings};

impl<S: Surroundings> EventLoop<S> {
    /// Writes a few lines.
    pub(super) fn tell_state(&mut self) {
        let members: Vec<String> = self.node.members().iter().map(|node| node.0.to_string()).collect();
        let ring = self.node.ring_counters();
        let text = format!("Node {}, ring of [{}]; since start: {ring:?}", self.node.id().0, members.join(" "));
        self.around.log(LogLevel::Notice, "TOTEM", &text);
        self.tell_network_counters();
        let counters = self.ipc.clients.stats();
        let text = format!(
            "{} clients; since start: {} connected, {} requests, {} events, {} times backpressure, \
             {} closed for not reading, {} for invalid requests",
            counters.active,
            counters.connected,
            counters.requests,
            counters.events,
            counters.blocked,
            counters.closed_slow,
            counters.closed_invalid
        );
        self.around.log(LogLevel::Notice, "MAIN", &text);
    }
}
