//! The promises that this node exchanges with the other members, and the rejection that ends them.
//!
//! A *promise* says: "until this time, I will not be quorate in a ring without you". The token renews the promises
//! among all members, and status frames do so while it is late. The promises that a node holds are its *lease*. When
//! they no longer rule out a quorum without the node, it gives up quorum ("steps down"). The holder of a promise relies
//! on it for less time than its maker keeps it, so that a node steps down before the others can remove it.
//!
//! [`Leases`] keeps these parts consistent with each other:
//!
//! | part | holds |
//! |---|---|
//! | `watched` | the other members of the watched ring, and until when this node relies on each one's promise |
//! | `candidates` | the promises that this node holds from nodes that want to join its ring |
//! | `promises` | the promises that this node has made, and the rings that they permit |
//! | `suspension` | the reasons not to report quorum |
//!
//! This file has the promises to and from single nodes. `quorum` has the decisions about whole rings, and `expiry`
//! computes the end of the lease. `Terms::ticks` defines the tick, and `Terms::promise` the full length of a promise.

mod candidates;
mod expiry;
mod member;
mod promises;
mod quorum;
mod suspension;
#[cfg(test)]
mod tests;
mod visits;
mod watched;

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

use self::candidates::CandidatePromises;
pub use self::member::{LaterRing, Member};
use self::promises::Promises;
pub use self::promises::{Change, Permit};
use self::suspension::Suspension;
pub use self::watched::WatchedRing;
use super::cause::Cause;
use super::contact::exchange::Echo;
use super::contact::verdict::{self, Answer, Trust};
use super::totem::negotiation::Agreement;
use crate::config::Inherited;
use crate::ring::env::Env;
use crate::ring::ordering::Reach;
use crate::time::{Instant, Span};
use crate::wire::status::{Incarnation, Status};
use crate::wire::token::Token;

/// Both halves of the lease: the promises that this node holds, and those that it has made.
#[derive(Debug, Default)]
pub struct Leases {
    watched: WatchedRing,
    from_candidates: CandidatePromises,
    promises: Promises,
    /// The promises of the previous daemon on this machine. `start` moves them to `promises`, with an absolute expiry.
    inherited: Inherited,
    /// For how long the adopted ring must withhold quorum.
    owed: Span,
    suspension: Suspension,
    /// When the frames of a long token visit were last known to arrive at some member. That counts as progress.
    received: Instant,
    /// Until when the answers of a suspect earn promises, although its term has passed during a pause of this node.
    spared_until: Instant,
}

/// The life of a watched ring.
impl Leases {
    pub fn new(inherited: Inherited) -> Leases {
        Leases { inherited, ..Leases::default() }
    }

    #[inline]
    pub fn watched(&self) -> &WatchedRing {
        &self.watched
    }

    /// The watched ring, for recording evidence about its members. Only `Leases` can reject one or renew a promise.
    pub fn watched_mut(&mut self) -> &mut WatchedRing {
        &mut self.watched
    }

    /// Starts to watch a ring, before its first visit.
    pub fn watch(&mut self, agreement: Agreement, me: NodeId, now: Instant) {
        let others = agreement.members.iter().copied().filter(|(node, _)| *node != me);
        self.promises.follow_token(others, agreement.ring.seq, now);
        self.watched.watch(agreement, me, now);
        self.check();
    }

    /// Records a visit of the token, which is a promise to all active members. Returns whether the visit is productive
    /// (see `visits`).
    #[inline]
    pub fn on_visit(&mut self, token: &mut Token, reach: Reach, env: &Env) -> bool {
        let Some(terms) = self.watched.terms() else { return false };
        let is_productive = self.watched.on_visit(token, reach, env);
        self.promises.on_token(self.watched.promised() + terms.promise());
        is_productive
    }

    /// The installed ring is about to count its votes. Its quorum depends on no former member's promise. The expiry of
    /// those promises therefore neither keeps this node from reporting quorum, nor ends that quorum before
    /// synchronization is complete.
    pub fn on_vote_count(&mut self) {
        self.suspension.on_renewal();
        self.watched.on_vote_count();
    }

    /// A new ring has synchronized and computed its quorum. Removes and returns the rejected members. `stamp` is that
    /// of this node's last status.
    pub fn on_synchronized(&mut self, stamp: u64) -> BTreeMap<NodeId, Member> {
        self.suspension.on_synchronized();
        // A candidate that has been a member meanwhile no longer keeps the promise that it made as a candidate.
        self.renounce_candidates(stamp);
        self.watched.take_rejected()
    }

    /// Stops watching the ring, and returns its members. This node's promises stay in force.
    pub fn clear(&mut self) -> BTreeMap<NodeId, Member> {
        self.promises.follow_token([], 0, Instant(0));
        self.watched.clear()
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        self.watched.check();
        for (node, member) in self.watched.all() {
            check_member(node, member, &self.promises);
        }
    }
}

/// The promises between members while the token is late.
impl Leases {
    /// A member has answered the frame that this node sent at `sent`, with a promise that lasts `length`, counted from
    /// `sent`.
    pub fn on_answer(&mut self, node: NodeId, sent: Instant, length: Span) {
        let Some(terms) = self.watched.terms() else { return };
        if let Some(member) = self.watched.get_mut(node) {
            member.on_answer(sent, length, terms);
        }
    }

    /// Renews the promise to a member that has answered the frame which this node sent at `proof`.
    pub fn renew_promise(&mut self, node: NodeId, proof: Instant, allowance: Span, now: Instant) {
        let Some(terms) = self.watched.terms() else { return };
        let Some(member) = self.watched.get(node) else { return };
        let trust = member.trust();
        let term = member.term().max(self.spared_until);
        let delay = self.watched.slack() * 2 + allowance;

        let answer = Answer { proof, now, stall_began: self.stall_began(), term, delay };
        let until = verdict::promise_end(trust, answer, terms);
        self.promise_until(node, until, trust);
    }

    /// Renews the promise to a member while frames from its long token visit keep arriving, because that member's
    /// status frames are queued behind them. Such a promise ends no later than about the stall limit after the member's
    /// last answer.
    pub fn on_frames(&mut self, node: NodeId, now: Instant) {
        let Some(terms) = self.watched.terms() else { return };
        let Some(member) = self.watched.get(node) else { return };
        let latest_start = member.responses().answered() + (terms.stall_limit - terms.timeout);
        self.promise(node, now.min(latest_start));
    }

    /// Makes a promise of full length, counted from `at`, to an active member.
    fn promise(&mut self, node: NodeId, at: Instant) {
        if let Some(terms) = self.watched.terms() {
            self.promise_until(node, at + terms.promise(), Trust::Clear);
        }
    }

    fn promise_until(&mut self, node: NodeId, until: Instant, trust: Trust) {
        let ring_seq = self.watched.ring().seq;
        let Some(member) = self.watched.get_mut(node) else { return };
        if member.is_rejected() {
            return;
        }
        if trust == Trust::Clear {
            member.extend_term(until);
        }
        self.promises.make(node, member.incarnation(), ring_seq, until);
    }

    /// The length of this node's promise to `node`, counted from the arrival of that node's timestamp in `echo`. It is
    /// zero unless `node` is an active member, or a foreign node to which this node has made a promise as a candidate.
    pub fn promise_since(&self, node: NodeId, echo: Echo) -> Span {
        let until = match self.watched.get(node) {
            Some(member) if member.is_active() => self.promises.until(node, echo.incarnation),
            // Only a fresh stamp keeps an older status of the host from releasing the promise afterwards.
            None if echo.is_fresh => self.promises.candidate_promise_until(node, echo.incarnation),
            _ => None,
        };
        until.map_or(Span::ZERO, |until| until.since(echo.arrived))
    }

    /// When this node's promise to a member expires; `None` if it has been released.
    pub fn promised_until(&self, node: NodeId, member: &Member) -> Option<Instant> {
        self.promises.until(node, member.incarnation())
    }

    /// When the current stall began. The promises made during a stall are limited relative to this time.
    pub fn stall_began(&self) -> Instant {
        self.watched.promised().max(self.received)
    }

    /// Records that this node or a member is still receiving the frames of a long visit.
    pub fn on_reception(&mut self, now: Instant) {
        self.received = now;
    }

    /// Lets the answers of suspects earn promises until this time, because this node has been paused.
    pub fn spare_suspects(&mut self, until: Instant) {
        self.spared_until = until;
    }
}

/// The removal of members.
impl Leases {
    /// When an active member counts as silent. The promise to it has expired by then.
    pub fn silent_at(&self, node: NodeId, member: &Member) -> Instant {
        let promised_until = self.promised_until(node, member).unwrap_or_default();
        promised_until.max(member.term()) + self.watched.raised()
    }

    /// Records a sentinel's report that its daemon hangs. That postpones the member's removal up to the stall limit,
    /// but extends no promise.
    pub fn on_stalled(&mut self, node: NodeId, incarnation: Incarnation, now: Instant) {
        let Some(terms) = self.watched.terms() else { return };
        let limit = self.stall_began() + terms.stall_limit + terms.ticks(4);
        let Some(member) = self.watched.get_mut(node) else { return };
        if member.incarnation() == incarnation {
            member.on_hang(now);
            member.extend_term(limit.min(now + terms.timeout));
        }
    }

    /// Keeps these members from counting as silent before `until`. Only their answers earn them longer promises.
    pub fn postpone_removal(&mut self, nodes: &[NodeId], until: Instant) {
        for node in nodes {
            if let Some(member) = self.watched.get_mut(*node) {
                member.extend_term(until);
            }
        }
    }

    /// Makes these members count as silent only when the last of them does.
    pub fn align_removals(&mut self, nodes: &[NodeId]) {
        let members = self.watched.all().filter(|(node, _)| nodes.contains(node));
        if let Some(last) = members.map(|(node, member)| self.silent_at(node, member)).max() {
            self.postpone_removal(nodes, last - self.watched.raised());
        }
    }

    /// Rejects a member. The promise to it runs out, or ends at once if the `cause` shows that the member no longer
    /// relies on it. Returns whether the member was still active.
    pub fn reject(&mut self, node: NodeId, cause: Cause, now: Instant) -> bool {
        self.watched.update();
        let Some(member) = self.watched.get_mut(node) else { return false };
        let was_active = member.is_active();
        member.reject(cause, now);

        self.promises.stop_renewing(node);
        if cause.releases() {
            self.promises.release(node, member.incarnation(), u64::MAX);
        }
        if cause.is_exit() {
            self.promises.release_inherited(node);
        }
        check_member(node, member, &self.promises);
        was_active
    }

    /// Drops the promise to this incarnation, if it was made on a ring before `ring_seq`. Returns whether the
    /// incarnation is a member that must be rejected as a result.
    pub fn release(&mut self, node: NodeId, incarnation: Incarnation, ring_seq: u64) -> bool {
        self.watched.update();
        let had_promise = self.promises.release(node, incarnation, ring_seq);

        let is_member =
            self.watched.get(node).is_some_and(|member| member.incarnation() == incarnation && !member.is_released());
        let has_left_watched_ring = self.watched.ring().seq < ring_seq;
        is_member && (had_promise || has_left_watched_ring)
    }

    /// Drops the promise to a node that has sent a leave message on the ring `ring_seq`.
    pub fn on_leave(&mut self, node: NodeId, ring_seq: u64) {
        self.promises.on_leave(node, ring_seq);
    }

    /// A classic gather has agreed on `members`. Rejected ones among them become active again, because this node's
    /// lease still depends on them.
    pub fn reinstate(&mut self, members: &[NodeId], now: Instant) {
        for &node in members {
            let is_reinstated = self.watched.reinstate(node);
            if is_reinstated {
                self.promise(node, now);
            }
        }
        self.check();
    }
}

/// The promises between a candidate and the members of its host ring.
impl Leases {
    /// Records the promise in a candidate's answer to the frame that this node sent at `sent`.
    pub fn on_candidate_status(&mut self, node: NodeId, sent: Instant, status: &Status) {
        if let Some(terms) = self.watched.terms() {
            self.from_candidates.on_status(node, sent, status, terms);
        }
    }

    /// See [`CandidatePromises::renounce`].
    pub fn renounce_candidates(&mut self, stamp: u64) {
        self.from_candidates.renounce(stamp);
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
}

/// Asserts that the `promises` to a member agree with its standing.
fn check_member(node: NodeId, member: &Member, promises: &Promises) {
    if member.is_active() {
        assert!(!member.is_released(), "an active member relies on its promise");
    } else {
        assert!(!promises.follows_token(node), "a rejected member gets no promise");
    }
}
