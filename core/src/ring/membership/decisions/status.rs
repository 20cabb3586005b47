//! The content of this node's status frames, and how far they are padded to test the path.

use evensong_proto::ids::NodeId;

use super::{hosting, joining};
use crate::ring::env::Env;
use crate::ring::membership::lease::Member;
use crate::ring::membership::situation::Situation;
use crate::time::{Instant, Span};
use crate::wire::commit::CommitToken;
use crate::wire::status::{flag, Status};

/// The number of statuses that two nodes must exchange after a request until each holds a promise from the other. It
/// applies if neither has a recent timestamp of the other to echo.
pub const HANDSHAKE: u8 = 3;

/// This node's status for the node `to`, still without its stamp.
pub fn status_for(situation: Situation<'_>, to: NodeId, replies: u8, echo: u64, env: &Env) -> Status {
    let now = env.now;
    let is_member = situation.watches(to);

    let latest = situation.peers[to].contact.echo;
    let promise = if echo == latest.stamp { situation.leases.promise_since(to, latest) } else { Span::ZERO };
    let is_on_probation = situation.admission.is_protected() && !situation.shares_ring(to);
    let probation = if is_on_probation { situation.peers.probation_left(to, now) } else { Span::ZERO };
    let mut flags = ring_flags(situation, now);
    flags |= admission_flags(situation, to, env);
    flags |= padding_flags(situation, to, replies, echo);
    let mut status = Status {
        flags,
        replies,
        echo,
        promise_ms: u32::try_from(promise.as_millis()).unwrap_or(u32::MAX),
        probation_ms: u16::try_from(probation.as_millis()).unwrap_or(u16::MAX),
        config_version: env.config_version,
        ..Status::default()
    };

    if is_member {
        status.rejected = former_members(situation, Member::is_rejected);
        status.released = former_members(situation, Member::is_released);
    }
    if !situation.shares_ring(to) {
        status.members = situation.totem.members().to_vec();
        status.members.retain(|node| situation.shares_ring(*node));
    }
    if is_member || situation.is_outranked_by(to, now) {
        status.hears = situation.peers.nodes(|_, candidacy| candidacy.contact(now).is_some());
    }
    status
}

/// The flags that describe this node's ring: its rank, its state, and this node's side of a stall.
fn ring_flags(situation: Situation<'_>, now: Instant) -> u16 {
    let mut flags = situation.rank_flags();
    flags |= situation.monitor.flags(situation.totem.state(), situation.watched(), now);
    if situation.totem.is_settled() {
        flags |= flag::SETTLED;
    }
    flags
}

/// The flags that test the path to a foreign node, if that path may drop large frames. A status that echoes nothing is
/// padded only if it begins a handshake.
fn padding_flags(situation: Situation<'_>, to: NodeId, replies: u8, echo: u64) -> u16 {
    if situation.watches(to) || !situation.peers[to].needs_full_size() {
        return 0;
    }
    if echo != 0 || replies == HANDSHAKE {
        flag::FULL_SIZE | flag::PADDED
    } else {
        flag::FULL_SIZE
    }
}

/// The flags that tell the node `to` how far its admission to this ring, or this node's to its ring, has come.
fn admission_flags(situation: Situation<'_>, to: NodeId, env: &Env) -> u16 {
    let host = if situation.watches(to) { None } else { situation.host(env.now) };
    let mut flags = 0;
    if hosting::is_ready_for(situation, to, host, env.now) {
        flags |= flag::READY;
    }
    if host == Some(to) && joining::is_accepted_by(situation, to, env) {
        flags |= flag::ACCEPTED;
    }
    flags
}

/// The `selected` entries of the lease table, except former members that have returned. A former member has
/// returned if it is part of the ring to which this node has committed.
fn former_members(situation: Situation<'_>, selected: impl Fn(&Member) -> bool) -> Vec<NodeId> {
    let is_in_committed_ring =
        |node: &NodeId| situation.totem.state().committed().is_some_and(|ring| ring.contains(node));
    let has_returned = |node: &NodeId| !situation.watches(*node) && is_in_committed_ring(node);
    let mut nodes = situation.watched().nodes(selected);
    nodes.retain(|node| !has_returned(node));
    nodes
}

/// The size to which a status for the node `to` is padded to test the path for the commit token; 0 for no padding.
///
/// A path that passes statuses but not the larger commit token would fail every attempt to form a ring. So in a
/// slow membership change, statuses are padded to that token's size in corosync's encoding, and the member behind
/// such a path counts as silent.
pub fn commit_padding(situation: Situation<'_>, to: NodeId, env: &Env) -> usize {
    if !situation.watches(to) || !situation.totem.is_slow(env) {
        return 0;
    }
    let nodes = situation.watched().active().count() + 1;
    CommitToken::size_with_lease_offer(nodes)
}
