//! The safety rule: no two sides of a split are quorate at once.
//!
//! A promise says: "until this time, I am quorate in no ring without you". A node steps down before the promises that it
//! holds have run out, so it is enough that every node keeps the promises that it has made. [`Promises`] records them,
//! and issues the [`Permit`] without which no ring is adopted. A wrong decision elsewhere costs only availability.
//!
//! A promise ends early only if its holder is known not to rely on it: its daemon has ended, it has confirmed a later
//! ring, or a quorate ring has formed without it. A ring waits for the promises of its members, unless it has no quorum
//! to keep: a merge of a node without quorum, and the rings of a restarted daemon. Those form at once, and
//! [owe](Permit::owed) the rest of the time.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

use crate::config::Inherited;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::status::Incarnation;

/// The permission to adopt a ring.
#[derive(Debug)]
pub struct Permit {
    members: Vec<NodeId>,
    could_be_quorate: bool,
    owed: Span,
}

impl Permit {
    /// The sorted members.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// For how long the ring must not report quorum.
    pub fn owed(&self) -> Span {
        self.owed
    }
}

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
    /// The promises that this node has made as a candidate of another ring. They end early only on a common ring.
    lent: BTreeMap<NodeId, Instant>,
    /// The end of the predecessor's promises, and their holders if those are known.
    inherited: (Instant, Option<Vec<NodeId>>),
    /// The ring that was adopted last, if it could be quorate. A promise to any other node would be false.
    adopted: Option<Vec<NodeId>>,
}

impl Promises {
    /// Takes over the promises of the daemon that ran here before.
    pub fn inherit(&mut self, inherited: Inherited, now: Instant) {
        self.inherited = (now + inherited.left, inherited.holders);
    }

    /// This node is in a ring that owes nothing, which includes any classic one. If that could be quorate, no node
    /// outside it is, and a later ring would protect nobody by waiting or by withholding quorum.
    pub fn settle(&mut self) {
        if let Some(members) = &self.adopted {
            self.inherited = Default::default();
            self.made.retain(|node, _| members.binary_search(node).is_ok());
        }
    }

    /// What a daemon inherits that replaces this one at `now`.
    pub fn bequest(&self, now: Instant) -> Inherited {
        let valid = || self.ends().filter(|(_, end)| *end > now);
        let (inherited_until, inherited_holders) = self.inherited.clone();
        let earlier = if inherited_until > now { inherited_holders } else { Some(Vec::new()) };
        let holders = earlier.map(|earlier| earlier.into_iter().chain(valid().map(|(node, _)| node)));
        Inherited {
            left: valid().map(|(_, end)| end).fold(inherited_until, Instant::max).since(now),
            holders: holders.map(|holders| Vec::from_iter(BTreeSet::from_iter(holders))),
        }
    }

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
            assert!(self.may_promise(node), "the token of a ring that was not adopted");
            let until = self.made.get(&node).map_or(now, |promise| promise.until);
            let until = self.lent.remove(&node).map_or(until, |lent| lent.max(until));
            self.made.insert(node, Promise { until, incarnation, ring_seq, follows_token: true });
        }
    }

    /// Records the promise that a token visit makes.
    #[inline]
    pub fn on_token(&mut self, until: Instant) {
        self.by_token = self.by_token.max(until);
    }

    /// Makes a promise to one node. No promise is ever shortened, and none is made that the adopted ring breaks.
    pub fn make(&mut self, node: NodeId, incarnation: Incarnation, ring_seq: u64, until: Instant) {
        if !self.may_promise(node) {
            return;
        }
        let promise = self.made.entry(node).or_insert(Promise { until, incarnation, ring_seq, follows_token: false });
        *promise = Promise { until: promise.until.max(until), incarnation, ring_seq, ..*promise };
    }

    /// Makes a promise to a member of the ring that this node wants to join.
    pub fn lend(&mut self, host: NodeId, until: Instant, now: Instant) {
        if self.may_promise(host) {
            self.lent.retain(|_, until| *until > now);
            self.lent.entry(host).and_modify(|end| *end = until.max(*end)).or_insert(until);
        }
    }

    /// The end of that promise.
    pub fn lent_until(&self, host: NodeId) -> Option<Instant> {
        self.lent.get(&host).copied()
    }

    fn ends(&self) -> impl Iterator<Item = (NodeId, Instant)> + '_ {
        let made = self.made.iter().map(|(node, promise)| (*node, self.end_of(promise)));
        made.chain(self.lent.iter().map(|(node, until)| (*node, *until)))
    }

    fn may_promise(&self, node: NodeId) -> bool {
        self.adopted.as_ref().is_none_or(|members| members.binary_search(&node).is_ok())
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

    /// A node has left from the ring `ring_seq`, which need not be leased. The leave of an earlier run has a lower number.
    pub fn on_leave(&mut self, node: NodeId, ring_seq: u64) {
        self.made.retain(|holder, promise| *holder != node || promise.ring_seq > ring_seq);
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

    /// Until when the promises to former members forbid a ring of these `members`. The `rivals` have given this node up.
    fn made_until(&self, members: &[NodeId], rivals: &[NodeId], rule: &QuorumRule) -> Instant {
        // If the rivals could be quorate too, neither side steps down, and each would wait for the other's
        // confirmation. A majority always waits.
        let is_rivalry = rule.could_be_quorate(rivals) && !rule.is_majority(members.iter().copied());
        let binds = |node: &NodeId| members.binary_search(node).is_err() && !(is_rivalry && rivals.contains(node));
        let last = self.made.iter().filter(|(node, _)| binds(node)).map(|(_, promise)| self.end_of(promise)).max();
        last.filter(|_| rule.could_be_quorate(members)).unwrap_or_default()
    }

    /// The same for the promises of a candidate. It has missed the rings of its hosts, which may have moved the tie-breaker.
    fn lent_to_others_until(&self, members: &[NodeId], rule: &QuorumRule) -> Instant {
        let lent = self.lent.iter().filter(|(node, _)| members.binary_search(node).is_err()).map(|(_, until)| *until);
        lent.max().filter(|_| rule.with_any_tie_holder().could_be_quorate(members)).unwrap_or_default()
    }

    /// The same for the promises of the predecessor.
    fn inherited_until(&self, members: &[NodeId], rule: &QuorumRule) -> Instant {
        let (until, holders) = &self.inherited;
        let lacks_holder = |holders: &Vec<NodeId>| holders.iter().any(|node| members.binary_search(node).is_err());
        Some(*until)
            .filter(|_| holders.as_ref().is_none_or(lacks_holder) && rule.may_be_relied_on(members))
            .unwrap_or_default()
    }

    /// Permits a ring of these sorted `members`, or says from when it will.
    pub fn permit(
        &self,
        members: &[NodeId],
        rivals: &[NodeId],
        is_merge: bool,
        rule: &QuorumRule,
        now: Instant,
    ) -> Result<Permit, Instant> {
        assert!(members.is_sorted(), "the members of a ring are sorted");
        let (made, lent) = (self.made_until(members, rivals, rule), self.lent_to_others_until(members, rule));
        let could_be_quorate = rule.could_be_quorate(members);
        // The hosts of a candidate may still have quorum, which they would lose if the ring owed its short promises.
        let from = match is_merge && rule.lacks_quorum() {
            true => Some(lent).filter(|_| could_be_quorate).unwrap_or_default(),
            false => lent.max(made),
        };
        if from > now {
            return Err(from);
        }
        let owed = made.max(lent).max(self.inherited_until(members, rule)).since(now);
        Ok(Permit { members: members.to_vec(), could_be_quorate, owed })
    }

    /// This node adopts a ring.
    pub fn adopt(&mut self, permit: &Permit) {
        self.adopted = permit.could_be_quorate.then(|| permit.members.clone());
        let outside = Vec::from_iter(self.made.keys().copied().filter(|node| !self.may_promise(*node)));
        outside.into_iter().for_each(|node| self.stop_renewing(node));
    }

    /// The adopted ring has ended, or was never installed.
    pub fn abandon(&mut self) {
        self.adopted = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RUN: Incarnation = Incarnation(7);

    fn at(seconds: u64) -> Instant {
        Instant(0) + Span::from_millis(1000 * seconds)
    }

    fn ids(ids: &[u32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn three() -> QuorumRule {
        QuorumRule::majority_of(&ids(&[1, 2, 3]))
    }

    /// The promises of node 1 after a token visit at second 0 of ring 8, which has all three nodes.
    fn after_visit() -> Promises {
        let mut promises = Promises::default();
        promises.follow_token([(NodeId(2), RUN), (NodeId(3), RUN)], 8, at(0));
        promises.on_token(at(8));
        promises
    }

    /// The time that the ring would owe, or from when it is permitted.
    fn ask(promises: &Promises, members: &[u32], seconds: u64) -> Result<Instant, Instant> {
        promises.permit(&ids(members), &[], false, &three(), at(seconds)).map(|permit| at(0) + permit.owed())
    }

    #[test]
    fn only_a_ring_that_could_be_quorate_without_a_holder_waits() {
        let promises = after_visit();
        assert_eq!(
            [&[1, 2, 3][..], &[1], &[1, 2]].map(|ring| ask(&promises, ring, 1)),
            [Ok(at(0)), Ok(at(0)), Err(at(8))]
        );
        assert_eq!(ask(&promises, &[1, 2], 8), Ok(at(0)));
    }

    #[test]
    fn a_promise_is_never_shortened_and_outlives_its_ring() {
        let mut promises = after_visit();
        promises.make(NodeId(3), RUN, 8, at(2));
        promises.follow_token([(NodeId(2), RUN)], 12, at(1));
        promises.on_token(at(20));
        assert_eq!(ask(&promises, &[1, 2], 1), Err(at(8)));
    }

    #[test]
    fn only_its_holder_releases_a_promise_and_only_with_a_later_ring() {
        let mut promises = after_visit();
        let releases = [(Incarnation(8), u64::MAX), (RUN, 8), (RUN, 12)];
        assert_eq!(releases.map(|(run, ring_seq)| promises.release(NodeId(3), run, ring_seq)), [false, false, true]);
        assert_eq!(ask(&promises, &[1, 2], 1), Ok(at(0)));
    }

    #[test]
    fn no_promise_is_made_that_the_adopted_ring_breaks() {
        let mut promises = after_visit();
        let permit = promises.permit(&ids(&[1, 2]), &[], false, &three(), at(9)).expect("the promise has expired");
        promises.adopt(&permit);
        promises.make(NodeId(3), RUN, 8, at(20));
        promises.lend(NodeId(3), at(20), at(9));
        promises.on_token(at(20));
        assert_eq!((promises.until(NodeId(3), RUN), promises.lent_until(NodeId(3))), (Some(at(8)), None));
    }

    #[test]
    fn a_candidate_keeps_its_promise_to_a_host_that_has_moved_on() {
        let mut promises = Promises::default();
        promises.lend(NodeId(3), at(2), at(1));
        promises.release(NodeId(3), RUN, 12);
        assert_eq!([[1, 2], [1, 3]].map(|ring| ask(&promises, &ring, 1)), [Err(at(2)), Ok(at(0))]);
    }

    #[test]
    fn a_node_without_quorum_merges_at_once_and_owes_what_is_left() {
        let rule = QuorumRule { quorate_ring: Some(Vec::new()), ..three() };
        let permit = after_visit().permit(&ids(&[1, 2]), &[], true, &rule, at(3));
        assert_eq!(permit.map(|permit| at(0) + permit.owed()), Ok(at(5)));
    }

    #[test]
    fn a_successor_owes_the_promises_to_absent_nodes_and_hands_them_on() {
        let mut promises = Promises::default();
        let mut predecessor = after_visit();
        predecessor.release(NodeId(2), RUN, u64::MAX);
        promises.inherit(predecessor.bequest(at(2)), at(100));
        assert_eq!([[1, 2], [1, 3]].map(|ring| ask(&promises, &ring, 101)), [Ok(at(5)), Ok(at(0))]);
        assert_eq!(promises.bequest(at(101)), Inherited { left: Span::from_millis(5000), holders: Some(ids(&[3])) });
        promises.inherit(Inherited { left: Span::from_millis(8000), holders: None }, at(100));
        assert_eq!([&[1, 3][..], &[1, 2, 3]].map(|ring| ask(&promises, ring, 101)), [Ok(at(7)), Ok(at(0))]);
    }
}
