//! The lease table: the members of the current leased ring, the promises exchanged with each, and which are rejected.
//!
//! A *promise* says: "until this time, I will not be quorate in a ring without you". The token renews the promises
//! among all members, and status frames do so while it is late. The promises that a node holds are its *lease*. When
//! they no longer rule out a quorum without the node, it gives up quorum ("steps down"). The holder of a promise relies
//! on it for less time than its maker keeps it, so that a node steps down before the others can remove it.
//!
//! The *watched ring* is the latest leased ring whose regular token has reached this node. The parent module defines
//! the other terms. `Terms::ticks` defines the tick, and `Terms::promise` the full length of a promise.

mod promises;
mod quorum;
mod suspension;
#[cfg(test)]
mod tests;
mod visits;

use std::collections::BTreeMap;

use evensong_proto::ids::{NodeId, RingId};

use self::promises::Promises;
pub use self::promises::{Change, Permit};
use self::suspension::Suspension;
use self::visits::Visits;
use super::cause::Cause;
use super::contact::exchange::Echo;
use super::contact::peers::Peers;
use super::contact::responses::Responses;
use super::contact::stall::STALL;
use super::contact::verdict::{self, Answer, Trust};
use super::totem::negotiation::Agreement;
use crate::ring::env::Env;
use crate::ring::ordering::Reach;
use crate::ring::terms::Terms;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::status::{Incarnation, Status};
use crate::wire::token::Token;

/// The longest time for which `Leases::ask` skips a member that has just answered or whose daemon hangs. With the
/// default failure timeout, polls are further apart than this anyway, so the limit matters only with a short timeout.
const REST_MAX: Span = Span::from_millis(125);
/// A node with up to this many other members polls all of them at every tick. See `Leases::slack` for larger rings.
const FULL_RATE_MEMBERS: u64 = 16;
/// In a large ring, between two full rounds of requests, a node polls at most this many unresponsive members at each
/// tick.
const FOLLOW_UPS: usize = 2;

/// The members to ask for their status. Members that have exited or left are never asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Poll {
    /// The members that `Leases::ask` finds due for a request.
    Due,
    All,
}

/// Another member of the watched ring. A removed member stays in the table until the new ring has synchronized.
#[derive(Debug, Default)]
pub struct Member {
    pub incarnation: Incarnation,
    /// When this incarnation was first watched.
    pub since: Instant,
    pub responses: Responses,
    pub trust: Trust,
    /// Until when this node relies on the member's promises.
    lease_until: Instant,
    /// The earliest time at which the member may be removed as silent: the expiry of the last promise that it got while
    /// it was not a suspect, or later if it hangs or may have paused together with others.
    term: Instant,
    /// When the member's sentinel last reported that the daemon hangs.
    stalled_at: Option<Instant>,
    pub rejected: Option<Cause>,
    /// Whether the member is known not to rely on this node's promises any more.
    pub released: bool,
    /// Whether the member was rejected, but a classic gather has included it in the ring that is being formed.
    pub reinstated: bool,
    /// Whether the member's promise had lapsed when the watched ring's token first arrived. Only the second visit proves
    /// a new promise, and clears this flag. No ring counts its votes before that visit.
    pub awaits_second_visit: bool,
    /// Whether a ring without the member has counted its votes, so that no quorum depends on the member's promises.
    is_replaced: bool,
    /// The flags of the member's last status.
    pub flags: u16,
    /// The nodes that the member has rejected.
    pub rejects: Vec<NodeId>,
    /// The ring that the member has formed without this node, according to its latest status.
    pub later_ring: Option<LaterRing>,
    /// Since when `rejects` has been non-empty.
    pub rejects_since: Instant,
}

/// A ring that a member has installed after the watched one.
#[derive(Debug)]
pub struct LaterRing {
    pub id: RingId,
    /// Whether the member's synchronization waits for its quorum device.
    pub awaits_device: bool,
    pub members: Vec<NodeId>,
    pub is_quorate: bool,
}

impl Member {
    /// Whether the member has rejected this node, or has formed a ring without it.
    pub fn has_gone_on(&self) -> bool {
        matches!(self.rejected, Some(Cause::MovedOn | Cause::RejectsThisNode))
    }

    pub fn has_exited(&self) -> bool {
        matches!(self.rejected, Some(Cause::Ended | Cause::Left))
    }

    /// The time of the member's last answer, or of its sentinel's last report if that is later.
    pub fn last_sign(&self) -> Instant {
        let answered = self.responses.answered();
        self.stalled_at.map_or(answered, |reported| reported.max(answered))
    }

    /// When the member's sentinel last reported that the daemon hangs.
    pub fn hung_at(&self) -> Option<Instant> {
        self.stalled_at
    }

    /// Whether the member's sentinel still reports that the daemon hangs.
    pub fn is_hung(&self, terms: Terms, now: Instant) -> bool {
        self.stalled_at.is_some_and(|at| now.since(at) < terms.lease())
    }
}

/// Both halves of the lease: the promises that this node holds, and those that it has made.
#[derive(Debug, Default)]
pub struct Leases {
    /// The last leased ring whose regular token has arrived.
    pub ring: RingId,
    /// When that token first arrived.
    pub since: Instant,
    pub terms: Option<Terms>,
    /// By how much the operator has raised this node's failure timeout above the terms. The ring that applies it cannot
    /// form while a member is silent, so that member's removal is postponed. No promise or lease changes.
    raised: Span,
    members: BTreeMap<NodeId, Member>,
    /// The members that have ended or moved on, and that a classic gather has included again as new nodes. This node's
    /// quorum depends on their old promises until the next ring counts its votes.
    rejoining: BTreeMap<NodeId, Member>,
    promises: Promises,
    /// For how long the adopted ring must withhold quorum.
    owed: Span,
    suspension: Suspension,
    /// Until when this node relies on the promises of candidates: foreign nodes that want to join its ring.
    from_candidates: BTreeMap<NodeId, Instant>,
    /// A candidate's promise counts only if it echoes a later stamp than this.
    renounced: u64,
    /// The token's visits. [`Leases::update`] applies them to the members lazily, so that a visit takes constant time.
    visits: Visits,
    /// Whether there has been a visit since the last `update`.
    outdated: bool,
    /// When the frames of a long token visit were last known to arrive at some member. That counts as progress.
    received: Instant,
    /// Until when the answers of a suspect earn promises, although its `term` has passed during a pause of this node.
    pub spared_until: Instant,
    /// When the last full round of status requests was sent.
    round: Option<Instant>,
}

impl Leases {
    /// Starts to watch a ring, before its first visit.
    pub fn watch(&mut self, agreement: Agreement, me: NodeId, now: Instant) {
        self.update();
        let peers = agreement.members.iter().copied().filter(|(node, _)| *node != me);
        self.promises.follow_token(peers.clone(), agreement.ring.seq, now);

        let mut old = std::mem::take(&mut self.members);
        for (node, incarnation) in peers {
            let mut member = Member { incarnation, since: now, responses: Responses::new(now), ..Member::default() };
            if let Some(before) = old.remove(&node) {
                let has_stayed = before.incarnation == incarnation && !before.released;
                if has_stayed {
                    member.since = before.since;
                    member.lease_until = before.lease_until;
                } else {
                    // A restarted daemon keeps the promises of its predecessor, until it has made one on this ring.
                    member.lease_until = before.lease_until.min(now + agreement.terms.lease());
                }
            }
            member.awaits_second_visit = self.lapses_at(&member, agreement.terms) <= now;
            self.members.insert(node, member);
        }

        // The members that the new ring lacks stay in the table until it has synchronized.
        for (node, mut member) in old {
            if member.rejected.is_none() {
                member.rejected = Some(Cause::Omitted);
            }
            self.members.insert(node, member);
        }

        self.ring = agreement.ring;
        self.since = now;
        self.terms = Some(agreement.terms);
        self.visits = Visits::new(now);
        self.raised = Span::ZERO;
        self.check();
    }

    /// The operator has chosen these timeouts for this node.
    pub fn reconfigure(&mut self, own: Option<Terms>) {
        self.raised = match (own, self.terms) {
            (Some(own), Some(terms)) => own.timeout - terms.timeout,
            _ => Span::ZERO,
        };
    }

    pub fn raised(&self) -> Span {
        self.raised
    }

    /// Stops watching the ring, and returns its members. This node's promises stay in force.
    pub fn clear(&mut self) -> BTreeMap<NodeId, Member> {
        self.update();
        self.terms = None;
        self.rejoining.clear();
        self.promises.follow_token([], 0, Instant(0));
        std::mem::take(&mut self.members)
    }

    /// The installed ring is about to count its votes. Its quorum depends on no former member's promise. The expiry of
    /// those promises therefore neither keeps this node from reporting quorum, nor ends that quorum before
    /// synchronization is complete.
    pub fn on_vote_count(&mut self) {
        self.suspension.on_renewal();
        self.rejoining.clear();
        for member in self.members.values_mut() {
            member.is_replaced = member.rejected.is_some();
        }
    }

    /// A new ring has synchronized and computed its quorum. Removes and returns the rejected members. `stamp` is that
    /// of this node's last status.
    pub fn on_synchronized(&mut self, stamp: u64) -> BTreeMap<NodeId, Member> {
        self.suspension.on_synchronized();
        self.rejoining.clear();
        // A candidate that has been a member meanwhile no longer keeps the promise that it made as a candidate.
        self.renounce_candidates(stamp);

        let members = std::mem::take(&mut self.members);
        let (rejected, active) = members.into_iter().partition(|(_, member)| member.rejected.is_some());
        self.members = active;
        rejected
    }

    /// A classic gather has agreed on `members`. Rejected ones among them become active again, because this node's
    /// lease still depends on them. Those that no longer rely on this node's promises move from the table to
    /// `rejoining` instead.
    pub fn reinstate(&mut self, members: &[NodeId], now: Instant) {
        for node in members {
            if self.get(*node).is_some_and(|member| member.released) {
                self.rejoining.extend(self.members.remove_entry(node));
            }
            if let Some(member) = self.members.get_mut(node).filter(|member| member.rejected.is_some()) {
                member.rejected = None;
                member.reinstated = true;
                member.is_replaced = false;
                self.promise(*node, now);
            }
        }
        self.check();
    }

    /// See [`Visits::record`].
    #[inline]
    pub fn on_visit(&mut self, token: &mut Token, reach: Reach, env: &Env) -> bool {
        let Some(terms) = self.terms else { return false };
        let is_productive = self.visits.record(token, env.me, reach, env.now);
        // Only the node named as `withholder` clears that field, so the field would stay set if that node is no longer
        // an active member. This node then puts its own id there.
        if token.withholder != NodeId(0) && !self.is_active(token.withholder) {
            token.withholder = env.me;
        }
        self.promises.on_token(self.visits.promised() + terms.promise());
        self.outdated = true;
        if self.visits.count() == 2 {
            self.on_second_visit();
        }
        is_productive
    }

    /// The token has passed every member once, so each has had its chance to make a promise.
    #[cold]
    fn on_second_visit(&mut self) {
        for member in self.members.values_mut() {
            member.awaits_second_visit = false;
        }
    }

    /// The token's sequence number after its last visit.
    #[inline]
    pub fn seq(&self) -> Option<Seq> {
        self.visits.seq()
    }

    /// The time of the last token visit.
    pub fn visit(&self) -> Instant {
        self.visits.last().unwrap_or(self.since)
    }

    /// The token has proved that all members have made a promise of full length since this time. Before the first such
    /// proof, this is the time at which the token first arrived.
    #[inline]
    pub fn renewed(&self) -> Instant {
        self.visits.renewed().unwrap_or(self.since)
    }

    /// Applies the token's latest visits to each member. Their `responses` are current only afterwards.
    pub fn update(&mut self) {
        if !self.outdated {
            return;
        }
        self.outdated = false;
        let Some(terms) = self.terms else { return };

        let promised_until = self.visits.promised() + terms.promise();
        let renewed = self.visits.renewed();
        for member in self.members.values_mut().filter(|member| member.rejected.is_none()) {
            member.term = member.term.max(promised_until);
            member.responses.on_answer(renewed.unwrap_or_default());
            if let Some(renewed) = renewed {
                member.lease_until = member.lease_until.max(renewed + terms.lease());
            }
        }
    }

    pub fn get(&self, node: NodeId) -> Option<&Member> {
        self.members.get(&node)
    }

    pub fn get_mut(&mut self, node: NodeId) -> Option<&mut Member> {
        self.members.get_mut(&node)
    }

    pub fn all(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.members.iter().map(|(node, member)| (*node, member))
    }

    pub fn all_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut Member)> {
        self.members.iter_mut().map(|(node, member)| (*node, member))
    }

    /// The members whose promises this node's quorum may depend on. A rejoining node can be listed twice.
    pub fn voters(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.members.iter().chain(&self.rejoining).map(|(node, member)| (*node, member))
    }

    /// The members that are not rejected.
    pub fn active(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.all().filter(|(_, member)| member.rejected.is_none())
    }

    pub fn is_active(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|member| member.rejected.is_none())
    }

    pub fn has_rejected(&self) -> bool {
        self.all().any(|(_, member)| member.rejected.is_some())
    }

    /// Whether any of `nodes` was rejected for a failure. It is no failure if the member left, if it was omitted from
    /// the next ring, or if this node resigned.
    pub fn has_failed(&self, nodes: &[NodeId]) -> bool {
        let is_failure = |cause: Cause| !matches!(cause, Cause::Left | Cause::Omitted | Cause::Resigned);
        self.all().any(|(node, member)| nodes.contains(&node) && member.rejected.is_some_and(is_failure))
    }

    /// The members that do not answer, and the rejected ones that may still rely on this node's promise. Such a promise
    /// can delay the next ring.
    pub fn unresponsive(&self, now: Instant) -> Vec<NodeId> {
        self.nodes(|member| match member.rejected {
            None => now.since(self.renewed()) > STALL && self.is_late(member, STALL, now),
            Some(_) => !member.released,
        })
    }

    /// The selected members.
    pub fn nodes(&self, selected: impl Fn(&Member) -> bool) -> Vec<NodeId> {
        self.all().filter(|(_, member)| selected(member)).map(|(node, _)| node).collect()
    }

    /// Whether a member has not answered for `time`. In a large ring, the pause between two rounds of requests is added
    /// to `time`, unless the member has missed a request.
    pub fn is_late(&self, member: &Member, time: Span, now: Instant) -> bool {
        let slack = if member.responses.is_missing() { Span::ZERO } else { self.slack() };
        now.since(member.responses.answered()) > time + slack
    }

    /// Returns the members to send a status request to. With `Poll::Due`, two kinds of members are polled less often
    /// than a short tick would allow: one that has just answered, and a hung daemon, which must read every request when
    /// it resumes.
    ///
    /// In a large ring, this node polls all members only in rounds that are `slack` apart. In between, it polls only a
    /// few members that have missed requests. If the rounds are more than `STALL` apart, a round is delayed until the
    /// ring has `stalled`, so that the status frames of that round report the stall.
    pub fn ask(&mut self, poll: Poll, stalled: bool, progress: Instant, peers: &Peers, now: Instant) -> Vec<NodeId> {
        let rest = self.terms.map_or(Span::ZERO, |terms| terms.ticks(2)).min(REST_MAX);
        let slack = self.slack();
        let is_round = match poll {
            Poll::All => true,
            Poll::Due => {
                let is_pause_over = self.round.is_none_or(|round| now.since(round) >= slack);
                let awaits_stall = slack > STALL && !stalled;
                is_pause_over && !awaits_stall
            }
        };
        if is_round {
            self.round = Some(now);
        }

        let is_due = |member: &Member| {
            let hangs = member.stalled_at.is_some_and(|at| now.since(at) < REST_MAX);
            if hangs {
                now.since(member.responses.asked()) >= REST_MAX
            } else {
                now.since(member.responses.answered()) >= rest
            }
        };
        let path_allows_request = |node: NodeId, member: &Member| {
            let contact = &peers[node].contact;
            // Only misses end the renewals for a faulty member, so the requests must resume before its term is over.
            let deadline = member.lease_until.min(member.term);
            !contact.is_busy(now) && !contact.is_backing_off(progress, deadline, now)
        };

        let mut asked: Vec<_> = self.all().filter(|(_, member)| !member.has_exited()).collect();
        if poll == Poll::Due {
            asked.retain(|(node, member)| is_due(member) && path_allows_request(*node, member));
        }
        if !is_round {
            asked.retain(|(_, member)| member.responses.has_missed_within(slack, now));
            asked.sort_by_key(|(_, member)| (!member.responses.is_missing(), member.responses.asked()));
            asked.truncate(FOLLOW_UPS);
        }
        asked.into_iter().map(|(node, _)| node).collect()
    }

    /// Makes a promise of full length, counted from `at`, to an active member.
    fn promise(&mut self, node: NodeId, at: Instant) {
        if let Some(terms) = self.terms {
            self.promise_until(node, at + terms.promise(), Trust::Clear);
        }
    }

    fn promise_until(&mut self, node: NodeId, until: Instant, trust: Trust) {
        let Some(member) = self.members.get_mut(&node).filter(|member| member.rejected.is_none()) else { return };
        if trust == Trust::Clear {
            member.term = member.term.max(until);
        }
        self.promises.make(node, member.incarnation, self.ring.seq, until);
    }

    /// Renews the promise to a member that has answered the frame which this node sent at `proof`.
    pub fn renew_promise(&mut self, node: NodeId, proof: Instant, allowance: Span, now: Instant) {
        let Some(terms) = self.terms else { return };
        let Some(member) = self.get(node) else { return };
        let trust = member.trust;
        let term = member.term.max(self.spared_until);
        let delay = self.slack() * 2 + allowance;

        let answer = Answer { proof, now, stall_began: self.stall_began(), term, delay };
        let until = verdict::promise_end(trust, answer, terms);
        self.promise_until(node, until, trust);
    }

    /// When the current stall began. The promises made during a stall are limited relative to this time.
    pub fn stall_began(&self) -> Instant {
        self.visits.promised().max(self.received)
    }

    /// Records that this node or a member is still receiving the frames of a long visit.
    pub fn on_reception(&mut self, now: Instant) {
        self.received = now;
    }

    /// Renews the promise to a member while frames from its long token visit keep arriving, because that member's
    /// status frames are queued behind them. Such a promise ends no later than about the stall limit after the member's
    /// last answer.
    pub fn on_frames(&mut self, node: NodeId, now: Instant) {
        let Some(terms) = self.terms else { return };
        let Some(member) = self.get(node) else { return };
        let latest_start = member.responses.answered() + (terms.stall_limit - terms.timeout);
        self.promise(node, now.min(latest_start));
    }

    /// The length of this node's promise to `node`, counted from the arrival of that node's timestamp in `echo`. It is
    /// zero unless `node` is an active member, or a foreign node to which this node has made a promise as a candidate.
    pub fn promise_since(&self, node: NodeId, echo: Echo) -> Span {
        let until = match self.get(node) {
            Some(member) if member.rejected.is_none() => self.promises.until(node, echo.incarnation),
            // Only a fresh stamp keeps an older status of the host from releasing the promise afterwards.
            None if echo.is_fresh => self.promises.candidate_promise_until(node, echo.incarnation),
            _ => None,
        };
        until.map_or(Span::ZERO, |until| until.since(echo.arrived))
    }

    /// A member has answered the frame that this node sent at `sent`, with a promise that lasts `timeout`, counted from
    /// `sent`.
    pub fn on_answer(&mut self, node: NodeId, sent: Instant, timeout: Span) {
        let Some(terms) = self.terms else { return };
        let Some(member) = self.members.get_mut(&node) else { return };
        member.responses.on_answer(sent);
        if timeout > Span::ZERO {
            let promise = timeout.min(terms.longest_promise());
            member.lease_until = member.lease_until.max(terms.lease_end(sent, promise));
        }
    }

    /// Records the promise in a candidate's answer to the frame that this node sent at `sent`. The promise counts
    /// from that time.
    pub fn on_candidate_status(&mut self, node: NodeId, sent: Instant, status: &Status) {
        let Some(terms) = self.terms else { return };
        // A sender that lists no members still counts this node as one. Its promise is an ordinary one, which it drops
        // as soon as it learns of its removal.
        let is_ordinary = status.members.is_empty();
        let is_renounced = status.echo <= self.renounced;
        if is_ordinary || is_renounced {
            return;
        }

        self.from_candidates.retain(|_, until| *until > sent);
        let promise = Span::from_millis(status.promise_ms.into()).min(terms.longest_promise());
        let until = self.from_candidates.entry(node).or_default();
        *until = (*until).max(terms.lease_end(sent, promise));
    }

    /// Gives up the candidates' promises for all stamps up to this one, including those that are still in flight. This
    /// must precede a status that shows neither quorum nor a majority, because a candidate then drops its promise.
    pub fn renounce_candidates(&mut self, stamp: u64) {
        self.from_candidates.clear();
        self.renounced = stamp;
    }

    /// Records a sentinel's report that its daemon hangs. That postpones the member's removal up to the stall limit,
    /// but extends no promise.
    pub fn on_stalled(&mut self, node: NodeId, incarnation: Incarnation, now: Instant) {
        let Some(terms) = self.terms else { return };
        let limit = self.stall_began() + terms.stall_limit + terms.ticks(4);
        if let Some(member) = self.members.get_mut(&node).filter(|member| member.incarnation == incarnation) {
            let postponed_until = limit.min(now + terms.timeout);
            member.stalled_at = Some(now);
            member.term = member.term.max(postponed_until);
        }
    }

    /// Records that `node` is on `ring`, if it has left the watched ring for that one.
    pub fn on_later_ring(&mut self, node: NodeId, ring: LaterRing) {
        if ring.id.seq <= self.ring.seq {
            return;
        }
        if let Some(member) = self.members.get_mut(&node) {
            member.later_ring = Some(ring);
        }
    }

    /// Whether any member that has left for `ring` waits there for its quorum device, and so holds up that whole ring.
    pub fn awaits_device_on(&self, ring: RingId) -> bool {
        let mut later_rings = self.members.values().filter_map(|member| member.later_ring.as_ref());
        later_rings.any(|later| later.id == ring && later.awaits_device)
    }

    /// Keeps these members from counting as silent before `until`. Only their answers earn them longer promises.
    pub fn postpone_removal(&mut self, nodes: &[NodeId], until: Instant) {
        for node in nodes {
            if let Some(member) = self.members.get_mut(node) {
                member.term = member.term.max(until);
            }
        }
    }

    /// Makes these members count as silent only when the last of them does.
    pub fn align_removals(&mut self, nodes: &[NodeId]) {
        let members = self.all().filter(|(node, _)| nodes.contains(node));
        if let Some(last) = members.map(|(node, member)| self.silent_at(node, member)).max() {
            self.postpone_removal(nodes, last - self.raised);
        }
    }

    /// Rejects a member. Returns whether it was still active.
    pub fn reject(&mut self, node: NodeId, cause: Cause, now: Instant) -> bool {
        self.update();
        let Some(member) = self.members.get_mut(&node) else { return false };
        let is_exit = matches!(cause, Cause::Ended | Cause::Left);

        self.promises.stop_renewing(node);
        if cause.releases() {
            member.released = true;
            self.promises.release(node, member.incarnation, u64::MAX);
        }
        if is_exit {
            self.promises.release_inherited(node);
        }

        // That member waits for this node to step down, so relying on the rest of its promise would only prolong the
        // gap.
        if cause == Cause::RejectsThisNode {
            member.lease_until = member.lease_until.min(now);
        }

        // A known exit replaces any earlier suspicion as the cause. It does not replace `Cause::Left`, because the
        // sentinel also reports a daemon that has left.
        let was_active = member.rejected.is_none();
        let replaces_cause = is_exit && member.rejected != Some(Cause::Left);
        if was_active || replaces_cause {
            member.rejected = Some(cause);
        }
        self.check_member(node);
        was_active
    }

    /// Drops the promise to this incarnation, if it was made on a ring before `ring_seq`. Returns whether the
    /// incarnation is a member that must be rejected as a result.
    pub fn release(&mut self, node: NodeId, incarnation: Incarnation, ring_seq: u64) -> bool {
        self.update();
        let had_promise = self.promises.release(node, incarnation, ring_seq);

        let is_member = self.get(node).is_some_and(|member| member.incarnation == incarnation && !member.released);
        let has_left_watched_ring = self.ring.seq < ring_seq;
        is_member && (had_promise || has_left_watched_ring)
    }

    /// When this node's promise to a member expires; `None` if it has been released.
    pub fn promised_until(&self, node: NodeId, member: &Member) -> Option<Instant> {
        self.promises.until(node, member.incarnation)
    }

    /// When an active member counts as silent. The promise to it has expired by then.
    pub fn silent_at(&self, node: NodeId, member: &Member) -> Instant {
        let promised_until = self.promised_until(node, member).unwrap_or_default();
        promised_until.max(member.term) + self.raised
    }

    /// The longest time for which a member has kept this node waiting in this stall.
    pub fn worst_wait(&self, now: Instant) -> Span {
        self.members.values().map(|member| member.responses.waited(now)).max().unwrap_or_default()
    }

    /// The active members that have kept this node waiting more than `factor` times as long as the median, worst first.
    pub fn culprits(&self, factor: u64, now: Instant) -> Vec<NodeId> {
        let waits = self.active().map(|(node, member)| (member.responses.waited(now), node)).collect();
        verdict::outliers(waits, factor)
    }

    /// Discards the evidence against all members in the current stall.
    pub fn excuse_all(&mut self, now: Instant) {
        for member in self.members.values_mut() {
            member.responses.excuse(now);
            member.trust = Trust::Clear;
        }
    }

    /// The extra pause between the rounds of status requests on a large ring. Every member polls every other, and that
    /// traffic would keep an overloaded ring stalled. The pause grows with the square of the ring's size, which keeps
    /// the total rate of requests constant. It is limited so that five rounds still fit into the failure timeout.
    pub fn slack(&self) -> Span {
        let Some(terms) = self.terms else { return Span::ZERO };
        let ticks = (self.members.len() as u64).pow(2) / FULL_RATE_MEMBERS.pow(2);
        let interval = terms.ticks(ticks.max(1)).min(terms.timeout / 5);
        interval - terms.ticks(1)
    }

    /// When the member's promise to this node lapses. For a new member that has made no promise yet, that is one lease
    /// length after this node began to watch it.
    pub fn lapses_at(&self, member: &Member, terms: Terms) -> Instant {
        match self.held_until(member, terms) {
            Instant(0) => member.since.after(terms.lease()),
            until => until,
        }
    }

    /// When this node's lease expires. That is the first time at which some member's promise has lapsed and this node
    /// is outvoted. Its side consists of itself and the nodes whose promises it still holds. It is outvoted if that
    /// side could not be quorate, but all other nodes together could.
    pub fn expiry(&self, me: NodeId, rule: &QuorumRule) -> Option<Instant> {
        let terms = self.terms?;
        let needed = self.voters().filter(|(_, member)| !member.is_replaced);
        let first_lapse = needed.map(|(_, member)| self.lapses_at(member, terms)).min()?;

        let held = self.held_promises(terms, rule);
        let mut lapses = Vec::from_iter(held.iter().map(|(node, until)| (*until, *node)));
        // This entry removes no votes. It covers the case that this node is outvoted even before any promise lapses.
        lapses.push((Instant(0), NodeId(0)));
        lapses.sort_unstable();

        let mut votes = rule.sum(held.keys().copied().chain([me]));
        for (at, lost) in lapses {
            votes -= rule.votes_of(lost);
            let is_on_own_side = |node| node == me || held.get(&node).is_some_and(|until| *until > at);
            if rule.is_outvoted(votes, is_on_own_side) {
                return Some(at.max(first_lapse));
            }
        }
        None
    }

    /// The nodes whose promises count for this node's lease, each with the time until which this node relies on them.
    fn held_promises(&self, terms: Terms, rule: &QuorumRule) -> BTreeMap<NodeId, Instant> {
        // A lowered quorum threshold counts only the votes of the quorate ring. The promises of candidates, and of the
        // guests of a merge, then rule out no quorum.
        let is_lowered = !rule.counts_absent_nodes();
        let mut held = if is_lowered { BTreeMap::new() } else { self.from_candidates.clone() };
        for (node, member) in self.voters() {
            if is_lowered && rule.has_quorum_without(node) {
                continue;
            }
            let until = held.entry(node).or_default();
            *until = self.held_until(member, terms).max(*until);
        }
        held
    }

    /// Until when this node relies on a member's promises, including those of the token's latest visit.
    fn held_until(&self, member: &Member, terms: Terms) -> Instant {
        let awaits_update = self.outdated && member.rejected.is_none();
        match self.visits.renewed() {
            Some(renewed) if awaits_update => member.lease_until.max(renewed + terms.lease()),
            _ => member.lease_until,
        }
    }

    /// Makes a promise to `host`, a member of the ring `ring_seq`, which this node wants to join.
    pub fn promise_as_candidate(&mut self, host: (NodeId, Incarnation), ring_seq: u64, until: Instant, now: Instant) {
        self.promises.promise_as_candidate(host, ring_seq, until, now);
    }

    /// See [`Promises::has_promised_as_member`].
    pub fn has_promised_as_member(&self, node: NodeId, now: Instant) -> bool {
        self.promises.has_promised_as_member(node, now)
    }

    /// See [`Promises::holders`].
    pub fn holders(&self, now: Instant) -> Vec<NodeId> {
        self.promises.holders(now)
    }

    /// See [`Promises::on_host_status`].
    pub fn on_host_status(&mut self, host: NodeId, run: Incarnation, renounces: bool) {
        self.promises.on_host_status(host, run, renounces);
    }

    /// Drops the promise to a node that has sent a leave message on the ring `ring_seq`.
    pub fn on_leave(&mut self, node: NodeId, ring_seq: u64) {
        self.promises.on_leave(node, ring_seq);
    }

    /// Asserts the invariants of the table.
    pub fn check(&self) {
        assert!(self.terms.is_some() || self.members.is_empty(), "only a leased ring has members");
        for node in self.members.keys() {
            self.check_member(*node);
        }
    }

    fn check_member(&self, node: NodeId) {
        let member = &self.members[&node];
        if member.rejected.is_none() {
            assert!(!member.released, "an active member relies on its promise");
        } else {
            assert!(!self.promises.follows_token(node), "a rejected member gets no promise");
        }
    }
}
