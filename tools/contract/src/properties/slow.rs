//! A slow cluster loses no member, no quorum and no last link, however long it lasts. That is the part of the property
//! "tolerance" which also holds outside the fault model.
//!
//! This check needs no run of corosync, whose model in the simulator shares evensong's code and so can share its
//! faults.

use std::time::Duration;

use crate::cluster::Transport;
use crate::conditions::Conditions;
use crate::run::{length, seconds, Run};
use crate::scenario::{Action, Scenario, Step};
use crate::state::State;

/// libknet sends its pings only at multiples of this time.
const BEAT: Duration = Duration::from_millis(200);

/// The worst delays and pauses of a scenario, as if they all hit the same packet.
struct Worst<'a> {
    scenario: &'a Scenario,
    conditions: Conditions,
}

impl Worst<'_> {
    fn longest(&self, holds: impl Fn(&State) -> bool) -> Duration {
        self.conditions.spans(Duration::ZERO..self.scenario.end(), holds).iter().map(length).max().unwrap_or_default()
    }

    /// The time from the sending of a packet until its receiver handles it.
    fn hop(&self, from: usize, to: usize) -> Duration {
        let states = self.conditions.during(Duration::ZERO..self.scenario.end());
        states.iter().map(|state| state.delay(from, to)).max().unwrap_or_default()
            + self.longest(|state| state.paths(from, to).any(|path| path.is_queued))
            + self.longest(|state| state.is_frozen(to))
    }

    /// The time from when a node's ping is due until that node handles the answer. If its pauses are close enough
    /// together, one delays the ping and another the answer.
    fn round_trip(&self, node: usize, peer: usize) -> Duration {
        let pauses = self.conditions.spans(Duration::ZERO..self.scenario.end(), |state| state.is_frozen(node));
        let (trip, pause) = (self.hop(node, peer) + self.hop(peer, node), self.longest(|state| state.is_frozen(node)));
        trip + pause * u32::from(pauses.windows(2).any(|pair| pair[1].start - pair[0].end < trip - pause))
    }
}

/// How near a scenario's delays and pauses come to the limits of a slow cluster, which are at 1: every round trip is
/// within knet's ping timeout, and a rotation is shorter than both the token timeout and 0.4 *F*.
///
/// libknet counts its timeout from the previous pong. Over knet, the wait for the next ping is therefore part of the
/// round trip. Without that part, corosync itself loses links.
pub fn slowness(scenario: &Scenario) -> f64 {
    let (cluster, worst) = (&scenario.cluster, Worst { scenario, conditions: Conditions::of(scenario) });
    let rotation = cluster.rotation(|from, to| worst.hop(from, to));
    let of_rotation = rotation.div_duration_f64(cluster.token_timeout().min(cluster.failure() * 2 / 5));
    let next_ping =
        if cluster.transport == Transport::Knet { cluster.ping_timeout() / 2 + BEAT } else { Duration::ZERO };
    let pairs = cluster.all().pairs().filter(|(node, peer)| node != peer);
    let round_trip = pairs.map(|(node, peer)| worst.round_trip(node, peer)).max().unwrap_or_default();
    of_rotation.max(round_trip.div_duration_f64(cluster.ping_timeout().saturating_sub(next_ping)))
}

/// Whether a scenario loses no packet, ends no daemon, and stays within the limits of [`slowness`].
pub fn is_slow(scenario: &Scenario) -> bool {
    use Action::{Delay, Duplicate, Hang, Pause, Queue, Resume, Suspend};
    let only_delays = |step: &Step| {
        matches!(step.action, Delay(..) | Duplicate(..) | Queue(..) | Hang(_) | Pause(_) | Suspend(_) | Resume(_))
    };
    scenario.steps().iter().all(only_delays) && slowness(scenario) < 1.0
}

pub fn check(run: &Run<'_>) -> Option<String> {
    if run.cluster.stall_budget || !is_slow(run.scenario) {
        return None;
    }
    let all = run.cluster.all();
    let member = run.history.first_departure();
    let member = member.map(|(at, witness, node)| format!("node {witness} sees node {node} leave at {}", seconds(at)));
    let quorum = all.iter().find_map(|node| {
        Some(format!("node {node} loses quorum at {}", seconds(run.losses_of_quorum(node).first()?.start)))
    });
    // A late copy of a probe misleads libknet's path MTU discovery, which then takes the link down for a moment.
    let has_duplicates = run.scenario.steps().iter().any(|step| matches!(step.action, Action::Duplicate(1.., _)));
    let link = all.iter().filter(|_| !has_duplicates).find_map(|node| {
        Some(format!("node {node} loses its last link to node {}", run.record(node).lost_links.iter().next()?))
    });
    Some(format!("{}, although the cluster is only slow", member.or(quorum).or(link)?))
}
