//! The situations in which no protocol can keep a property, and what holds instead.
//!
//! Each exception is a predicate on the schedule and on what the clients saw, and has a bound. Its comment names the
//! scenario that shows it.

use std::time::Duration;

use crate::bounds::{Bounds, Cause, AT_ONCE, CHANGE};
use crate::history::{View, PROBE_INTERVAL};
use crate::nodes::Nodes;
use crate::properties::loss::is_due_to_short_timeout;
use crate::run::{length, overlap, Period, Run};
use crate::scenario::Limit;
use crate::state::{Health, State};

/// The time for which a removal is held against a node.
const FIVE_MINUTES: Duration = Duration::from_secs(300);
/// The time that a cut-off node gets to give up quorum.
const STEP_DOWN: Duration = Duration::from_millis(250);
/// The least time by which sbd resets a node before the others presume it dead, if both sides change together.
const SBD_MARGIN: Duration = Duration::from_secs(1);
/// The percentage from which random loss is heavy. Up to there, the contract demands full service.
const HEAVY_LOSS: u8 = 30;
/// No gap beside heavy loss may be longer. With this one, Proxmox HA still renews its lock in time.
const GAP_UNDER_HEAVY_LOSS: Duration = Duration::from_secs(35);
/// Each ring's sequence number exceeds that of its predecessor by this much.
const RING_STEP: u64 = 4;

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

/// The number of faults that can have caused a gap. If there are several, the gap may last as long as corosync's, or
/// one bound for each. A bad link and a further fault of one of its ends are two.
///
/// Scenario: `two-hosts-fail-in-turn`.
pub(crate) fn fault_count(run: &Run<'_>, gap: &Period) -> u32 {
    let causes = run.causes(gap);
    let could_choose_wrongly = !causes.suspects().includes(either_end(run, run.cluster.all(), &run.with_lead(gap)));
    causes.explanations()[0].len().max(1) as u32 + u32::from(could_choose_wrongly)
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
/// cannot tell at once whether the others were paused too.
///
/// Scenarios: `resume-during-the-removal`, `resume-with-a-stopped-clock`.
pub(crate) fn resume_grace_end(run: &Run<'_>, node: usize, time: Duration) -> Duration {
    let pauses = run.conditions.spans(Duration::ZERO..time, |state| state.is_frozen(node));
    let grace_end = |pause: &Period| {
        let is_suspended = run.conditions.at(pause.start).health(node) == Health::Suspended;
        pause.end + run.bounds(time).resume(length(pause) * u32::from(is_suspended))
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

/// Whether `witness` sees `node` leave at `time` because a fault has interrupted the installation of a ring. Members
/// install a ring as the token passes, so the two then come from different rings. Their next ring must have both, and
/// each such departure needs a fault of its own.
///
/// Scenario: `guest-restarts-in-the-commit`.
pub(crate) fn is_interrupted_ring(run: &Run<'_>, witness: usize, node: usize, time: Duration) -> bool {
    let Some(next) = run.view_after(witness, time).filter(|view| view.members.contains(node)) else { return false };
    let missed_a_ring = |member: usize| {
        let last = run.view_before(member, next).filter(|it| it.ring + RING_STEP < next.ring)?;
        // A ring is notified again when it loses quorum, which can be long after the fault.
        run.record(member).views.iter().find(|it| (it.ring, it.members) == (last.ring, last.members))
    };
    let Some(before) = missed_a_ring(witness).or(missed_a_ring(node)) else { return false };
    let previous = run.record(witness).departures.iter().rfind(|(at, left)| *left == node && *at < time);
    let since = run.with_lead(&(time..time)).start.max(before.at).max(previous.map_or(Duration::ZERO, |it| it.0));
    // The first step hits a settled cluster, which is not installing a ring.
    let steps = run.scenario.steps();
    steps
        .iter()
        .any(|step| step.at > steps[0].at && (since..=time).contains(&step.at) && step.action.repair().is_some())
}

/// Whether two nodes part at `time` because no majority can have both. One of them must be quorate afterwards.
///
/// Scenario: `only-a-parted-group-has-quorum`.
pub(crate) fn parting_keeps_quorum(run: &Run<'_>, both: Nodes, time: Duration) -> bool {
    let needs_parting = |state: &State| state.possible_majorities().map(|it| (it & both).len()).max() == Some(1);
    let lead = run.with_lead(&(time..time));
    let is_quorate_apart = |view: &View| view.at >= lead.start && view.quorate && !view.members.includes(both);
    run.conditions.during(lead.clone()).iter().any(needs_parting)
        && both.iter().any(|node| run.record(node).views.iter().any(is_quorate_apart))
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

/// By how much the service may fall short of corosync's for a stall that ends with the failure timeout. A silent node
/// keeps its quorum for as long as on corosync, and must lose it before the others go on. They are therefore later.
///
/// Scenario: `removed-in-every-outage`.
pub(crate) fn step_down_time(run: &Run<'_>, stall: &Period) -> Duration {
    STEP_DOWN * u32::from(length(stall) >= run.bounds(stall.end).failure)
}

/// Whether `node` may have left at `time` because another node, which is quorate alone, was silent for a shortened
/// timeout. It had to give up quorum then, and cannot know that the other was only paused.
///
/// Scenario: `tie-breaker-pauses`.
pub(crate) fn yields_to_a_silent_node(run: &Run<'_>, node: usize, time: Duration) -> bool {
    let wins_alone = |other: &usize| run.conditions.at(time).has_quorum(Nodes::one(*other), false);
    run.cluster.quorum.decides_the_winner()
        && run.cluster.all().without(node).iter().filter(wins_alone).any(|it| is_due_to_short_timeout(run, it, time))
}

/// Whether a stall is the price of keeping a node whose link flaps. It lasts no longer than one outage, which is too
/// short to remove the node. corosync may lose that node, because its link takes seconds to come up, and then has no
/// further stalls.
///
/// Scenario: `flapping-node-stays`.
pub(crate) fn keeps_a_flapping_node(run: &Run<'_>, stall: &Period) -> bool {
    let is_cut = |state: &State| run.cluster.all().pairs().any(|(one, other)| state.loss_between(one, other) == 100);
    let (bounds, outages) = (run.bounds(stall.end), run.conditions.spans(stall.clone(), is_cut));
    length(stall) < bounds.failure && outages.iter().any(|outage| length(stall) <= length(outage) + bounds.at_once())
}

/// By how much the service may fall short of corosync's under random loss. The retransmissions that give full
/// service beside moderate loss also let a few tokens pass under heavy loss, and some of those restart the failure
/// timeout. If a node is then removed, the stalls before may total one more timeout.
///
/// Scenario: `token-passes-under-heavy-loss`.
pub(crate) fn stalls_before_the_timeout(run: &Run<'_>, stalls: &[Period]) -> Duration {
    let (failure, all) = (run.cluster.failure(), run.cluster.all());
    let counts = |stall: &&Period| length(stall) < failure && has_heavy_loss(run, all, all, stall);
    let has_removal = |stall: &Period| {
        let mut departures = run.cluster.all().iter().flat_map(|node| &run.record(node).departures);
        departures.any(|(at, _)| (stall.start..=stall.end + run.resolution()).contains(at))
    };
    let Some(removal) = stalls.iter().position(has_removal) else { return Duration::ZERO };
    let before: Duration = stalls[..removal].iter().filter(counts).map(length).sum();
    before.min(failure) * u32::from(before + length(&stalls[removal]) >= failure)
}

/// By how much `node` may be late in joining `ring` after this `wait`, because a member of its own ring has a lossy path.
/// The two must not part while both can return, and only a wait shows that the other one cannot. Their parting
/// then gets the time of any other membership change.
///
/// Scenario: `companion-loses-packets`.
pub(crate) fn lossy_companion_wait(run: &Run<'_>, ring: &View, node: usize, wait: &Period) -> Duration {
    let companions = run.view_at(node, wait.start).map(|own| own.members.without(node)).unwrap_or_default();
    CHANGE * u32::from(has_heavy_loss(run, companions, ring.members, wait))
}

/// The part of `period` in which `node` and `ring`, both without quorum, stay apart because a member of one of them
/// reaches all members of a quorate ring that is stalled. A merge would make them unavailable just when that ring may
/// need their votes. Each stall excuses no more than the bound of a gap.
///
/// Scenario: `candidates-wait-for-a-stalled-ring`.
pub(crate) fn stalled_host_wait(run: &Run<'_>, ring: &View, node: usize, period: &Period) -> Duration {
    let Some(own) = run.view_at(node, period.start).filter(|own| !own.quorate && !ring.quorate) else {
        return Duration::ZERO;
    };
    let (waiting, state) = (own.members | ring.members, run.conditions.at(period.start));
    let is_awaited = |view: &View| {
        let reaches_all =
            |node: usize| view.members.iter().all(|it| state.in_contact(Nodes::one(node) | Nodes::one(it)));
        view.quorate && (view.members & waiting).is_empty() && waiting.iter().any(reaches_all)
    };
    let is_host = |host: &usize| run.view_at(*host, period.start).is_some_and(is_awaited);
    let bound = run.bounds(period.start).gap(Cause::Silence);
    let stalls = run.cluster.all().iter().filter(is_host).flat_map(|host| run.stalls(host));
    let allowed = |stall: Period| stall.start..stall.end.min(stall.start + bound);
    stalls.map(|stall| overlap(period, &allowed(stall))).max().unwrap_or_default()
}

/// By how much `loser` may change later than `winner` if the link between them loses packets at random. Each side
/// counts the timeout from its own last token, and no protocol can tell a node whether its last one has arrived.
/// corosync's sides can differ by a whole token timeout, but do so less often, because it retransmits less. In all,
/// the sides must stay within the margin that fencing by watchdog needs.
///
/// Scenario: `two-nodes-lose-most-packets`.
pub(crate) fn last_token_lead(run: &Run<'_>, winner: usize, loser: usize, overlap: &Period) -> Duration {
    let lead = run.with_lead(&(overlap.start..overlap.start));
    (SBD_MARGIN - AT_ONCE) * u32::from(has_heavy_loss(run, Nodes::one(winner), Nodes::one(loser), &lead))
}

/// By how much the `gap` of `receiver` may exceed its bound under random loss. A frame of the lossy node can reach only
/// some of the others, which then deliver and count the failure timeout from there. They cannot tell that from a slow
/// path on which a frame is being repaired, and must not remove a node for that.
///
/// Scenario: `token-passes-under-heavy-loss`.
pub(crate) fn later_delivery_elsewhere(run: &Run<'_>, receiver: usize, gap: &Period) -> Duration {
    let timeout = gap.start..gap.start + run.bounds(gap.end).failure;
    let has_loss = has_heavy_loss(run, run.cluster.all(), run.cluster.all(), &timeout);
    let others = run.cluster.all().without(receiver) - run.causes(&timeout).explanations()[0];
    let deliveries = others.iter().flat_map(|node| &run.record(node).deliveries).map(|(at, _)| *at);
    let last = deliveries.filter(|at| has_loss && timeout.contains(at)).max();
    last.map_or(Duration::ZERO, |at| at - gap.start)
}

/// By how much the `gap` of `receiver` may exceed its bound, because its ring has tried to admit a node with heavy loss
/// and has given up the merged ring. A slow path can take longer than *F* to form a ring, so each rotation of that
/// ring's token renews the promises. The last of them must expire before the members go on without that node. That
/// never excuses a gap beyond the contract's limit for heavy loss.
///
/// Scenario: `lossy-node-tries-to-return`.
pub(crate) fn abandoned_admission(run: &Run<'_>, receiver: usize, gap: &Period) -> Duration {
    let views = run.view_at(receiver, gap.start).zip(run.view_at(receiver, gap.end + run.resolution()));
    let Some((before, after)) = views else { return Duration::ZERO };
    let outside = run.conditions.at(gap.start).running() - before.members;
    let has_abandoned_a_ring = after.members == before.members && after.ring > before.ring + RING_STEP;
    let bounds = run.bounds(gap.end);
    let wait = bounds.failure.min(GAP_UNDER_HEAVY_LOSS.saturating_sub(bounds.gap(Cause::Silence)));
    wait * u32::from(has_abandoned_a_ring && has_heavy_loss(run, outside, before.members, gap))
}

/// Whether `node` may have left at `time` in place of the other side of a split. It was paused when the split ended, so
/// that side has not heard it for *F*, and has rejected it. All nodes of that side must then stay.
///
/// Scenario: `pause-as-a-split-ends`.
pub(crate) fn pauses_as_a_split_ends(run: &Run<'_>, node: usize, time: Duration) -> bool {
    let lead = run.with_lead(&(time..time));
    let was_cut_off = |other: &usize| {
        let is_cut = |state: &State| state.loss_between(node, *other) == 100;
        let silences = run.conditions.spans(Duration::ZERO..time, |state| is_cut(state) || state.is_frozen(node));
        silences.last().is_some_and(|silence| {
            let ends_in_a_pause = |cut: &Period| cut.end < silence.end && cut.end >= lead.start;
            length(silence) + AT_ONCE >= run.cluster.failure()
                && run.conditions.spans(silence.clone(), is_cut).last().is_some_and(ends_in_a_pause)
        })
    };
    let side: Nodes = run.cluster.all().without(node).iter().filter(was_cut_off).collect();
    let stays = |other: usize| run.removals(other).iter().all(|at| !(lead.start..time + CHANGE).contains(at));
    !side.is_empty() && side.iter().all(stays)
}

/// The nodes that corosync has kept in this `reference` run only while it gave them no service, in one of the three
/// situations below. Evensong need not keep those nodes.
pub(crate) fn kept_without_service(reference: &Run<'_>) -> Nodes {
    let situations = [is_slow_and_lossy, is_undecided_end, is_starved];
    reference.cluster.all().iter().filter(|node| situations.iter().any(|applies| applies(reference, *node))).collect()
}

/// Whether corosync exceeds the bound of a gap while `node` has a path that is both slow and lossy. Each repair then
/// takes several long rotations. Corosync forms the same ring again and again, and a node that delivers nothing for so
/// long is reset all the same. The bounded gap takes precedence.
///
/// Scenario: `distant-node-loses-packets`.
fn is_slow_and_lossy(reference: &Run<'_>, node: usize) -> bool {
    let gap = reference.longest_gap();
    let bounds = reference.bounds(gap.end);
    bounds.rotation > AT_ONCE
        && has_heavy_loss(reference, Nodes::one(node), reference.cluster.all(), &gap)
        && length(&gap) > bounds.gap(Cause::Silence)
}

/// Whether corosync stalls `node` for more than *F* + 2 s, during which one of its links is cut for *F* and there is a
/// further fault. The operator's timeout has then expired on that link, so either of its ends may go. Corosync keeps
/// its old view meanwhile, and the further fault decides which ring it forms, if it ever forms one.
///
/// Scenario: `link-breaks-beside-a-distant-candidate`.
fn is_undecided_end(reference: &Run<'_>, node: usize) -> bool {
    let failure = reference.cluster.failure();
    let is_cut = |other: usize, stall: &Period| {
        let has_no_path =
            |state: &State| state.runs(node) && state.runs(other) && state.loss_between(node, other) == 100;
        reference.conditions.spans(stall.clone(), has_no_path).iter().any(|cut| length(cut) >= failure)
    };
    reference.stalls(node).iter().any(|stall| {
        length(stall) > failure + CHANGE
            && reference.causes(stall).single().is_none()
            && reference.cluster.all().iter().any(|other| is_cut(other, stall))
    })
}

/// Whether the packet rate of `node` is so limited that corosync stalls it for longer than the token timeout. The
/// members must exchange status frames while the token is that late, and such a path has no room for them.
///
/// Scenario: `packet-rate-is-too-low`.
fn is_starved(reference: &Run<'_>, node: usize) -> bool {
    let is_limited = |state: &State| matches!(state.limit(node), Some(Limit::Packets(_)));
    let limited = |stall: &Period| reference.conditions.spans(stall.clone(), is_limited);
    reference.stalls(node).iter().flat_map(limited).any(|stall| length(&stall) > reference.cluster.token_timeout())
}

/// By how much a `gap` may exceed its bound while a node's port passes fewer packets than the clients send messages. A
/// repair or a step of that node's return then passes now and then, and restarts the failure timeout. The contract's
/// limit for heavy loss holds instead, unless the ordinary bound is longer.
///
/// Scenario: `packet-rate-is-too-low`.
pub(crate) fn repairs_behind_a_limit(run: &Run<'_>, gap: &Period) -> Duration {
    let is_too_low = |limit: Limit| match limit {
        Limit::Packets(rate) => PROBE_INTERVAL * rate < Duration::from_secs(run.cluster.nodes as u64),
        Limit::Kilobits(_) => false,
    };
    let state = run.conditions.at(gap.start);
    let applies = run.cluster.all().iter().filter_map(|node| state.limit(node)).any(is_too_low);
    GAP_UNDER_HEAVY_LOSS.saturating_sub(run.bounds(gap.end).gap(Cause::Silence)) * u32::from(applies)
}

/// Whether a path between one of `these` nodes and one of `those` has heavy random loss at some time in `period`.
fn has_heavy_loss(run: &Run<'_>, these: Nodes, those: Nodes, period: &Period) -> bool {
    let is_lossy = |state: &State| {
        these.iter().any(|one| those.iter().any(|other| (HEAVY_LOSS..100).contains(&state.loss_between(one, other))))
    };
    run.conditions.during(period.clone()).iter().any(is_lossy)
}
