//! Tracks which members send, to predict the next sender.
//!
//! A member that ends two idle periods in a row is likely to end the next: it writes alone, or its requests make the
//! others answer. It therefore becomes the *holder*, and its next message leaves at once. While members take turns, the
//! representative holds the token, as in corosync.
//!
//! A member other than the holder must ask for the token, which takes longer than waiting for one that circulates. So
//! if such members have lately sent after short pauses, the token circulates during such a pause instead.

use evensong_proto::ids::NodeId;

use super::pauses::{Pauses, ENDLESS};
use crate::seq::Seq;
use crate::time::{Instant, Span};

/// The senders of the ring's latest frames.
#[derive(Debug, Default)]
pub(super) struct Senders {
    /// The newest frame and its sender.
    newest: Option<(Seq, NodeId)>,
    /// When that frame was sent or received.
    active_at: Instant,
    /// How often the sender has changed since this node's last visit. The first frame counts as a change.
    turns: u32,
    /// If the ring has been idle since the newest frame, the member that held the token.
    idle_at: Option<NodeId>,
    /// The member that ended the last idle period.
    starter: Option<NodeId>,
    /// The idle periods. Those that the holder itself ended count as endless.
    handovers: Pauses,
}

impl Senders {
    /// Records the frames of `sender` up to `seq`, and returns whether they are the newest.
    #[inline]
    pub fn on_frames(&mut self, sender: NodeId, seq: Seq, now: Instant) -> bool {
        if self.newest.is_some_and(|(newest, _)| seq.is_up_to(newest)) {
            return false;
        }
        if let Some(holder) = self.idle_at.take() {
            self.handovers.record(if sender == holder { ENDLESS } else { now.since(self.active_at) });
            self.starter = Some(sender);
        }
        if self.turns == 0 || self.last() != Some(sender) {
            self.turns = self.turns.saturating_add(1);
        }
        self.newest = Some((seq, sender));
        self.active_at = now;
        true
    }

    /// The token leaves this node.
    pub fn on_forward(&mut self) {
        self.turns = 0;
    }

    pub fn on_idle(&mut self, holder: NodeId) {
        self.idle_at = Some(holder);
    }

    /// If the next frame of `sender` ends an idle period, returns whether that member ended the previous one too.
    pub fn starts_again(&self, sender: NodeId) -> Option<bool> {
        self.idle_at.map(|_| self.starter == Some(sender))
    }

    /// The sender of the newest frame.
    #[inline]
    pub fn last(&self) -> Option<NodeId> {
        self.newest.map(|(_, node)| node)
    }

    /// When the newest frame was sent or received.
    #[inline]
    pub fn active_at(&self) -> Instant {
        self.active_at
    }

    /// The member at which the token may rest for more than a hop: the last sender, unless it follows another one in
    /// the current rotation.
    #[inline]
    pub fn lone(&self) -> Option<NodeId> {
        if self.turns > 1 {
            return None;
        }
        self.last()
    }

    /// Whether a member other than the holder is likely to send before the ring has paused for `time`.
    pub fn expect_handover(&self, time: Span) -> bool {
        self.handovers.expected_within(time).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retransmitted_frame_does_not_change_the_last_sender() {
        let mut senders = Senders::default();
        let is_newest = [(1, u32::MAX), (2, 3), (1, 2), (2, 3)]
            .map(|(node, seq)| senders.on_frames(NodeId(node), Seq(seq), Instant(0)));
        assert_eq!((is_newest, senders.last(), senders.lone()), ([true, true, false, false], Some(NodeId(2)), None));
        senders.on_forward();
        assert_eq!(senders.lone(), Some(NodeId(2)));
    }

    #[test]
    fn only_members_that_take_turns_make_a_handover_likely() {
        let expects = |nodes: [u32; 5], time: u64| {
            let mut senders = Senders::default();
            for (node, nth) in nodes.into_iter().zip(1..) {
                senders.on_frames(NodeId(node), Seq(nth), Instant(10 * u64::from(nth)));
                senders.on_idle(NodeId(node));
            }
            senders.expect_handover(Span(time))
        };
        assert!(expects([1, 2, 1, 2, 1], 10));
        assert!(!expects([1, 2, 1, 2, 1], 9) && !expects([1, 2, 2, 2, 2], 10));
    }
}
