//! Plays a scenario as often as its checks need, and lists what is violated.

use std::cell::RefCell;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::comparison::{compare, Repeats};
use crate::history::History;
use crate::measures::Subject;
use crate::model::place;
use crate::properties::{self, slow};
use crate::run::Run;
use crate::scenario::Scenario;

/// The daemon that all nodes of a run use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engine {
    /// The one under test.
    Evensong,
    /// The reference.
    Corosync,
}

/// The checks that a run can fail: the properties of the contract, and some others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// A short silence or a slow cluster must remove nobody, and no fault of one node may remove another.
    Tolerance,
    /// A member or a quorum that corosync keeps must be kept. Only the comparison finds this.
    NoNeedlessLoss,
    /// A node that joins must not cost a ring its quorum.
    JoinCostsNothing,
    /// A node that could stay must be able to join, and soon.
    Return,
    /// A running node must lose quorum before a quorate ring removes it.
    OneQuorateSide,
    /// When all faults have ended, the running nodes must form one ring.
    Convergence,
    /// A crashed daemon must be out at once.
    Crash,
    /// A fault may stop delivery among the other nodes only for a bounded time.
    BoundedGap,
    /// Nodes on one side of a split must never see each other leave.
    GroupsStayTogether,
    /// Nodes that are hit together must recover together.
    RecoveryTogether,
    /// With a stall budget, a node that keeps stalling the ring must be removed.
    StallBudget,
    /// Longer timeouts must not cause a removal.
    LongerTimeouts,
    /// The scenario's `expect` lines for evensong must hold.
    Expectation,
    /// No other checker may fail, and no daemon may crash.
    Invariant,
    /// Runs of corosync must meet their expectations and invariants, and must not be worse than each other. Otherwise
    /// the scenario, the model of corosync or a check is wrong.
    Reference,
}

/// What the failure of a check means. The most severe comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Severity {
    /// A promise of `docs/concepts/GUARANTEES.md` is broken. That fails every run.
    BrokenPromise,
    /// A bound of the measured tier is missed. A scripted run fails, and among random ones the rate counts.
    Miss,
    /// A check has failed that guards a gain, but no promise. That fails a run with a fixed seed.
    NoPromise,
}

/// A property that does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Which one.
    pub property: Property,
    /// What that means.
    pub severity: Severity,
    /// A description of the violation.
    pub text: String,
}

impl Violation {
    /// A violation of a property whose severity does not depend on the faults.
    pub(crate) fn new(property: Property, text: String) -> Violation {
        let is_promised = matches!(property, Property::Invariant | Property::Convergence);
        let severity = if is_promised { Severity::BrokenPromise } else { Severity::NoPromise };
        Violation { property, severity, text }
    }
}

/// Applies all checks. `play` gets an engine and a run number, and should vary the run's timing with that number.
///
/// Most scenarios need a single run. Inside the model, corosync is consulted only if the sides of a split that could
/// both be quorate change more than 0.5 s apart.
pub fn judge(scenario: &Scenario, repeats: Repeats, mut play: impl FnMut(Engine, u32) -> History) -> Vec<Violation> {
    let history = play(Engine::Evensong, 0);
    let (run, mut violations) = (Run::new(scenario, &history), judge_alone(scenario, Engine::Evensong, &history));
    let subjects = match scenario.guards_a_gain || scenario.cluster.is_classic() {
        _ if history.broken.is_some() => Vec::new(),
        true => Subject::all(&run),
        false => Vec::from_iter(Subject::overlap(&run).filter(|_| place(scenario).is_ok())),
    };
    for mut worse in compare_engines(&run, subjects, repeats, play) {
        // Inside the model, the time between the two sides of a split belongs to the measured tier.
        if worse.property == Property::OneQuorateSide && place(scenario).is_ok() {
            worse.severity = Severity::Miss;
        }
        violations.push(worse);
    }
    violations
}

/// Lists the measures in which evensong is worse than corosync, whether or not the contract forbids that.
pub fn measure(scenario: &Scenario, repeats: Repeats, mut play: impl FnMut(Engine, u32) -> History) -> Vec<Violation> {
    let history = play(Engine::Evensong, 0);
    let run = Run::new(scenario, &history);
    compare_engines(&run, if history.broken.is_none() { Subject::all(&run) } else { Vec::new() }, repeats, play)
}

/// Applies the checks that do not refer to corosync to one run of an engine. corosync need only tolerate a slow
/// cluster, and meet the scenario's expectations.
pub fn judge_alone(scenario: &Scenario, engine: Engine, history: &History) -> Vec<Violation> {
    let is_reference = engine == Engine::Corosync;
    let violation = |property: Property, text: String| {
        Violation::new(if is_reference { Property::Reference } else { property }, text)
    };
    if let Some(text) = &history.broken {
        return vec![violation(Property::Invariant, text.clone())];
    }
    let run = Run::new(scenario, history);
    let mut violations = match engine {
        Engine::Evensong => properties::check(scenario, history),
        Engine::Corosync => Vec::from_iter(slow::check(&run).map(|text| violation(Property::Tolerance, text))),
    };
    violations.extend(history.apart.clone().map(|text| violation(Property::Convergence, text)));
    let unmet = scenario.expectations.iter().filter_map(|expectation| expectation.check(&run, engine));
    violations.extend(unmet.map(|text| violation(Property::Expectation, text)));
    violations
}

fn compare_engines(
    run: &Run<'_>,
    subjects: Vec<Subject>,
    repeats: Repeats,
    play: impl FnMut(Engine, u32) -> History,
) -> Vec<Violation> {
    let play = RefCell::new(play);
    let again = |number: u32| play.borrow_mut()(Engine::Evensong, number);
    let reference = |number: u32| play.borrow_mut()(Engine::Corosync, number);
    compare(run, subjects, repeats, again, reference)
}

/// Validates the checks themselves: corosync must meet the scenario's expectations of it, and must not be worse than
/// itself. `play` gets a different number for each run.
pub fn judge_reference(scenario: &Scenario, repeats: Repeats, mut play: impl FnMut(u32) -> History) -> Vec<Violation> {
    let history = play(0);
    let violations = judge_alone(scenario, Engine::Corosync, &history);
    if history.broken.is_some() {
        return violations;
    }
    let (run, play) = (Run::new(scenario, &history), RefCell::new(play));
    let again = |number: u32| play.borrow_mut()(2 * number);
    let reference = |number: u32| play.borrow_mut()(2 * number + 1);
    let alarms = compare(&run, Subject::all(&run), repeats, again, reference).into_iter();
    let alarms = alarms.map(|alarm| Violation::new(Property::Reference, alarm.text));
    violations.into_iter().chain(alarms).collect()
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Engine::Evensong => "evensong",
            Engine::Corosync => "corosync",
        })
    }
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Property::OneQuorateSide => "one-quorate-side",
            Property::BoundedGap => "bounded-gap",
            Property::Tolerance => "tolerance",
            Property::NoNeedlessLoss => "no-needless-loss",
            Property::JoinCostsNothing => "join-costs-nothing",
            Property::Convergence => "convergence",
            Property::Crash => "crash",
            Property::RecoveryTogether => "recovery-together",
            Property::Return => "return",
            Property::GroupsStayTogether => "groups-stay-together",
            Property::StallBudget => "stall-budget",
            Property::LongerTimeouts => "longer-timeouts",
            Property::Expectation => "expectation",
            Property::Invariant => "invariant",
            Property::Reference => "reference",
        })
    }
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Severity::BrokenPromise => "a broken promise",
            Severity::Miss => "a measured miss",
            Severity::NoPromise => "no promise",
        })
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}): {}", self.property, self.severity, self.text)
    }
}
