//! What this node knows of one other member of the watched ring.
//!
//! A member is *active* until this node *rejects* it. A rejected member is also *released* once it is known not to rely
//! on this node's promises. Other modules may only record evidence here: the methods that change a member's standing,
//! or the time for which its promise counts, are private to `lease`.

use evensong_proto::ids::{NodeId, RingId};

use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::responses::Responses;
use crate::ring::membership::contact::verdict::Trust;
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::wire::status::Incarnation;

/// Another member of the watched ring. A removed member stays in the table until the new ring has synchronized.
#[derive(Debug, Default)]
pub struct Member {
    incarnation: Incarnation,
    /// When this incarnation was first watched.
    since: Instant,
    responses: Responses,
    trust: Trust,
    /// Until when this node relies on the member's promises.
    lease_until: Instant,
    /// The earliest time at which the member may be removed as silent: the expiry of the last promise that it got while
    /// it was not a suspect, or later if it hangs or may have paused together with others.
    term: Instant,
    /// When the member's sentinel last reported that the daemon hangs.
    hung_at: Option<Instant>,
    /// Why the member is rejected; `None` while it is active.
    cause: Option<Cause>,
    /// Whether the member is known not to rely on this node's promises any more.
    is_released: bool,
    /// Whether the member was rejected, but a classic gather has included it in the ring that is being formed.
    is_reinstated: bool,
    /// Whether the member's promise had lapsed when the watched ring's token first arrived. Only the second visit
    /// proves a new promise, and clears this flag. No ring counts its votes before that visit.
    awaits_second_visit: bool,
    /// Whether a ring without the member has counted its votes, so that no quorum depends on the member's promises.
    is_replaced: bool,
    /// The flags of the member's last status.
    flags: u16,
    /// The nodes that the member has rejected.
    rejects: Vec<NodeId>,
    /// The ring that the member has formed without this node, according to its latest status.
    later_ring: Option<LaterRing>,
    /// Since when `rejects` has been non-empty.
    rejects_since: Instant,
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

/// The member's standing.
impl Member {
    /// A member of a ring whose token has just arrived. `before` is its entry from the previous watched ring.
    pub(super) fn new(incarnation: Incarnation, before: Option<Member>, terms: Terms, now: Instant) -> Member {
        let mut member = Member { incarnation, since: now, responses: Responses::new(now), ..Member::default() };
        if let Some(before) = before {
            let has_stayed = before.incarnation == incarnation && !before.is_released;
            if has_stayed {
                member.since = before.since;
                member.lease_until = before.lease_until;
            } else {
                // A restarted daemon keeps the promises of its predecessor, until it has made one on this ring.
                member.lease_until = before.lease_until.min(now + terms.lease());
            }
        }
        member.awaits_second_visit = member.lapse(member.lease_until, terms) <= now;
        member
    }

    pub(super) fn reject(&mut self, cause: Cause, now: Instant) {
        if cause.releases() {
            self.is_released = true;
        }
        // That member waits for this node to step down, so relying on the rest of its promise would only prolong the
        // gap.
        if cause == Cause::RejectsThisNode {
            self.lease_until = self.lease_until.min(now);
        }
        // A known exit replaces any earlier suspicion as the cause. It does not replace `Cause::Left`, because the
        // sentinel also reports a daemon that has left.
        let replaces_cause = cause.is_exit() && self.cause != Some(Cause::Left);
        if self.is_active() || replaces_cause {
            self.cause = Some(cause);
        }
    }

    /// A ring without the member has become the watched one.
    pub(super) fn omit(&mut self) {
        if self.is_active() {
            self.cause = Some(Cause::Omitted);
        }
    }

    pub(super) fn reinstate(&mut self) {
        debug_assert!(!self.is_released, "a released member can only return as a new node");
        self.cause = None;
        self.is_reinstated = true;
        self.is_replaced = false;
    }

    /// The watched ring is about to count its votes, without the member if that is rejected.
    pub(super) fn on_vote_count(&mut self) {
        self.is_replaced = self.is_rejected();
    }

    pub fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    pub fn since(&self) -> Instant {
        self.since
    }

    #[inline]
    pub fn is_active(&self) -> bool {
        self.cause.is_none()
    }

    pub fn is_rejected(&self) -> bool {
        self.cause.is_some()
    }

    pub fn cause(&self) -> Option<Cause> {
        self.cause
    }

    pub fn is_released(&self) -> bool {
        self.is_released
    }

    pub fn is_reinstated(&self) -> bool {
        self.is_reinstated
    }

    pub(super) fn is_replaced(&self) -> bool {
        self.is_replaced
    }

    /// Whether the member has rejected this node, or has formed a ring without it.
    pub fn has_gone_on(&self) -> bool {
        matches!(self.cause, Some(Cause::MovedOn | Cause::RejectsThisNode))
    }

    pub fn has_exited(&self) -> bool {
        self.cause.is_some_and(Cause::is_exit)
    }
}

/// The promises in both directions.
impl Member {
    /// Applies the token's visits. This node has promised the time until `promised_until`, and the member has made a
    /// promise of full length since `renewed`.
    pub(super) fn on_visits(&mut self, promised_until: Instant, renewed: Option<Instant>, terms: Terms) {
        self.extend_term(promised_until);
        self.responses.on_answer(renewed.unwrap_or_default());
        if let Some(renewed) = renewed {
            self.lease_until = self.lease_until.max(renewed + terms.lease());
        }
    }

    pub(super) fn on_second_visit(&mut self) {
        self.awaits_second_visit = false;
    }

    /// The member has answered the frame that this node has `sent`, with a promise of this `length` from that time.
    pub(super) fn on_answer(&mut self, sent: Instant, length: Span, terms: Terms) {
        self.responses.on_answer(sent);
        if length > Span::ZERO {
            let promise = length.min(terms.longest_promise());
            self.lease_until = self.lease_until.max(terms.lease_end(sent, promise));
        }
    }

    /// Keeps the member from counting as silent before `until`.
    pub(super) fn extend_term(&mut self, until: Instant) {
        self.term = self.term.max(until);
    }

    pub(super) fn term(&self) -> Instant {
        self.term
    }

    pub(super) fn lease_until(&self) -> Instant {
        self.lease_until
    }

    /// When the member's promise lapses, if this node relies on it until `held_until`. For a new member that has made
    /// no promise yet, that is one lease length after this node began to watch it.
    pub(super) fn lapse(&self, held_until: Instant, terms: Terms) -> Instant {
        if held_until == Instant(0) {
            return self.since.after(terms.lease());
        }
        held_until
    }

    /// The earlier of the end of the member's promise and the end of its term.
    pub fn next_deadline(&self) -> Instant {
        self.lease_until.min(self.term)
    }

    pub fn awaits_second_visit(&self) -> bool {
        self.awaits_second_visit
    }
}

/// The evidence.
impl Member {
    pub fn responses(&self) -> &Responses {
        &self.responses
    }

    pub fn responses_mut(&mut self) -> &mut Responses {
        &mut self.responses
    }

    pub(super) fn trust(&self) -> Trust {
        self.trust
    }

    pub fn set_trust(&mut self, trust: Trust) {
        self.trust = trust;
    }

    pub fn set_flags(&mut self, flags: u16) {
        self.flags = flags;
    }

    /// Whether the member's last status has `flag`.
    pub fn says(&self, flag: u16) -> bool {
        self.flags & flag != 0
    }

    /// Records the nodes that the member has rejected.
    pub fn set_rejects(&mut self, nodes: &[NodeId], now: Instant) {
        if self.rejects.is_empty() {
            self.rejects_since = now;
        }
        self.rejects = nodes.to_vec();
    }

    pub fn rejects(&self) -> &[NodeId] {
        &self.rejects
    }

    pub fn rejects_since(&self) -> Instant {
        self.rejects_since
    }

    pub(super) fn set_later_ring(&mut self, ring: LaterRing) {
        self.later_ring = Some(ring);
    }

    pub fn later_ring(&self) -> Option<&LaterRing> {
        self.later_ring.as_ref()
    }

    /// The member's sentinel reports that the daemon hangs.
    pub(super) fn on_hang(&mut self, now: Instant) {
        self.hung_at = Some(now);
    }

    /// When the member's sentinel last reported that the daemon hangs.
    pub fn hung_at(&self) -> Option<Instant> {
        self.hung_at
    }

    /// Whether the member's sentinel still reports that the daemon hangs.
    pub fn is_hung(&self, terms: Terms, now: Instant) -> bool {
        self.hung_at.is_some_and(|at| now.since(at) < terms.lease())
    }

    /// The time of the member's last answer, or of its sentinel's last report if that is later.
    pub fn last_sign(&self) -> Instant {
        let answered = self.responses.answered();
        self.hung_at.map_or(answered, |reported| reported.max(answered))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A member that was rejected for each of these `causes` in turn.
    fn rejected_for(causes: &[Cause]) -> Member {
        let mut member = Member::default();
        for cause in causes {
            member.reject(*cause, Instant(0));
        }
        member
    }

    #[test]
    fn an_exit_replaces_a_suspicion_but_not_a_leave_message() {
        let silent = Cause::Silent(Span::ZERO);
        assert_eq!(rejected_for(&[silent, Cause::Ended]).cause(), Some(Cause::Ended));
        assert_eq!(rejected_for(&[Cause::Left, Cause::Ended]).cause(), Some(Cause::Left));
        assert_eq!(rejected_for(&[silent, Cause::MovedOn]).cause(), Some(silent));
    }

    #[test]
    fn a_silent_member_is_released_only_when_it_is_known_to_have_moved_on() {
        let silent = Cause::Silent(Span::ZERO);
        assert!(!rejected_for(&[silent]).is_released());
        assert!(rejected_for(&[silent, Cause::MovedOn]).is_released());
    }
}
