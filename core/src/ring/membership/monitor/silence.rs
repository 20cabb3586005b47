//! A *common silence*: several members fall silent together, and the rest cannot be quorate without them.
//!
//! Their machines may have paused together, for example on one datastore, and then resume one after another. If the
//! first resumes just before the failure timeout, the nodes that have kept running must not form a ring with it at the
//! expense of the others. They therefore treat these members as one group:
//!
//! - While all of them are silent, none is removed before the others.
//! - When the first answers, the others get as much time to follow as that member grants them itself.
//! - A node that must step down cannot wait, and gives up the whole group.
//!
//! ```text
//!            0                               F
//!   node 2   |----------- paused --------|...:.......... node 1 hears node 2 ...
//!   node 3   |----------- paused ------------:----|..... ... and keeps node 3 until the wait ends
//!   node 1                               |<--:-- wait -->|
//! ```

use evensong_proto::ids::NodeId;

use super::resume_spread;
use crate::ring::membership::lease::{Leases, Member};
use crate::ring::terms::Terms;
use crate::time::Instant;
use crate::votes::QuorumRule;

/// The common silence of the current stall. A stall has at most one, so members that answer only now and then cannot
/// postpone their removal again and again.
#[derive(Debug, Default)]
pub struct CommonSilence {
    /// Empty if there has been no common silence.
    members: Vec<NodeId>,
    /// The end of the wait for the other members, once the first has answered.
    wait_end: Option<Instant>,
}

impl CommonSilence {
    /// The ring has made progress, or has been replaced.
    #[inline]
    pub fn end(&mut self) {
        self.members.clear();
        self.wait_end = None;
    }

    /// Follows the members' answers, and postpones their removal. Returns true if the wait has just begun.
    pub fn follow(&mut self, leases: &mut Leases, terms: Terms, rule: &QuorumRule, me: NodeId, now: Instant) -> bool {
        if self.wait_end.is_some() {
            return false;
        }
        let has_answered = |node: &NodeId| leases.get(*node).is_some_and(|it| !it.responses.is_missing());
        if self.members.iter().filter(|node| leases.is_active(**node)).any(has_answered) {
            let wait_end = now + resume_spread(terms);
            self.wait_end = Some(wait_end);
            leases.postpone_removal(&self.members, wait_end);
            return true;
        }

        let is_silent = |member: &Member| has_long_silence(member, terms, now);
        let silent = leases.nodes(|it| it.rejected.is_none() && is_silent(it));
        let mut rest = leases.nodes(|it| it.rejected.is_none() && !is_silent(it));
        rest.push(me);
        if silent.len() > 1 && !rule.could_be_quorate(&rest) {
            leases.align_removals(&silent);
            self.members = silent;
        }
        false
    }

    /// The members that must be given up together with `node`.
    pub fn companions(&self, node: NodeId, now: Instant) -> &[NodeId] {
        let is_over = self.wait_end.is_some_and(|end| end <= now);
        if is_over || !self.members.contains(&node) {
            return &[];
        }
        &self.members
    }
}

/// Whether a member has not answered at all for a third of the timeout, not counting pauses of this node. If it answers
/// sooner, the members that have fallen silent with it have that much time left anyway.
fn has_long_silence(member: &Member, terms: Terms, now: Instant) -> bool {
    let responses = &member.responses;
    let silence = now.since(responses.answered()).min(responses.waited(now));
    responses.is_missing() && silence >= terms.timeout / 3
}
