//! A *common silence*: several members fall silent together, and the rest cannot be quorate without them.
//!
//! Their machines may have paused together, for example on one datastore, and then resume one after another. If the
//! first resumes just before the failure timeout, the nodes that have kept running must not form a ring with it at the
//! expense of the others. They therefore treat these members as one group:
//!
//! - While all of them are silent, none is removed before the others.
//! - When the first answers, the others get as much time to follow as that member grants them itself.
//! - A node that must step down cannot wait, and rejects the whole group.
//!
//! A split looks the same until a member answers. A member that was cut off has itself been waiting for others, and
//! says so in its status. The group is then dissolved, because the other side's timeouts have kept running.
//!
//! ```text
//!            0                               F
//!   node 2   |----------- paused --------|...:.......... node 1 hears node 2 ...
//!   node 3   |----------- paused ------------:----|..... ... and keeps node 3 until the wait ends
//!   node 1                               |<--:-- wait -->|
//! ```

use evensong_proto::ids::NodeId;

use super::pause::resume_spread;
use crate::ring::membership::lease::{Leases, Member};
use crate::ring::terms::Terms;
use crate::time::Instant;
use crate::votes::QuorumRule;
use crate::wire::status::flag;

/// The common silence of the current stall. A stall has at most one, so members that answer only now and then cannot
/// postpone their removal again and again.
#[derive(Debug, Default)]
pub enum CommonSilence {
    /// There has been none.
    #[default]
    None,
    /// None of these members has answered yet.
    Unbroken(Vec<NodeId>),
    /// One of the members has resumed, and the others have until this time to follow.
    Resuming { members: Vec<NodeId>, until: Instant },
    /// The members had not paused.
    Dissolved,
}

impl CommonSilence {
    /// The ring has made progress, or has been replaced.
    #[inline]
    pub fn end(&mut self) {
        *self = CommonSilence::None;
    }

    /// Follows the members' answers, and postpones their removal. Returns true if the wait has just begun.
    pub fn follow(&mut self, leases: &mut Leases, terms: Terms, rule: &QuorumRule, me: NodeId, now: Instant) -> bool {
        match self {
            CommonSilence::None => {}
            CommonSilence::Unbroken(members) => {
                let has_answered =
                    |node: &NodeId, member: &Member| members.contains(node) && !member.responses().is_missing();
                let first = leases.watched().active().find(|(node, member)| has_answered(node, member));
                if let Some((_, first)) = first {
                    if first.says(flag::WAITING) {
                        *self = CommonSilence::Dissolved;
                        return false;
                    }
                    let until = now + resume_spread(terms);
                    leases.postpone_removal(members, until);
                    *self = CommonSilence::Resuming { members: std::mem::take(members), until };
                    return true;
                }
            }
            CommonSilence::Resuming { .. } | CommonSilence::Dissolved => return false,
        }

        let silent = silent_together(leases, terms, now);
        let mut rest = vec![me];
        rest.extend(leases.watched().active().map(|(node, _)| node).filter(|node| !silent.contains(node)));
        if silent.len() > 1 && !rule.could_be_quorate(&rest) {
            leases.align_removals(&silent);
            *self = CommonSilence::Unbroken(silent);
        }
        false
    }

    /// The members that must be rejected together with `node`.
    pub fn companions(&self, node: NodeId, now: Instant) -> &[NodeId] {
        let members = match self {
            CommonSilence::Unbroken(members) => members,
            CommonSilence::Resuming { members, until } if now < *until => members,
            _ => return &[],
        };
        if members.contains(&node) {
            members
        } else {
            &[]
        }
    }
}

/// The active members with a long silence that began no more than a third of the timeout after the first such silence.
fn silent_together(leases: &Leases, terms: Terms, now: Instant) -> Vec<NodeId> {
    let silent = || leases.watched().active().filter(|(_, member)| has_long_silence(member, terms, now));
    let Some(first) = silent().map(|(_, member)| member.responses().answered()).min() else { return Vec::new() };
    let together = silent().filter(|(_, member)| member.responses().answered().since(first) <= terms.timeout / 3);
    together.map(|(node, _)| node).collect()
}

/// Whether a member has not answered at all for a third of the timeout, not counting pauses of this node. If it answers
/// sooner, the members that have fallen silent with it have that much time left anyway.
fn has_long_silence(member: &Member, terms: Terms, now: Instant) -> bool {
    let responses = member.responses();
    // A report from the member's sentinel also shows that its machine was running.
    let silence = now.since(member.last_sign()).min(responses.waited(now));
    responses.is_missing() && silence >= terms.timeout / 3
}
