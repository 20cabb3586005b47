//! Describes a [`Plan`] to the evaluator of the membership contract (`docs/internals/CONTRACT.md`).

use std::time::Duration;

use evensong_contract::exceptions::gap_with_safe_fragments;
use evensong_contract::{Cause, Group, Incident, Nodes, Severity, MOST_LOSS, PROMISED_LOSS, PROMISED_ROUND_TRIP};
use evensong_proto::ids::NodeId;

use super::{Direction, NodeFault, Plan};
use crate::check::membership::bounds;
use crate::quorum_options::Rule;
use crate::world::World;

/// The bytes of a message that fit into an Ethernet frame beside the headers, roughly.
const FRAGMENT: u32 = 1400;

/// What the contract allows the plan's fault, with times that count from now. `None` if the fault is outside the fault
/// model, and is not the heavy loss of one node either.
pub(super) fn of(plan: &Plan, world: &World, sender: usize) -> Option<Incident> {
    let mut bounds = bounds(&world.options, &world.totem).expect("a trial must have fast membership");
    let (hosts, all) = (world.hosts.len(), Nodes::up_to(world.hosts.len()));
    let mut suspects = Nodes::one(plan.bad + 1);
    let (mut cause, mut loss, mut silence) = (Cause::Silence, 0, None);
    match plan.fault {
        _ if plan.second.is_some() => return None,
        NodeFault::None => silence = Some(0),
        NodeFault::Loss(percent, _) => loss = percent,
        NodeFault::PeriodicLoss { lost, period, .. } => loss = (100 * lost).div_ceil(period),
        NodeFault::Partial { peers, .. } => {
            let peers: Nodes = (0..hosts.min(32)).filter(|host| peers >> host & 1 == 1).map(|host| host + 1).collect();
            match peers.len() {
                0 | 1 => suspects = suspects | peers,
                _ if peers | suspects == all => {}
                _ => return None,
            }
            silence = Some(plan.lasts);
        }
        NodeFault::Latency(most, direction) => {
            let round_trip = round_trip(most, direction);
            if round_trip >= bounds.failure / 10 {
                return None;
            }
            bounds.rotation += round_trip;
        }
        NodeFault::Cut(_) | NodeFault::Freeze | NodeFault::Blackout => silence = Some(plan.lasts),
        NodeFault::Stall => (cause, silence) = (Cause::Hang, Some(plan.lasts)),
        NodeFault::Overload { .. } => cause = Cause::Hang,
        NodeFault::Crash => cause = Cause::Crash,
        NodeFault::Flap { .. } | NodeFault::PowerOff => {}
    }
    let limit = bounds.survived(if outvotes_the_rest(world, plan.bad) { Cause::Silence } else { cause });
    let tolerated = match silence.map(Duration::from_nanos) {
        Some(silence) if silence <= limit => Duration::MAX,
        Some(_) => Duration::from_nanos(plan.after) + limit,
        None => Duration::ZERO,
    };
    // With drawn quorum options, the healthy nodes may depend on the votes of the bad one, or wait for a device.
    let has_votes = !matches!(world.options.quorum, Rule::Drawn(_));
    let spared = suspects.iter().map(|suspect| vec![Group { nodes: all.without(suspect), has_votes }]);
    let mut gap = if loss > MOST_LOSS.into() { bounds.gap_under_heavy_loss() } else { bounds.gap(cause) };
    if loss > 0 && world.options.load.safe > 0 {
        let fragments = (world.options.load.longest as u32).div_ceil(FRAGMENT);
        gap = gap.max(gap_with_safe_fragments(bounds, fragments));
    }
    Some(Incident {
        period: Duration::ZERO..Duration::MAX,
        all: Group { nodes: all, has_votes },
        tolerated,
        spared: spared.filter(|_| has_votes && hosts > 2 && plan.fault != NodeFault::Blackout).collect(),
        senders: Nodes::one(sender + 1),
        gap,
        longest_gap: bounds.longest_gap(cause).max(gap),
        severity: severity(plan, world, loss),
    })
}

/// What a violation means beside the plan's fault, which loses this percentage of the packets.
fn severity(plan: &Plan, world: &World, loss: u32) -> Severity {
    if loss > MOST_LOSS.into() {
        return Severity::NoPromise;
    }
    let is_one_fault = match plan.fault {
        NodeFault::Flap { .. } | NodeFault::Overload { .. } | NodeFault::PeriodicLoss { .. } => false,
        NodeFault::Loss(..) => loss <= PROMISED_LOSS.into() && world.options.totem.stall_budget.is_none(),
        NodeFault::Latency(most, direction) => round_trip(most, direction) < PROMISED_ROUND_TRIP,
        _ => true,
    };
    // The fault follows such a restart at once, and so does not hit a settled ring.
    if is_one_fault && plan.restarted.is_none() {
        return Severity::BrokenPromise;
    }
    Severity::Miss
}

/// The longest round trip if the packets in this direction are delayed by up to `most` nanoseconds.
fn round_trip(most: u64, direction: Direction) -> Duration {
    Duration::from_nanos(most) * if direction == Direction::Both { 2 } else { 1 }
}

/// Whether a host has more votes than all others together. If such a daemon hangs, it could remove the others when it
/// resumes. The others therefore leave its ring after the failure timeout, and do not wait for the stall limit.
fn outvotes_the_rest(world: &World, host: usize) -> bool {
    let mut ids: Vec<NodeId> = world.hosts.iter().map(|host| host.id).collect();
    ids.sort_unstable();
    let nodes = world.options.quorum.options(&ids, 0).nodes;
    let own: u32 = nodes.iter().filter(|it| it.node == world.hosts[host].id).map(|it| it.votes).sum();
    2 * own > nodes.iter().map(|it| it.votes).sum()
}
