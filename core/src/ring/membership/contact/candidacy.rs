//! The state of one foreign node (a node outside this node's ring), as learned from status frames.
//!
//! A foreign node is *running* if there was any recent sign of it, and *in contact* if it keeps answering this node's
//! status requests. `admission` uses this evidence to decide which rings merge. Before a node that was removed is
//! readmitted, it must answer the requests of a *probation* period. Late answers count, because a path that only delays
//! packets can carry the ring. Two unanswered requests cancel one answer, so a node stays out if it misses more than
//! two thirds of them. The answers must also span some time: a node that wakes up answers all old requests at once,
//! and that does not show that it will run for long enough to complete a merge.

use std::cmp::Reverse;

use evensong_proto::ids::NodeId;

use super::budget::SHORT_WAIT;
use super::exchange::Contact;
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::wire::status::{flag, Status};

/// The interval of status requests to foreign nodes.
pub const PERIOD: Span = Span::from_millis(200);
/// A longer gap between two answers breaks the contact, unless the round trips of the path explain it.
pub const GAP: Span = Span(3 * PERIOD.0);
/// The time that the answers of a probation must span. On a LAN, the requests for enough answers take longer than this,
/// so it delays only a node whose answers come in a burst.
const LEAST_SPAN: Span = Span(SHORT_WAIT.0 / 2);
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
        let mut claim = 0;
        if flags & flag::PROTECTED != 0 {
            claim += 2;
        }
        if flags & flag::QUORATE != 0 {
            claim += 1;
        }
        Rank { claim, size: members.len(), representative: Reverse(members.first().copied()) }
    }

    /// The rank of a subset of this ring that has at most `size` members.
    pub fn part(self, size: usize) -> Rank {
        Rank { size: size.min(self.size), ..self }
    }
}

/// An unbroken series of events, such as answers.
#[derive(Clone, Copy, Debug)]
struct Series {
    first: Instant,
    latest: Instant,
}

impl Series {
    /// The series after an event at `now`. It has `lasted` for this time so far, or else begins with this event.
    fn continued(lasted: Option<Span>, now: Instant) -> Series {
        Series { first: now - lasted.unwrap_or_default(), latest: now }
    }

    /// How long the series has lasted; `None` if its latest event is more than `longest_gap` ago.
    fn duration(self, longest_gap: Span, now: Instant) -> Option<Span> {
        if now.since(self.latest) > longest_gap {
            return None;
        }
        Some(now.since(self.first))
    }
}

/// The evidence about one foreign node.
#[derive(Debug, Default)]
pub struct Candidacy {
    /// When the current unbroken two-way contact began, and when it was last confirmed.
    contact: Option<Series>,
    /// The times of the first and the latest sign that the node is running.
    running: Option<Series>,
    /// Whether the node has been logged as unreachable.
    reported: bool,
    /// The part of a probation that the node's answers have covered.
    served: Span,
    /// When the node was last removed from this node's ring.
    removed: Instant,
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
    members: Vec<NodeId>,
    /// The nodes outside that ring with which the node has contact.
    hears: Vec<NodeId>,
}

impl Candidacy {
    /// The members of the node's ring, according to its latest status.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// How long the current contact has lasted; `None` without contact.
    pub fn contact(&self, now: Instant) -> Option<Span> {
        self.contact?.duration(GAP + self.slack + self.delay, now)
    }

    /// For how long the node has been answering, short gaps included; `None` without contact.
    pub fn answering(&self, now: Instant) -> Option<Span> {
        self.contact(now)?;
        Some(now.since(self.awoke))
    }

    /// For how long the node has reached all members of this node's ring, without a change of either ring.
    pub fn has_reached_for(&self, now: Instant) -> Span {
        now.since(self.reaches_since.unwrap_or(now))
    }

    /// For how long the node has reported that it is accepted. The extra time between the requests of a large cluster
    /// is deducted.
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
        let has_left_its_ring = !self.says(flag::SETTLED, now);
        if !is_gathering {
            return has_left_its_ring;
        }
        let takes_part = has_left_its_ring && self.says(flag::READY, now);
        takes_part || self.says(flag::ACCEPTED, now)
    }

    /// Records whether there is a reason to defer a merge with the node's ring. Reasons count only for the time
    /// `longest` after the first one, until this node's ring changes or a merge with the node fails.
    pub fn defer(&mut self, has_reason: bool, longest: Span, now: Instant) {
        if !has_reason {
            self.is_deferred = false;
            return;
        }
        let end = *self.deferral_end.get_or_insert(now + longest);
        self.is_deferred = now < end;
    }

    /// Whether a merge with the node's ring must wait. A ring with a majority or quorum never waits.
    pub fn is_deferred(&self) -> bool {
        self.is_deferred && self.flags & (flag::PROTECTED | flag::QUORATE) == 0
    }

    /// The rank of the node's ring; `None` without contact.
    pub fn rank(&self, now: Instant) -> Option<Rank> {
        self.contact(now)?;
        Some(Rank::of(self.flags, &self.members))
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
        let contact = self.contact(now)?;
        let missing_contact = if wait > SHORT_WAIT { wait - contact } else { Span::ZERO };
        let missing_answers = wait.min(SHORT_WAIT) - self.served;
        let missing_time = wait.min(LEAST_SPAN) - self.answered_for();
        Some(missing_contact.max(missing_answers).max(missing_time))
    }

    /// The time that the node's answers have spanned since its last long silence. The time before its removal does not
    /// count, so that the ring delivers between the two changes. Nor does the time since the latest answer, because the
    /// node may have paused again.
    fn answered_for(&self) -> Span {
        let Some(contact) = self.contact else { return Span::ZERO };
        let began = self.awoke.max(self.removed);
        contact.latest.since(began)
    }

    /// How much longer the node keeps this one on probation; zero without contact.
    pub fn imposed(&self, now: Instant) -> Span {
        if self.contact(now).is_some() {
            self.imposed
        } else {
            Span::ZERO
        }
    }

    /// How long the node is known to have been running; `None` if there is no recent sign of it.
    pub fn running(&self, now: Instant) -> Option<Span> {
        self.running?.duration(INTEREST + self.slack, now)
    }

    /// Whether there have been signs of the node for a while without any two-way contact. The time since the latest
    /// sign does not count, because the node may have exited.
    pub fn is_unreachable(&self, now: Instant) -> bool {
        let Some(signs) = self.running else { return false };
        if self.running(now).is_none() {
            return false;
        }
        let without_contact_since = match self.contact {
            Some(contact) => contact.latest.max(signs.first),
            None => signs.first,
        };
        signs.latest.since(without_contact_since) > OUTSIDE_TIMEOUT + self.slack + self.delay
    }

    /// Like `is_unreachable`, but true only once while the node keeps running, so that it is logged once.
    pub fn take_unreachable(&mut self, now: Instant) -> bool {
        if !self.is_unreachable(now) || self.reported {
            return false;
        }
        self.reported = true;
        true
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
        let needed_slack = GAP * (periods - 1);
        let kept_slack = if is_due { self.slack / 2 } else { self.slack };
        self.slack = needed_slack.max(kept_slack);
        is_due
    }

    /// Records a sign that the node is running, which does not prove two-way contact. The sign counts only while the
    /// node is being polled, because a node that gets no requests must not be reported as unreachable.
    pub fn on_sign(&mut self, now: Instant) {
        let lasted = self.running(now);
        if lasted.is_none() {
            self.reported = false;
        }
        self.running = if self.is_polled(now) { Some(Series::continued(lasted, now)) } else { None };
    }

    /// Records that a ring without the node has synchronized, which begins the node's probation.
    pub fn on_removal(&mut self, now: Instant) {
        self.removed = now;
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

        let long_silence = GAP.max(terms.stall_limit / 4) + self.slack;
        if self.contact.is_none_or(|contact| now.since(contact.latest) > long_silence) {
            self.awoke = now;
        }

        // Answers to the requests of a long silence cover at most half of a probation. Otherwise a node that loses most
        // packets would pass as soon as a healthy one, and the slow merge with it would keep the healthy one waiting.
        let answers_old_request = self.was_silent_at(path.answered);
        let most = if answers_old_request { self.served.max(SHORT_WAIT / 2) } else { SHORT_WAIT * 3 / 2 };
        // In a large cluster, the requests of one of the two nodes serve both.
        let is_large_cluster = self.slack > Span::ZERO;
        if is_reply || is_large_cluster {
            let earned = PERIOD * 3 / 2 + self.slack / 3 + path.round_trip.latest();
            self.served = (self.served + earned).min(most);
        }

        self.contact = Some(Series::continued(lasted, now));
        self.is_new = lasted.is_none();
    }

    /// Whether a request that this node has `sent` at that time went into the node's last long silence.
    pub fn was_silent_at(&self, sent: Instant) -> bool {
        sent < self.awoke
    }

    /// Records the content of a fresh status. Returns the flags that are newly set; all flags count as new if the
    /// contact is new or the foreign node's ring has changed.
    pub fn on_status(&mut self, status: Status, own_ring: &[NodeId], now: Instant) -> u16 {
        let is_known = !self.is_new && self.members == status.members;
        self.is_new = false;
        let raised = if is_known { status.flags & !self.flags } else { status.flags };

        // An empty member list means that the sender still counts this node as a member of its ring.
        if status.members.is_empty() {
            self.contact = None;
        }

        let reaches_all = own_ring.iter().all(|node| status.hears.binary_search(node).is_ok());
        if !reaches_all {
            self.reaches_since = None;
        } else if !is_known || self.reaches_since.is_none() {
            self.reaches_since = Some(now);
        }

        let is_accepted = status.flags & flag::ACCEPTED != 0;
        if !is_accepted {
            self.accepted_since = None;
        } else if !is_known || self.accepted_since.is_none() {
            self.accepted_since = Some(now);
        }

        self.imposed = Span::from_millis(status.probation_ms.into());
        self.flags = status.flags;
        self.members = status.members;
        self.hears = status.hears;
        raised
    }

    /// Discounts a `pause` of this node, so that it does not break the contact.
    pub fn excuse(&mut self, pause: Span, now: Instant) {
        if let Some(contact) = &mut self.contact {
            contact.latest = now.min(contact.latest + pause);
        }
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
            for ms in (0..=last_sign_ms).step_by(200) {
                candidacy.on_sign(at(ms));
            }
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
