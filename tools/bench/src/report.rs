//! The benchmark report and its JSON form.
//!
//! Each row has the samples of evensong (the field `ours`) and of a *reference*, which is usually corosync, with their
//! medians, their ratio and a goal.

use crate::plan::Goal;
use crate::target::Build;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// All results of a benchmark session.
#[derive(Serialize, Deserialize, Default)]
pub struct Report {
    /// The format version. It changes when a field changes its meaning.
    pub format: u32,
    /// Seconds since 1970.
    pub time: u64,
    pub commit: String,
    pub machine: BTreeMap<String, String>,
    pub runs: usize,
    pub seconds_per_size: f64,
    pub quick: bool,
    /// Whether corosync was measured too.
    pub compared: bool,
    /// Remarks, such as failed runs or the reason why corosync was not measured.
    pub notes: Vec<String>,
    pub daemons: BTreeMap<String, Facts>,
    /// How each section was measured, by key. The report's own `runs` and `seconds_per_size` are those of `cpg`.
    #[serde(default)]
    pub sections: BTreeMap<String, Record>,
    pub rows: Vec<Row>,
    /// Whether the measurement failed, for example because a row has no result for evensong. Like the next two fields,
    /// it is set only in the report of a single section.
    #[serde(skip)]
    pub failed: bool,
    /// Whether cases were skipped because this host cannot run them.
    #[serde(skip)]
    pub skipped: bool,
    /// A description of how the section was measured, if its results are not simply medians of equally long runs.
    #[serde(skip)]
    pub method: Option<String>,
}

/// When and how one section was measured.
#[derive(Serialize, Deserialize, Default)]
pub struct Record {
    pub commit: String,
    /// Seconds since 1970.
    pub time: u64,
    pub runs: usize,
    pub seconds_per_size: f64,
    pub method: Option<String>,
    /// The duration of the whole section.
    pub seconds: f64,
    /// Whether the section neither failed nor skipped a case.
    pub complete: bool,
    pub notes: Vec<String>,
    /// The machine on which the section ran. Empty in older reports, where [`Report::machine`] applies.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub machine: BTreeMap<String, String>,
    /// The daemons of the run that measured the section. It is set together with `machine`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub daemons: BTreeMap<String, Facts>,
}

/// The version, scheduling class and client library of a daemon.
#[derive(Serialize, Deserialize, Default, Clone)]
pub struct Facts {
    pub version: String,
    pub scheduling: String,
    pub library: String,
}

/// One line of the table.
#[derive(Serialize, Deserialize, Clone)]
pub struct Row {
    pub section: String,
    pub name: String,
    pub unit: String,
    pub ours: Samples,
    pub reference: Samples,
    /// The name of the reference: `corosync`, or another program or setting on evensong. Empty if there is none.
    pub reference_name: String,
    /// Evensong's result divided by the reference's.
    pub ratio: Option<f64>,
    pub goal: String,
    /// Whether the goal is met; `None` if there is no goal or a result is missing.
    pub met: Option<bool>,
    /// The number of runs in which other processes used much of the CPUs.
    #[serde(default)]
    pub disturbed: usize,
    /// The samples of the `--baseline` build.
    #[serde(default, skip_serializing_if = "Samples::is_empty")]
    pub baseline: Samples,
    /// The best result that the network allows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<f64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plot: Option<Position>,
    /// Whether the row appears only in the plot, and not in tables.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plot_only: bool,
    /// Whether the reference is allowed to fail this test, so that a missing ratio is not an error.
    #[serde(skip)]
    pub reference_optional: bool,
}

/// Where a row appears in its section's plot.
#[derive(Serialize, Deserialize, Clone)]
pub struct Position {
    pub panel: String,
    /// The legend of evensong's line.
    pub line: String,
    pub x: usize,
}

/// One of a row's sets of samples.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Column {
    Ours,
    Reference,
    Baseline,
}

impl From<Build> for Column {
    fn from(build: Build) -> Column {
        match build {
            Build::Evensong => Column::Ours,
            Build::Corosync => Column::Reference,
            Build::Baseline => Column::Baseline,
        }
    }
}

/// Results of the alternating runs, in their order.
#[derive(Serialize, Deserialize, Clone, Default)]
pub struct Samples {
    pub values: Vec<f64>,
    pub median: Option<f64>,
    /// Set if the experiment reports the mean, which then replaces the median in tables and ratios.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mean: Option<f64>,
}

impl Samples {
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The reported result.
    pub fn value(&self) -> Option<f64> {
        self.mean.or(self.median)
    }

    /// The lowest and the highest result.
    pub fn range(&self) -> (f64, f64) {
        self.values.iter().fold((f64::INFINITY, 0.0), |(low, high), value| (value.min(low), value.max(high)))
    }

    /// Makes the mean of the values so far the reported result, instead of their median.
    pub fn use_mean(&mut self) {
        self.mean = self.median.map(|_| self.values.iter().sum::<f64>() / self.values.len() as f64);
    }

    pub fn ratio_to(&self, other: &Samples) -> Option<f64> {
        Some(self.value()? / other.value().filter(|value| *value > 0.0)?)
    }

    /// Adds one result.
    pub fn push(&mut self, value: f64) {
        self.values.push(value);
        let mut sorted = self.values.clone();
        sorted.sort_by(f64::total_cmp);
        let middle = sorted.len() / 2;
        self.median =
            Some(if sorted.len() % 2 == 1 { sorted[middle] } else { (sorted[middle - 1] + sorted[middle]) / 2.0 });
    }
}

impl Row {
    /// An empty row.
    pub fn new(section: &str, name: &str, unit: &str, reference_name: &str) -> Row {
        Row {
            section: section.to_owned(),
            name: name.to_owned(),
            unit: unit.to_owned(),
            ours: Samples::default(),
            reference: Samples::default(),
            reference_name: reference_name.to_owned(),
            ratio: None,
            goal: String::new(),
            met: None,
            disturbed: 0,
            baseline: Samples::default(),
            limit: None,
            plot: None,
            plot_only: false,
            reference_optional: false,
        }
    }

    /// Puts the row into the plot.
    pub fn plotted(self, panel: &str, line: &str, x: usize) -> Row {
        Row { plot: Some(Position { panel: panel.to_owned(), line: line.to_owned(), x }), ..self }
    }

    pub fn column(&mut self, column: Column) -> &mut Samples {
        match column {
            Column::Ours => &mut self.ours,
            Column::Reference => &mut self.reference,
            Column::Baseline => &mut self.baseline,
        }
    }

    pub fn column_name(&self, column: Column) -> &str {
        match column {
            Column::Ours => Build::Evensong.name(),
            Column::Reference => &self.reference_name,
            Column::Baseline => Build::Baseline.name(),
        }
    }

    /// Computes the ratio and checks the goal, once all samples are in.
    pub fn judge(&mut self, goal: Goal) {
        self.ratio = self.ours.ratio_to(&self.reference);
        (self.goal, self.met) = match goal {
            Goal::None => (String::new(), None),
            Goal::RatioAtLeast { must, aim } => (format!("ratio >= {must} (aim {aim})"), self.ratio.map(|r| r >= must)),
            Goal::RatioAtMost { must, aim } => (format!("ratio <= {must} (aim {aim})"), self.ratio.map(|r| r <= must)),
            Goal::OverBaseline { must, aim } => {
                (format!("over baseline >= {must} (aim {aim})"), self.ours.ratio_to(&self.baseline).map(|r| r >= must))
            }
            Goal::ValueAtLeast(must) => (format!(">= {must}"), self.ours.median.map(|v| v >= must)),
            Goal::ValueAtMost(must) => (format!("<= {must}"), self.ours.median.map(|v| v <= must)),
            Goal::CountAtMost { must, aim } => (format!("<= {must} (aim {aim})"), self.ours.median.map(|v| v <= must)),
            Goal::Never => {
                ("0 in every run".to_owned(), self.ours.median.map(|_| self.ours.values.iter().all(|v| *v == 0.0)))
            }
        };
    }
}

impl Report {
    /// Adds a row, or appends its samples to the existing row of the same name.
    pub fn take(&mut self, row: Row, goal: Goal) {
        let same = |other: &&mut Row| other.section == row.section && other.name == row.name;
        let Some(known) = self.rows.iter_mut().find(same) else { return self.rows.push(row) };
        row.ours.values.iter().for_each(|value| known.ours.push(*value));
        row.reference.values.iter().for_each(|value| known.reference.push(*value));
        known.disturbed += row.disturbed;
        known.judge(goal);
    }

    /// Removes the goals and the baseline build, which concern only evensong's developers.
    pub fn for_readers(mut self) -> Report {
        self.daemons.remove(Build::Baseline.name());
        for row in &mut self.rows {
            (row.goal, row.met, row.baseline) = Default::default();
        }
        self
    }

    /// The machine of a section. A section that was measured again can differ from the report's first run.
    pub fn machine_of<'a>(&'a self, record: &'a Record) -> &'a BTreeMap<String, String> {
        if record.machine.is_empty() {
            return &self.machine;
        }
        &record.machine
    }

    pub fn rows_of<'a>(&'a self, section: &'a str) -> impl Iterator<Item = &'a Row> {
        self.rows.iter().filter(move |row| row.section == section)
    }

    /// Records that this host cannot run something.
    pub fn skip(&mut self, what: &str, why: &str) {
        self.notes.push(format!("{what} skipped: {why}"));
        self.skipped = true;
    }

    /// Adds or replaces one section. An incomplete measurement never replaces a complete one.
    pub fn merge(&mut self, key: &str, record: Record, part: Report) {
        if let Some(old) = self.sections.get(key) {
            if old.complete && !record.complete {
                return;
            }
            self.notes.retain(|note| !old.notes.contains(note));
        }
        self.rows.retain(|row| row.section != key);
        self.rows.extend(part.rows);
        self.notes.extend(part.notes);
        self.compared |= part.compared;
        for (name, facts) in part.daemons {
            self.daemons.entry(name).or_insert(facts);
        }
        self.sections.insert(key.to_owned(), record);
    }

    /// Lists the results that this report lacks for a complete comparison.
    pub fn missing(&self) -> Vec<String> {
        let mut missing = Vec::new();
        if self.skipped {
            missing.push("the skipped cases".to_owned());
        }
        if !self.compared {
            missing.push("the comparison with corosync".to_owned());
        }
        if self.rows.is_empty() {
            missing.push("every row".to_owned());
        }
        for row in &self.rows {
            if row.ours.median.is_none() {
                missing.push(format!("{} {}: the result for evensong", row.section, row.name));
            }
            // A reference result of zero, such as no wake-ups, is valid but gives no ratio.
            let expected = !row.reference_name.is_empty() && !row.reference_optional;
            if expected && row.ratio.is_none() && row.reference.median != Some(0.0) {
                missing.push(format!("{} {}: the ratio to {}", row.section, row.name, row.reference_name));
            }
        }
        missing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(ours: &[f64], reference: &[f64], goal: Goal) -> Row {
        let mut row = Row::new("cpg", "64 B", "msg/s", "corosync");
        ours.iter().for_each(|v| row.ours.push(*v));
        reference.iter().for_each(|v| row.reference.push(*v));
        row.judge(goal);
        row
    }

    #[test]
    fn one_nonzero_run_fails_a_goal_of_zero_even_if_the_median_is_zero() {
        let met = |values| row(values, &[], Goal::Never).met;
        assert_eq!([met(&[0.0, 1.0, 0.0]), met(&[0.0]), met(&[])], [Some(false), Some(true), None]);
    }

    #[test]
    fn rows_of_one_name_become_one() {
        let mut report = Report::default();
        for value in [30.0, 10.0, 20.0] {
            report.take(row(&[value], &[value / 2.0], Goal::None), Goal::None);
        }
        assert_eq!(report.rows.len(), 1);
        assert_eq!((report.rows[0].ours.median, report.rows[0].ratio), (Some(20.0), Some(2.0)));
    }

    #[test]
    fn a_remeasured_section_replaces_the_old_one_unless_it_failed() {
        let mut report = Report::default();
        for (value, complete, kept) in [(1.0, false, 1.0), (2.0, true, 2.0), (3.0, false, 2.0), (4.0, true, 4.0)] {
            let notes = vec![value.to_string()];
            let record = Record { complete, notes: notes.clone(), ..Record::default() };
            report.merge(
                "cpg",
                record,
                Report { rows: vec![row(&[value], &[], Goal::None)], notes, ..Report::default() },
            );
            assert_eq!((report.rows.len(), report.rows[0].ours.median), (1, Some(kept)));
            assert_eq!(report.notes, [kept.to_string()]);
        }
    }

    #[test]
    fn the_mean_replaces_the_median_in_the_ratio() {
        let mut row = row(&[1.0, 2.0, 9.0], &[2.0], Goal::None);
        row.ours.use_mean();
        row.judge(Goal::None);
        assert_eq!((row.ours.median, row.ratio), (Some(2.0), Some(2.0)));
    }

    #[test]
    fn medians_and_ratios() {
        let row = row(&[30.0, 10.0, 20.0], &[2.0, 4.0], Goal::RatioAtLeast { must: 6.0, aim: 9.0 });
        assert_eq!(row.ours.median, Some(20.0));
        assert_eq!(row.reference.median, Some(3.0));
        assert_eq!(row.met, Some(true));
    }

    #[test]
    fn an_absent_comparison_or_ratio_is_missing_and_a_low_ratio_is_not() {
        let goal = Goal::RatioAtLeast { must: 6.0, aim: 9.0 };
        let mut report = Report { compared: true, rows: vec![row(&[1.0], &[5.0], goal)], ..Report::default() };
        assert!(report.missing().is_empty());
        report.skipped = true;
        assert_eq!(report.missing().len(), 1);
        report.skipped = false;
        report.rows.push(row(&[1.0], &[], goal));
        assert_eq!(report.missing().len(), 1);
        report.compared = false;
        assert_eq!(report.missing().len(), 2);
        assert!(!Report { compared: true, ..Report::default() }.missing().is_empty());
    }
}
