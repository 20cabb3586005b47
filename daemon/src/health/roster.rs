//! The reports of a node's replicas and the retired groups, as the summary carries them.
//!
//! An operator retires a group on one node, and nodes that are absent must learn of it later. So every node repeats the
//! latest retirements that it knows. They are numbered, and a node forgets its ended replica of a group if that group's
//! retirement is later than all that the node knew while the replica ran.

use std::collections::BTreeMap;

use evensong_proto::replica::{Activity, Report, GROUP_MAX};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Most bytes of all reports in a summary, which leaves room for the findings.
const REPORT_BYTES_MAX: usize = 10 * 1024;
/// Most retirements that a node keeps.
const RETIREMENTS_MAX: usize = 32;

/// The number of each group's latest retirement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retirements(BTreeMap<String, u64>);

impl Retirements {
    /// Whether no group was retired.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The highest number, or 0.
    pub fn latest(&self) -> u64 {
        self.0.values().copied().max().unwrap_or(0)
    }

    /// Whether the group's retirement has a higher number than `known`.
    pub fn is_retired_after(&self, group: &str, known: u64) -> bool {
        self.0.get(group).is_some_and(|number| *number > known)
    }

    /// Retires a group.
    pub fn add(&mut self, group: String) {
        self.0.insert(group, self.latest().saturating_add(1));
        self.bound();
    }

    /// Adds the retirements that another node knows.
    pub fn merge(&mut self, other: &Retirements) {
        for (group, number) in &other.0 {
            let own = self.0.entry(group.clone()).or_default();
            *own = (*own).max(*number);
        }
        self.bound();
    }

    fn bound(&mut self) {
        self.0.retain(|group, _| group.len() <= GROUP_MAX);
        self.keep_latest(RETIREMENTS_MAX);
    }

    /// All nodes keep the same ones, so that none is passed back and forth for ever.
    fn keep_latest(&mut self, count: usize) {
        if self.0.len() <= count {
            return;
        }
        let mut all = Vec::from_iter(std::mem::take(&mut self.0));
        all.sort_by_key(|(_, number)| std::cmp::Reverse(*number));
        self.0 = all.into_iter().take(count).collect();
    }
}

/// What one node knows about the groups of replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Roster {
    /// The groups that an operator has retired.
    #[serde(skip_serializing_if = "Retirements::is_empty")]
    pub retired: Retirements,
    /// Its running replicas, and those with a directory that have ended. The most important ones come first.
    #[serde(serialize_with = "encode_reports", deserialize_with = "decode_reports")]
    pub reports: Vec<Report>,
}

impl Roster {
    /// A roster with as many of these reports as fit.
    pub fn new<'a>(reports: impl Iterator<Item = &'a Report>, retired: Retirements) -> Roster {
        let mut reports = Vec::from_iter(reports);
        reports.sort_by_key(|report| (!report.has_directory(), is_untroubled(report), &report.group, report.pid));
        let count = fitting(reports.iter().copied());
        Roster { retired, reports: reports.into_iter().take(count).cloned().collect() }
    }

    /// Whether it has nothing to say.
    pub fn is_empty(&self) -> bool {
        self.reports.is_empty() && self.retired.is_empty()
    }

    /// Applies the limits.
    pub fn bound(&mut self) {
        self.retired.bound();
        self.reports.truncate(fitting(self.reports.iter()));
    }

    /// Drops the least important entry. Returns false if none is left.
    pub fn shorten(&mut self) -> bool {
        if self.reports.pop().is_some() {
            return true;
        }
        let Some(count) = self.retired.0.len().checked_sub(1) else { return false };
        self.retired.keep_latest(count);
        true
    }

    /// Whether both lead to the same problems.
    pub fn is_like(&self, other: &Roster) -> bool {
        self.retired == other.retired
            && self.reports.len() == other.reports.len()
            && self.reports.iter().zip(&other.reports).all(|(one, two)| one.is_like(two))
    }
}

fn is_untroubled(report: &Report) -> bool {
    report.activity == Activity::Serving && report.behind.is_empty() && !report.is_diverged
}

/// How many of the first reports fit into a summary.
fn fitting<'a>(reports: impl Iterator<Item = &'a Report>) -> usize {
    let mut bytes = 0;
    let mut count = 0;
    for report in reports {
        bytes += report.encode().len();
        if bytes > REPORT_BYTES_MAX {
            break;
        }
        count += 1;
    }
    count
}

fn encode_reports<S: Serializer>(reports: &[Report], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(reports.iter().map(Report::encode))
}

/// Skips invalid reports, so that they do not cost the rest of the summary.
fn decode_reports<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Report>, D::Error> {
    let texts = Vec::<String>::deserialize(deserializer)?;
    Ok(texts.iter().filter_map(|text| Report::decode(text)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn with_many_groups_the_failed_replicas_are_reported_first() {
        let report = |number: u32| Report {
            group: format!("replica:{number}"),
            activity: if number == 999 { Activity::Stopped } else { Activity::Serving },
            directory: "/var/lib/a".to_owned(),
            ..Report::default()
        };
        let reports = Vec::from_iter((0..1000).map(report));
        let roster = Roster::new(reports.iter(), Retirements::default());
        assert_eq!(roster.reports[0], reports[999]);
        let bytes: usize = roster.reports.iter().map(|report| report.encode().len()).sum();
        assert!((REPORT_BYTES_MAX - 100..=REPORT_BYTES_MAX).contains(&bytes), "{bytes}");
    }

    #[test]
    fn two_nodes_agree_on_the_latest_retirements() {
        let mut sides = [Retirements::default(), Retirements::default()];
        for number in 0..101 {
            sides[number % 2].add(number.to_string());
        }
        let [mut one, mut two] = sides.clone();
        one.merge(&sides[1]);
        two.merge(&sides[0]);
        assert_eq!(one, two);
        assert_eq!(one.0.len(), RETIREMENTS_MAX);
        assert!(one.is_retired_after("100", 50) && !one.is_retired_after("100", 51));
    }
}
