//! The quantities in which a run of evensong is compared with one of corosync, and by how much the contract lets each
//! exceed corosync's.

use std::fmt::Write;
use std::time::Duration;

use crate::bounds::{Cause, AT_ONCE};
use crate::exceptions::{either_end, is_removed_again, promises_end, resume_grace_end};
use crate::history::{History, View, PROBE_INTERVAL};
use crate::nodes::Nodes;
use crate::properties::budget::has_used_up_budget;
use crate::properties::quorum;
use crate::run::{length, Period, Run};
use crate::scenario::Scenario;
use crate::state::{Health, State};
use crate::verdict::Property;

/// The shortest run in which the service is compared.
pub const SERVICE_TIME: Duration = Duration::from_secs(300);
/// The time that a cut-off node gets to give up quorum.
const STEP_DOWN: Duration = Duration::from_millis(250);

/// A quantity that is compared. A variant with `Nodes` concerns one node, or a set of nodes of which any could be the
/// faulty one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// How long both sides of a split are quorate.
    Overlap,
    /// The longest time without a delivery.
    Gap,
    /// The total time for which a healthy node delivers nothing.
    Service,
    /// How many of the nodes are removed.
    Removed(Nodes),
    /// How many of the nodes lose quorum.
    LostQuorum(Nodes),
    /// How long the nodes are out of the quorate ring although they have contact with enough votes.
    Out(Nodes),
}

/// A count or a number of seconds. Less is better.
#[derive(Clone, Copy, Debug)]
pub struct Measure {
    pub value: f64,
    /// How far the contract lets the value exceed corosync's.
    pub allowance: f64,
}

impl Measure {
    fn of_time(value: Duration, allowance: Duration) -> Measure {
        Measure { value: value.as_secs_f64(), allowance: allowance.as_secs_f64() }
    }
}

impl Subject {
    /// The quantities that can be compared in a run's scenario.
    pub fn all(run: &Run<'_>) -> Vec<Subject> {
        // The engines may remove different ends of a bad link, so those nodes are measured together.
        let open = either_end(run, Nodes::up_to(run.cluster.hosts()), &run.whole()) & run.cluster.all();
        let groups = (run.cluster.all() - open).iter().map(Nodes::one).chain(Some(open).filter(|it| !it.is_empty()));
        let of_nodes =
            groups.flat_map(|nodes| [Subject::Removed(nodes), Subject::LostQuorum(nodes), Subject::Out(nodes)]);
        let service = (run.scenario.end() >= SERVICE_TIME).then_some(Subject::Service);
        Subject::overlap(run).into_iter().chain([Subject::Gap]).chain(service).chain(of_nodes).collect()
    }

    /// Returns `Subject::Overlap`, or `None` if the contract allows no overlap at all in this scenario.
    pub fn overlap(run: &Run<'_>) -> Option<Subject> {
        (!run.cluster.quorum.decides_the_winner() || run.cluster.is_classic()).then_some(Subject::Overlap)
    }

    pub fn measure(self, run: &Run<'_>) -> Measure {
        let sum = |nodes: Nodes, of: fn(&Run<'_>, usize) -> Measure| {
            let parts = Vec::from_iter(nodes.iter().map(|node| of(run, node)));
            Measure {
                value: parts.iter().map(|it| it.value).sum(),
                allowance: parts.iter().map(|it| it.allowance).sum(),
            }
        };
        match self {
            Subject::Overlap => overlap(run),
            Subject::Gap => gap(run),
            Subject::Service => service(run),
            Subject::Removed(nodes) => sum(nodes, removed),
            Subject::LostQuorum(nodes) => sum(nodes, lost_quorum),
            Subject::Out(nodes) => sum(nodes, time_out),
        }
    }

    pub fn property(self) -> Property {
        match self {
            Subject::Overlap => Property::OneQuorateSide,
            Subject::Gap | Subject::Service => Property::BoundedGap,
            Subject::Removed(_) | Subject::LostQuorum(_) => Property::NoNeedlessLoss,
            Subject::Out(_) => Property::Return,
        }
    }

    pub fn name(self) -> String {
        match self {
            Subject::Overlap => "seconds for which both sides of a split are quorate".to_owned(),
            Subject::Gap => "longest delivery gap in seconds".to_owned(),
            Subject::Service => "seconds without delivery on a healthy node".to_owned(),
            Subject::Removed(nodes) => format!("number of removed nodes among {nodes}"),
            Subject::LostQuorum(nodes) => format!("number of nodes that lose quorum among {nodes}"),
            Subject::Out(nodes) => format!("seconds that nodes {nodes} are out despite enough reachable votes"),
        }
    }
}

fn overlap(run: &Run<'_>) -> Measure {
    let (value, is_short) = quorum::longest_overlap(run);
    Measure::of_time(value, if is_short { value } else { run.resolution() })
}

fn gap(run: &Run<'_>) -> Measure {
    let (value, gap) = (length(&run.longest_stall()), run.longest_gap());
    let bounds = run.bounds(gap.end);
    let bound = bounds.gap(if run.causes(&gap).has_hang { Cause::Hang } else { Cause::Silence });
    if length(&gap) <= bound && !run.cluster.is_classic() {
        return Measure::of_time(value, value);
    }
    // `value` includes the stalls of a node that is being removed, and `gap` does not. The contract sets no limit for
    // those stalls, so the difference is allowed.
    Measure::of_time(value, value - length(&gap) + bounds.at_once() + extra_timeout(run))
}

/// The stalls of the worst healthy node. The messages show the length of each only to within their interval.
fn service(run: &Run<'_>) -> Measure {
    let total = |stalls: &Vec<Period>| stalls.iter().map(length).sum::<Duration>();
    let worst = |blamed: Nodes| (run.cluster.all() - blamed).iter().map(|node| run.stalls(node)).max_by_key(total);
    let explanations = run.conditions.faults(run.whole()).single().unwrap_or_default();
    let stalls = explanations.into_iter().filter_map(worst).min_by_key(total).unwrap_or_default();
    let allowances = stalls.iter().map(|stall| match keeps_a_flapping_node(run, stall) {
        true => length(stall),
        false => PROBE_INTERVAL + extra_timeout(run) + step_down_time(run, stall),
    });
    Measure::of_time(total(&stalls), AT_ONCE + allowances.sum())
}

/// By how much the failure timeout exceeds corosync's. An operator who sets it so high asks for longer waits.
fn extra_timeout(run: &Run<'_>) -> Duration {
    run.cluster.failure().saturating_sub(run.cluster.corosync_timeout())
}

/// A yes/no measure: 1 if `times`, at which the node was removed or lost quorum, is not empty. The allowance is then 1
/// if all those events are excused.
///
/// The value is also 1 if the node is without quorum during a fault, and for longer than a return may take, because the
/// engine has not kept that node either. Such an absence is itself excused. Without this rule, an engine that readmits
/// a node sooner would be blamed when the fault hits that node again.
fn once(run: &Run<'_>, node: usize, times: &[Duration], is_excused: impl Fn(Duration) -> bool) -> Measure {
    // With `two_node`, a long loss of quorum on either node counts. Only a quorate ring counts as removing a node, so
    // no removal is recorded while one node waits without quorum for the other.
    let concerned = if run.cluster.quorum.two_node { run.cluster.all() } else { Nodes::one(node) };
    let mut losses = concerned.iter().flat_map(|node| run.losses_of_quorum(node));
    let is_hit = |loss: Period| !run.conditions.spans(loss, |state| state.is_impaired(node)).is_empty();
    let happened = !times.is_empty()
        || losses.any(|loss| length(&loss) > run.cluster.bounds().back() && is_hit(loss))
        || is_left_frozen(run, node);
    Measure { value: happened.into(), allowance: (happened && times.iter().copied().all(is_excused)).into() }
}

/// Whether the others have left a node behind that is still paused or hung at the end. It has not been kept, although it
/// cannot report that, and no removal is recorded if their first ring lacked quorum.
fn is_left_frozen(run: &Run<'_>, node: usize) -> bool {
    let (end, state) = (run.scenario.end(), run.conditions.at(run.scenario.end()));
    let has_left = |witness: usize| run.view_at(witness, end).is_some_and(|view| !view.members.contains(node));
    let witnesses = state.running() & run.cluster.all();
    state.is_frozen(node) && !witnesses.is_empty() && witnesses.iter().all(has_left)
}

fn removed(run: &Run<'_>, node: usize) -> Measure {
    let is_excused = |time: Duration| has_used_up_budget(run, node, time) || is_due_to_short_timeout(run, node, time);
    let times = run.removals(node);
    // If a split leaves no side with quorum, nobody is fenced, but the engine has not kept the node either.
    let is_split_off = |view: &View| {
        let lead = run.conditions.during(run.with_lead(&(view.at..view.at)));
        !view.quorate
            && view.members.len() == 1
            && lead.iter().all(|state| state.runs(node))
            && lead.iter().any(|state| state.is_impaired(node))
    };
    if times.is_empty() && run.record(node).views.iter().any(is_split_off) {
        return Measure { value: 1.0, allowance: 1.0 };
    }
    once(run, node, &times, is_excused)
}

/// Whether a node lacks quorum because it needs the vote of a daemon that has restarted, after a stop, a crash or a
/// power failure alike, and may wait for its predecessor's promises.
fn waits_for_a_restart(run: &Run<'_>, node: usize, time: Duration) -> bool {
    let (state, lead) = (run.conditions.at(time), run.with_lead(&(time..time)));
    let is_new = |other: &usize| {
        run.conditions
            .during(lead.clone())
            .windows(2)
            .any(|pair| pair[0].has_daemon(*other) && !pair[1].has_daemon(*other))
    };
    let restarted: Nodes = run.cluster.all().iter().filter(is_new).collect();
    !state.possible_majorities().any(|group| group.contains(node) && (group & restarted).is_empty())
        && time < promises_end(run, restarted, time)
}

/// Whether a node has just resumed from a pause, and the others have formed a ring without it. It must then report the
/// loss of quorum, although corosync may merge without doing so.
fn resumes_outside(run: &Run<'_>, node: usize, time: Duration) -> bool {
    let has_left = |other: usize| run.view_at(other, time).is_some_and(|view| !view.members.contains(node));
    time < resume_grace_end(run, node, time) && run.cluster.all().iter().any(has_left)
}

/// Measures whether a node loses quorum. A removal counts as a loss even if the node never learns of it; that can
/// happen on corosync, but the contract forbids it. The loss is excused if any node may have been removed because the
/// failure timeout is shorter than corosync's, since this node may need the votes of the removed one.
fn lost_quorum(run: &Run<'_>, node: usize) -> Measure {
    let losses = run.losses_of_quorum(node).into_iter().map(|period| period.start);
    let times = Vec::from_iter(losses.chain(run.removals(node)));
    once(run, node, &times, |time| {
        run.cluster.all().iter().any(|other| is_due_to_short_timeout(run, other, time))
            || has_used_up_budget(run, node, time)
            || waits_for_a_restart(run, node, time)
            || resumes_outside(run, node, time)
    })
}

/// Whether a member of the `view` of `node` has gone on to a quorate ring without that node.
fn is_stale(run: &Run<'_>, node: usize, view: &View, time: Duration) -> bool {
    let mut views = view.members.iter().filter_map(|member| run.view_at(member, time));
    views.any(|other| other.quorate && other.ring > view.ring && !other.members.contains(node))
}

/// The periods in which a node has no quorum or, with `two_node`, lacks the other node. They count only while the
/// network would allow better. Counting the time for which the node is cut off would favour corosync, which tells a
/// removed node of its loss of quorum later than the contract permits. For the same reason a stale quorum is none.
fn absences(run: &Run<'_>, node: usize) -> Vec<Period> {
    let mut absences: Vec<Period> = Vec::new();
    for period in run.periods() {
        let (state, view) = (run.conditions.at(period.start), run.view_at(node, period.start));
        let is_in = view.is_some_and(|view| {
            view.quorate
                && !is_stale(run, node, view, period.start)
                && (!run.cluster.quorum.two_node || view.members.includes(state.nodes_expected_quorate()))
        });
        match absences.last_mut() {
            _ if is_in || !state.nodes_expected_quorate().contains(node) => {}
            Some(last) if last.end == period.start => last.end = period.end,
            _ => absences.push(period),
        }
    }
    absences
}

/// By how much one absence may exceed corosync's.
fn absence_allowance(run: &Run<'_>, node: usize, period: &Period) -> Duration {
    let (state, bounds) = (run.conditions.at(period.start), run.bounds(period.end));
    let ring = state.nodes_expected_quorate();
    let follows_boot = ring.iter().any(|member| state.booted(member) == Some(period.start));
    let is_on_lan =
        run.conditions.during(period.start + Duration::from_nanos(1)..period.end).iter().all(|it| it.in_contact(ring));
    let concerned = if run.cluster.quorum.two_node { ring } else { Nodes::one(node) };
    let wait = if concerned.iter().any(|node| has_used_up_budget(run, node, period.end)) {
        bounds.longest_wait()
    } else if follows_boot || is_on_lan && length(period) > bounds.back() && is_removed_again(run, node, period.end) {
        bounds.at_once()
    } else {
        bounds.back()
    };
    let usual = wait + promises_end(run, ring, period.start).saturating_sub(period.start) + extra_timeout(run);
    length(period).min(usual)
}

fn time_out(run: &Run<'_>, node: usize) -> Measure {
    let periods = absences(run, node);
    let allowance = periods.iter().map(|period| absence_allowance(run, node, period)).sum();
    Measure::of_time(periods.iter().map(length).sum(), allowance)
}

pub fn round(value: f64) -> f64 {
    (value * 1000.0).round() / 1000.0
}

/// Lists the views of a history as text, followed by its measures that are not zero.
pub fn summary(scenario: &Scenario, history: &History) -> String {
    let (run, mut text) = (Run::new(scenario, history), history.to_string());
    for subject in Subject::all(&run) {
        let value = round(subject.measure(&run).value);
        if value > 0.0 {
            writeln!(text, "  {}: {value}", subject.name()).expect("writing to a String cannot fail");
        }
    }
    text
}

/// By how much the service may fall short of corosync's for a stall that ends with the failure timeout. A silent node
/// keeps its quorum for as long as on corosync, and must lose it before the others go on. They are therefore later.
///
/// Scenario: `crossed-links`.
fn step_down_time(run: &Run<'_>, stall: &Period) -> Duration {
    STEP_DOWN * u32::from(length(stall) >= run.bounds(stall.end).failure)
}

/// Whether a stall is the price of keeping a node whose link flaps. It lasts no longer than one outage, which is too
/// short to remove the node. corosync may lose that node, because its link takes seconds to come up, and then has no
/// further stalls.
///
/// Scenario: `flapping-node-stays`.
fn keeps_a_flapping_node(run: &Run<'_>, stall: &Period) -> bool {
    let (bounds, outages) = (run.bounds(stall.end), outages(run, stall.clone()));
    length(stall) < bounds.failure && outages.iter().any(|outage| length(stall) <= length(outage) + bounds.at_once())
}

/// The parts of `period` in which some pair of nodes has no path.
fn outages(run: &Run<'_>, period: Period) -> Vec<Period> {
    let is_cut = |state: &State| run.cluster.all().pairs().any(|(one, other)| state.loss_between(one, other) == 100);
    run.conditions.spans(period, is_cut)
}

/// Whether the failure timeout is shorter than corosync's, and the node recently had a fault that lasted at least half
/// of it. Such a fault justifies a removal, because the manual tells operators to set the timeout to twice the longest
/// silence that a node is to survive.
fn is_due_to_short_timeout(run: &Run<'_>, node: usize, time: Duration) -> bool {
    let cluster = run.conditions.at(time).cluster();
    let failure = cluster.failure();
    let recently = time.saturating_sub(failure + run.bounds(time).gap(Cause::Silence))..time;
    let faults = run.conditions.spans(recently.clone(), |state| state.is_impaired(node));
    // After a power failure, the silence lasts until the new daemon has made contact.
    let was_off = |fault: &Period| run.conditions.at(fault.start).health(node) == Health::Off;
    let silence = |fault: &Period| length(fault) + run.bounds(time).at_once() * u32::from(was_off(fault));
    failure < cluster.corosync_timeout()
        && run.conditions.faults(recently).involve(node)
        && faults.iter().any(|fault| silence(fault) >= failure / 2)
}
