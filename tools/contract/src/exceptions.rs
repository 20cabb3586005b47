//! The situations inside the fault model in which no protocol can keep a property, and what holds instead.
//!
//! Each exception is a predicate on the schedule and on what the clients saw, and has a bound. Its comment names the
//! scenario that shows it. The checks that also apply outside the model have their exceptions beside them.

use std::time::Duration;

use crate::bounds::{Bounds, Cause};
use crate::history::View;
use crate::nodes::Nodes;
use crate::run::{length, Period, Run};
use crate::state::{Health, State};

/// The time for which a removal is held against a node.
const FIVE_MINUTES: Duration = Duration::from_secs(300);
/// corosync-qnetd drops a client that has been silent for this long.
const DEAD_PEER: Duration = Duration::from_secs(12);

/// The ends of bad links of which `ring` may remove either during `period`, because nothing tells them apart at some
/// time in it. That one of them fails later, or has restarted earlier, does not make the choice wrong.
///
/// Scenario: `kept-end-of-a-bad-link-fails`.
pub(crate) fn either_end(run: &Run<'_>, ring: Nodes, period: &Period) -> Nodes {
    let mut open = Nodes::NONE;
    for state in run.conditions.during(period.clone()) {
        // Steps with the same time happen together, so only the state just after all of them counts.
        let moment = state.since() + Duration::from_nanos(1);
        let faults = run.conditions.faults(moment..moment).among(ring);
        let certain = faults.explanations().into_iter().fold(faults.suspects(), |all, blamed| all & blamed);
        open = open | (faults.suspects() - certain);
    }
    open
}

/// The time until which `nodes` may wait with their quorum, as of `time`. A node that one of them no longer reaches can
/// still count on its promise, until *F* + 0.5 s after their last contact.
///
/// Scenario: `restart-during-a-split`.
pub(crate) fn promises_end(run: &Run<'_>, nodes: Nodes, time: Duration) -> Duration {
    let state = run.conditions.at(time);
    let unreachable = run.cluster.all().pairs().filter(|(node, other)| {
        nodes.contains(*node)
            && !nodes.contains(*other)
            && (!state.runs(*other) || state.loss_between(*node, *other) > 0)
    });
    let last_contact = unreachable.map(|(node, other)| run.last_contact(node, other, time)).max();
    last_contact.map_or(Duration::ZERO, |at| at + run.bounds(time).expiry())
}

/// Whether a running node has left another's ring twice in the five minutes before `time`. Its return may then take as
/// long as on corosync, since each quick return of a flapping node costs the others a gap.
///
/// Scenario: `second-removal`.
pub(crate) fn is_removed_again(run: &Run<'_>, node: usize, time: Duration) -> bool {
    let since = time.saturating_sub(FIVE_MINUTES).max(run.conditions.at(time).started(node).unwrap_or(time));
    run.cluster.all().iter().any(|witness| {
        let departures = run.record(witness).departures.iter();
        departures.filter(|(at, left)| *left == node && (since..=time + run.resolution()).contains(at)).count() > 1
    })
}

/// The time until which a node that runs at `time` may keep a stale quorum, because it has resumed from a pause. It
/// cannot tell at once whether the others were paused too, and after a long pause it waits for them unless it hears
/// from nodes that have gone on and could be quorate.
///
/// Scenarios: `resume-during-the-removal`, `resume-with-a-stopped-clock`.
pub(crate) fn resume_grace_end(run: &Run<'_>, node: usize, time: Duration) -> Duration {
    let pauses = run.conditions.spans(Duration::ZERO..time, |state| state.is_frozen(node));
    let grace_end = |pause: &Period| {
        let is_suspended = run.conditions.at(pause.start).health(node) == Health::Suspended;
        let bounds = run.bounds(time);
        let usual = pause.end + bounds.resume(length(pause) * u32::from(is_suspended));
        let tells = |peer: usize| {
            let has_gone_on = run.view_at(peer, pause.end).is_some_and(|view| !view.members.contains(node));
            let was_member = run.view_at(node, pause.start).is_some_and(|view| view.members.contains(peer));
            let is_same_daemon = run.conditions.daemon_end_time(peer, pause.start) >= usual;
            let states = run.conditions.during(pause.end + Duration::from_nanos(1)..usual);
            let is_reached = states.iter().all(|state| state.in_contact(Nodes::from_iter([node, peer])));
            has_gone_on && was_member && is_same_daemon && is_reached
        };
        let rings =
            run.cluster.all().iter().filter(|peer| tells(*peer)).filter_map(|peer| run.view_at(peer, pause.end));
        let rings = Vec::from_iter(rings);
        let gone_on = rings.iter().fold(Nodes::NONE, |all, ring| all | ring.members);
        let could_be_quorate = run.conditions.at(pause.end).has_quorum(gone_on, run.cluster.arbiter().is_some());
        if is_suspended || could_be_quorate || rings.iter().any(|ring| ring.quorate) {
            return usual;
        }
        usual + bounds.extension(length(pause))
    };
    pauses.iter().map(grace_end).max().unwrap_or_default()
}

/// The time until which `loser` may stay quorate beside `ring`, because the promises to it are void: a member has
/// booted since their last contact, or an operator has overridden quorum. As on corosync, it then loses quorum *F*
/// after the split.
///
/// Scenarios: `boot-during-a-split`, `override-during-a-split`.
pub(crate) fn void_promises_end(run: &Run<'_>, ring: &View, loser: usize) -> Duration {
    let ends = ring.members.iter().filter_map(|member| {
        let split = run.last_contact(member, loser, ring.at);
        let is_overridden =
            run.overrides().any(|(at, node)| (split..=ring.at).contains(&at) && ring.members.contains(node));
        let has_booted = run.conditions.during(split..ring.at).iter().any(|state| state.health(member) == Health::Off);
        (has_booted || is_overridden).then(|| split + run.bounds(ring.at).expiry())
    });
    ends.max().unwrap_or_default()
}

/// For how long a node that has also lost the arbiter may keep its quorum beside the other side: `sync_timeout`, for
/// which it waits for its quorum device. A ring that it joins waits just as long before it tells its clients.
///
/// Scenarios: `side-loses-the-arbiter`, `return-without-the-arbiter`.
pub(crate) fn arbiter_wait(run: &Run<'_>, node: usize, overlap: &Period) -> Duration {
    let Some((arbiter, sync_timeout)) = run.cluster.arbiter().zip(run.cluster.quorum.device) else {
        return Duration::ZERO;
    };
    let states = run.conditions.during(run.with_lead(&(overlap.start..overlap.start)));
    sync_timeout * u32::from(states.iter().any(|state| state.loss_between(node, arbiter) > 0))
}

/// What a quorum device can add to a gap. Every new ring waits for its vote, for up to `sync_timeout`. If that is less
/// than the arbiter needs to drop a silent node, the daemon raises a short failure timeout instead.
///
/// Scenario: `cut-off-from-peer-and-arbiter`.
pub(crate) fn device_wait(run: &Run<'_>) -> Duration {
    run.cluster.quorum.device.map_or(Duration::ZERO, |sync_timeout| sync_timeout.max(DEAD_PEER))
}

/// For how long after the end of a daemon "one quorate side" does not apply to its successor's ring, if there is no
/// quorum provider. That ring has no quorum to withhold.
///
/// Scenario: the simulator's test `without_a_quorum_provider_a_restarted_daemon_joins_at_once`.
pub fn restart_without_provider(bounds: Bounds) -> Duration {
    bounds.expiry()
}

/// The longest gap under packet loss, while safe messages with this many fragments are in transit. All members must
/// confirm each fragment, so the ring makes progress without delivering anything.
///
/// Scenario: the simulator's test `each_fragment_of_a_safe_message_may_add_one_bound_under_loss`.
pub fn gap_with_safe_fragments(bounds: Bounds, fragments: u32) -> Duration {
    bounds.gap(Cause::Silence) * (1 + fragments)
}

/// Whether a healthy node may be removed at `time` because the `silent` one is quorate alone. The healthy node had to
/// give up quorum after *F*, and cannot know that the other was only paused.
///
/// Scenario: `tie-breaker-pauses`.
pub(crate) fn yields_to_a_silent_node(run: &Run<'_>, silent: usize, time: Duration) -> bool {
    run.cluster.quorum.decides_the_winner() && run.conditions.at(time).has_quorum(Nodes::one(silent), false)
}

/// Whether a hung daemon gets only *F* instead of *S*, because the running nodes need its vote. Its sentinel makes no
/// promise, so they must give up quorum then.
///
/// Scenario: `tie-breaker-hangs`.
pub(crate) fn hang_counts_as_silence(state: &State) -> bool {
    !state.has_quorum(state.running(), false)
}
