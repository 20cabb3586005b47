//! What the exchange of statuses has shown about a node outside the ring.

use std::cmp::Reverse;

use evensong_proto::ids::NodeId;

use super::budget::SHORT_WAIT;
use crate::time::{Instant, Span};
use crate::wire::status::{flag, Status};

/// The interval of status requests to foreign nodes.
pub const PERIOD: Span = Span::from_millis(200);
/// A longer gap breaks the contact.
pub const GAP: Span = Span(3 * PERIOD.0);
/// A foreign node is asked for this long after its last frame.
pub const INTEREST: Span = Span::from_millis(3000);
/// The time after which a node that runs and stays outside is reported.
pub const PATIENCE: Span = Span::from_millis(2000);

/// Of two rings, the lower one joins the higher one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    /// 2 for a majority, and 1 for any other ring with quorum.
    claim: u8,
    size: usize,
    representative: Reverse<Option<NodeId>>,
}

impl Rank {
    /// The rank of a ring whose statuses have these `flags`.
    pub fn of(flags: u16, members: &[NodeId]) -> Rank {
        Rank {
            claim: if flags & flag::PROTECTED != 0 { 2 } else { u8::from(flags & flag::QUORATE != 0) },
            size: members.len(),
            representative: Reverse(members.first().copied()),
        }
    }

    /// The rank of a part of that ring, which has at most this `size`.
    pub fn part(self, size: usize) -> Rank {
        Rank { size: size.min(self.size), ..self }
    }
}

/// The evidence about one foreign node.
#[derive(Debug, Default)]
pub struct Candidacy {
    /// The start of unbroken two-way contact, and its last proof.
    contact: Option<(Instant, Instant)>,
    /// The same for signs that it runs, and whether the lack of contact has been logged since.
    running: Option<(Instant, Instant)>,
    reported: bool,
    /// Since when every request has been answered.
    steady_since: Instant,
    /// Since when it says that all members have accepted it.
    pub accepted_since: Instant,
    poll_until: Instant,
    /// What the pause between requests adds to the limits above.
    slack: Span,
    flags: u16,
    /// Its ring, and the other nodes with which it has contact.
    pub members: Vec<NodeId>,
    hears: Vec<NodeId>,
}

impl Candidacy {
    /// For how long the contact has lasted, if it does.
    pub fn contact(&self, now: Instant) -> Option<Span> {
        self.contact.filter(|(_, last)| now.since(*last) <= GAP + self.slack).map(|(since, _)| now.since(since))
    }

    pub fn says(&self, flag: u16, now: Instant) -> bool {
        self.flags & flag != 0 && self.contact(now).is_some()
    }

    /// Whether it is forming a merged ring with this node. While that `is_gathering`, it may still await the invitation.
    pub fn is_willing(&self, is_gathering: bool, now: Instant) -> bool {
        let has_left_its_ring = !self.says(flag::SETTLED, now) && (self.says(flag::READY, now) || !is_gathering);
        has_left_its_ring || is_gathering && self.says(flag::ACCEPTED, now)
    }

    /// The rank of its ring, while there is contact.
    pub fn rank(&self, now: Instant) -> Option<Rank> {
        self.contact(now).map(|_| Rank::of(self.flags, &self.members))
    }

    pub fn hears_all(&self, nodes: &[NodeId], now: Instant) -> bool {
        self.contact(now).is_some() && nodes.iter().all(|node| self.hears.binary_search(node).is_ok())
    }

    /// The rest of a probation of this length; `None` without contact.
    pub fn remaining(&self, wait: Span, now: Instant) -> Option<Span> {
        Some((wait - self.contact(now)?).max(wait.min(SHORT_WAIT) - now.since(self.steady_since)))
    }

    /// For how long it is known to have been running, if it still is.
    pub fn running(&self, now: Instant) -> Option<Span> {
        self.running.filter(|(_, last)| now.since(*last) <= INTEREST + self.slack).map(|(since, _)| now.since(since))
    }

    /// Whether it has been running for a while without any two-way contact.
    pub fn is_unreachable(&self, now: Instant) -> bool {
        let patience = PATIENCE + self.slack;
        self.running(now) > Some(patience) && self.contact.is_none_or(|(_, last)| now.since(last) > patience)
    }

    /// Whether that is so for the first time since it runs.
    pub fn take_unreachable(&mut self, now: Instant) -> bool {
        self.is_unreachable(now) && !std::mem::replace(&mut self.reported, true)
    }

    pub fn poll_until(&mut self, until: Instant) {
        self.poll_until = self.poll_until.max(until);
    }

    pub fn is_polled(&self, now: Instant) -> bool {
        now < self.poll_until + self.slack
    }

    /// Whether a request is due, if there are so many `periods` between two and the last status was `sent` then.
    pub fn take_turn(&mut self, periods: u64, sent: Option<Instant>, now: Instant) -> bool {
        let is_due = periods == 1 || sent.is_none_or(|sent| now.since(sent) >= PERIOD * periods);
        // The contact must last until the answer to the next request.
        self.slack = (GAP * (periods - 1)).max(if is_due { self.slack / 2 } else { self.slack });
        is_due
    }

    /// Records a sign that it runs, which proves no contact. Only a node that is asked can be unreachable.
    pub fn on_sign(&mut self, now: Instant) {
        let running = self.running(now);
        self.reported &= running.is_some();
        self.running = self.is_polled(now).then(|| (now - running.unwrap_or_default(), now));
    }

    /// Takes a fresh status. `answers`: it echoes a later stamp than any before. Returns the flags that are new for its ring.
    pub fn on_status(&mut self, status: Status, answers: bool, now: Instant) -> u16 {
        let lasted = self.contact(now);
        let raised = status.flags & !lasted.filter(|_| self.members == status.members).map_or(0, |_| self.flags);
        // Without a list, the sender still counts this node as a member.
        if status.members.is_empty() {
            self.contact = None;
        } else if answers {
            if self.contact.is_none_or(|(_, last)| now.since(last) > PERIOD * 3 / 2 + self.slack) {
                self.steady_since = now;
            }
            self.contact = Some((now - lasted.unwrap_or_default(), now));
        }
        if raised & flag::ACCEPTED != 0 {
            self.accepted_since = now;
        }
        (self.flags, self.members, self.hears) = (status.flags, status.members, status.hears);
        raised
    }

    /// This node has not run for the time of a `pause`.
    pub fn excuse(&mut self, pause: Span, now: Instant) {
        self.contact = self.contact.map(|(since, last)| (since, now.min(last + pause)));
    }

    /// This node's ring has changed or a merge has failed, so it must pass the check again; from the start if it `is_to_blame`.
    pub fn start_over(&mut self, is_to_blame: bool) {
        self.flags &= !(flag::ACCEPTED | flag::READY);
        self.contact = self.contact.filter(|_| !is_to_blame);
    }
}
