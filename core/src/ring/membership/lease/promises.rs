//! The safety rule of fast membership: the two sides of a split are never quorate at the same time.
//!
//! A *promise* from its maker to its holder says: "until this time, I will not be quorate in a ring without you". A
//! holder gives up quorum before the promises that it holds expire, so safety only requires that every node keeps the
//! promises that it has made. [`Promises`] records those, and issues the [`Permit`] without which no ring is adopted. A
//! wrong decision elsewhere in the membership code costs only availability.
//!
//! A promise ends early only if its holder is known not to rely on it: the holder's daemon has exited, the holder has
//! confirmed a later ring, or a quorate ring has formed without it.
//!
//! Normally a ring that could be quorate is not formed until its members' promises to outside nodes have expired. A
//! node with no quorum to lose is exempt in two cases:
//!
//! - A node that merges while it lacks quorum waits only for the short promises that it has made as a *candidate*,
//!   that is, to the members of rings that it wanted to join.
//! - A restarted daemon does not wait for the promises of its predecessor.
//!
//! The ring then forms early, but withholds quorum until the remaining promises expire. The ring is said to
//! [owe](Permit::owed) that time.
//!
//! Such a ring already chooses the tie-breaker node and can lower the threshold, so a part of it could be quorate
//! without the member that made the promise. All members therefore *share* the debt: until it ends, a ring that lacks
//! one of them withholds quorum too, unless it is known to be a majority of the whole cluster. The next daemon
//! inherits such a debt as a promise to each of those members.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

use crate::config::Inherited;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::status::Incarnation;

/// The record for the next daemon overstates each promise by this much, so that it is not rewritten for every renewal.
/// With the guard time, this fits into the 0.5 s by which a wait for promises may exceed the failure timeout.
const RECORD_AHEAD: Span = Span::from_millis(200);

/// The kind of membership change for which a permit is requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// A closed gather forms a ring with guests.
    Merge,
    /// The ring has no guests, or a classic gather forms it.
    Other,
}

/// The permission to adopt a ring.
#[derive(Debug)]
pub struct Permit {
    members: Vec<NodeId>,
    could_be_quorate: bool,
    /// The former members that rely on no promise, because they have an equal claim to quorum.
    waived: Vec<NodeId>,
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

/// The latest promise to one node. It stays in force after its ring has ended.
#[derive(Clone, Copy, Debug)]
struct Promise {
    until: Instant,
    incarnation: Incarnation,
    /// The ring on which it was made.
    ring_seq: u64,
    /// Whether each visit of that ring's token renews the promise.
    follows_token: bool,
}

/// A promise to a member of a ring that this node may join.
#[derive(Clone, Copy, Debug)]
struct CandidatePromise {
    until: Instant,
    /// The latest ring that the holder has reported.
    ring_seq: u64,
    /// The holder's daemon; `None` if statuses of several runs have arrived.
    run: Option<Incarnation>,
}

/// The promises that this node has made.
#[derive(Debug, Default)]
pub struct Promises {
    made: BTreeMap<NodeId, Promise>,
    /// The expiry of the promise that the last token visit made to all members. It is stored here and not per member,
    /// so that a visit takes constant time.
    by_token: Instant,
    /// The promises that this node has made, as a candidate, to members of rings that it may join. One ends early if
    /// its holder has left or renounced it. Once both nodes are on one ring, it becomes an ordinary promise.
    as_candidate: BTreeMap<NodeId, CandidatePromise>,
    /// The expiry of the promises of the previous daemon on this machine, by holder.
    inherited: BTreeMap<NodeId, Instant>,
    /// For each member of a ring that has withheld quorum, the end of that ring's debt.
    shared: BTreeMap<NodeId, Instant>,
    /// The expiries in the record for the next daemon, by holder.
    recorded: BTreeMap<NodeId, Instant>,
    /// The latest value of `by_token` that the record covers.
    recorded_by_token: Instant,
    /// Whether that record is out of date.
    needs_record: bool,
    /// The permit of the last adopted ring, if it could be quorate. No promise is made to a node outside that ring,
    /// because the ring would break it.
    adopted: Option<Permit>,
}

impl Promises {
    /// Takes over the promises of the daemon that ran here before.
    pub fn inherit(&mut self, inherited: Inherited, now: Instant) {
        self.inherited = inherited.0.into_iter().map(|(node, left)| (node, now + left)).collect();
    }

    /// Called when this node has installed a ring that need not withhold quorum; a ring with corosync never has to. If
    /// that ring could be quorate, then no node outside it is quorate. The promises to the outside nodes then protect
    /// nothing, and are dropped.
    pub fn settle(&mut self) {
        if let Some(members) = self.adopted.as_ref().map(|ring| ring.members.clone()) {
            self.keep_only(&members);
        }
    }

    /// Called when this node has installed a ring that withholds quorum for the time `owed`.
    pub fn share(&mut self, owed: Span, now: Instant) {
        self.shared.retain(|_, until| *until > now);
        let Some(ring) = &self.adopted else { return };
        for node in &ring.members {
            let until = self.shared.entry(*node).or_default();
            *until = (*until).max(now + owed);
        }
        self.needs_record = true;
    }

    /// Drops the promises to all nodes but these sorted `members`, and the shared debts. It also drops all inherited
    /// promises, because the members have got new ones from this daemon.
    pub fn keep_only(&mut self, members: &[NodeId]) {
        if !self.recorded.is_empty() {
            self.needs_record = true;
        }
        self.inherited.clear();
        self.shared.clear();
        self.made.retain(|node, _| members.binary_search(node).is_ok());
    }

    /// Returns a new record for the next daemon, if the last one is out of date.
    #[inline]
    pub fn take_record(&mut self, now: Instant) -> Option<Inherited> {
        if !self.needs_record {
            return None;
        }
        self.needs_record = false;
        Some(self.record(now))
    }

    #[cold]
    fn record(&mut self, now: Instant) -> Inherited {
        let mut ends = self.inherited.clone();
        for (node, end) in &self.shared {
            let recorded = ends.entry(*node).or_default();
            *recorded = (*end).max(*recorded);
        }
        for (node, end) in self.ends() {
            let recorded = ends.entry(node).or_default();
            *recorded = (end + RECORD_AHEAD).max(*recorded);
        }

        let valid = ends.iter().filter(|(_, end)| **end > now);
        let record = Inherited(valid.map(|(node, end)| (*node, end.since(now))).collect());
        self.recorded = ends;
        self.recorded_by_token = self.by_token + RECORD_AHEAD;
        record
    }

    /// Marks the record as out of date, unless it covers a promise to `node` that lasts until this time.
    fn require_record(&mut self, node: NodeId, until: Instant) {
        let is_covered = self.recorded.get(&node).is_some_and(|recorded| *recorded >= until);
        if !is_covered {
            self.needs_record = true;
        }
    }

    /// Makes token visits renew the promises to these `peers`, and to no other nodes.
    pub fn follow_token(
        &mut self,
        peers: impl IntoIterator<Item = (NodeId, Incarnation)>,
        ring_seq: u64,
        now: Instant,
    ) {
        let holders = Vec::from_iter(self.made.keys().copied());
        for node in holders {
            self.stop_renewing(node);
        }
        self.made.retain(|_, promise| promise.until > now);
        self.by_token = Instant(0);
        self.recorded_by_token = Instant(0);

        for (node, incarnation) in peers {
            assert!(self.may_promise(node), "a ring must be adopted before its token makes promises");
            let mut until = self.made.get(&node).map_or(now, |promise| promise.until);
            if let Some(as_candidate) = self.as_candidate.remove(&node) {
                until = until.max(as_candidate.until);
            }
            self.made.insert(node, Promise { until, incarnation, ring_seq, follows_token: true });
        }
    }

    /// Records the promise that a token visit makes.
    #[inline]
    pub fn on_token(&mut self, until: Instant) {
        self.by_token = self.by_token.max(until);
        self.needs_record |= until > self.recorded_by_token;
    }

    /// Makes a promise to one node. A promise is never shortened, and none is made that the adopted ring would break.
    pub fn make(&mut self, node: NodeId, incarnation: Incarnation, ring_seq: u64, until: Instant) {
        if !self.may_promise(node) {
            return;
        }
        self.require_record(node, until);

        let promise = self.made.entry(node).or_insert(Promise { until, incarnation, ring_seq, follows_token: false });
        promise.until = promise.until.max(until);
        promise.incarnation = incarnation;
        promise.ring_seq = ring_seq;
    }

    /// Makes a promise to `host`, a member of the ring `ring_seq`, which this node wants to join.
    pub fn promise_as_candidate(
        &mut self,
        (host, run): (NodeId, Incarnation),
        ring_seq: u64,
        until: Instant,
        now: Instant,
    ) {
        if !self.may_promise(host) {
            return;
        }
        self.require_record(host, until);
        self.as_candidate.retain(|_, promise| promise.until > now);

        let promise = self.as_candidate.entry(host).or_insert(CandidatePromise { until, ring_seq, run: Some(run) });
        promise.until = promise.until.max(until);
        promise.ring_seq = promise.ring_seq.max(ring_seq);
        if promise.run != Some(run) {
            promise.run = None;
        }
    }

    /// Handles a fresh status of `host`. One that shows neither quorum nor a majority `renounces` all promises so far
    /// (`Leases::renounce_candidates`), but only for that `run` of its daemon. After a status of another run, the order
    /// of the holder's statuses is unknown, so the promise can only expire.
    pub fn on_host_status(&mut self, host: NodeId, run: Incarnation, renounces: bool) {
        let Some(promise) = self.as_candidate.get_mut(&host) else { return };
        if promise.run != Some(run) {
            promise.run = None;
        } else if renounces {
            self.as_candidate.remove(&host);
            self.needs_record = true;
        }
    }

    /// The expiry of this node's promise, as a candidate, to this `run` of the daemon on `host`.
    pub fn candidate_promise_until(&self, host: NodeId, run: Incarnation) -> Option<Instant> {
        let promise = self.as_candidate.get(&host)?;
        let is_for_another_run = promise.run.is_some_and(|holder| holder != run);
        if is_for_another_run {
            return None;
        }
        Some(promise.until)
    }

    /// Whether `node` holds a promise from a ring with this daemon, or any promise of the previous daemon.
    pub fn has_promised_as_member(&self, node: NodeId, now: Instant) -> bool {
        let made = self.made.get(&node).map(|promise| self.end_of(promise));
        let inherited = self.inherited.get(&node).copied();
        made.max(inherited).is_some_and(|end| end > now)
    }

    /// The nodes that may still rely on a promise of this daemon or of the previous one.
    pub fn holders(&self, now: Instant) -> Vec<NodeId> {
        let inherited = self.inherited.iter().map(|(node, until)| (*node, *until));
        let open = self.ends().chain(inherited).filter(|(_, end)| *end > now);
        open.map(|(node, _)| node).collect()
    }

    fn ends(&self) -> impl Iterator<Item = (NodeId, Instant)> + '_ {
        let made = self.made.iter().map(|(node, promise)| (*node, self.end_of(promise)));
        made.chain(self.as_candidate.iter().map(|(node, promise)| (*node, promise.until)))
    }

    fn may_promise(&self, node: NodeId) -> bool {
        self.adopted.as_ref().is_none_or(|ring| ring.members.binary_search(&node).is_ok())
    }

    /// Whether quorum on the adopted ring would break a promise to a former member that relies on it.
    pub fn is_broken_by_quorum(&self, now: Instant) -> bool {
        let is_waived = |node: &NodeId| self.adopted.as_ref().is_some_and(|ring| ring.waived.contains(node));
        self.made.iter().any(|(node, promise)| {
            let is_outside = !self.may_promise(*node);
            is_outside && !is_waived(node) && self.end_of(promise) > now
        })
    }

    pub fn follows_token(&self, node: NodeId) -> bool {
        self.made.get(&node).is_some_and(|promise| promise.follows_token)
    }

    /// Lets the promise to a node run out.
    pub fn stop_renewing(&mut self, node: NodeId) {
        if let Some(promise) = self.made.get(&node).copied() {
            self.made.insert(node, Promise { until: self.end_of(&promise), follows_token: false, ..promise });
        }
    }

    /// Drops the promise to a daemon `incarnation` that has exited, or has left all rings before `ring_seq`. Returns
    /// whether there was such a promise.
    pub fn release(&mut self, node: NodeId, incarnation: Incarnation, ring_seq: u64) -> bool {
        let Some(promise) = self.made.get(&node) else { return false };
        if promise.incarnation != incarnation || promise.ring_seq >= ring_seq {
            return false;
        }
        self.made.remove(&node);
        self.needs_record = true;
        true
    }

    /// Drops the previous daemon's promise to a member whose daemon has ended. That daemon was on a ring with this one,
    /// so it was the holder or has succeeded it. The promise may also stand for a shared debt, which outlives a member.
    pub fn release_inherited(&mut self, node: NodeId) {
        if let Some(end) = self.inherited.remove(&node) {
            let until = self.shared.entry(node).or_default();
            *until = (*until).max(end);
        }
    }

    /// Drops the promise to a node that has sent a leave message on the ring `ring_seq`, whether or not that ring uses
    /// fast membership. A delayed leave message of an earlier daemon has a lower sequence number than the promise, and
    /// drops nothing.
    pub fn on_leave(&mut self, node: NodeId, ring_seq: u64) {
        self.made.retain(|holder, promise| *holder != node || promise.ring_seq > ring_seq);
        self.as_candidate.retain(|holder, promise| *holder != node || promise.ring_seq > ring_seq);
        if self.recorded.contains_key(&node) {
            self.needs_record = true;
        }
    }

    /// The expiry of the promise to this incarnation of a node.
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

    /// Until when the promises to former members forbid a ring of these `members`, without those that are `waived`.
    fn made_until(&self, members: &[NodeId], waived: &[NodeId], rule: &QuorumRule) -> Instant {
        let binding = self.made.iter().filter(|(node, _)| !waived.contains(node));
        let ends = binding.map(|(node, promise)| (*node, self.end_of(promise)));
        last_end_outside(members, ends, || rule.could_be_quorate(members))
    }

    /// Until when this node's promises as a candidate forbid a ring of these `members`. A candidate has missed the
    /// other nodes' rings, which may have moved the tie-breaker, so it assumes that any node could decide a tie.
    fn as_candidate_until(&self, members: &[NodeId], rule: &QuorumRule) -> Instant {
        let ends = self.as_candidate.iter().map(|(node, promise)| (*node, promise.until));
        last_end_outside(members, ends, || rule.with_any_tie_holder().could_be_quorate(members))
    }

    /// Until when the previous daemon's promises keep a ring of these `members` from being quorate.
    fn inherited_until(&self, members: &[NodeId], rule: &QuorumRule) -> Instant {
        let ends = self.inherited.iter().map(|(node, until)| (*node, *until));
        last_end_outside(members, ends, || rule.may_be_relied_on(members))
    }

    /// Until when the debts that this node shares with absent nodes keep a ring of these `members` from being quorate.
    fn shared_until(&self, members: &[NodeId], rule: &QuorumRule) -> Instant {
        let ends = self.shared.iter().map(|(node, until)| (*node, *until));
        last_end_outside(members, ends, || rule.depends_on_earlier_ring(members))
    }

    /// Permits a ring of these sorted `members`, or returns the time from which it will be permitted. `rivals` are the
    /// former members that have rejected this node.
    pub fn permit(
        &self,
        members: &[NodeId],
        rivals: &[NodeId],
        change: Change,
        rule: &QuorumRule,
        now: Instant,
    ) -> Result<Permit, Instant> {
        assert!(members.is_sorted(), "the members of a ring must be sorted");
        let is_merge = change == Change::Merge;
        // With an equal claim, neither side gives up quorum, and each would wait for the other to confirm a new ring.
        let waived = if rule.have_equal_claim(members, rivals) { rivals } else { &[] };
        let made_until = self.made_until(members, waived, rule);
        let as_candidate_until = self.as_candidate_until(members, rule);
        let could_be_quorate = rule.could_be_quorate(members);

        // A merging node without quorum does not wait for its ordinary promises, but it does wait for the short ones
        // that it made as a candidate. The ring that it joins may still have quorum, and would lose it if the merged
        // ring had to withhold quorum until those short promises expire.
        let merges_without_quorum = is_merge && rule.lacks_quorum();
        let forbidden_until = if !merges_without_quorum {
            made_until.max(as_candidate_until)
        } else if could_be_quorate {
            as_candidate_until
        } else {
            Instant(0)
        };
        if forbidden_until > now {
            return Err(forbidden_until);
        }

        let inherited_until = self.inherited_until(members, rule);
        let shared_until = self.shared_until(members, rule);
        let last_expiry = made_until.max(as_candidate_until).max(inherited_until).max(shared_until);
        let owed = last_expiry.since(now);

        // The members' promises to one lost node end at nearly the same time. Withholding quorum for the small
        // difference would cost the other ring its quorum, so the merge waits instead. That wait must fit into the 3 s
        // that the contract allows for a return.
        let owes_little = owed > Span::ZERO && owed <= RECORD_AHEAD * 4;
        if is_merge && owes_little {
            return Err(now + owed);
        }
        Ok(Permit { members: members.to_vec(), could_be_quorate, waived: waived.to_vec(), owed })
    }

    /// Records the ring that this node adopts. If it could be quorate, promises to nodes outside it are not renewed.
    pub fn adopt(&mut self, permit: Permit) {
        self.adopted = if permit.could_be_quorate { Some(permit) } else { None };

        let outside = Vec::from_iter(self.made.keys().copied().filter(|node| !self.may_promise(*node)));
        for node in outside {
            self.stop_renewing(node);
        }
    }

    /// The adopted ring has ended, or was never installed.
    pub fn abandon(&mut self) {
        self.adopted = None;
    }
}

/// The last of the `ends` of promises to nodes outside the sorted `members`, if such promises `bind` that ring.
fn last_end_outside(
    members: &[NodeId],
    ends: impl Iterator<Item = (NodeId, Instant)>,
    bind: impl FnOnce() -> bool,
) -> Instant {
    let outside = ends.filter(|(node, _)| members.binary_search(node).is_err());
    let Some(last) = outside.map(|(_, end)| end).max() else { return Instant(0) };
    if bind() {
        last
    } else {
        Instant(0)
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

    /// The promises of node 1 after a token visit at second 0 of ring 8, which has all three nodes. They expire at
    /// second 8.
    fn after_visit() -> Promises {
        let mut promises = Promises::default();
        promises.follow_token([(NodeId(2), RUN), (NodeId(3), RUN)], 8, at(0));
        promises.on_token(at(8));
        promises
    }

    /// Requests a permit. `Ok(at(n))` means that the ring would withhold quorum for n seconds, and `Err(at(n))` that it
    /// is forbidden until second n.
    fn ask(promises: &Promises, members: &[u32], seconds: u64) -> Result<Instant, Instant> {
        promises.permit(&ids(members), &[], Change::Other, &three(), at(seconds)).map(|permit| at(0) + permit.owed())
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
    fn a_promise_to_a_rival_is_waived_with_a_device_but_not_with_a_tie_breaker() {
        let with_device = QuorumRule { with_help: 2, ..QuorumRule::majority_of(&ids(&[1, 2, 3, 4])) };
        let with_doubtful_tie = QuorumRule { tie_holders: Some(ids(&[1, 3])), ..with_device.clone() };
        let ask = |rule| {
            let permit = after_visit().permit(&ids(&[1, 2]), &ids(&[3, 4]), Change::Other, rule, at(1));
            permit.map(|permit| permit.owed())
        };
        assert_eq!(ask(&with_device), Ok(Span::ZERO));
        assert_eq!(ask(&with_doubtful_tie), Err(at(8)));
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
        let permit =
            promises.permit(&ids(&[1, 2]), &[], Change::Other, &three(), at(9)).expect("the permit was refused");
        promises.adopt(permit);
        promises.make(NodeId(3), RUN, 8, at(20));
        promises.promise_as_candidate((NodeId(3), RUN), 8, at(20), at(9));
        promises.on_token(at(20));
        assert_eq!(
            (promises.until(NodeId(3), RUN), promises.candidate_promise_until(NodeId(3), RUN)),
            (Some(at(8)), None)
        );
    }

    #[test]
    fn a_candidate_keeps_its_promise_to_a_host_that_has_moved_on() {
        let mut promises = Promises::default();
        promises.promise_as_candidate((NodeId(3), RUN), 8, at(2), at(1));
        promises.release(NodeId(3), RUN, 12);
        assert_eq!([[1, 2], [1, 3]].map(|ring| ask(&promises, &ring, 1)), [Err(at(2)), Ok(at(0))]);
    }

    #[test]
    fn a_host_renounces_only_a_promise_that_no_other_run_of_its_daemon_holds() {
        let permits = [&[RUN][..], &[Incarnation(99)], &[Incarnation(99), RUN]].map(|holders| {
            let mut promises = Promises::default();
            for run in holders {
                promises.promise_as_candidate((NodeId(3), *run), 8, at(2), at(1));
            }
            let renounces = true;
            promises.on_host_status(NodeId(3), RUN, renounces);
            ask(&promises, &[1, 2], 1)
        });
        assert_eq!(permits, [Ok(at(0)), Err(at(2)), Err(at(2))]);
    }

    #[test]
    fn a_late_status_of_an_earlier_daemon_lets_no_older_status_of_the_holder_end_a_promise() {
        let mut promises = Promises::default();
        promises.promise_as_candidate((NodeId(3), RUN), 8, at(2), at(1));
        let renounces = true;
        promises.on_host_status(NodeId(3), Incarnation(99), renounces);
        promises.on_host_status(NodeId(3), RUN, renounces);
        assert_eq!(ask(&promises, &[1, 2], 1), Err(at(2)));
    }

    #[test]
    fn a_host_releases_a_candidate_with_its_leave_message_but_not_with_that_of_an_earlier_daemon() {
        let mut promises = Promises::default();
        promises.promise_as_candidate((NodeId(3), RUN), 8, at(2), at(1));
        let permits = [4, 8].map(|ring_seq| {
            promises.on_leave(NodeId(3), ring_seq);
            ask(&promises, &[1, 2], 1)
        });
        assert_eq!(permits, [Err(at(2)), Ok(at(0))]);
    }

    #[test]
    fn a_node_without_quorum_merges_at_once_and_owes_what_is_left() {
        let rule = QuorumRule { quorate_members: Some(Vec::new()), ..three() };
        let permit = after_visit().permit(&ids(&[1, 2]), &[], Change::Merge, &rule, at(3));
        assert_eq!(permit.map(|permit| at(0) + permit.owed()), Ok(at(5)));
    }

    #[test]
    fn a_part_of_a_withholding_ring_keeps_its_debt_unless_it_is_a_majority_of_the_cluster() {
        let four = QuorumRule::majority_of(&ids(&[1, 2, 3, 4]));
        let tied = QuorumRule { with_help: 2, tie_holders: Some(ids(&[1])), ..four.clone() };
        let lowered = QuorumRule { total: 3, with_help: 2, unaided: 2, ..four.clone() };
        let without_nodelist = QuorumRule { is_listed: false, ..three() };
        let mut promises = Promises::default();
        let permit = promises.permit(&ids(&[1, 2, 3]), &[], Change::Other, &four, at(0));
        promises.adopt(permit.expect("the permit was refused"));
        promises.share(at(8).since(at(0)), at(0));

        let owed = |members: &[u32], rule| {
            promises.permit(&ids(members), &[], Change::Other, rule, at(3)).map(|permit| permit.owed().as_millis())
        };
        assert_eq!(owed(&[1, 2], &tied), Ok(5000));
        assert_eq!(owed(&[1, 2], &lowered), Ok(5000));
        assert_eq!(owed(&[1, 2], &without_nodelist), Ok(5000));
        assert_eq!(owed(&[1, 2, 4], &tied), Ok(0));
    }

    #[test]
    fn a_successor_keeps_the_shared_debt_even_after_that_member_has_ended() {
        let four = QuorumRule::majority_of(&ids(&[1, 2, 3, 4]));
        let tied = QuorumRule { with_help: 2, tie_holders: Some(ids(&[1])), ..four.clone() };
        let mut predecessor = Promises::default();
        let permit = predecessor.permit(&ids(&[1, 2, 3]), &[], Change::Other, &four, at(0));
        predecessor.adopt(permit.expect("the permit was refused"));
        predecessor.share(at(8).since(at(0)), at(0));

        let mut promises = Promises::default();
        promises.inherit(predecessor.take_record(at(0)).expect("a new debt must be recorded"), at(0));
        let owed = |promises: &Promises| {
            promises.permit(&ids(&[1, 2]), &[], Change::Other, &tied, at(3)).map(|permit| permit.owed().as_millis())
        };
        assert_eq!(owed(&promises), Ok(5000));
        promises.release_inherited(NodeId(3));
        assert_eq!(owed(&promises), Ok(5000));
    }

    #[test]
    fn the_record_is_renewed_before_any_promise_outlasts_it() {
        let mut promises = after_visit();
        let left = |promises: &mut Promises| {
            Some(Vec::from_iter(promises.take_record(at(0))?.0.iter().map(|(_, left)| left.as_millis())))
        };
        assert_eq!(left(&mut promises), Some(vec![8200, 8200]));
        promises.on_token(at(8) + RECORD_AHEAD);
        assert_eq!(left(&mut promises), None);
        promises.make(NodeId(3), RUN, 8, at(9));
        assert_eq!(left(&mut promises), Some(vec![8400, 9200]));
        promises.promise_as_candidate((NodeId(4), RUN), 8, at(1), at(0));
        assert_eq!(left(&mut promises), Some(vec![8400, 9200, 1200]));
    }

    #[test]
    fn a_successor_owes_the_promises_to_absent_nodes_and_hands_them_on() {
        let mut promises = Promises::default();
        let mut predecessor = after_visit();
        predecessor.release(NodeId(2), RUN, u64::MAX);
        promises.inherit(predecessor.record(at(2)).after(RECORD_AHEAD), at(100));
        assert_eq!([[1, 2], [1, 3]].map(|ring| ask(&promises, &ring, 101)), [Ok(at(5)), Ok(at(0))]);
        assert_eq!(promises.record(at(101)), Inherited(vec![(NodeId(3), Span::from_millis(5000))]));
        promises.inherit(Inherited(vec![(Inherited::ANYONE, Span::from_millis(8000))]), at(100));
        assert_eq!([&[1, 3][..], &[1, 2, 3]].map(|ring| ask(&promises, ring, 101)), [Ok(at(7)), Ok(at(0))]);
    }
}
