//! The *stall limit* bounds the length of a single stall, which is a period in which the ring cannot deliver.
//!
//! It is needed because no lease expires while the token still passes or all members answer status requests. A guest
//! can be rejected sooner, because the ring has quorum without it. `charging` limits the total of a member's stalls.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::conflicts;
use super::scene::{Scene, RECENTLY};
use crate::ring::membership::contact::verdict;
use crate::ring::membership::totem::state::State;
use crate::ring::terms::Terms;
use crate::time::Span;
use crate::wire::status::flag;

/// Added to the stall limit. A stall is timed from the ring's last progress, but a failing member sends its last frame
/// later than that. Without this margin, the member could be rejected before it had been silent for the whole limit.
const LIMIT_MARGIN: Span = Span::from_millis(1000);
/// A membership change takes up to twenty rotations. `RoundTrip::limit` of a distant member covers two of them.
const FORMATION_DELAYS: u64 = 10;

/// How a stall that has reached the limit is ended.
#[derive(Debug)]
pub enum Remedy {
    /// This member has `stalled` the ring for this long, and is rejected.
    Reject { node: NodeId, stalled: Span },
    /// This node has `waited` this long, and no member is to blame. A new ring is formed, without the `guests` that a
    /// merge was admitting.
    NewRing { waited: Span, guests: Vec<NodeId> },
}

/// The remedy for the current stall; `None` while the stall may go on.
pub fn remedy(scene: Scene<'_>, terms: Terms) -> Option<Remedy> {
    let watched = scene.watched();
    let waited = scene.symptoms.stalls().waited(scene.env.now);
    let forming = formation_time(scene, terms);

    if let Some(node) = culprit(scene, terms) {
        let is_overdue = waited >= stall_timeout(scene, node, terms) + forming;
        if is_overdue && may_blame(scene, node) {
            return Some(Remedy::Reject { node, stalled: waited });
        }
    }

    let limit = terms.stall_limit + watched.raised() + LIMIT_MARGIN + forming;
    let guests = Vec::from_iter(watched.active().map(|(node, _)| node).filter(|node| scene.is_guest(*node)));
    if waited < limit || may_end_by_itself(scene, limit, &guests, terms) {
        return None;
    }

    if guests.is_empty() {
        if let Some((node, stalled)) = weakest(scene, limit) {
            return Some(Remedy::Reject { node, stalled });
        }
    }
    Some(Remedy::NewRing { waited, guests })
}

/// The time that is added to the stall limit while a ring forms. The ring delivers nothing meanwhile, and on a slow
/// path it can take longer than any timeout to form.
fn formation_time(scene: Scene<'_>, terms: Terms) -> Span {
    // The late answers of a daemon that hangs say nothing about its path.
    let running = scene.watched().active().filter(|(_, member)| !member.is_hung(terms, scene.env.now));
    let delays = Span(running.map(|(node, _)| scene.peers[node].contact.round_trip.limit().0).sum());
    if scene.totem.is_settled() {
        Span::ZERO
    } else {
        delays * FORMATION_DELAYS
    }
}

/// Whether a stall that has reached the `limit` may still end without this node forming a new ring.
fn may_end_by_itself(scene: Scene<'_>, limit: Span, guests: &[NodeId], terms: Terms) -> bool {
    let now = scene.env.now;
    let has_token = now.since(scene.watched().visit()) < terms.stall_limit;
    let is_advancing = has_token && now.since(scene.symptoms.newest_frame_seen()) < terms.stall_limit;
    match scene.totem.state() {
        // A member that receives the token but no data leaves by itself.
        State::Settled => has_token,
        State::Commit(_) | State::Synchronizing => is_advancing,
        // The same members would send all copies again from the start, so only a ring with guests gains by giving
        // up a long recovery.
        State::Recovery { .. } => is_advancing && guests.is_empty(),
        State::Gather => {
            let is_anyone_waiting =
                scene.symptoms.anyone_says(flag::WAITING, &State::Gather, scene.watched(), scene.peers, now);
            if is_anyone_waiting || conflicts::any_open(scene.watched()) {
                return true;
            }
            // Give the other members time to reject a node first.
            if scene.symptoms.stalls().waited(now) < limit + LIMIT_MARGIN {
                return true;
            }
            // The gather can be much younger than the stall, and its members need their own time to agree.
            scene.totem.round().is_younger_than(terms.round(), now)
        }
        State::Idle | State::Left => false,
    }
}

/// For how long `node` may stall the ring. The stall limit protects a node as soon as clients can have seen it as a
/// member, which is when its ring is installed. Before that, a guest gets only the failure timeout. Until a merged
/// ring counts its votes, this node's clients may still have quorum in a ring without that node. Rejecting the node
/// then takes nothing from those clients, and may happen sooner.
fn stall_timeout(scene: Scene<'_>, node: NodeId, terms: Terms) -> Span {
    let base = if scene.is_guest(node) { terms.timeout } else { terms.stall_limit };
    let full = base + scene.watched().raised() + LIMIT_MARGIN;

    let has_counted_votes = scene.symptoms.has_counted_votes(scene.watched().ring());
    if !has_counted_votes && scene.rule.has_quorum_without(node) {
        full.min(terms.admission())
    } else {
        full
    }
}

/// The member that causes the current stall. If the other members have answered all requests, a single miss makes
/// an outlier, so its misses must also explain a good part of the wait. If synchronization produces no more frames
/// and only one member's barrier message is missing, that member is blamed instead.
fn culprit(scene: Scene<'_>, terms: Terms) -> Option<NodeId> {
    let now = scene.env.now;
    let is_chargeable = scene.symptoms.stalls().current().is_some_and(|stall| stall.is_chargeable());
    let explains_stall = |node: NodeId| {
        let wait = stall_timeout(scene, node, terms).min(terms.timeout);
        scene.watched().get(node).is_some_and(|member| member.responses().waited(now) >= wait / 4)
    };
    if let Some(&worst) = scene.watched().culprits(4, now).first() {
        if is_chargeable && explains_stall(worst) {
            return Some(worst);
        }
    }

    let is_stuck = *scene.totem.state() == State::Synchronizing
        && now.since(scene.symptoms.newest_frame_seen()) >= terms.stall_limit;
    match scene.symptoms.sync().missing[..] {
        [node] if is_stuck && scene.watched().is_active(node) => Some(node),
        _ => None,
    }
}

/// Whether the members are a majority without `node`, and at least half of the others report the stall too.
fn may_blame(scene: Scene<'_>, node: NodeId) -> bool {
    let (stalled, others) = witnesses(scene, node);
    2 * stalled >= others.max(1) && scene.can_spare(&[node])
}

/// The member to reject, and the length of the stall, if the stall has lasted twice the `limit`, so that a new ring
/// has not helped. The same members could then form rings forever: a path can pass most requests and yet drop the
/// bursts of a recovery. Any misses in this stall therefore count, and so do the votes of the nodes that wait to
/// join or to return. In a ring of two, neither member can tell which end is at fault, so either may reject the
/// other.
fn weakest(scene: Scene<'_>, limit: Span) -> Option<(NodeId, Span)> {
    let now = scene.env.now;
    let stall = scene.symptoms.stalls().current()?;
    let duration = stall.duration();
    if !stall.is_chargeable() || duration < limit * 2 {
        return None;
    }

    // `outliers` compares spans, but only by their ratios, so a count of misses can take their place.
    let mut losses = Vec::new();
    for (node, member) in scene.watched().active() {
        let loss = if member.responses().has_missed_within(duration, now) { member.responses().loss() } else { 0 };
        losses.push((Span(loss.into()), node));
    }
    let node = *verdict::outliers(losses, 4).first()?;

    let (stalled, others) = witnesses(scene, node);
    let is_confirmed = 2 * stalled >= others;
    let mut next_ring = BTreeSet::from_iter(scene.with_substitutes(node));
    next_ring.extend(former_members_waiting(scene));
    if !is_confirmed || !scene.rule.is_majority(next_ring) {
        return None;
    }
    Some((node, duration))
}

/// The rejected members that have settled on a ring of their own, and answer reliably. They cannot become
/// candidates before the change that removes them is complete. In a stall, they get a request in every tick, and
/// at least in every ninth unless their path keeps losing. `RECENTLY` covers that whatever the timeouts are,
/// because a tick has a fixed maximum.
fn former_members_waiting(scene: Scene<'_>) -> Vec<NodeId> {
    let mut nodes = scene.watched().nodes(|member| member.is_rejected() && member.says(flag::SETTLED));
    nodes.retain(|node| {
        let contact = &scene.peers[*node].contact;
        let has_answered_recently = scene.env.now.since(contact.answered) <= RECENTLY + contact.delay();
        has_answered_recently && scene.watched().terms().is_some_and(|terms| !contact.keeps_losing(terms))
    });
    nodes
}

/// How many of the active members other than `node` report a stall, and how many such members there are.
fn witnesses(scene: Scene<'_>, node: NodeId) -> (usize, usize) {
    let others = || scene.watched().active().filter(|(other, _)| *other != node);
    let stalled = others().filter(|(_, member)| member.says(flag::STALLED)).count();
    (stalled, others().count())
}
