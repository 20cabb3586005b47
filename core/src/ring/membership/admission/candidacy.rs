//! The state of one foreign node (a node outside this node's ring), as learned from status frames.
//!
//! A foreign node is *running* if there was any recent sign of it, and *in contact* if it keeps answering this node's
//! status requests. `admission` uses this evidence to decide which rings merge. Before a node that was removed is
//! readmitted, it must answer the requests of a *probation* period. Late answers count, because a path that only delays
//! packets can carry the ring. Two unanswered requests cancel one answer, so a node stays out if it misses more than
//! two thirds of them.

use std::cmp::Reverse;

use evensong_proto::ids::NodeId;

use crate::ring::membership::contact::budget::SHORT_WAIT;
use crate::ring::membership::contact::exchange::Contact;
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::wire::status::{flag, Status};

/// The interval of status requests to foreign nodes.
pub const PERIOD: Span = Span::from_millis(200);
/// A longer gap between two answers breaks the contact, unless the round trips of the path explain it.
pub const GAP: Span = Span(3 * PERIOD.0);
/// A foreign node is polled for this long after the last sign of it.
pub const INTEREST: Span = Span::from_millis(3000);
/// A running node that stays outside the ring for this long is reported as a fault. The constant has a second use: in a
/// merge, each node except the proposer waits for agreement for the token timeout plus this time.
pub const OUTSIDE_TIMEOUT: Span = Span::from_millis(2000);

/// Orders rings for merging: the lower ring joins the higher one. The fields are compared in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    /// 2 for a leased ring that has several members and a majority of the votes, plus 1 for quorum. Restarted daemons
    /// that withhold quorum thus join the ring that waits for them, even if they are a majority.
    claim: u8,
    size: usize,
    representative: Reverse<Option<NodeId>>,
}

impl Rank {
    /// The rank of a ring whose statuses have these `flags`.
    pub fn of(flags: u16, members: &[NodeId]) -> Rank {
        Rank {
            claim: 2 * u8::from(flags & flag::PROTECTED != 0) + u8::from(flags & flag::QUORATE != 0),
            size: members.len(),
            representative: Reverse(members.first().copied()),
        }
    }

    /// The rank of a subset of this ring that has at most `size` members.
    pub fn part(self, size: usize) -> Rank {
        Rank { size: size.min(self.size), ..self }
    }
}

/// The evidence about one foreign node.
#[derive(Debug, Default)]
pub struct Candidacy {
    /// When the current unbroken two-way contact began, and when it was last confirmed.
    contact: Option<(Instant, Instant)>,
    /// The times of the first and the latest sign that the node is running.
    running: Option<(Instant, Instant)>,
    /// Whether the node has been logged as unreachable.
    reported: bool,
    /// The part of a probation that the node's answers have covered.
    served: Span,
    /// What remains of the probation that the node imposes on this one, according to its latest status.
    imposed: Span,
    /// When the node last answered after a long silence.
    awoke: Instant,
    /// How late an answer may be on the path to the node.
    delay: Span,
    /// Whether this node has a reason to seek quorum without the node's ring first (`Peers::defer_lossy`).
    is_deferred: bool,
    /// Until when that reason counts.
    deferral_end: Option<Instant>,
    /// Whether the contact has begun since the previous status.
    is_new: bool,
    /// Since when the node has reached all members of this node's ring, without a change of either ring.
    reaches_since: Option<Instant>,
    /// Since when its statuses have had `flag::ACCEPTED`.
    accepted_since: Option<Instant>,
    poll_until: Instant,
    /// Extra time on the timeouts in this module, for large clusters that poll less often than every `PERIOD`.
    slack: Span,
    flags: u16,
    /// The members of the node's ring.
    pub members: Vec<NodeId>,
    /// The nodes outside that ring with which the node has contact.
    hears: Vec<NodeId>,
}

impl Candidacy {
    /// How long the current contact has lasted; `None` without contact.
    pub fn contact(&self, now: Instant) -> Option<Span> {
        self.contact
            .filter(|(_, last)| now.since(*last) <= GAP + self.slack + self.delay)
            .map(|(since, _)| now.since(since))
    }

    /// For how long the node has been answering, short gaps included; `None` without contact.
    pub fn answering(&self, now: Instant) -> Option<Span> {
        self.contact(now).map(|_| now.since(self.awoke))
    }

    /// For how long the node has reached all members of this node's ring, without a change of either ring.
    pub fn has_reached_for(&self, now: Instant) -> Span {
        now.since(self.reaches_since.unwrap_or(now))
    }

    /// For how long the node has reported that it is accepted, less the extra time between a large cluster's requests.
    pub fn has_been_accepted_for(&self, now: Instant) -> Span {
        now.since(self.accepted_since.unwrap_or(now)) - self.slack
    }

    /// Whether the node is in contact and its latest status has `flag`.
    pub fn says(&self, flag: u16, now: Instant) -> bool {
        self.flags & flag != 0 && self.contact(now).is_some()
    }

    /// Whether the foreign node still takes part in a merge with this node. While this node `is_gathering`, a foreign
    /// node that reports `flag::ACCEPTED` counts as taking part even if it is still on its old ring, because it may be
    /// waiting for the join that invites it.
    pub fn is_willing(&self, is_gathering: bool, now: Instant) -> bool {
        let has_left_its_ring = !self.says(flag::SETTLED, now) && (self.says(flag::READY, now) || !is_gathering);
        has_left_its_ring || is_gathering && self.says(flag::ACCEPTED, now)
    }

    /// Records whether there is a reason to defer a merge with the node's ring. Reasons count only for the time
    /// `longest` after the first one, until this node's ring changes or a merge with the node fails.
    pub fn defer(&mut self, has_reason: bool, longest: Span, now: Instant) {
        self.is_deferred = has_reason && now < *self.deferral_end.get_or_insert(now + longest);
    }

    /// Whether a merge with the node's ring must wait. A ring with a majority or quorum never waits.
    pub fn is_deferred(&self) -> bool {
        self.is_deferred && self.flags & (flag::PROTECTED | flag::QUORATE) == 0
    }

    /// The rank of the node's ring; `None` without contact.
    pub fn rank(&self, now: Instant) -> Option<Rank> {
        self.contact(now).map(|_| Rank::of(self.flags, &self.members))
    }

    /// Whether the node is in contact, and reports contact with all of `nodes`.
    pub fn hears_all(&self, nodes: &[NodeId], now: Instant) -> bool {
        self.contact(now).is_some() && nodes.iter().all(|node| self.hears.binary_search(node).is_ok())
    }

    /// Whether the node's latest status lists `other` as a member of its ring, or as a contact.
    pub fn reaches(&self, other: NodeId) -> bool {
        self.members.contains(&other) || self.hears.contains(&other)
    }

    /// The time that remains of a probation of length `wait`; `None` without contact. A probation beyond
    /// `SHORT_WAIT` also needs unbroken contact.
    pub fn remaining(&self, wait: Span, now: Instant) -> Option<Span> {
        let unbroken = if wait > SHORT_WAIT { wait } else { Span::ZERO };
        Some((unbroken - self.contact(now)?).max(wait.min(SHORT_WAIT) - self.served))
    }

    /// How much longer the node keeps this one on probation; zero without contact.
    pub fn imposed(&self, now: Instant) -> Span {
        self.contact(now).map_or(Span::ZERO, |_| self.imposed)
    }

    /// How long the node is known to have been running; `None` if there is no recent sign of it.
    pub fn running(&self, now: Instant) -> Option<Span> {
        self.running.filter(|(_, last)| now.since(*last) <= INTEREST + self.slack).map(|(since, _)| now.since(since))
    }

    /// Whether there have been signs of the node for a while without any two-way contact. The time since the latest sign
    /// does not count, because the node may have exited.
    pub fn is_unreachable(&self, now: Instant) -> bool {
        let Some((first, latest)) = self.running.filter(|_| self.running(now).is_some()) else { return false };
        let since = self.contact.map_or(first, |(_, confirmed)| confirmed.max(first));
        latest.since(since) > OUTSIDE_TIMEOUT + self.slack + self.delay
    }

    /// Like `is_unreachable`, but true only once while the node keeps running, so that it is logged once.
    pub fn take_unreachable(&mut self, now: Instant) -> bool {
        self.is_unreachable(now) && !std::mem::replace(&mut self.reported, true)
    }

    pub fn poll_until(&mut self, until: Instant) {
        self.poll_until = self.poll_until.max(until);
    }

    pub fn is_polled(&self, now: Instant) -> bool {
        now < self.poll_until + self.slack
    }

    /// Whether a status request is due, if requests are `periods` periods apart and the last status went out at `sent`.
    pub fn take_turn(&mut self, periods: u64, sent: Option<Instant>, now: Instant) -> bool {
        let is_due = periods == 1 || sent.is_none_or(|sent| now.since(sent) >= PERIOD * periods);
        // Extend the timeouts, so that the contact lasts until the answer to the next request. If requests become more
        // frequent, the extension shrinks by at most half with each request.
        self.slack = (GAP * (periods - 1)).max(if is_due { self.slack / 2 } else { self.slack });
        is_due
    }

    /// Records a sign that the node is running, which does not prove two-way contact. The sign counts only while the
    /// node is being polled, because a node that gets no requests must not be reported as unreachable.
    pub fn on_sign(&mut self, now: Instant) {
        let running = self.running(now);
        self.reported &= running.is_some();
        self.running = self.is_polled(now).then(|| (now - running.unwrap_or_default(), now));
    }

    /// Counts a request as unanswered, until `on_answer` makes up for it.
    pub fn on_request(&mut self) {
        self.served = self.served - PERIOD / 2;
    }

    /// Records that a fresh status (see `exchange`) echoes a later timestamp of this node than any before it.
    /// `is_reply` is false if that status is a request of the node's own.
    pub fn on_answer(&mut self, is_reply: bool, path: &Contact, terms: Terms, now: Instant) {
        self.delay = path.delay();
        let lasted = self.contact(now);
        if self.contact.is_none_or(|(_, last)| now.since(last) > GAP.max(terms.stall_limit / 4) + self.slack) {
            self.awoke = now;
        }
        // A node that wakes up answers all old requests at once. That covers at most half of a probation: if it runs
        // only for moments, a few such silences within its merge would exceed the stall limit.
        let most = if path.answered < self.awoke { self.served.max(SHORT_WAIT / 2) } else { SHORT_WAIT * 3 / 2 };
        // In a large cluster, the requests of one of the two nodes serve both.
        if is_reply || self.slack > Span::ZERO {
            self.served = (self.served + PERIOD * 3 / 2 + self.slack / 3 + path.round_trip.latest()).min(most);
        }
        (self.contact, self.is_new) = (Some((now - lasted.unwrap_or_default(), now)), lasted.is_none());
    }

    /// Records the content of a fresh status. Returns the flags that are newly set; all flags count as new if the
    /// contact is new or the foreign node's ring has changed.
    pub fn on_status(&mut self, status: Status, own_ring: &[NodeId], now: Instant) -> u16 {
        let is_known = !std::mem::take(&mut self.is_new) && self.members == status.members;
        let raised = status.flags & !if is_known { self.flags } else { 0 };
        // An empty member list means that the sender still counts this node as a member of its ring.
        if status.members.is_empty() {
            self.contact = None;
        }
        let reaches_all = own_ring.iter().all(|node| status.hears.binary_search(node).is_ok());
        self.reaches_since = reaches_all.then(|| self.reaches_since.filter(|_| is_known).unwrap_or(now));
        let is_accepted = status.flags & flag::ACCEPTED != 0;
        self.accepted_since = is_accepted.then(|| self.accepted_since.filter(|_| is_known).unwrap_or(now));
        self.imposed = Span::from_millis(status.probation_ms.into());
        (self.flags, self.members, self.hears) = (status.flags, status.members, status.hears);
        raised
    }

    /// Discounts a `pause` of this node, so that it does not break the contact.
    pub fn excuse(&mut self, pause: Span, now: Instant) {
        self.contact = self.contact.map(|(since, last)| (since, now.min(last + pause)));
    }

    /// Requires the foreign node to repeat the admission check, after this node's ring has changed or a merge has
    /// failed.
    pub fn start_over(&mut self) {
        self.flags &= !(flag::ACCEPTED | flag::READY);
        self.reaches_since = None;
        self.accepted_since = None;
        self.deferral_end = None;
        self.is_deferred = false;
    }

    /// Discards the contact so far and the probation that it has covered, because the node is to blame for a failed
    /// merge.
    pub fn discard_contact(&mut self) {
        self.contact = None;
        self.served = Span::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_unreachable_only_if_its_signs_outlast_the_timeout() {
        let at = |ms| Instant(0) + Span::from_millis(ms);
        for (last_sign_ms, expected) in [(200, false), (2200, true)] {
            let mut candidacy = Candidacy::default();
            candidacy.poll_until(at(10_000));
            (0..=last_sign_ms).step_by(200).for_each(|ms| candidacy.on_sign(at(ms)));
            assert_eq!(candidacy.is_unreachable(at(2500)), expected);
            assert!(!candidacy.is_unreachable(at(6000)));
        }
    }

    #[test]
    fn a_deferral_ends_with_its_reason_or_its_time_and_begins_again_after_a_failed_merge() {
        let mut candidacy = Candidacy::default();
        let defers = |candidacy: &mut Candidacy, has_reason, at| {
            candidacy.defer(has_reason, Span(100), Instant(at));
            candidacy.is_deferred()
        };
        let steps = [(false, 0), (true, 50), (false, 60), (true, 149), (true, 150)];
        assert_eq!(
            steps.map(|(has_reason, at)| defers(&mut candidacy, has_reason, at)),
            [false, true, false, true, false]
        );
        candidacy.start_over();
        candidacy.discard_contact();
        assert!(defers(&mut candidacy, true, 500));
        candidacy.on_status(Status { flags: flag::QUORATE, ..Status::default() }, &[], Instant(500));
        assert!(!candidacy.is_deferred());
    }
}
