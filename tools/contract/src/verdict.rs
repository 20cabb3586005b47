//! Plays a scenario as often as its checks need, and lists what is violated.

use std::cell::RefCell;
use std::fmt;

use crate::comparison::{compare, Repeats, Subject};
use crate::history::History;
use crate::properties;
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

/// The checks that a run can fail: the five properties of the contract, and four other checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// A running node must lose quorum before a quorate ring removes it.
    OneQuorateSide,
    /// A fault may stop delivery among the other nodes only for a bounded time.
    BoundedGap,
    /// A node that corosync keeps must be kept, and one that keeps stalling the ring must be removed.
    NoNeedlessRemoval,
    /// A node that has contact again must rejoin soon.
    NoNeedlessAbsence,
    /// Nodes on one side of a split must never see each other leave.
    GroupsStayTogether,
    /// Losses of quorum, the time without quorum and gaps in delivery must be no worse than on corosync.
    WorseThanCorosync,
    /// The scenario's `expect` lines for evensong must hold.
    Expectation,
    /// No other checker may fail, and no daemon may crash.
    Invariant,
    /// Runs of corosync must meet their expectations and invariants, and must not be worse than each other. Otherwise
    /// the scenario, the model of corosync or a check is wrong.
    Reference,
}

/// A property that does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Which one.
    pub property: Property,
    /// A description of the violation.
    pub text: String,
}

/// Applies all checks. `play` gets an engine and a run number, and should vary the run's timing with that number.
pub fn judge(scenario: &Scenario, repeats: Repeats, play: impl FnMut(Engine, u32) -> History) -> Vec<Violation> {
    judge_by(scenario, Subject::all(scenario), repeats, play)
}

/// Applies the checks that need only a single run of evensong, and one comparison with corosync: how long both sides of
/// a split were quorate. Only that comparison can cause further runs.
pub fn judge_once(scenario: &Scenario, repeats: Repeats, play: impl FnMut(Engine, u32) -> History) -> Vec<Violation> {
    judge_by(scenario, Vec::from_iter(Subject::overlap(scenario)), repeats, play)
}

fn judge_by(
    scenario: &Scenario,
    subjects: Vec<Subject>,
    repeats: Repeats,
    mut play: impl FnMut(Engine, u32) -> History,
) -> Vec<Violation> {
    let history = play(Engine::Evensong, 0);
    if let Some(text) = history.broken {
        return vec![Violation { property: Property::Invariant, text }];
    }
    let (run, play) = (Run::new(scenario, &history), RefCell::new(play));
    let mut violations = properties::check(&run);
    violations.extend(unmet(&run, Engine::Evensong, Property::Expectation));
    let again = |number: u32| play.borrow_mut()(Engine::Evensong, number);
    let reference = |number: u32| play.borrow_mut()(Engine::Corosync, number);
    violations.extend(compare(&run, subjects, repeats, again, reference));
    violations
}

/// Validates the checks themselves: corosync must meet the scenario's expectations of it, and must not be worse than
/// itself. `play` gets a different number for each run.
pub fn judge_reference(scenario: &Scenario, repeats: Repeats, mut play: impl FnMut(u32) -> History) -> Vec<Violation> {
    let history = play(0);
    if let Some(text) = history.broken {
        return vec![Violation { property: Property::Reference, text }];
    }
    let (run, play) = (Run::new(scenario, &history), RefCell::new(play));
    let again = |number: u32| play.borrow_mut()(2 * number);
    let reference = |number: u32| play.borrow_mut()(2 * number + 1);
    let alarms = compare(&run, Subject::all(scenario), repeats, again, reference).into_iter();
    let alarms = alarms.map(|alarm| Violation { property: Property::Reference, ..alarm });
    unmet(&run, Engine::Corosync, Property::Reference).into_iter().chain(alarms).collect()
}

fn unmet(run: &Run<'_>, engine: Engine, property: Property) -> Vec<Violation> {
    let texts = run.scenario.expectations.iter().filter_map(|expectation| expectation.check(run, engine));
    texts.map(|text| Violation { property, text }).collect()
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
            Property::NoNeedlessRemoval => "no-needless-removal",
            Property::NoNeedlessAbsence => "no-needless-absence",
            Property::GroupsStayTogether => "groups-stay-together",
            Property::WorseThanCorosync => "worse-than-corosync",
            Property::Expectation => "expectation",
            Property::Invariant => "invariant",
            Property::Reference => "reference",
        })
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.property, self.text)
    }
}
