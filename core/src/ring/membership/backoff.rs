//! Backoff between attempts to merge with nodes after a ring with them stalled.
//!
//! Membership packets are small, so a path that drops large ones would form and lose rings without end. During
//! the backoff, small packets of those nodes start no merge, and our merge detects are padded to a full frame.
//! Such a probe arrives only when the path has healed, and any daemon answers it with a join. If probes arrive and
//! the ring stalls again, as when only one direction is faulty, they are no longer sent or trusted.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use crate::time::{Instant, Span};
use crate::wire::join::Join;

const FIRST: Span = Span::from_millis(2000);
const LONGEST: Span = Span::from_millis(32_000);
/// Without probes, this bounds the time to recover.
const LONGEST_UNPROBED: Span = Span::from_millis(8000);
/// A stall this long after the last backoff is a new fault.
const FORGET_AFTER: Span = Span::from_millis(60_000);

/// How this node announces itself to other rings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Announce {
    Normal,
    /// With merge detects of a full frame's size.
    Probe,
    Silent,
}

/// The nodes to stay away from, and for how long.
#[derive(Debug, Default)]
pub(super) struct Backoff {
    suspects: BTreeSet<NodeId>,
    /// Those of them that an installed ring has excluded.
    excluded: BTreeSet<NodeId>,
    delay: Span,
    until: Instant,
    /// An excluded node returned before the backoff had expired.
    merged_early: bool,
    unprobed: bool,
}

impl Backoff {
    /// A ring ended in a stall between this node and `peers`.
    pub fn stalled(&mut self, peers: impl Iterator<Item = NodeId>, now: Instant) {
        if now > self.until.after(FORGET_AFTER) {
            *self = Backoff::default();
        } else if now >= self.until {
            self.suspects.clear();
            self.excluded.clear();
        }
        self.suspects.extend(peers);
        self.unprobed = self.merged_early;
        let longest = if self.unprobed { LONGEST_UNPROBED } else { LONGEST };
        self.delay = Span(2 * self.delay.0).clamp(FIRST, longest);
        self.until = now.after(self.delay);
    }

    /// A ring of `members` was installed.
    pub fn installed(&mut self, members: &[NodeId], now: Instant) {
        self.suspects.retain(|node| !members.contains(node));
        // The nodes' backoffs begin and expire at slightly different times.
        let early = now.after(Span(FIRST.0 / 4)) < self.until;
        self.merged_early |= early && members.iter().any(|node| self.excluded.contains(node));
        self.excluded.clone_from(&self.suspects);
    }

    /// The nodes with which merging is postponed.
    pub fn excluded(&self, now: Instant) -> Vec<NodeId> {
        self.excluded.iter().copied().filter(|_| now < self.until).collect()
    }

    /// What to do when a merge detect is due.
    pub fn announce(&self, now: Instant) -> Announce {
        match self.unprobed {
            _ if now >= self.until || self.suspects.is_empty() => Announce::Normal,
            true => Announce::Silent,
            false => Announce::Probe,
        }
    }

    /// Whether a packet from outside the ring must not start a merge.
    pub fn ignores(&self, from: NodeId, is_probe: bool, now: Instant) -> bool {
        now < self.until && self.suspects.contains(&from) && (!is_probe || self.unprobed)
    }

    /// The same for a join. A sender that names this node would wait a consensus timeout for it, and one that
    /// names only itself has restarted, perhaps with a lower `netmtu`.
    pub fn ignores_join(&self, join: &Join, me: NodeId, now: Instant) -> bool {
        self.ignores(join.from, false, now) && !join.proc.contains(&me) && join.proc != [join.from]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: NodeId = NodeId(1);
    const PEER: NodeId = NodeId(2);

    /// Merges, stalls and splits at `now`. Returns the backoff in seconds.
    fn attempt(backoff: &mut Backoff, now: Instant) -> u64 {
        backoff.installed(&[ME, PEER], now);
        assert_eq!(backoff.announce(now), Announce::Normal);
        backoff.stalled([PEER].into_iter(), now);
        backoff.installed(&[ME], now);
        (0..100)
            .take_while(|seconds| backoff.ignores(PEER, false, now.after(Span::from_millis(seconds * 1000))))
            .count() as u64
    }

    #[test]
    fn the_delay_doubles_up_to_a_limit_and_is_forgotten() {
        let (mut backoff, mut now) = (Backoff::default(), Instant(0));
        for expected in [2, 4, 8, 16, 32, 32] {
            assert_eq!(attempt(&mut backoff, now), expected);
            assert_eq!(backoff.announce(now), Announce::Probe);
            assert!(!backoff.ignores(PEER, true, now) && !backoff.ignores(NodeId(3), false, now));
            now = backoff.until;
        }
        assert_eq!(attempt(&mut backoff, now.after(FORGET_AFTER).after(FIRST)), 2);
    }

    #[test]
    fn misleading_probes_are_given_up() {
        let (mut backoff, mut now) = (Backoff::default(), Instant(0));
        attempt(&mut backoff, now);
        for expected in [4, 8, 8] {
            assert_eq!(attempt(&mut backoff, now), expected);
            assert_eq!(backoff.announce(now), Announce::Silent);
            assert!(backoff.ignores(PEER, true, now));
            now = backoff.until;
        }
    }

    #[test]
    fn a_waiting_or_restarted_node_is_answered() {
        let mut backoff = Backoff::default();
        attempt(&mut backoff, Instant(0));
        let ignored = |proc| {
            let join = Join { from: PEER, leaves: false, proc, failed: Vec::new(), ring_seq: 4 };
            backoff.ignores_join(&join, ME, Instant(0))
        };
        assert_eq!([vec![ME, PEER], vec![PEER], vec![PEER, NodeId(3)]].map(ignored), [false, false, true]);
    }
}
