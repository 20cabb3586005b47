//! After an outage, the first quorate ring waits for the other members of the last one.
//!
//! When a switch comes back, the nodes find each other at different times. Pacemaker fences a former member that a
//! quorate ring lacks for a moment. A ring without quorum has no service to protect, so it withholds quorum once for
//! those members, and admits them without probation meanwhile. A ring that replaces lost votes still has its quorum,
//! and an operator's override ends any withholding, so neither waits.

use evensong_proto::ids::NodeId;

use crate::ring::membership::contact::candidacy::{Candidacy, PERIOD};
use crate::ring::membership::contact::peers::Peers;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::status::flag;

/// The wait, counted from the contact that completes the votes. A path may be repaired 0.5 s after the others, its link
/// comes up within `SEARCH_INTERVAL`, and an admission takes a few `PERIOD`s. None of these follows a timeout, and the
/// sum must fit into the 3 s that the contract allows for a return.
pub const REUNION: Span = Span::from_millis(1800);

/// What this node remembers of its last quorate ring.
#[derive(Debug, Default)]
pub struct Reunion {
    /// The members, except those whose daemon is known to have ended.
    former: Vec<NodeId>,
    /// The end of the wait, once it has begun.
    until: Option<Instant>,
}

impl Reunion {
    /// Remembers the members of a ring that has quorum.
    pub(super) fn on_rule(&mut self, rule: &QuorumRule) {
        if rule.has_quorum() {
            let former = rule.quorate_members.clone().unwrap_or_default();
            *self = Reunion { former, until: None };
        }
    }

    pub fn forget(&mut self, node: NodeId) {
        self.former.retain(|former| *former != node);
    }

    /// Called when a ring has been installed that must withhold quorum for the time `owed`. If that time is zero, the
    /// wait is over, and the next ring that could be quorate may wait again.
    pub fn on_install(&mut self, owed: Span) {
        if owed == Span::ZERO {
            self.until = None;
        }
    }

    /// Whether a ring of these `members` lacks a member of the last quorate ring.
    pub fn lacks_former(&self, members: &[NodeId]) -> bool {
        self.former.iter().any(|node| !members.contains(node))
    }

    /// For how long a ring of these `members`, to which this node commits, must withhold quorum. `is_protected`
    /// says whether this node comes from a leased ring with a majority.
    pub(super) fn on_commit(
        &mut self,
        members: &[NodeId],
        is_protected: bool,
        rule: &QuorumRule,
        peers: &Peers,
        now: Instant,
    ) -> Span {
        let others = || members.iter().map(|node| &peers[*node].candidacy);

        // A node that waits for its quorum device still reports the quorum of an earlier ring.
        let has_quorum = |other: &Candidacy| other.says(flag::QUORATE, now) && !other.says(flag::DEVICE, now);
        if others().any(has_quorum) {
            self.former.clear();
        }

        let regains_quorum = rule.lacks_quorum() && rule.could_be_quorate(members);
        if !regains_quorum || !self.lacks_former(members) {
            return Span::ZERO;
        }

        // A node that joins a majority leaves the wait to its members, or each newcomer would prolong it.
        let includes_majority = is_protected || others().any(|other| other.says(flag::PROTECTED, now));
        if !includes_majority {
            let newest_contact = others().filter_map(|other| other.answering(now)).min().unwrap_or_default();
            // If the admission has been slow, the absent nodes may be about to arrive, so some wait always remains.
            let wait = (REUNION - newest_contact).max(PERIOD * 2);
            if self.until.is_none() {
                self.until = Some(now + wait);
            }
        }
        self.until.map_or(Span::ZERO, |until| until.since(now))
    }
}
