//! A failed seed of a campaign: its kind, and whether it breaks a promise of `docs/concepts/GUARANTEES.md`.

use std::fmt;

use evensong_contract::{Severity, Violation};
use serde::{Deserialize, Serialize};

use crate::run::Outcome;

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
        let (kind, text) = match outcome {
            Outcome::Ok => return None,
            Outcome::Wrong(wrong) => (wrong.property.to_string(), &wrong.text),
            Outcome::Stuck(text) => ("Stuck".to_owned(), text),
            Outcome::Crash(text) => ("Crash".to_owned(), text),
        };
        Some(Failure { severity: outcome.severity()?, kind, text: text.clone(), arguments })
    }

    /// The most severe of a scenario's violations, if it has any.
    pub fn of_scenario(violations: &[Violation], arguments: String) -> Option<Failure> {
        let Violation { property, severity, text } = violations.iter().min_by_key(|violation| violation.severity)?;
        Some(Failure { severity: *severity, kind: property.to_string(), text: text.clone(), arguments })
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label = match self.severity {
            Severity::BrokenPromise => "BROKEN",
            Severity::Miss => "miss",
            Severity::NoPromise => "no promise",
        };
        write!(out, "{label}: {}: {} [evensong-sim {}]", self.kind, self.text, self.arguments)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::{Property, Wrong};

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
    fn a_miss_hides_no_broken_promise() {
        use evensong_contract::Property::{BoundedGap, OneQuorateSide};
        let found = [(BoundedGap, Severity::Miss), (OneQuorateSide, Severity::BrokenPromise)];
        let violations = found.map(|(property, severity)| Violation { property, severity, text: String::new() });
        let failure = Failure::of_scenario(&violations, String::new()).expect("a failure");
        assert_eq!((failure.severity, failure.kind.as_str()), (Severity::BrokenPromise, "one-quorate-side"));
    }
}
