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

/// The time until which `nodes` may stay apart without quorum, as of `time`. All nodes without quorum that reach each
/// other merge in one change, so that change also waits for the promises of a third such node.
///
/// Scenario: `merge-waits-for-a-third-nodes-promise`.
pub(crate) fn merge_promises_end(run: &Run<'_>, nodes: Nodes, time: Duration) -> Duration {
    let takes_part = |third: &usize| {
        run.view_at(*third, time).is_some_and(|view| !view.quorate)
            && run.conditions.at(time).in_contact(nodes | Nodes::one(*third))
    };
    promises_end(run, nodes | Nodes::from_iter(run.cluster.all().iter().filter(takes_part)), time)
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

/// Whether a ring may have this `loss` of quorum although candidates were waiting. After an override, a candidate may
/// raise the threshold again, so its promise cannot keep the ring quorate. It must be admitted at once instead.
///
/// Scenario: `candidate-after-an-override`.
pub(crate) fn follows_an_override(run: &Run<'_>, loss: &Period) -> bool {
    run.overrides().any(|(at, _)| at < loss.start) && length(loss) <= run.bounds(loss.start).at_once()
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
    let Some(next) = run.view_after(witness, time) else { return false };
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
    let mut faults = steps.iter().filter(|step| step.at > steps[0].at && step.action.repair().is_some());
    next.members.contains(node) && faults.any(|step| (since..=time).contains(&step.at))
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
    let (bounds, outages) = (run.bounds(stall.end), outages(run, stall.clone()));
    length(stall) < bounds.failure && outages.iter().any(|outage| length(stall) <= length(outage) + bounds.at_once())
}

/// Whether a stall is the price of a quick return. Its outage follows another one within a token timeout, in which
/// corosync's link may not come up. Corosync then has no member to lose again, whereas a node that is back within 3 s
/// causes one more gap.
///
/// Scenario: `outage-follows-a-quick-return`.
pub(crate) fn follows_a_quick_return(run: &Run<'_>, stall: &Period) -> bool {
    let outages = outages(run, Duration::ZERO..stall.end);
    let [.., earlier, last] = &outages[..] else { return false };
    length(earlier) >= run.cluster.failure()
        && earlier.end <= stall.start
        && last.start < earlier.end + run.cluster.token_timeout()
        && length(stall) <= run.bounds(stall.end).gap(Cause::Silence)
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

/// The part of `period` in which `node` and `ring`, both without quorum, stay apart because a quorate ring is stalled
/// and may need the vote of one of their members. That member reaches all others of the ring, or gives quorum to what
/// is left of it. A merge would make it unavailable just then. A stall excuses no more than the bound of a gap,
/// or the time until the ring's promises to its lost members end.
///
/// Scenarios: `candidates-wait-for-a-stalled-ring`, `lost-member-reaches-the-guest-of-a-rescue`.
pub(crate) fn stalled_host_wait(run: &Run<'_>, ring: &View, node: usize, period: &Period) -> Duration {
    let Some(own) = run.view_at(node, period.start).filter(|own| !own.quorate && !ring.quorate) else {
        return Duration::ZERO;
    };
    let (waiting, state) = (own.members | ring.members, run.conditions.at(period.start));
    let reaches = |one: usize, other: usize| state.runs(other) && state.loss_between(one, other) < 100;
    let reaching =
        |hosts: Nodes| Nodes::from_iter(waiting.iter().filter(|node| hosts.iter().all(|it| reaches(*node, it))));
    let is_host = |host: &usize| {
        let Some(view) = run.view_at(*host, period.start).filter(|view| view.quorate) else { return false };
        let others = view.members - waiting;
        let left = Nodes::from_iter(others.iter().filter(|member| reaches(*host, *member)));
        !reaching(others).is_empty() || !state.has_quorum(left, false) && state.has_quorum(left | reaching(left), false)
    };
    let bound = run.bounds(period.start).gap(Cause::Silence);
    let hosts = Nodes::from_iter((state.running() - waiting).iter().filter(is_host));
    let (stalls, promised) = (hosts.iter().flat_map(|host| run.stalls(host)), promises_end(run, hosts, period.start));
    let allowed = |stall: Period| stall.start..stall.end.min(promised.max(after_overload(run, &stall).start + bound));
    stalls.map(|stall| overlap(period, &allowed(stall))).max().unwrap_or_default()
}

/// By how much `loser` may change later than `winner` if the link between them loses packets at random. Each side
/// counts the timeout from its own last token, and no protocol can tell a node whether its last one has arrived.
/// corosync's sides can differ by a whole token timeout, but do so less often, because it retransmits less. With a
/// quorum device, the sides must stay within the margin that fencing by watchdog needs. With `two_node`, no side loses
/// quorum, so nothing relies on that margin. The loser then gets its own timeout, and one more for a merge that fails.
///
/// Scenario: `two-nodes-lose-most-packets`.
pub(crate) fn last_token_lead(run: &Run<'_>, winner: usize, loser: usize, overlap: &Period) -> Duration {
    let lead = run.with_lead(&(overlap.start..overlap.start));
    let margin = if run.cluster.quorum.two_node { 2 * run.cluster.failure() } else { SBD_MARGIN };
    margin.saturating_sub(AT_ONCE) * u32::from(has_heavy_loss(run, Nodes::one(winner), Nodes::one(loser), &lead))
}

/// By how much the `gap` of `receiver` may exceed its bound, because a node with heavy loss gets through at times.
/// Its frame can reach only some of the others, which then deliver and count the failure timeout from there. Its answer
/// earns it a promise, which must expire before the ring goes on without it. The others cannot tell either from a slow
/// path, and must not remove a node for that. On corosync, each token that passes restarts the token timeout, so a
/// removal gets that much more time, as far as the contract's limit for heavy loss leaves room.
///
/// Scenarios: `token-passes-under-heavy-loss`, `lossy-node-answers-until-its-removal`.
pub(crate) fn last_contact_under_loss(run: &Run<'_>, receiver: usize, gap: &Period) -> Duration {
    let (all, bounds) = (run.cluster.all(), run.bounds(gap.end));
    let timeout = gap.start..gap.start + bounds.failure;
    if !has_heavy_loss(run, all, all, &timeout) {
        return Duration::ZERO;
    }
    let blamed = run.causes(&timeout).explanations()[0];
    let deliveries = (all.without(receiver) - blamed).iter().flat_map(|node| &run.record(node).deliveries);
    let last = deliveries.map(|(at, _)| *at).filter(|at| timeout.contains(at)).max().unwrap_or(gap.start);
    let lead = last - gap.start;
    let wait = run.cluster.token_timeout().min(room_under_heavy_loss(bounds).saturating_sub(lead));
    // A late frame can end the gap shortly before the removal.
    let removal = timeout.end..=last + bounds.gap(Cause::Silence) + wait + run.resolution();
    lead + wait * u32::from(run.record(receiver).departures.iter().any(|(at, _)| removal.contains(at)))
}

/// By how much the `gap` of `receiver` may exceed its bound, because its ring has tried to admit a node with heavy loss
/// and has given up the merged ring. A slow path can take longer than *F* to form a ring, so each rotation of that
/// ring's token renews the promises. The last of them must expire before the members go on without that node. That
/// excuses no gap beyond the contract's limit for heavy loss. If the operator has chosen a timeout that leaves no time
/// within this limit, the attempt gets a tenth of that timeout.
///
/// Scenario: `lossy-node-tries-to-return`.
pub(crate) fn abandoned_admission(run: &Run<'_>, receiver: usize, gap: &Period) -> Duration {
    let views = run.view_at(receiver, gap.start).zip(run.view_at(receiver, gap.end + run.resolution()));
    let Some((before, after)) = views else { return Duration::ZERO };
    let outside = run.conditions.at(gap.start).running() - before.members;
    let has_abandoned_a_ring = after.members == before.members && after.ring > before.ring + RING_STEP;
    let bounds = run.bounds(gap.end);
    let wait = room_under_heavy_loss(bounds).clamp(bounds.failure / 10, bounds.failure);
    wait * u32::from(has_abandoned_a_ring && has_heavy_loss(run, outside, before.members, gap))
}

/// What it may cost if the nodes cannot agree on who has been silent, because some of them were paused meanwhile.
pub(crate) struct Disagreement {
    /// The nodes that may be removed.
    pub(crate) removable: Nodes,
    /// The nodes that may lose quorum, or see each other leave.
    pub(crate) affected: Nodes,
    /// When all nodes must be quorate in one ring again.
    pub(crate) end: Duration,
}

/// The disagreement that applies at `time`, if any.
pub(crate) fn disagreement(run: &Run<'_>, time: Duration) -> Option<Disagreement> {
    pause_as_a_split_ends(run, time).or_else(|| pauses_by_turns(run, time))
}

/// The periods in which pauses of several nodes follow each other without a break, so that the ring stalls for about
/// *F* or longer although no single pause does.
pub(crate) fn turns(run: &Run<'_>) -> Vec<Period> {
    let is_long = |period: &Period| length(period) + AT_ONCE >= run.bounds(period.start).failure;
    let has_long_pause = |period: &Period| {
        let pauses = |node: usize| run.conditions.spans(period.clone(), move |state| state.is_paused(node));
        run.cluster.all().iter().flat_map(pauses).any(|pause| is_long(&pause))
    };
    let has_pause = |state: &State| run.cluster.all().iter().any(|node| state.is_paused(node));
    run.conditions.spans(run.whole(), has_pause).into_iter().filter(|it| is_long(it) && !has_long_pause(it)).collect()
}

/// The `turns` that have stalled the ring for *F* at `time`, and the nodes that pause in them. They count until the
/// bound of a gap after the last pause.
pub(crate) fn expired_turns(run: &Run<'_>, time: Duration) -> Option<(Period, Nodes)> {
    let bounds = run.bounds(time);
    let turns = turns(run).into_iter().rfind(|it| it.start + bounds.failure <= time + AT_ONCE)?;
    let states = run.conditions.during(turns.clone());
    let pausing = run.cluster.all().iter().filter(|node| states.iter().any(|state| state.is_paused(*node))).collect();
    let period = turns.start..turns.end + bounds.gap(Cause::Silence);
    (time < period.end).then_some((period, pausing))
}

/// What `expired_turns` may cost. The timeout has expired, but no node has caused that alone, so any of the pausing
/// ones may go. A node that resumes gives the others more time, because it cannot tell its own pause from a slow path.
/// If the rest has too few votes, it may therefore lose quorum, and the pausing nodes may get quorum without it when
/// they resume. The property "return" checks that all nodes are together at the end.
///
/// Scenarios: `two-of-three-pause-by-turns`, `two-of-five-pause-by-turns`, `pauses-by-turns-remove-the-healthy-node`.
fn pauses_by_turns(run: &Run<'_>, time: Duration) -> Option<Disagreement> {
    let (period, pausing) = expired_turns(run, time)?;
    let (all, state) = (run.cluster.all(), run.conditions.at(period.start));
    let affected = if state.has_quorum((state.running() & all) - pausing, false) { pausing } else { all };
    Some(Disagreement { removable: affected, affected, end: period.end })
}

/// Finds a split at `time` that ends during the membership change that it has caused, while a node is paused. That node
/// has been silent for *F* for one side but not for the other, and cannot tell them its own choice, so they can choose
/// differently. A side that has quorum without the paused node must be left alone. If some node has reached both sides,
/// no side is certain to win, as on corosync, and only that node is safe from removal. Nothing is excused unless all
/// nodes are together within the bound of a gap after the pause.
///
/// Scenarios: `pause-as-a-split-ends`, `pause-as-a-partial-split-ends`.
fn pause_as_a_split_ends(run: &Run<'_>, time: Duration) -> Option<Disagreement> {
    let (all, failure) = (run.cluster.all(), run.cluster.failure());
    all.pairs().find_map(|(paused, other)| {
        let is_cut = |state: &State| state.loss_between(paused, other) == 100;
        let silences = run.conditions.spans(run.whole(), |state| is_cut(state) || state.is_frozen(paused));
        let silence = silences.into_iter().rfind(|it| it.start + failure <= it.end.min(time) + AT_ONCE)?;
        let cut = run.conditions.spans(silence.clone(), is_cut).pop()?;
        let end = silence.end + run.bounds(silence.end).gap(Cause::Silence);
        let is_back = |node: usize| run.view_at(node, end).is_some_and(|view| view.quorate && view.members == all);
        let applies = cut.end < silence.end && length(&cut) <= failure + CHANGE && time < end;
        (applies && all.iter().all(is_back)).then(|| {
            let state = run.conditions.at(cut.start);
            let side = |node: usize| all.iter().filter(|it| state.loss_between(node, *it) < 100).collect::<Nodes>();
            let parties: Nodes = all.iter().filter(|node| side(*node) != all).collect();
            let wins = |node: usize| node != paused && state.has_quorum(side(node).without(paused), false);
            let affected: Nodes = all.iter().filter(|node| parties != all || !wins(*node)).collect();
            Disagreement { removable: affected & parties, affected, end }
        })
    })
}

/// The nodes that corosync has kept in this `reference` run only while it gave them no service, in one of the four
/// situations below. Evensong need not keep those nodes.
pub(crate) fn kept_without_service(reference: &Run<'_>) -> Nodes {
    let situations = [is_lossy, is_undecided_end, is_starved, is_too_far];
    reference.cluster.all().iter().filter(|node| situations.iter().any(|applies| applies(reference, *node))).collect()
}

/// Whether corosync exceeds the bound of a gap while `node` has a path with heavy loss. It does so if that path is also
/// slow, or has no knet link that could go down. Corosync then forms the same ring again and again, and a node that
/// delivers nothing for so long is reset all the same. The bounded gap takes precedence.
///
/// Scenario: `distant-node-loses-packets`.
fn is_lossy(reference: &Run<'_>, node: usize) -> bool {
    let gap = reference.longest_gap();
    has_heavy_loss(reference, Nodes::one(node), reference.cluster.all(), &gap)
        && reference.causes(&gap).explanations().iter().any(|blamed| blamed.contains(node))
        && length(&gap) > reference.bounds(gap.end).gap(Cause::Silence)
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

/// Whether corosync stalls `node` for longer than a membership change, because the clients overload its port. The
/// members must exchange status frames while the token is late, and those leave even less room for the messages.
///
/// Scenarios: `packet-rate-is-too-low`, `clients-fill-a-limited-port`.
fn is_starved(reference: &Run<'_>, node: usize) -> bool {
    let overloaded = |stall: &Period| reference.conditions.spans(stall.clone(), |state| is_overloaded(state, node));
    reference.stalls(node).iter().flat_map(overloaded).any(|stall| length(&stall) > CHANGE)
}

/// Whether corosync stalls `node` for longer than a membership change, because a round trip takes a third of *F*. A
/// lease counts from a request, and must outlast two round trips and a rotation. With knet, such a link is down.
///
/// Scenario: `round-trip-takes-a-third-of-the-timeout`.
fn is_too_far(reference: &Run<'_>, node: usize) -> bool {
    let longest = reference.cluster.failure() / 3;
    let is_far = |state: &State| {
        reference.cluster.all().iter().any(|other| state.delay(node, other) + state.delay(other, node) > longest)
    };
    let is_suspect = |stall: &Period| reference.causes(stall).explanations().iter().any(|it| it.contains(node));
    let stalls = reference.stalls(node).into_iter().filter(is_suspect);
    stalls.flat_map(|stall| reference.conditions.spans(stall, is_far)).any(|stall| length(&stall) > CHANGE)
}

/// The part of `period` that follows the last overload of a port in it. Only that part counts against a fixed time.
///
/// The node behind such a port answers most requests and makes some progress, so the ring keeps it for long. Each
/// delivery and each membership change waits for it, for a time that is a matter of chance on corosync too.
/// corosync is therefore the bound until the overload ends: the comparison applies, and `one-quorate-side` as always.
///
/// Scenarios: `overload-ends`, `limited-port-blocks-a-recovery`, `merge-fails-behind-a-limited-port`.
pub(crate) fn after_overload(run: &Run<'_>, period: &Period) -> Period {
    run.conditions.spans(period.clone(), has_overloaded_port).pop().map_or(period.start, |it| it.end)..period.end
}

/// Whether an overloaded port can have caused a departure or a loss of quorum at `time`. It can stop the token of a
/// half-installed ring, delay an admission until the lease ends, or pass for a broken link to one member. As for
/// `after_overload`, the comparison with corosync applies instead.
///
/// Scenarios: `limited-port-passes-for-a-broken-link`, `limited-member-delays-an-admission`.
pub(crate) fn follows_an_overload(run: &Run<'_>, time: Duration) -> bool {
    run.conditions.during(run.with_lead(&(time..time))).iter().any(has_overloaded_port)
}

/// By how much a `gap` may exceed its bound in the comparison, because it begins while a port is overloaded. The
/// members exchange statuses while the token is late, which leaves less room for the repairs than on corosync.
///
/// Scenario: `packet-rate-is-too-low`.
pub(crate) fn repairs_behind_a_limit(run: &Run<'_>, gap: &Period) -> Duration {
    room_under_heavy_loss(run.bounds(gap.end)) * u32::from(has_overloaded_port(run.conditions.at(gap.start)))
}

/// By how much more than usual the return of `node` may be later than on corosync, because a third node is behind an
/// overloaded port. A merge that includes that node can fail, which takes the bound of a gap.
///
/// Scenario: `limited-member-delays-an-admission`.
pub(crate) fn return_beside_a_limit(run: &Run<'_>, node: usize, time: Duration) -> Duration {
    let state = run.conditions.at(time);
    let applies = state.running().without(node).iter().any(|third| is_overloaded(state, third));
    run.bounds(time).gap(Cause::Hang) * u32::from(applies)
}

/// For how long `node` and `ring`, which has no quorum, may stay apart beside a third node with heavy loss. One of them
/// may have begun to merge with that node before its loss showed, or when no other vote was in reach. That node is then
/// a member, which only the operator's timeout may remove. corosync too misses the bound for a LAN here. The contract's
/// limit for heavy loss holds instead, and the comparison stays as it is.
///
/// Scenario: `merge-with-a-lossy-node-delays-another`.
pub(crate) fn merge_beside_heavy_loss(run: &Run<'_>, ring: &View, node: usize, time: Duration) -> Duration {
    let both = ring.members | Nodes::one(node);
    let is_lossy = has_heavy_loss(run, run.conditions.at(time).running() - both, both, &(time..time));
    GAP_UNDER_HEAVY_LOSS * u32::from(is_lossy && !ring.quorate)
}

/// By how much the `gap` of `receiver` may exceed its bound, because its ring has no quorum, and so takes the vote of
/// a node with heavy loss. The merge, the synchronization and that node's removal can each take a timeout, and none of
/// them delivers a message. corosync too exceeds the usual bound here. The contract's limit for heavy loss holds
/// instead.
///
/// Scenario: `merge-with-a-lossy-node-delays-another`.
pub(crate) fn merge_under_heavy_loss(run: &Run<'_>, receiver: usize, gap: &Period) -> Duration {
    let Some(own) = run.view_at(receiver, gap.start).filter(|own| !own.quorate) else { return Duration::ZERO };
    let outside = run.conditions.at(gap.start).running() - own.members;
    room_under_heavy_loss(run.bounds(gap.end)) * u32::from(has_heavy_loss(run, outside, own.members, gap))
}

/// Whether `ring` may have this `loss` of quorum although candidates were waiting, because a member has heavy loss to
/// another one. An admission needs that member's agreement, which can take longer than the lease lasts. The loss may
/// last as long as a return beside that member.
///
/// Scenario: `merge-with-a-lossy-node-delays-another`.
pub(crate) fn admission_under_heavy_loss(run: &Run<'_>, ring: &View, loss: &Period) -> bool {
    has_heavy_loss(run, ring.members, ring.members, &(loss.start..loss.start)) && length(loss) <= GAP_UNDER_HEAVY_LOSS
}

/// The part of an `absence` in which `node` could join only by displacing a member of a quorate ring, because it has no
/// path to that member. No timeout has removed the member, although corosync may drop it for its lossy link.
///
/// Scenario: `candidate-would-displace-a-lossy-member`.
pub(crate) fn waits_for_a_place(run: &Run<'_>, node: usize, absence: &Period) -> Duration {
    let is_blocked = |period: &Period| {
        let state = run.conditions.at(period.start);
        let works =
            |ring: Nodes| ring.pairs().all(|(one, other)| state.runs(one) && state.loss_between(one, other) < 100);
        let mut rings = run.cluster.all().iter().filter_map(|member| run.view_at(member, period.start));
        rings.any(|View { members, quorate, .. }| {
            let is_cut = members.iter().any(|member| state.loss_between(node, member) == 100);
            *quorate && !members.contains(node) && works(*members) && is_cut
        })
    };
    run.periods().into_iter().filter(is_blocked).map(|period| overlap(&period, absence)).sum()
}

fn has_overloaded_port(state: &State) -> bool {
    state.running().iter().any(|node| is_overloaded(state, node))
}

/// Whether the port of `node` passes fewer packets than corosync must send to it without any fault, if it is set to the
/// same failure timeout: the clients' messages, a token for each round of them, and knet's pings and pongs.
fn is_overloaded(state: &State, node: usize) -> bool {
    let Some(Limit::Packets(rate)) = state.limit(node) else { return false };
    let (cluster, nodes) = (state.cluster(), state.cluster().nodes as f64);
    let shortened = cluster.failure().div_duration_f64(cluster.corosync_timeout()).min(1.0);
    let ping_interval = cluster.ping_timeout().as_secs_f64() / 2.0 * shortened;
    f64::from(rate) < (nodes + 1.0) / PROBE_INTERVAL.as_secs_f64() + (nodes - 1.0) * 2.0 / ping_interval
}

/// By how much a gap may exceed its ordinary bound until it reaches the contract's limit for heavy loss.
fn room_under_heavy_loss(bounds: Bounds) -> Duration {
    GAP_UNDER_HEAVY_LOSS.saturating_sub(bounds.gap(Cause::Silence))
}

/// The parts of `period` in which some pair of nodes has no path.
fn outages(run: &Run<'_>, period: Period) -> Vec<Period> {
    let is_cut = |state: &State| run.cluster.all().pairs().any(|(one, other)| state.loss_between(one, other) == 100);
    run.conditions.spans(period, is_cut)
}

/// Whether a path between one of `these` nodes and one of `those` has heavy random loss at some time in `period`.
fn has_heavy_loss(run: &Run<'_>, these: Nodes, those: Nodes, period: &Period) -> bool {
    let is_lossy = |state: &State| {
        these.iter().any(|one| those.iter().any(|other| (HEAVY_LOSS..100).contains(&state.loss_between(one, other))))
    };
    run.conditions.during(period.clone()).iter().any(is_lossy)
}
