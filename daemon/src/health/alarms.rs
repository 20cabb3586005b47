//! Writes problems to the log and the history once they last, and again when they end.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::diagnosis::Problem;
use super::summary::Kind;
use crate::history::{event, History, Record};
use crate::log::{self, Subsystem};

/// Shorter problems are part of ordinary starts, reloads and membership changes.
const GRACE: Duration = Duration::from_secs(3);
/// A stop of delivery may end in a fence, so it is recorded sooner.
const DELIVERY_GRACE: Duration = Duration::from_millis(500);

#[derive(Debug)]
struct Alarm {
    since: Instant,
    /// The problem as it was reported.
    reported: Option<Problem>,
}

/// The current problems.
#[derive(Debug, Default)]
pub struct Alarms(BTreeMap<(Kind, Option<u8>, Vec<u32>), Alarm>);

impl Alarms {
    pub fn update(&mut self, problems: &[Problem], history: &mut History, now: Instant) {
        let (mut before, mut raised) = (std::mem::take(&mut self.0), Vec::new());
        for problem in problems {
            let key = (problem.kind, problem.link, problem.nodes.clone());
            let earlier = before.remove(&key);
            let alarm = self.0.entry(key).or_insert(earlier.unwrap_or(Alarm { since: now, reported: None }));
            let grace = if problem.kind == Kind::Delivery { DELIVERY_GRACE } else { GRACE };
            if alarm.reported.is_none() && now - alarm.since >= grace {
                alarm.reported = Some(problem.clone());
                raised.push(problem);
            }
        }
        for Alarm { since, reported } in before.into_values() {
            let Some(problem) = reported else { continue };
            if is_logged_here(&problem) {
                log::notice!(Subsystem::Main, "Ended after {} s: {}", (now - since).as_secs(), problem.what);
            }
            history.add(record(event::RESOLVED, &problem).lasting(now - since));
        }
        for problem in raised {
            if is_logged_here(problem) {
                log::warning!(Subsystem::Main, "{}. {}", problem.what, problem.advice);
            }
            history.add(record(event::PROBLEM, problem));
        }
    }
}

/// The core logs the other kinds itself, with reminders.
fn is_logged_here(problem: &Problem) -> bool {
    !matches!(problem.kind, Kind::Delivery | Kind::Unstable | Kind::BlockedGroup)
}

fn record(event: &str, Problem { kind, nodes, link, what, .. }: &Problem) -> Record {
    Record { cause: Some(kind.name()), charged: nodes.clone(), link: *link, ..Record::new(event, what) }
}
