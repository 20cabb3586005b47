//! Nodes that are there and not on this ring, because one of them and one of its members cannot talk
//! to each other.
//!
//! Whoever hears both would, by the protocol, invite the one that was left out as soon as it hears
//! it again, and the ring would be formed and lost without end. So signs of life of those are passed
//! over until the two can talk. The two find out by themselves: each looks for others even if it is
//! not the representative, whoever is looked for answers, and all say whom they hear
//! (`wire::hearing`). Hearing of itself from the other, a node knows that the way is open in both
//! directions, and asks for a new ring. Joins of ours are not passed over: they have a reason. A node of the
//! original answers any sign of life of a ring that it is not on with a join; only the member that could not talk to
//! it takes that for one, and only if it stands in it.
//!
//! One that went on alone takes all whom it hears for companions of the one it cannot be with. They say
//! who is on their ring, so it knows when that was wrong, or is no longer so.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use evensong_proto::ids::{NodeId, RingId};

use super::backoff::Announce;
use super::forming::Forming;
use super::timers::Timer;
use super::{Outputs, Ring};
use crate::output::LogLevel;
use crate::time::{Instant, Span};
use crate::wire::frame;
use crate::wire::hearing::Surroundings;
use crate::wire::join::Join;

/// How often a node looks for one that it cannot be on a ring with.
const PROBE: Span = Span::from_millis(1000);
/// Joins of the time before a ring come no later than so many intervals between two of them.
const JOINS_UNDER_WAY: u64 = 4;

/// Nodes whose signs of life are passed over.
#[derive(Debug, Default)]
pub(super) struct Apart {
    /// Cannot be with this node.
    own: BTreeSet<NodeId>,
    /// Cannot be with another member, or are with one that this node cannot be with.
    others: BTreeSet<NodeId>,
    /// When something came of them last.
    heard: BTreeMap<NodeId, Instant>,
    /// When this node last said whom it hears.
    said_at: Option<Instant>,
    /// Until then joins may be of the time before this ring.
    settles_by: Instant,
}

impl Apart {
    fn contains(&self, node: NodeId) -> bool {
        self.own.contains(&node) || self.others.contains(&node)
    }

    /// The excluded nodes that this node cannot reach, or that are known to be still running.
    pub fn excluded(&self, now: Instant) -> Vec<NodeId> {
        self.own.union(&self.heard(now).into_iter().collect()).copied().collect()
    }

    /// Nodes that were heard lately.
    fn heard(&self, now: Instant) -> Vec<NodeId> {
        self.heard.iter().filter(|(_, at)| now.since(**at).0 <= 3 * PROBE.0).map(|(node, _)| *node).collect()
    }

    /// Whether a join of a node of the original does not say that it can come: another member has to find that out, or
    /// it does not name this node, and so has not heard it.
    pub fn says_nothing(&self, join: &Join, me: NodeId) -> bool {
        self.others.contains(&join.from) || self.own.contains(&join.from) && !join.proc.contains(&me)
    }

    /// Whether a join of this node is an old one.
    pub fn is_old_word(&self, from: NodeId, now: Instant) -> bool {
        self.contains(from) && now < self.settles_by
    }
}

impl<M> Ring<M> {
    /// A ring of `members` is formed: who is not on it although it is there?
    pub(super) fn set_apart(&mut self, members: &[NodeId], now: Instant, outputs: &mut Outputs) {
        let settles_by = now.after(Span(JOINS_UNDER_WAY * self.config.join.0));
        self.apart = Apart { settles_by, ..Apart::default() };
        let outside = if self.rules.sets_apart() { self.forming.outside(members) } else { Vec::new() };
        for (node, partners) in outside {
            if partners.contains(&self.me) {
                self.apart.own.insert(node);
                let text = format!(
                    "No two-way connectivity with node {}; forming a ring without it. Check firewall and routing",
                    node.0
                );
                Self::log(outputs, LogLevel::Warning, text);
            } else if !partners.is_empty() || members.len() == 1 {
                self.apart.others.insert(node);
            }
        }
        if !self.apart.own.is_empty() {
            self.timers.set(Timer::Probe, now.after(PROBE));
        } else if members.len() == 1 {
            self.apart.others.clear();
        }
        // What was said is of no use any more, and in a large ring a megabyte.
        self.forming = Forming::default();
    }

    /// A sign of life from outside of the ring: whether it is to be passed over.
    pub(super) fn is_apart(&mut self, node: NodeId, now: Instant) -> bool {
        let is_apart = self.is_operational() && self.apart.contains(node);
        if is_apart {
            self.apart.heard.insert(node, now);
        }
        is_apart
    }

    /// A merge detect came from outside of the ring, perhaps with a word about its sender. Whether the
    /// sender is to be passed over.
    fn passes_over(&mut self, from: NodeId, said: Option<&Surroundings>, now: Instant, outputs: &mut Outputs) -> bool {
        if !self.is_apart(from, now) {
            return false;
        }
        let is_own = self.apart.own.contains(&from);
        let both_ways = is_own && said.is_some_and(|said| said.strangers.contains(&self.me));
        let is_with = |said: &Surroundings| said.members.iter().any(|node| self.apart.own.contains(node));
        let is_free = self.members.len() == 1 && !is_own && said.is_some_and(|said| !is_with(said));
        let lately = self.apart.said_at.is_some_and(|at| now.since(at).0 < PROBE.0 / 2);
        let is_over = both_ways || is_free;
        // One who says what is around it is looking for somebody. One who does not, as those of the
        // original, asks for a new ring when it hears this.
        if is_over || (is_own || said.is_some()) && !lately {
            self.send_merge_detect(now, outputs);
        }
        if is_over {
            self.apart = Apart::default();
        }
        !is_over
    }

    /// Asks who else is there. Says what is around this node, if that matters to anyone.
    pub(super) fn send_merge_detect(&mut self, now: Instant, outputs: &mut Outputs) {
        let mut out = frame::merge_detect(self.me, self.ring);
        if !self.apart.own.is_empty() || !self.apart.others.is_empty() {
            Surroundings { strangers: self.apart.heard(now), members: self.members.clone() }.encode(&mut out);
            self.apart.said_at = Some(now);
        }
        match self.backoff.announce(now) {
            Announce::Normal => {}
            Announce::Probe => out.resize(out.len().max(self.full_frame()), 0),
            Announce::Silent => return,
        }
        Self::send(outputs, NodeId(0), Bytes::from(out));
    }

    /// Looks for those whom this node cannot be with.
    pub(super) fn probe(&mut self, now: Instant, outputs: &mut Outputs) {
        if self.is_operational() && !self.apart.own.is_empty() {
            self.send_merge_detect(now, outputs);
            self.timers.set(Timer::Probe, now.after(PROBE));
        }
    }

    pub(super) fn on_merge_detect(
        &mut self,
        (from, ring): (NodeId, RingId),
        said: Option<&Surroundings>,
        now: Instant,
        outputs: &mut Outputs,
    ) {
        let stale = self.members.contains(&from) && ring.seq < self.ring.seq;
        if ring != self.ring && from != self.me && !stale && !self.passes_over(from, said, now, outputs) {
            self.on_stranger(from, now, outputs);
        }
    }
}
