//! Checks that evensong is never worse than corosync in the same scenario. It measures which nodes are removed, which
//! lose quorum, the longest gap in delivery, and how long each node is without quorum.
//!
//! The crate documentation defines engines, stall budgets and promises.
//!
//! Timers and random loss make one run differ from the next, also on corosync. A measure therefore counts as worse only
//! if it is worse in each of several runs of evensong than in each of several runs of corosync. Most comparisons end
//! after one run of each: once a run of corosync is as bad as evensong's, the measure cannot count as worse.

use std::fmt::Write;
use std::time::Duration;

use crate::conditions::State;
use crate::history::History;
use crate::nodes::Nodes;
use crate::properties::absence::{BACK_WITHIN, LONGEST_WAIT};
use crate::properties::removal::{has_used_up_budget, is_excused_by_short_timeout};
use crate::properties::{quorum, GAP_MARGIN};
use crate::run::{length, Period, Run};
use crate::scenario::{Action, Scenario, Step};
use crate::verdict::{Property, Violation};

/// Two gaps that differ by less than this count as equal, because the messages that measure them are 0.25 s apart.
const SAME_GAP: Duration = Duration::from_millis(500);

/// How many runs must agree before a measure counts as worse.
#[derive(Clone, Copy, Debug)]
pub struct Repeats {
    evensong: u32,
    reference: u32,
}

impl Repeats {
    /// The repeats in the simulator. If both engines behave alike, a random measure raises at most one false alarm in
    /// 4,845 comparisons. For an alarm, evensong's 4 runs must be the worst of all 20, and there are 4,845 ways to
    /// choose 4 of 20 runs.
    pub const SIMULATOR: Repeats = Repeats { evensong: 4, reference: 16 };
    /// The repeats on real daemons. They are fewer, because each run takes a minute. At most one comparison in 84
    /// raises a false alarm: that is the number of ways to choose the 3 worst of 9 runs.
    pub const LAB: Repeats = Repeats { evensong: 3, reference: 6 };
}

/// A quantity that is compared. A variant with `Nodes` concerns one node, or a set of nodes of which any could be the
/// faulty one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// How long both sides of a split are quorate.
    Overlap,
    /// The longest time without a delivery.
    Gap,
    /// How many of the nodes are removed.
    Removed(Nodes),
    /// How many of the nodes lose quorum.
    LostQuorum(Nodes),
    /// How long the nodes are without quorum although they have contact with enough votes.
    Out(Nodes),
}

/// A count or a number of seconds. Less is better.
#[derive(Clone, Copy, Debug)]
struct Measure {
    value: f64,
    /// How far the contract lets the value exceed corosync's.
    allowance: f64,
}

impl Subject {
    /// The quantities that can be compared in a scenario.
    pub fn all(scenario: &Scenario) -> Vec<Subject> {
        let conditions = crate::Conditions::of(scenario);
        let explanations = conditions.faults(Duration::ZERO..scenario.end()).explanations();
        // A node is "open" if only some explanations of the faults blame it, like each end of a single bad link. The
        // engines may remove different ones, so these nodes are measured together.
        let is_open = |node: &usize| {
            let blamed = explanations.iter().filter(|blamed| blamed.contains(*node)).count();
            0 < blamed && blamed < explanations.len()
        };
        let open: Nodes = scenario.cluster.all().iter().filter(is_open).collect();
        let groups =
            (scenario.cluster.all() - open).iter().map(Nodes::one).chain(Some(open).filter(|it| !it.is_empty()));
        let of_nodes =
            groups.flat_map(|nodes| [Subject::Removed(nodes), Subject::LostQuorum(nodes), Subject::Out(nodes)]);
        Subject::overlap(scenario).into_iter().chain([Subject::Gap]).chain(of_nodes).collect()
    }

    /// Returns `Subject::Overlap`, or `None` if the contract allows no overlap at all in this scenario.
    pub fn overlap(scenario: &Scenario) -> Option<Subject> {
        (!scenario.cluster.quorum.decides_the_winner()).then_some(Subject::Overlap)
    }

    fn measure(self, run: &Run<'_>) -> Measure {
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
            Subject::Removed(nodes) => sum(nodes, removed),
            Subject::LostQuorum(nodes) => sum(nodes, lost_quorum),
            Subject::Out(nodes) => sum(nodes, time_without_quorum),
        }
    }

    fn property(self, run: &Run<'_>) -> Property {
        match self {
            Subject::Overlap => Property::OneQuorateSide,
            Subject::Gap if is_bounded_by_corosync(run) => Property::BoundedGap,
            Subject::Removed(_) => Property::NoNeedlessRemoval,
            Subject::Gap | Subject::LostQuorum(_) | Subject::Out(_) => Property::WorseThanCorosync,
        }
    }

    fn name(self) -> String {
        match self {
            Subject::Overlap => "seconds for which both sides of a split are quorate".to_owned(),
            Subject::Gap => "longest delivery gap in seconds".to_owned(),
            Subject::Removed(nodes) => format!("number of removed nodes among {nodes}"),
            Subject::LostQuorum(nodes) => format!("number of nodes that lose quorum among {nodes}"),
            Subject::Out(nodes) => format!("seconds without quorum on nodes {nodes} despite enough reachable votes"),
        }
    }
}

fn overlap(run: &Run<'_>) -> Measure {
    let value = quorum::longest_overlap(run);
    // An overlap of up to `SIMULTANEOUS` is always allowed. A longer one may exceed corosync's only by the resolution
    // of the recorded times.
    let allowance = if value <= quorum::SIMULTANEOUS { value } else { run.resolution() };
    Measure { value: value.as_secs_f64(), allowance: allowance.as_secs_f64() }
}

/// Whether the contract limits the longest gap by that of corosync instead of a fixed time. It does so with a quorum
/// device, and with several faults.
fn is_bounded_by_corosync(run: &Run<'_>) -> bool {
    run.cluster.quorum.device.is_some() || run.causes(&run.longest_gap()).single().is_none()
}

fn gap(run: &Run<'_>) -> Measure {
    let (value, gap) = (length(&run.longest_stall()), length(&run.longest_gap()));
    let faults = run.conditions.faults(run.whole()).explanations()[0].len() as u32;
    let margin = if is_bounded_by_corosync(run) { SAME_GAP } else { GAP_MARGIN };
    // `value` includes the stalls of a node that is being removed, and `gap` does not. The contract sets no limit for
    // those stalls, so the difference is allowed.
    let allowance = value - gap + margin + extra_timeout(run) * faults;
    Measure { value: value.as_secs_f64(), allowance: allowance.as_secs_f64() }
}

/// By how much the failure timeout exceeds corosync's. An operator who sets it so high asks for longer waits.
fn extra_timeout(run: &Run<'_>) -> Duration {
    run.cluster.failure().saturating_sub(run.cluster.corosync_timeout())
}

/// A yes/no measure: 1 if `times`, at which the node was removed or lost quorum, is not empty. The allowance is then 1
/// if all those events are excused.
///
/// The value is also 1 if the node is without quorum for longer than `BACK_WITHIN`, because the engine has not kept
/// that node either. Such an absence is itself excused. Without this rule, an engine that readmits a node sooner would
/// be blamed when the next fault hits that node.
fn once(run: &Run<'_>, node: usize, times: &[Duration], is_excused: impl Fn(Duration) -> bool) -> Measure {
    // With `two_node`, a long loss of quorum on either node counts. Only a quorate ring counts as removing a node, so
    // no removal is recorded while one node waits without quorum for the other.
    let concerned = if run.cluster.quorum.two_node { run.cluster.all() } else { Nodes::one(node) };
    let long_loss =
        concerned.iter().flat_map(|node| run.losses_of_quorum(node)).any(|loss| length(&loss) > BACK_WITHIN);
    let happened = long_loss || !times.is_empty();
    Measure { value: happened.into(), allowance: (happened && times.iter().copied().all(is_excused)).into() }
}

fn may_be_removed(run: &Run<'_>, node: usize, time: Duration) -> bool {
    has_used_up_budget(run, node, time) || is_excused_by_short_timeout(run, node, time)
}

fn removed(run: &Run<'_>, node: usize) -> Measure {
    once(run, node, &run.removals(node), |time| may_be_removed(run, node, time))
}

/// Whether a node lacks the votes of a daemon that has exited recently. Such a loss of quorum is excused, because
/// corosync may not notice the exit until the daemon is back, and then shows no loss.
fn follows_an_exit(run: &Run<'_>, node: usize, time: Duration) -> bool {
    let is_recent = |step: &&Step| (step.at..=step.at + run.cluster.failure() + GAP_MARGIN).contains(&time);
    run.scenario.steps().iter().filter(is_recent).any(|step| {
        matches!(step.action, Action::Kill(_) | Action::Stop(_))
            && !run.conditions.at(step.at).nodes_expected_quorate(&run.cluster).contains(node)
    })
}

/// Measures whether a node loses quorum. A removal counts as a loss even if the node never learns of it; that can
/// happen on corosync, but the contract forbids it. The loss is excused if any node may have been removed because the
/// failure timeout is shorter than corosync's, since this node may need the votes of the removed one. A used-up stall
/// budget and the recent exit of a needed daemon excuse it too.
fn lost_quorum(run: &Run<'_>, node: usize) -> Measure {
    let losses = run.losses_of_quorum(node).into_iter().map(|period| period.start);
    let times = Vec::from_iter(losses.chain(run.removals(node)));
    once(run, node, &times, |time| {
        run.cluster.all().iter().any(|other| is_excused_by_short_timeout(run, other, time))
            || has_used_up_budget(run, node, time)
            || follows_an_exit(run, node, time)
    })
}

/// Measures the time for which a node is out, that is, without quorum. That time counts only while the network would
/// allow quorum. Counting the time for which the node is cut off would favour corosync, which tells a removed node of
/// its loss of quorum later than the contract permits. Each counted period has the allowance that the contract gives a
/// node to rejoin.
fn time_without_quorum(run: &Run<'_>, node: usize) -> Measure {
    let deserving = |state: &State| state.nodes_expected_quorate(&run.cluster);
    let needless = |loss: Period| run.conditions.spans(loss, |state| deserving(state).contains(node));
    let periods = Vec::from_iter(run.losses_of_quorum(node).into_iter().flat_map(needless));
    let allowance = |period: &Period| {
        let wait = if has_used_up_budget(run, node, period.end) { LONGEST_WAIT } else { BACK_WITHIN };
        let promises_end = run.promises_end(deserving(run.conditions.at(period.start)), period.start);
        length(period).min(wait + promises_end.saturating_sub(period.start) + extra_timeout(run))
    };
    let total = |of: &dyn Fn(&Period) -> Duration| periods.iter().map(of).sum::<Duration>().as_secs_f64();
    Measure { value: total(&length), allowance: total(&allowance) }
}

/// A measure that has been worse than corosync's so far.
struct Suspect {
    subject: Subject,
    /// evensong's best result so far.
    evensong: Measure,
    /// corosync's worst value so far.
    reference: f64,
}

impl Measure {
    fn excess(self) -> f64 {
        self.value - self.allowance
    }
}

/// If the ring had to choose between the ends of a bad link before a further fault, the engines may have chosen
/// differently. Only the overlap is then still comparable.
fn retain_comparable(suspects: &mut Vec<Suspect>, run: &Run<'_>) {
    suspects.retain(|suspect| suspect.subject == Subject::Overlap || !run.has_fault_after_link_choice());
}

/// Compares evensong's `first` run with corosync. `again` plays another run on evensong and `reference` one on
/// corosync; both get the number of the run.
pub fn compare(
    first: &Run<'_>,
    subjects: impl IntoIterator<Item = Subject>,
    repeats: Repeats,
    mut again: impl FnMut(u32) -> History,
    mut reference: impl FnMut(u32) -> History,
) -> Vec<Violation> {
    let suspect = |subject: Subject| Suspect { subject, evensong: subject.measure(first), reference: 0.0 };
    let is_worse = |suspect: &Suspect| suspect.evensong.excess() > suspect.reference;
    let mut suspects = Vec::from_iter(subjects.into_iter().map(suspect).filter(is_worse));
    retain_comparable(&mut suspects, first);
    for number in 0..repeats.reference {
        if suspects.is_empty() {
            break;
        }
        let history = reference(number);
        if let Some(text) = &history.broken {
            return vec![Violation { property: Property::Reference, text: text.clone() }];
        }
        let run = Run::new(first.scenario, &history);
        retain_comparable(&mut suspects, &run);
        for suspect in &mut suspects {
            suspect.reference = suspect.reference.max(suspect.subject.measure(&run).value);
        }
        suspects.retain(is_worse);
        if number + 1 < repeats.evensong && !suspects.is_empty() {
            let history = again(number + 1);
            if let Some(text) = &history.broken {
                return vec![Violation { property: Property::Invariant, text: text.clone() }];
            }
            let run = Run::new(first.scenario, &history);
            for suspect in &mut suspects {
                let measure = suspect.subject.measure(&run);
                suspect.evensong =
                    if measure.excess() < suspect.evensong.excess() { measure } else { suspect.evensong };
            }
            suspects.retain(is_worse);
        }
    }
    let violation = |Suspect { subject, evensong, reference }: Suspect| Violation {
        property: subject.property(first),
        text: format!(
            "{}: at least {} in the checked runs, but at most {} in corosync's reference runs",
            subject.name(),
            round(evensong.value),
            round(reference)
        ),
    };
    suspects.into_iter().map(violation).collect()
}

fn round(value: f64) -> f64 {
    (value * 1000.0).round() / 1000.0
}

/// Lists the views of a history as text, followed by its measures that are not zero.
pub fn summary(scenario: &Scenario, history: &History) -> String {
    let (run, mut text) = (Run::new(scenario, history), history.to_string());
    for subject in Subject::all(scenario) {
        let value = round(subject.measure(&run).value);
        if value > 0.0 {
            writeln!(text, "  {}: {value}", subject.name()).expect("writing to a String cannot fail");
        }
    }
    text
}
