//! Finds the measures in which evensong is worse than corosync in the same scenario. That fails a classic or mixed ring,
//! and a scenario that guards a gain. For other scenarios it is a measurement.
//!
//! Timers and random loss make one run differ from the next, also on corosync. A measure therefore counts as worse only
//! if it is worse in each of several runs of evensong than in each of several runs of corosync. Most comparisons end
//! after one run of each: once a run of corosync is as bad as evensong's, the measure cannot count as worse.

use std::time::Duration;

use crate::bounds::AT_ONCE;
use crate::conditions::Faults;
use crate::exceptions::either_end;
use crate::history::History;
use crate::measures::{round, Subject};
use crate::run::Run;
use crate::scenario::{Scenario, Step};
use crate::verdict::{Property, Violation};

/// How many runs must agree before a measure counts as worse.
#[derive(Clone, Copy, Debug)]
pub struct Repeats {
    pub(crate) evensong: u32,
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

/// A measure that has been worse than corosync's so far.
struct Suspect {
    subject: Subject,
    /// evensong's best value so far.
    evensong: f64,
    /// corosync's worst value so far.
    reference: f64,
}

/// The times until which two runs can be compared. The effect of a fault depends on the rings that it finds, so the
/// comparison ends at a further fault that finds different memberships in the two runs.
///
/// The `other` run may still be stalled by an earlier fault then, and gets the time to decide on that. But if it has to
/// choose an end of a bad link, the further fault would help it, so the comparison ends before that stall.
fn comparable_until(one: &Run<'_>, other: &Run<'_>) -> [Duration; 2] {
    let faults = |until: Duration| one.conditions.faults(Duration::ZERO..until);
    let is_unequal_start = |step: &&Step| {
        let before = step.at.saturating_sub(Duration::from_nanos(1));
        let members = |run: &Run<'_>, node: usize| run.view_at(node, before).map(|view| view.members);
        step.action.repair().is_some()
            && one.cluster.all().iter().any(|node| members(one, node) != members(other, node))
            && is_further(step, faults(before), faults(step.at))
    };
    let Some(step) = one.scenario.steps().iter().find(is_unequal_start) else { return [one.scenario.end(); 2] };
    let stalls = one.cluster.all().iter().flat_map(|node| other.stalls(node));
    let ongoing = stalls.filter(|stall| stall.contains(&step.at));
    let stall = ongoing.fold(step.at..step.at, |all, it| all.start.min(it.start)..all.end.max(it.end + AT_ONCE));
    let before = stall.start..step.at.saturating_sub(Duration::from_nanos(1)).max(stall.start);
    match either_end(one, one.cluster.all(), &before).is_empty() {
        true => [step.at, stall.end.min(one.scenario.end())],
        false => [stall.start; 2],
    }
}

/// Whether a step is one of several faults. It is not if it only repeats the one fault of the scenario, or a delay.
fn is_further(step: &Step, before: Faults, after: Faults) -> bool {
    before.extent() < after.extent() || after.single().is_none() && !step.action.needs_wire()
}

/// Drops the suspects that are no worse in this run of evensong than in this one of corosync.
fn retain_worse(suspects: &mut Vec<Suspect>, scenario: &Scenario, histories: [&History; 2]) {
    let whole = histories.map(|history| Run::new(scenario, history));
    let ends = comparable_until(&whole[0], &whole[1]);
    let scenarios = ends.map(|end| Scenario::new(scenario.cluster, scenario.steps().to_vec(), end));
    let histories = [0, 1].map(|index| histories[index].until(ends[index]));
    let comparable = [0, 1].map(|index| Run::new(&scenarios[index], &histories[index]));
    suspects.retain_mut(|suspect| {
        // Both sides of a split must change together, whichever rings they had.
        let runs = if suspect.subject == Subject::Overlap { &whole } else { &comparable };
        let [evensong, reference] = runs.each_ref().map(|run| suspect.subject.measure(run));
        suspect.evensong = suspect.evensong.min(evensong.value);
        suspect.reference = suspect.reference.max(reference.value);
        evensong.value - evensong.allowance > reference.value
    });
}

/// Compares evensong's `first` run with corosync. `again` plays another run on evensong and `reference` one on
/// corosync; both get the number of the run.
pub fn compare(
    first: &Run<'_>,
    subjects: Vec<Subject>,
    repeats: Repeats,
    mut again: impl FnMut(u32) -> History,
    mut reference: impl FnMut(u32) -> History,
) -> Vec<Violation> {
    let suspect = |subject: Subject| {
        let measure = subject.measure(first);
        (measure.value > measure.allowance).then_some(Suspect { subject, evensong: measure.value, reference: 0.0 })
    };
    let mut suspects = Vec::from_iter(subjects.into_iter().filter_map(suspect));
    let (mut checked, mut references) = (vec![first.history.clone()], Vec::new());
    for number in 0..repeats.reference {
        if suspects.is_empty() {
            break;
        }
        let history = reference(number);
        if let Some(text) = history.broken {
            return vec![Violation::new(Property::Reference, text)];
        }
        checked.iter().for_each(|checked| retain_worse(&mut suspects, first.scenario, [checked, &history]));
        references.push(history);
        if number + 1 < repeats.evensong && !suspects.is_empty() {
            let history = again(number + 1);
            if let Some(text) = history.broken {
                return vec![Violation::new(Property::Invariant, text)];
            }
            references.iter().for_each(|other| retain_worse(&mut suspects, first.scenario, [&history, other]));
            checked.push(history);
        }
    }
    let violation = |Suspect { subject, evensong, reference }: Suspect| {
        let text = format!(
            "{}: at least {} in the checked runs, but at most {} in corosync's reference runs",
            subject.name(),
            round(evensong),
            round(reference)
        );
        Violation::new(subject.property(), text)
    };
    suspects.into_iter().map(violation).collect()
}
