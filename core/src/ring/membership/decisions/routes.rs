//! What a join, a commit token or a frame of another ring means to this node.
//!
//! Nodes with fast membership append a `Mark` to their joins and merge-detects, and form rings in a *closed* gather
//! whose members are decided beforehand. They fall back to corosync's *classic* gather only when they meet a daemon
//! without fast membership, or a node that has met one and waits for them. The frames of any other foreign node
//! merely start the exchange of status frames that leads to its admission.

use evensong_proto::ids::{NodeId, RingId};

use super::{joining, reprieve};
use crate::ring::env::{Call, Env};
use crate::ring::membership::situation::Situation;
use crate::ring::membership::totem::state::State;
use crate::ring::membership::totem::Totem;
use crate::ring::mutation::Mutation;
use crate::wire::commit::CommitToken;
use crate::wire::join::Join;
use crate::wire::status::{flag, Mark};

/// The relation of a join's sender to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sender {
    /// A member whose join was sent on the last ring known to have formed, or on a later one.
    Member,
    /// A member that this node has rejected, or whose join is from an older ring.
    Outdated,
    /// Part of the merged ring that is being formed.
    Guest,
    /// A node with a member's id that has restarted or moved to a later ring. Its status frames will confirm that.
    Former,
    Foreign,
}

/// What a leased ring does with a join.
#[derive(Clone, Copy, Debug)]
pub enum JoinRoute {
    /// A member or a guest proposes a ring in a closed gather.
    Closed(Mark),
    /// A foreign node invites this node into its ring.
    Invitation(Mark),
    /// The join belongs to a classic gather.
    Classic,
    /// The sender is polled for its status, which may lead to its admission.
    Poll,
    Ignore,
}

/// What a commit token does to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitRoute {
    /// The token is in its first rotation, and offers the ring that this node has proposed.
    Commit,
    /// The token is in its second rotation.
    Recover,
    /// The token is back at the representative after its second rotation.
    CreateToken,
    /// The representative has abandoned the ring and sent a new commit token. Its join for the new attempt arrived
    /// before the old token, while this node was still in gather. This node then accepted the old token, and so has
    /// committed to the abandoned ring.
    Abandon,
}

/// How a leased ring treats a node of another ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Approach {
    /// The node is polled for its status, which may lead to its admission.
    Poll,
    /// The node lacks fast membership, and is added to a classic gather.
    ClassicGather,
}

/// The trailer of this node's joins and merge-detects; `None` unless its ring is leased.
pub fn mark(situation: Situation<'_>) -> Option<Mark> {
    if !situation.totem.is_leased() {
        return None;
    }

    let mut flags = 0;
    if situation.totem.is_in_closed_gather() {
        flags |= flag::CLOSED;
        if let Some(merge) = situation.admission.merge() {
            flags |= flag::MERGES;
            if situation.extends_quorum(merge.members()) {
                flags |= flag::EXTENDS_QUORUM;
            }
        }
    }
    Some(Mark { flags, incarnation: situation.peers.own_incarnation(), ring_seq: situation.confirmed().seq })
}

/// The route of a `join` on a leased ring.
pub fn of_join(situation: Situation<'_>, join: &Join, mark: Option<Mark>, env: &Env) -> JoinRoute {
    let sender = sender(situation, join, mark);
    let closed_mark = mark.filter(|mark| mark.has(flag::CLOSED));
    if let Some(mark) = closed_mark {
        if sender == Sender::Foreign && joining::is_invited_by(situation, join, mark, env) {
            return JoinRoute::Invitation(mark);
        }
    }

    // A classic gather takes every join of a member, and the classic joins of all other nodes.
    let is_from_member = matches!(sender, Sender::Member | Sender::Outdated);
    if !situation.totem.is_closed() && (is_from_member || closed_mark.is_none()) {
        return JoinRoute::Classic;
    }

    match (sender, closed_mark) {
        (Sender::Member | Sender::Guest, Some(mark)) => JoinRoute::Closed(mark),
        (Sender::Member, None) => JoinRoute::Classic,
        (Sender::Guest, None) | (Sender::Outdated, _) => JoinRoute::Ignore,
        (Sender::Foreign, None) if opens_gather(situation, join, mark, env) => JoinRoute::Classic,
        (Sender::Foreign | Sender::Former, _) if mark.is_some() => JoinRoute::Poll,
        (Sender::Foreign | Sender::Former, _) => JoinRoute::Ignore,
    }
}

fn sender(situation: Situation<'_>, join: &Join, mark: Option<Mark>) -> Sender {
    let watched = situation.watched().get(join.from).filter(|member| !member.is_released());
    let Some(member) = watched else {
        return if situation.admission.is_merging(join.from) { Sender::Guest } else { Sender::Foreign };
    };

    let has_restarted = mark.is_some_and(|mark| mark.incarnation != member.incarnation());
    let is_on_later_ring = mark.is_some_and(|mark| mark.ring_seq > situation.totem.ring().seq);
    if has_restarted || is_on_later_ring {
        Sender::Former
    } else if member.is_active() && join.ring_seq >= situation.confirmed().seq {
        Sender::Member
    } else {
        Sender::Outdated
    }
}

/// Whether the classic join of a foreign node makes this leased ring fall back to a classic gather.
fn opens_gather(situation: Situation<'_>, join: &Join, mark: Option<Mark>, env: &Env) -> bool {
    let is_classic_daemon = mark.is_none();
    // A node with fast membership that has met a classic daemon waits for every node in its lists, until its
    // consensus timeout marks them failed.
    let needs_answer = is_classic_daemon || join.proc.contains(&env.me);
    needs_answer && is_open(situation, env)
}

/// Whether a classic daemon outside the ring may start a gather.
fn is_open(situation: Situation<'_>, env: &Env) -> bool {
    situation.totem.is_operational() || reprieve::running(situation, env.me, env.now).is_some()
}

/// Whether a closed `join` ends the ring that this node is on or has committed to.
pub fn interrupts(totem: &Totem, join: &Join) -> bool {
    let Some(members) = totem.state().committed() else { return true };
    // A member that proposes a different ring will not accept the commit token, so the gather must start again.
    let proposes_other_ring = totem.is_committing() && members != join.proc;
    let is_new = join.ring_seq >= totem.ring().seq || proposes_other_ring;
    is_new && members.contains(&join.from)
}

pub fn accepts_classic_join(totem: &Totem, join: &Join, call: &Call<'_>) -> bool {
    let is_current = join.ring_seq >= totem.ring().seq;
    if let Some(members) = totem.state().committed() {
        return is_current && members.contains(&join.from);
    }

    let marks_this_node = join.failed.contains(&call.env.me);
    if totem.is_gathering() {
        // Ignore a join that marks this node failed and whose sender is not among the proposed members. Merging the
        // lists of such a join would make this gather fail too, and two sets of nodes could keep excluding each
        // other in turn.
        if marks_this_node && call.env.rules.on(Mutation::CalmGather) {
            return totem.round().proposed().contains(&join.from);
        }
        return true;
    }

    if marks_this_node {
        return false;
    }
    if totem.members().contains(&join.from) {
        return is_current;
    }
    // The leave message of a node outside the ring would only make the same ring form again.
    !join.withdraws() && !is_settling(totem, call)
}

/// Whether a frame of another ring may start a classic gather, or add its sender to the running one.
pub fn may_gather(totem: &Totem, call: &Call<'_>) -> bool {
    totem.is_gathering() || (totem.is_operational() && !is_settling(totem, call))
}

fn is_settling(totem: &Totem, call: &Call<'_>) -> bool {
    totem.merge_detector().is_settling(totem.members(), call)
}

/// Whether a member's frame was in flight when this ring formed. Such a frame sends corosync back into gather.
pub fn is_stale(totem: &Totem, from: NodeId, ring: RingId, env: &Env) -> bool {
    totem.members().contains(&from) && ring.seq < totem.ring().seq && env.rules.on(Mutation::CalmGather)
}

/// How to treat the node `from`, whose merge-detect has this `mark`.
pub fn of_merge_detect(situation: Situation<'_>, from: NodeId, mark: Option<Mark>, env: &Env) -> Approach {
    if mark.is_some() {
        return Approach::Poll;
    }
    // A classic gather that is running takes any node. Only a foreign node may start one.
    let is_running = !situation.totem.round().is_closed();
    let may_start = !situation.watches(from) && is_open(situation, env);
    if is_running || may_start {
        Approach::ClassicGather
    } else {
        Approach::Poll
    }
}

/// The route of a valid commit `token` that lists this node at `own_index`; `None` if the token is ignored.
pub fn of_commit_token(totem: &Totem, token: &CommitToken, own_index: usize, call: &Call<'_>) -> Option<CommitRoute> {
    let me = call.env.me;
    let ring = totem.ring();
    let is_complete = totem.origin(call.entry, me).is_complete(token, own_index);
    let is_same_ring = token.ring == ring;
    let is_later_ring = token.ring.seq > ring.seq;
    // `token_seq` counts the hops, and so distinguishes the token of the second rotation from a retransmitted token of
    // the first.
    let is_back_after_second_rotation = ring.rep == me && token.token_seq.0 as usize > token.addrs.len();

    match totem.state() {
        State::Gather if totem.round().proposed() == token.addrs && is_later_ring => Some(CommitRoute::Commit),
        State::Commit(members) if is_same_ring && is_complete && *members == token.addrs => Some(CommitRoute::Recover),
        // A retransmitted token of the first rotation is ignored here: it means that the token of the second rotation
        // was lost, so this node must keep retransmitting that one.
        State::Recovery { started: false, .. } if is_same_ring && is_back_after_second_rotation => {
            Some(CommitRoute::CreateToken)
        }
        State::Commit(members) | State::Recovery { members, .. } if *members == token.addrs && is_later_ring => {
            Some(CommitRoute::Abandon)
        }
        _ => None,
    }
}
