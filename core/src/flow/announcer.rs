//! Queues this node's backpressure messages for the other nodes: the *holds* by which its slow clients block groups,
//! and the groups for which its own senders are waiting.
//!
//! One message is in flight at a time and later changes are merged, so nothing piles up while the token is away.

use std::collections::BTreeSet;

use super::holds::{GroupKey, Hold, HOLDS_MAX};
use super::wire::FlowMessage;
use crate::features::RingFeatures;

/// The backpressure messages that this node has yet to send.
#[derive(Debug, Default)]
pub struct Announcer {
    features: RingFeatures,
    /// True if this node's holds must be sent: they have changed, or the ring is new and `ever_changed` is set.
    changed: bool,
    /// Whether this node has ever had a hold. Only then does it send its holds to each new ring.
    ever_changed: bool,
    /// The groups for which local senders are waiting, and which have not been announced yet.
    waiting: BTreeSet<GroupKey>,
    in_flight: bool,
    /// Whether the last message carried the holds. The two kinds of message alternate, so that neither starves the
    /// other.
    sent_holds_last: bool,
}

impl Announcer {
    /// A new ring has negotiated its features.
    pub fn on_ring(&mut self, features: RingFeatures) {
        *self =
            Announcer { features, changed: self.ever_changed, ever_changed: self.ever_changed, ..Announcer::default() };
    }

    /// Whether some member ignores holds, as corosync does.
    pub fn any_ignores_holds(&self) -> bool {
        self.features.peer_ignores_backpressure
    }

    /// This node's holds have changed.
    pub fn holds_changed(&mut self) {
        (self.changed, self.ever_changed) = (true, true);
    }

    /// A local sender waits for this group.
    pub fn waiting(&mut self, group: GroupKey) {
        if self.features.peer_obeys_backpressure && self.waiting.len() < HOLDS_MAX {
            self.waiting.insert(group);
        }
    }

    /// The ring has delivered this node's latest message.
    pub fn delivered(&mut self) {
        self.in_flight = false;
    }

    /// Whether [`Announcer::poll_message`] has a message.
    #[inline]
    pub fn is_due(&self) -> bool {
        self.features.peer_obeys_backpressure && !self.in_flight && (self.changed || !self.waiting.is_empty())
    }

    /// The next message to send. `holds` returns this node's current holds.
    pub fn poll_message(&mut self, holds: impl FnOnce() -> Vec<Hold>) -> Option<FlowMessage> {
        if !self.is_due() {
            return None;
        }
        self.in_flight = true;
        self.sent_holds_last = self.changed && (self.waiting.is_empty() || !self.sent_holds_last);
        if self.sent_holds_last {
            self.changed = false;
            return Some(FlowMessage::Holds(holds()));
        }
        Some(FlowMessage::Waiting(std::mem::take(&mut self.waiting).into_iter().collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_merged_and_repeated_for_each_new_ring() {
        let mut announcer = Announcer::default();
        let holds = Some(FlowMessage::Holds(Vec::new()));
        let capable = RingFeatures { peer_obeys_backpressure: true, ..RingFeatures::default() };
        announcer.on_ring(capable);
        assert!(!announcer.is_due(), "a message is due, although this node never had a hold");
        announcer.holds_changed();
        assert_eq!(announcer.poll_message(Vec::new), holds);
        announcer.holds_changed();
        announcer.waiting(GroupKey(7));
        for expected in [Some(FlowMessage::Waiting(vec![GroupKey(7)])), holds.clone(), None] {
            assert!(!announcer.is_due());
            announcer.delivered();
            assert_eq!(announcer.poll_message(Vec::new), expected);
        }
        announcer.on_ring(RingFeatures::default());
        assert!(!announcer.is_due(), "a message is due, although no member obeys backpressure");
        announcer.on_ring(RingFeatures { peer_ignores_backpressure: true, ..capable });
        assert_eq!(announcer.poll_message(Vec::new), holds);
    }
}
