//! Whether this node follows a merge that another node has proposed, and when a running merge has failed.
//!
//! `admission::merge` defines the proposer and the guests.

use std::cmp::Reverse;

use evensong_proto::ids::NodeId;

use super::{reprieve, rescue};
use crate::ring::env::Env;
use crate::ring::membership::admission::Merge;
use crate::ring::membership::situation::Situation;
use crate::time::Instant;
use crate::wire::join::Join;

/// Whether this node follows the merge that the `join` of another member announces.
pub fn may_follow(situation: Situation<'_>, join: &Join, env: &Env) -> bool {
    let remaining = situation.remaining(env.me);
    // In a rescue only the join of the lowest remaining member counts, or two members would keep restarting each
    // other's failed merge.
    let is_rescue =
        rescue::is_losing_majority(situation, env.me) || reprieve::running(situation, env.me, env.now).is_some();
    let leads_rescue = is_rescue && remaining.first() == Some(&join.from);

    let mut guests = join.proc.iter().filter(|node| !remaining.contains(node));
    let is_replacement = guests.all(|node| rescue::can_replace(situation, *node));

    let is_expected = situation.totem.is_operational() || is_replacement || leads_rescue;
    is_expected && is_admissible(situation, &join.proc, &remaining, env.now)
}

/// Whether the `proposed` ring consists of all `remaining` members and at least one guest, and every guest is a
/// foreign node that is in contact.
fn is_admissible(situation: Situation<'_>, proposed: &[NodeId], remaining: &[NodeId], now: Instant) -> bool {
    if proposed.len() <= remaining.len() {
        return false;
    }
    if !remaining.iter().all(|node| proposed.contains(node)) {
        return false;
    }
    let mut guests = proposed.iter().filter(|node| !remaining.contains(node));
    guests.all(|node| !situation.watches(*node) && situation.peers.is_in_contact(*node, now))
}

/// The proposer of a merge of these `members`: the node with the lowest id on the highest-ranking ring.
pub fn proposer(situation: Situation<'_>, members: &[NodeId], env: &Env) -> NodeId {
    let rank = |node: NodeId| {
        if situation.shares_ring(node) {
            Some(situation.rank())
        } else {
            situation.peers[node].candidacy.rank(env.now)
        }
    };
    // Only a damaged frame names node id 0.
    let nodes = members.iter().copied().filter(|node| *node != NodeId(0));
    nodes.max_by_key(|node| (rank(*node), Reverse(*node))).unwrap_or(env.me)
}

/// Whether a join aborts the running `merge`.
///
/// If the proposer's join lists a different ring than the merged one, the merge is aborted. Such a join from any
/// other node aborts the merge only at the proposer, and not in a rescue: there the other members propose a ring
/// without guests until they get the proposer's join.
pub fn is_aborted_by(situation: Situation<'_>, merge: &Merge, join: &Join, me: NodeId) -> bool {
    if merge.proposer() == join.from {
        return merge.members() != join.proc;
    }
    if merge.proposer() != me {
        return false;
    }
    let is_rescue = situation.watched().has_rejected();
    !is_rescue && merge.members() != join.proc
}

/// Whether the latest status of the node `from` shows that it has left the running merge. The status answers a request
/// that this node has `sent` at that time.
pub fn has_withdrawn(situation: Situation<'_>, from: NodeId, sent: Instant, env: &Env) -> bool {
    let is_willing = situation.peers[from].candidacy.is_willing(situation.totem.is_gathering(), env.now);
    !is_willing && is_answer_to_merge(situation, from, sent, env)
}

/// Whether a status of the node `from` shows if that node takes part in the running merge. The status answers a
/// request that this node has `sent` at that time.
///
/// The request must have been sent after the inviting join had been repeated. Before that, the node may not have
/// received the join. The proposer's promises can delay that join for some time.
fn is_answer_to_merge(situation: Situation<'_>, from: NodeId, sent: Instant, env: &Env) -> bool {
    let Some(merge) = situation.admission.merge() else { return false };
    let is_proposer = merge.proposer() == env.me;
    let is_invited_by_this_node = is_proposer && merge.members().contains(&from);
    if merge.proposer() != from && !is_invited_by_this_node {
        return false;
    }

    let invited = if is_proposer { situation.totem.round().permitted() } else { Some(merge.began()) };
    let delay = situation.peers[from].contact.delay();
    invited.is_some_and(|at| sent > at + env.config.join * 2 + delay)
}

/// Whether the nodes of the running `merge` have not agreed in time, or contact with one of them is lost.
pub fn has_failed(situation: Situation<'_>, merge: &Merge, env: &Env) -> bool {
    let is_late = situation.totem.is_gathering() && merge.is_overdue(env);
    let is_reached = |node: &NodeId| situation.shares_ring(*node) || situation.peers.is_in_contact(*node, env.now);
    is_late || !merge.members().iter().all(is_reached)
}
