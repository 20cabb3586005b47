//! A merged ring that is being formed.
//!
//! The lowest remaining member of the host ring is the *proposer*. Its join lists the merged ring and so invites the
//! candidates, which are *guests* until that ring is installed. All other nodes follow that join.

use evensong_proto::ids::NodeId;

use crate::ring::env::Env;
use crate::ring::membership::contact::candidacy::OUTSIDE_TIMEOUT;
use crate::time::Instant;

/// A merged ring that is being formed.
#[derive(Debug)]
pub struct Merge {
    /// Sorted.
    members: Vec<NodeId>,
    began: Instant,
    /// The member of the host ring with the lowest id.
    proposer: NodeId,
    /// When all nodes must have agreed. Only the proposer has this deadline; the other nodes wait longer.
    deadline: Option<Instant>,
}

impl Merge {
    /// A merge that this node proposes, and whose sorted `members` must agree by the `deadline`.
    pub fn proposed(members: Vec<NodeId>, deadline: Instant, env: &Env) -> Merge {
        Merge { deadline: Some(deadline), ..Merge::followed(members, env.me, env.now) }
    }

    /// A merge of these sorted `members`, which this node has learned of from a join.
    pub fn followed(mut members: Vec<NodeId>, proposer: NodeId, now: Instant) -> Merge {
        debug_assert!(members.is_sorted());
        // Only a damaged frame names node id 0, and no gather proposes it.
        members.retain(|node| *node != NodeId(0));
        Merge { members, began: now, proposer, deadline: None }
    }

    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    pub fn proposer(&self) -> NodeId {
        self.proposer
    }

    pub fn began(&self) -> Instant {
        self.began
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    pub(super) fn cancel_deadline(&mut self) {
        self.deadline = None;
    }

    /// Whether the nodes should have agreed by now.
    pub fn is_overdue(&self, env: &Env) -> bool {
        let deadline = self.deadline.unwrap_or(self.began + env.config.token + OUTSIDE_TIMEOUT);
        env.now >= deadline
    }

    pub(super) fn check(&self, me: NodeId) {
        assert!(self.members.is_sorted());
        assert!(self.members.contains(&me));
        assert!(self.members.contains(&self.proposer));
        if self.deadline.is_some() {
            assert_eq!(self.proposer, me, "only the proposer has a deadline");
        }
    }
}
