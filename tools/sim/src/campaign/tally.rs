//! The results of a campaign so far, with its failures grouped by kind, and the file in which they are saved.

use std::fmt;
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use evensong_contract::Severity;
use serde::{Deserialize, Serialize};

use super::failure::Failure;
use super::mix::{Played, CYCLE};
use super::rates::Rates;
use crate::reached::Reached;

/// At most this many failures of each kind are kept. The others are only counted.
const EXAMPLES_MAX: usize = 20;
/// A campaign of this many seeds is *full*: it has played a thousand seeds that aim at the hard states, and must have
/// reached each of them.
const FULL: u64 = 5 * CYCLE;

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
    /// For each hard state, the number of seeds that have reached it.
    reaching: Reached,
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
        self.reaching.add(played.reached.once());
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

    /// The misses of the measured tier.
    pub fn rates(&self) -> Rates {
        let misses = self.groups.iter().filter(|group| group.severity == Severity::Miss);
        let misses = misses.map(|group| (group.kind.clone(), group.count)).collect();
        Rates { first_seed: self.first_seed, seeds: self.seeds, misses }
    }

    /// The reasons for which the campaign has failed.
    pub fn objections(&self, baseline: &Rates) -> Vec<String> {
        let mut objections = Vec::new();
        if self.count(Severity::BrokenPromise) > 0 {
            objections.push("a promise is broken".to_owned());
        }
        for row in self.rates().compare(baseline) {
            if row.is_clearly_worse {
                objections.push(format!("the rate of misses ({}) is clearly above the baseline's", row.kind));
            }
        }
        for (state, seeds) in self.reaching.iter() {
            if seeds == 0 && self.seeds >= FULL {
                objections.push(format!("no seed has reached the state \"{state}\""));
            }
        }
        objections
    }

    fn count(&self, severity: Severity) -> u64 {
        self.groups.iter().filter(|group| group.severity == severity).map(|group| group.count).sum()
    }

    /// One line with the totals.
    pub fn summary(&self) -> String {
        format!(
            "{} seeds from {}, {:.1} simulated hours in {} s: {} broke a promise, {} missed a measured bound, \
             and {} failed another check",
            self.seeds,
            self.first_seed,
            self.simulated.as_secs_f64() / 3600.0,
            self.elapsed.as_secs(),
            self.count(Severity::BrokenPromise),
            self.count(Severity::Miss),
            self.count(Severity::NoPromise)
        )
    }
}

/// The report at the end of a campaign.
pub struct Report<'a> {
    pub tally: &'a Tally,
    pub baseline: &'a Rates,
}

impl fmt::Display for Report<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { tally, baseline } = self;
        for group in &tally.groups {
            writeln!(out, "\n{} ({}): {} of {} seeds", group.kind, group.severity, group.count, tally.seeds)?;
            for failure in &group.examples {
                writeln!(out, "    make sim SIM_ARGS='{}'", failure.arguments)?;
            }
        }

        writeln!(out, "\nSeeds that reached each hard state:")?;
        for (state, seeds) in tally.reaching.iter() {
            writeln!(out, "    {state}: {seeds}")?;
        }

        writeln!(
            out,
            "\nMisses in these {} seeds, and in {} seeds on the core of 0.7.0:",
            tally.seeds, baseline.seeds
        )?;
        for row in tally.rates().compare(baseline) {
            writeln!(out, "    {}: {} and {}", row.kind, row.count, row.baseline)?;
        }

        writeln!(out, "\n{}", tally.summary())?;
        for objection in tally.objections(baseline) {
            writeln!(out, "FAILED: {objection}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A campaign whose first seeds have these failures, and of which no seed reaches a hard state.
    fn campaign(seeds: u64, failures: &[(Severity, &str)]) -> Tally {
        let mut tally = Tally::new(1, 70);
        for number in 0..seeds {
            let failure = failures.get(number as usize).map(|(severity, kind)| Failure {
                severity: *severity,
                kind: (*kind).to_owned(),
                text: String::new(),
                arguments: format!("--seed {}", 70 + number),
            });
            let played = Played { time: Duration::from_secs(1800), reached: Reached::default(), failure };
            tally.add(played, Duration::from_secs(3));
        }
        tally
    }

    fn baseline() -> Rates {
        Rates { first_seed: 1, seeds: 1000, misses: [("return".to_owned(), 2)].into() }
    }

    #[test]
    fn the_report_groups_failures_by_kind_with_broken_promises_first() {
        let stuck = (Severity::BrokenPromise, "Stuck");
        let tally = campaign(4, &[(Severity::NoPromise, "PathMtu"), stuck, stuck, (Severity::Miss, "return")]);
        let report = Report { tally: &tally, baseline: &baseline() }.to_string();
        let start = "
Stuck (a broken promise): 2 of 4 seeds
    make sim SIM_ARGS='--seed 71'
    make sim SIM_ARGS='--seed 72'

return (a measured miss): 1 of 4 seeds
    make sim SIM_ARGS='--seed 73'

PathMtu (no promise): 1 of 4 seeds
    make sim SIM_ARGS='--seed 70'

Seeds that reached each hard state:
    gather: 0
";
        let end = "
Misses in these 4 seeds, and in 1000 seeds on the core of 0.7.0:
    return: 1 and 2
    all kinds: 1 and 2

4 seeds from 70, 2.0 simulated hours in 3 s: 2 broke a promise, 1 missed a measured bound, and 1 failed another check
FAILED: a promise is broken
";
        assert!(report.starts_with(start) && report.ends_with(end), "{report}");
    }

    #[test]
    fn misses_fail_a_campaign_only_by_their_rate_and_other_checks_never() {
        let passes = |failure, count| campaign(1000, &vec![failure; count]).objections(&baseline()).is_empty();
        assert!(passes((Severity::Miss, "return"), 5));
        assert!(!passes((Severity::Miss, "return"), 50));
        assert!(passes((Severity::NoPromise, "PathMtu"), 50));
        assert!(!passes((Severity::BrokenPromise, "Stuck"), 1));
    }

    #[test]
    fn only_a_full_campaign_must_reach_every_hard_state() {
        assert!(campaign(FULL - 1, &[]).objections(&baseline()).is_empty());
        assert!(campaign(FULL, &[])
            .objections(&baseline())
            .contains(&"no seed has reached the state \"commit\"".to_owned()));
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
