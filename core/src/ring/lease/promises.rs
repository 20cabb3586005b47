//! The promises that this node has made.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

use crate::time::Instant;
use crate::votes::QuorumRule;
use crate::wire::status::Incarnation;

/// The latest promise to a node. It outlives the ring.
#[derive(Clone, Copy, Debug)]
struct Promise {
    until: Instant,
    incarnation: Incarnation,
    /// The ring on which it was made.
    ring_seq: u64,
    /// Each visit of that ring's token renews it.
    follows_token: bool,
}

/// The promises of one node.
#[derive(Debug, Default)]
pub struct Promises {
    made: BTreeMap<NodeId, Promise>,
    /// The end of the promise that the last token visit made. It is kept once, so that a visit takes constant time.
    by_token: Instant,
}

impl Promises {
    /// From now on, the token renews the promises to these `peers` and to no others.
    pub fn follow_token(
        &mut self,
        peers: impl IntoIterator<Item = (NodeId, Incarnation)>,
        ring_seq: u64,
        now: Instant,
    ) {
        Vec::from_iter(self.made.keys().copied()).into_iter().for_each(|node| self.stop_renewing(node));
        self.made.retain(|_, promise| promise.until > now);
        self.by_token = Instant(0);
        for (node, incarnation) in peers {
            let until = self.made.get(&node).map_or(now, |promise| promise.until);
            self.made.insert(node, Promise { until, incarnation, ring_seq, follows_token: true });
        }
    }

    /// Records the promise that a token visit makes.
    #[inline]
    pub fn on_token(&mut self, until: Instant) {
        self.by_token = self.by_token.max(until);
    }

    /// Makes a promise to one node. No promise is ever shortened.
    pub fn make(&mut self, node: NodeId, incarnation: Incarnation, ring_seq: u64, until: Instant) {
        let promise = self.made.entry(node).or_insert(Promise { until, incarnation, ring_seq, follows_token: false });
        *promise = Promise { until: promise.until.max(until), incarnation, ring_seq, ..*promise };
    }

    /// Lets the promise to a node run out.
    pub fn stop_renewing(&mut self, node: NodeId) {
        if let Some(promise) = self.made.get(&node).copied() {
            self.made.insert(node, Promise { until: self.end_of(&promise), follows_token: false, ..promise });
        }
    }

    /// This incarnation has ended, or has left the rings before `ring_seq`. Returns whether that ends a promise.
    pub fn release(&mut self, node: NodeId, incarnation: Incarnation, ring_seq: u64) -> bool {
        let fits = |promise: &Promise| promise.incarnation == incarnation && promise.ring_seq < ring_seq;
        self.made.get(&node).is_some_and(fits) && self.made.remove(&node).is_some()
    }

    /// The end of the promise to this incarnation.
    pub fn until(&self, node: NodeId, incarnation: Incarnation) -> Option<Instant> {
        self.made.get(&node).filter(|promise| promise.incarnation == incarnation).map(|promise| self.end_of(promise))
    }

    fn end_of(&self, promise: &Promise) -> Instant {
        if promise.follows_token {
            promise.until.max(self.by_token)
        } else {
            promise.until
        }
    }

    /// Until when the promises forbid a ring of these sorted `members`. The sorted `rivals` have given this node up.
    pub fn bind_until(&self, members: &[NodeId], rivals: &[NodeId], rule: &QuorumRule) -> Instant {
        if self.made.is_empty() || !rule.could_be_quorate(members.iter().copied()) {
            return Instant(0);
        }
        // If the rivals could be quorate too, neither side steps down, and each would wait for the other's
        // confirmation. A majority always waits.
        let is_rivalry = rule.could_be_quorate(rivals.iter().copied()) && !rule.is_majority(members.iter().copied());
        let rivals = if is_rivalry { rivals } else { &[] };
        let binding = |node: &NodeId| members.binary_search(node).is_err() && rivals.binary_search(node).is_err();
        let promises = self.made.iter().filter(|(node, _)| binding(node));
        promises.map(|(_, promise)| self.end_of(promise)).max().unwrap_or_default()
    }
}
