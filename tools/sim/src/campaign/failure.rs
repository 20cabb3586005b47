//! A failed seed of a campaign: its kind, and whether it breaks a promise of `docs/concepts/GUARANTEES.md`.

use std::fmt;

use evensong_contract::{place, Outside, Property as ContractProperty, Scenario, Violation};
use serde::{Deserialize, Serialize};

use crate::check::Property;
use crate::run::Outcome;

/// What a failure means for the campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Severity {
    /// A promise is broken, which fails the campaign.
    BrokenPromise,
    /// A check has failed that guards a gain, but no promise.
    NoPromise,
}

/// A seed that has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub severity: Severity,
    /// The check that has failed, by which failures are grouped.
    pub kind: String,
    /// What the check saw.
    pub text: String,
    /// The simulator's arguments that replay the seed.
    pub arguments: String,
}

impl Failure {
    /// The failure of a profile's run, if it has one.
    pub fn of_run(outcome: &Outcome, arguments: String) -> Option<Failure> {
        let (severity, kind, text) = match outcome {
            Outcome::Ok => return None,
            Outcome::Wrong(wrong) => (severity_of(wrong.property), format!("{:?}", wrong.property), &wrong.text),
            Outcome::Stuck(text) => (Severity::BrokenPromise, "Stuck".to_owned(), text),
            Outcome::Crash(text) => (Severity::BrokenPromise, "Crash".to_owned(), text),
        };
        Some(Failure { severity, kind, text: text.clone(), arguments })
    }

    /// The most severe of a scenario's violations, if it has any.
    pub fn of_scenario(scenario: &Scenario, violations: &[Violation], arguments: String) -> Option<Failure> {
        let placement = place(scenario);
        let severity = |violation: &Violation| severity_in_contract(violation.property, placement);
        let violation = violations.iter().min_by_key(|violation| severity(violation))?;
        let kind = violation.property.to_string();
        Some(Failure { severity: severity(violation), kind, text: violation.text.clone(), arguments })
    }
}

/// An invariant counts as a promise unless it is listed here, so that a new one fails the campaign by default.
fn severity_of(property: Property) -> Severity {
    match property {
        Property::Promptness | Property::LinkState | Property::PathMtu | Property::Starvation => Severity::NoPromise,
        _ => Severity::BrokenPromise,
    }
}

/// Times and members are promised only inside the fault model, and one quorate side only with fast membership.
fn severity_in_contract(property: ContractProperty, placement: Result<(), Outside>) -> Severity {
    use ContractProperty::*;
    let is_promised = match property {
        Invariant | Convergence => true,
        OneQuorateSide => placement != Err(Outside::Classic),
        Crash | BoundedGap | Tolerance | Return | JoinCostsNothing | GroupsStayTogether | RecoveryTogether => {
            placement.is_ok()
        }
        NoNeedlessLoss | StallBudget | LongerTimeouts | Expectation | Reference => false,
    };
    if is_promised {
        Severity::BrokenPromise
    } else {
        Severity::NoPromise
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label = match self.severity {
            Severity::BrokenPromise => "BROKEN",
            Severity::NoPromise => "no promise",
        };
        write!(out, "{label}: {}: {} [evensong-sim {}]", self.kind, self.text, self.arguments)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Wrong;

    #[test]
    fn a_late_message_is_counted_apart_from_a_wrong_order_a_livelock_and_a_panic() {
        let wrong = |property| Outcome::Wrong(Box::new(Wrong { property, text: String::new() }));
        let severity = |outcome: Outcome| Failure::of_run(&outcome, String::new()).map(|it| it.severity);
        assert_eq!(severity(Outcome::Ok), None);
        assert_eq!(severity(wrong(Property::Promptness)), Some(Severity::NoPromise));
        for outcome in [wrong(Property::TotalOrder), Outcome::Stuck(String::new()), Outcome::Crash(String::new())] {
            assert_eq!(severity(outcome), Some(Severity::BrokenPromise));
        }
    }

    #[test]
    fn outside_the_model_a_long_gap_breaks_no_promise_and_hides_none() {
        let judge = |loss: u8, properties: &[ContractProperty]| {
            let scenario =
                evensong_contract::parse(&format!("nodes 3\nat 0: lose {loss}% 1 - *\nend at 9")).expect("valid");
            let violations = properties.iter().map(|property| Violation { property: *property, text: String::new() });
            let failure =
                Failure::of_scenario(&scenario, &Vec::from_iter(violations), String::new()).expect("a failure");
            (failure.severity, failure.kind)
        };
        let (gap, sides) = (ContractProperty::BoundedGap, ContractProperty::OneQuorateSide);
        assert_eq!(judge(20, &[gap]), (Severity::BrokenPromise, "bounded-gap".to_owned()));
        assert_eq!(judge(60, &[gap]), (Severity::NoPromise, "bounded-gap".to_owned()));
        assert_eq!(judge(60, &[gap, sides]), (Severity::BrokenPromise, "one-quorate-side".to_owned()));
    }
}
