//! Clients that look for events by themselves and are not rung meanwhile.

use std::time::Instant;

use evensong_proto::ids::ClientId;

use super::clients::Clients;
use super::link::ALONE_MAX;

impl Clients {
    /// Whether anybody is left alone with events, see [`Link::flush`](super::link::Link::flush).
    pub fn leaves_anyone_alone(&self) -> bool {
        !self.alone.is_empty()
    }

    /// Rings who was left alone and has not taken its events in time.
    pub fn look_after_the_left_alone(&mut self, now: Instant) {
        // Who has been alone for longest comes first.
        while self.alone.front().is_some_and(|(_, since)| now.saturating_duration_since(*since) >= ALONE_MAX) {
            let Some((slot, _)) = self.alone.pop_front() else { break };
            if self.get(ClientId(slot)).is_some_and(|client| client.link.look_after()) {
                self.alone.push_back((slot, now));
            }
        }
    }

    /// Rings all who were left alone and have not taken their events.
    pub fn leave_nobody_alone(&mut self) {
        while let Some((slot, _)) = self.alone.pop_front() {
            if let Some(client) = self.get(ClientId(slot)) {
                client.link.leave_alone_no_more();
            }
        }
    }
}
