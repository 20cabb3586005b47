//! Reads and updates `known-faults.txt`, the list of runs that are known to violate the contract.
//!
//! A check fails for a violation that is not listed. In the simulator, it also fails for a listed run that passes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use crate::verdict::Violation;

/// The width at which a long list of numbers continues on another line.
const WIDTH: usize = 120;

fn path() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("known-faults.txt")
}

/// The text of the list.
pub fn read() -> String {
    std::fs::read_to_string(path()).expect("known-faults.txt must be readable")
}

/// Replaces the text of the list.
pub fn write(text: &str) -> std::io::Result<()> {
    std::fs::write(path(), text)
}

/// The violated properties of the numbered runs of one suite, such as the seeds of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Findings {
    suite: String,
    runs: BTreeMap<String, BTreeSet<u64>>,
}

impl Findings {
    /// Creates findings without any violation.
    pub fn new(suite: &str) -> Findings {
        Findings { suite: suite.to_owned(), runs: BTreeMap::new() }
    }

    /// Reads the lines `SUITE PROPERTY: NUMBERS` of a list.
    pub fn listed(suite: &str, list: &str) -> Findings {
        let mut findings = Findings::new(suite);
        for (property, numbers) in list.lines().filter_map(|line| entry(suite, line)) {
            let range = |word: &str| -> Option<RangeInclusive<u64>> {
                let (first, last) = word.split_once('-').unwrap_or((word, word));
                Some(first.parse().ok()?..=last.parse().ok()?)
            };
            let bad = |word: &str| panic!("known-faults.txt, {suite} {property}: {word:?} is no number or range");
            let numbers = numbers.split_whitespace().flat_map(|word| range(word).unwrap_or_else(|| bad(word)));
            findings.runs.entry(property.to_owned()).or_default().extend(numbers);
        }
        findings
    }

    /// Adds the violations of a run.
    pub fn add(&mut self, run: u64, violations: &[Violation]) {
        for violation in violations {
            self.runs.entry(violation.property.to_string()).or_default().insert(run);
        }
    }

    /// Whether the findings list this run under the property of `violation`.
    pub fn has(&self, run: u64, violation: &Violation) -> bool {
        self.runs.get(&violation.property.to_string()).is_some_and(|runs| runs.contains(&run))
    }

    /// The pairs of property and run that these findings have and `other` lacks.
    pub fn beyond(&self, other: &Findings) -> Vec<(&str, u64)> {
        let all = self.runs.iter().flat_map(|(property, runs)| runs.iter().map(move |run| (property.as_str(), *run)));
        all.filter(|(property, run)| other.runs.get(*property).is_none_or(|runs| !runs.contains(run))).collect()
    }

    /// The number of runs that violate each property.
    pub fn counts(&self) -> impl Iterator<Item = (&str, usize)> {
        self.runs.iter().map(|(property, runs)| (property.as_str(), runs.len()))
    }

    /// Returns an updated copy of `list`: this suite's entries for the runs that `was_played` selects are removed, and
    /// these findings are added.
    pub fn recorded_in(&self, list: &str, was_played: impl Fn(u64) -> bool) -> String {
        let mut all = Findings::listed(&self.suite, list);
        all.runs.values_mut().for_each(|runs| runs.retain(|run| !was_played(*run)));
        for (property, runs) in &self.runs {
            all.runs.entry(property.clone()).or_default().extend(runs);
        }
        let mut lines = Vec::from_iter(list.lines().map(str::to_owned));
        let position = lines.iter().position(|line| entry(&self.suite, line).is_some()).unwrap_or(lines.len());
        lines.retain(|line| entry(&self.suite, line).is_none());
        lines.splice(position..position, all.lines());
        lines.join("\n") + "\n"
    }

    fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = Vec::new();
        for (property, runs) in &self.runs {
            let head = format!("{} {property}:", self.suite);
            for range in Vec::from_iter(runs.iter().copied()).chunk_by(|one, next| one + 1 == *next) {
                let word = match range {
                    [first, .., last] => format!(" {first}-{last}"),
                    _ => format!(" {}", range[0]),
                };
                match lines.last_mut().filter(|line| line.starts_with(&head) && line.len() + word.len() <= WIDTH) {
                    Some(line) => *line += &word,
                    None => lines.push(format!("{head}{word}")),
                }
            }
        }
        lines
    }
}

/// Splits a line `SUITE NAME: REST` into the name and the rest. Returns `None` for any other line or suite.
pub fn entry<'a>(suite: &str, line: &'a str) -> Option<(&'a str, &'a str)> {
    line.strip_prefix(suite)?.strip_prefix(' ')?.split_once(':')
}
