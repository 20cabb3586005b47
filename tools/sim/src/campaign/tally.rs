//! The results of a campaign so far, with its failures grouped by kind, and the file in which they are saved.

use std::fmt;
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::failure::{Failure, Severity};
use super::mix::Played;

/// At most this many failures of each kind are kept. The others are only counted.
const EXAMPLES_MAX: usize = 20;

/// The failures of one kind and severity.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Group {
    severity: Severity,
    kind: String,
    count: u64,
    examples: Vec<Failure>,
}

/// The results of the consecutive seeds that a campaign has played.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// The hash of the simulator that has played them.
    program: u64,
    first_seed: u64,
    seeds: u64,
    /// The real time that they took.
    elapsed: Duration,
    simulated: Duration,
    groups: Vec<Group>,
    is_finished: bool,
}

impl Tally {
    pub fn new(program: u64, first_seed: u64) -> Tally {
        Tally { program, first_seed, ..Tally::default() }
    }

    /// Reads a saved tally. Returns `None` if the file does not exist.
    pub fn load(file: &Path) -> Result<Option<Tally>, String> {
        let name = file.display();
        let text = match std::fs::read(file) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(format!("cannot read {name}: {error}")),
        };
        serde_json::from_slice(&text)
            .map_err(|error| format!("{name} is not a saved campaign ({error}); remove it, or choose another file"))
    }

    /// Replaces the file in one step, so that an interruption leaves either the old tally or the new one.
    pub fn save(&self, file: &Path) -> Result<(), String> {
        let text = serde_json::to_vec_pretty(self).expect("a tally has only numbers and text");
        let mut temporary = file.as_os_str().to_owned();
        temporary.push(".new");
        let saved = std::fs::write(&temporary, text).and_then(|()| std::fs::rename(&temporary, file));
        saved.map_err(|error| format!("cannot save the campaign in {}: {error}", file.display()))
    }

    /// Whether this `program` can continue the campaign, if the user has asked for this `first_seed`.
    pub fn can_continue(&self, program: u64, first_seed: Option<u64>) -> bool {
        let has_same_seeds = first_seed.is_none_or(|seed| seed == self.first_seed);
        !self.is_finished && self.program == program && has_same_seeds
    }

    /// Adds the result of the next seed. `elapsed` is the real time of the whole campaign so far.
    pub fn add(&mut self, played: Played, elapsed: Duration) {
        assert!(!self.is_finished, "a finished campaign plays no seed");
        self.seeds += 1;
        self.elapsed = elapsed;
        self.simulated += played.time;
        if let Some(failure) = played.failure {
            let group = self.group_of(&failure);
            group.count += 1;
            if group.examples.len() < EXAMPLES_MAX {
                group.examples.push(failure);
            }
        }
    }

    fn group_of(&mut self, failure: &Failure) -> &mut Group {
        let key = (failure.severity, &failure.kind);
        let index = match self.groups.binary_search_by(|group| (group.severity, &group.kind).cmp(&key)) {
            Ok(index) => index,
            Err(index) => {
                let kind = failure.kind.clone();
                self.groups.insert(index, Group { severity: failure.severity, kind, count: 0, examples: Vec::new() });
                index
            }
        };
        &mut self.groups[index]
    }

    pub fn finish(&mut self) {
        self.is_finished = true;
    }

    pub fn first_seed(&self) -> u64 {
        self.first_seed
    }

    pub fn seeds(&self) -> u64 {
        self.seeds
    }

    pub fn elapsed(&self) -> Duration {
        self.elapsed
    }

    /// The number of seeds that have broken a promise.
    pub fn broken_promises(&self) -> u64 {
        self.count(Severity::BrokenPromise)
    }

    fn count(&self, severity: Severity) -> u64 {
        self.groups.iter().filter(|group| group.severity == severity).map(|group| group.count).sum()
    }

    /// One line with the totals.
    pub fn summary(&self) -> String {
        format!(
            "{} seeds from {}, {:.1} simulated hours in {} s: {} broke a promise, and {} failed another check",
            self.seeds,
            self.first_seed,
            self.simulated.as_secs_f64() / 3600.0,
            self.elapsed.as_secs(),
            self.broken_promises(),
            self.count(Severity::NoPromise)
        )
    }
}

/// The report at the end of a campaign.
impl fmt::Display for Tally {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for group in &self.groups {
            let meaning = match group.severity {
                Severity::BrokenPromise => "a broken promise",
                Severity::NoPromise => "no promise",
            };
            writeln!(out, "\n{} ({meaning}): {} of {} seeds", group.kind, group.count, self.seeds)?;
            for failure in &group.examples {
                writeln!(out, "    make sim SIM_ARGS='{}'", failure.arguments)?;
            }
        }
        writeln!(out, "\n{}", self.summary())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_groups_failures_by_kind_with_broken_promises_first() {
        let mut tally = Tally::new(1, 70);
        let failures =
            [(Severity::NoPromise, "PathMtu"), (Severity::BrokenPromise, "Stuck"), (Severity::BrokenPromise, "Stuck")];
        for (seed, (severity, kind)) in (70..).zip(failures) {
            let failure =
                Failure { severity, kind: kind.to_owned(), text: String::new(), arguments: format!("--seed {seed}") };
            tally.add(Played { time: Duration::from_secs(1800), failure: Some(failure) }, Duration::from_secs(2));
        }
        tally.add(Played { time: Duration::from_secs(1800), failure: None }, Duration::from_secs(3));
        let expected = "
Stuck (a broken promise): 2 of 4 seeds
    make sim SIM_ARGS='--seed 71'
    make sim SIM_ARGS='--seed 72'

PathMtu (no promise): 1 of 4 seeds
    make sim SIM_ARGS='--seed 70'

4 seeds from 70, 2.0 simulated hours in 3 s: 2 broke a promise, and 1 failed another check
";
        assert_eq!(tally.to_string(), expected);
    }

    #[test]
    fn only_the_same_program_continues_an_unfinished_campaign_of_the_same_seeds() {
        let mut tally = Tally::new(1, 70);
        assert!(tally.can_continue(1, None) && tally.can_continue(1, Some(70)));
        assert!(!tally.can_continue(2, None) && !tally.can_continue(1, Some(71)));
        tally.finish();
        assert!(!tally.can_continue(1, None));
    }
}
