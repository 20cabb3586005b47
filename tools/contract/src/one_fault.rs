//! The part of a schedule for which times and members are promised: the time in which each fault is the only one.
//!
//! A fault is *alone* if the ring has been settled for *F* + 2 s before it, and nothing else happens until it has ended.
//! A daemon cannot know what comes later, so the promises hold up to the first step that breaks this rule. The rest of
//! the schedule is only measured, as far as it is inside the wider [`model`](crate::model).
//!
//! The checks are stricter than the promise in one point: a schedule's first fault counts as alone, although its ring
//! has formed only a second or two earlier.

use std::time::Duration;

use crate::bounds::{Cause, AT_ONCE};
use crate::conditions::Conditions;
use crate::model::{longest_round_trip, place};
use crate::nodes::Nodes;
use crate::scenario::{Action, Scenario, Step};
use crate::state::State;

/// The highest percentage of random loss for which times and members are promised.
pub const PROMISED_LOSS: u8 = 5;
/// They are promised only while all round trips are shorter than this.
pub const PROMISED_ROUND_TRIP: Duration = Duration::from_millis(100);

/// The longest beginning of a schedule in which every fault is alone. `None` if not even its start is promised.
pub fn promised_part(scenario: &Scenario) -> Option<Scenario> {
    let ends = possible_ends(scenario);
    let mut parts = ends.iter().rev().map(|end| Scenario::new(scenario.cluster, scenario.steps().to_vec(), *end));
    parts.find(has_promised_faults)
}

/// The moments just before each fault, up to the first fault that is not alone, or else up to the schedule's end.
fn possible_ends(scenario: &Scenario) -> Vec<Duration> {
    let conditions = Conditions::of(scenario);
    let mut ends = Vec::new();
    let mut current: Option<Fault> = None;
    for step in scenario.steps() {
        let joins_current = current.as_ref().is_some_and(|fault| fault.includes(step, &conditions));
        if !joins_current && begins_something(step.action) {
            ends.extend(step.at.checked_sub(Duration::from_nanos(1)));
            if current.is_some_and(|fault| !fault.is_over(step.at, &conditions)) {
                return ends;
            }
            current = Some(Fault::new(*step));
        }
        if let Some(fault) = &mut current {
            fault.add(step, &conditions);
        }
    }
    ends.push(scenario.end());
    ends
}

/// Whether an action disturbs a settled ring. A repair does not, and delays and limits are conditions of the network.
fn begins_something(action: Action) -> bool {
    action.is_fault()
        || matches!(action, Action::Start(_) | Action::Stop(_) | Action::Reload(_) | Action::Override { .. })
}

/// Whether each fault of a schedule is of a kind for which times and members are promised.
fn has_promised_faults(scenario: &Scenario) -> bool {
    let conditions = Conditions::of(scenario);
    // Random loss is the only single fault that can use up a stall budget, whose removals are only measured.
    let most_loss = if scenario.cluster.stall_budget { 0 } else { PROMISED_LOSS };
    let is_promised = |state: &State| {
        let has_light_loss = state.losses().all(|loss| loss <= most_loss || loss == 100);
        has_light_loss && longest_round_trip(state, &conditions) < PROMISED_ROUND_TRIP
    };
    conditions.during(Duration::ZERO..scenario.end()).iter().all(is_promised) && place(scenario).is_ok()
}

/// One fault or one action of an operator, with the steps that end it.
#[derive(Clone, Copy)]
struct Fault {
    first: Step,
    /// The nodes whose daemons it has ended, and which have not started again.
    ended: Nodes,
    /// Whether a part of it has been repaired. A further step is then a repetition.
    is_ending: bool,
    /// When the ring must have settled after its steps so far.
    settled: Duration,
}

impl Fault {
    fn new(first: Step) -> Fault {
        Fault { first, ended: Nodes::NONE, is_ending: false, settled: first.at }
    }

    /// Whether a step ends this fault by a start, or hits a further node or path together with the first step.
    fn includes(&self, step: &Step, conditions: &Conditions) -> bool {
        let is_together = !self.is_ending && step.at <= self.first.at + AT_ONCE;
        match (self.first.action, step.action) {
            (_, Action::Start(node)) => self.ended.contains(node),
            // A host whose daemon has ended can be switched off at any time.
            (_, Action::PowerOff(node)) if !conditions.before(step.at).has_daemon(node) => true,
            (Action::PowerOff(_), Action::PowerOff(_)) => is_together,
            (Action::Pause(_) | Action::Suspend(_), Action::Pause(_) | Action::Suspend(_)) => is_together,
            (Action::Loss(first, _), Action::Loss(loss, _)) => is_together && first == loss,
            _ => false,
        }
    }

    fn add(&mut self, step: &Step, conditions: &Conditions) {
        let bounds = conditions.at(step.at).cluster().bounds();
        let mut settling = bounds.promised_return();
        match step.action {
            Action::Delay(..) | Action::Duplicate(..) | Action::Queue(..) | Action::Limit(..) => return,
            Action::PowerOff(node) if !conditions.before(step.at).has_daemon(node) => return,
            Action::Stop(node) => {
                self.ended = self.ended | Nodes::one(node);
                settling = bounds.at_once();
            }
            Action::Kill(node) | Action::PowerOff(node) => {
                self.ended = self.ended | Nodes::one(node);
                settling = bounds.gap(Cause::Silence);
            }
            Action::Start(node) => {
                self.ended = self.ended.without(node);
                self.is_ending = true;
            }
            Action::Loss(0, _) | Action::Resume(_) => self.is_ending = true,
            _ => {}
        }
        self.settled = self.settled.max(step.at + settling);
    }

    /// Whether the fault has ended, and the ring has been settled for long enough for another one at `time`.
    fn is_over(&self, time: Duration, conditions: &Conditions) -> bool {
        let state = conditions.before(time);
        let has_ended = state.frozen().is_empty() && state.losses().next().is_none();
        has_ended && time >= self.settled + state.cluster().bounds().gap(Cause::Silence)
    }
}
