//! The host ring's side of admission: which candidates it admits, and how long their merge may take.
//!
//! `admission` explains the connectivity check and its terms.

use evensong_proto::ids::NodeId;

use crate::ring::env::Env;
use crate::ring::membership::contact::candidacy::GAP;
use crate::ring::membership::contact::peers::Trigger;
use crate::ring::membership::nodes::union;
use crate::ring::membership::situation::Situation;
use crate::ring::membership::totem::state::State;
use crate::time::{Instant, Span};

/// The time to agree on a merged ring, in addition to four join intervals and two round trips.
const MERGE_TIMEOUT: Span = Span::from_millis(1200);

/// Whether this node reports `flag::READY` to `node`: the node has passed its probation, or its merge is running.
/// `host` is the representative of a ring that this node would rather join itself.
pub fn is_ready_for(situation: Situation<'_>, node: NodeId, host: Option<NodeId>, now: Instant) -> bool {
    let may_admit = situation.totem.is_operational() && host.is_none() && situation.discovery_left(now) == Span::ZERO;
    let has_passed = may_admit && situation.peers.has_passed(node, now);
    has_passed || situation.admission.is_merging(node)
}

/// The ring of the members and the accepted candidates, if this node is the representative and may propose it now.
pub fn merged_ring(situation: Situation<'_>, trigger: Trigger, env: &Env) -> Option<Vec<NodeId>> {
    let hosts = situation.totem.members();
    let is_representative = hosts.first() == Some(&env.me);
    let is_candidate = situation.host(env.now).is_some();
    if !is_representative || is_candidate || !is_stable(situation, env.now) {
        return None;
    }

    let guests = situation.peers.select(hosts, trigger, env.now);
    let members = union(&guests, hosts);
    if guests.is_empty() || situation.ask_permit(&members, env).is_err() {
        return None;
    }
    Some(members)
}

/// Whether a merge may start. None starts during synchronization, because other members may still be in recovery. The
/// exception is a synchronization that only waits for the quorum device. A stalled ring starts no merge either.
fn is_stable(situation: Situation<'_>, now: Instant) -> bool {
    match situation.totem.state() {
        State::Settled => situation.totem.members().len() == 1 || !situation.monitor.stalls().is_stalled(now),
        State::Synchronizing => situation.monitor.awaits_device(),
        _ => false,
    }
}

/// The time that these `members` get to agree on their ring.
pub fn merge_timeout(situation: Situation<'_>, members: &[NodeId], env: &Env) -> Span {
    let round_trip = members.iter().map(|node| situation.peers[*node].contact.delay()).max().unwrap_or_default();
    MERGE_TIMEOUT + env.config.join * 4 + env.config.send_join + env.join_round() + round_trip * 2
}

/// The nodes of lower-ranking rings whose contact has lasted long enough that they should reach all members.
pub fn lasting_candidates(situation: Situation<'_>, now: Instant) -> Vec<NodeId> {
    let own_rank = situation.rank();
    situation.peers.nodes(|_, other| other.contact(now) > Some(GAP) && other.rank(now) < Some(own_rank))
}

/// Whether one of the `candidates` cannot reach this `member` of the installed ring.
pub fn is_unreached(situation: Situation<'_>, member: NodeId, candidates: &[NodeId], now: Instant) -> bool {
    let is_missed = candidates.iter().any(|node| !situation.peers[*node].candidacy.hears_all(&[member], now));
    // Until the next ring is installed, the members still include the nodes that have left this ring.
    is_missed && situation.shares_ring(member)
}
