//! Reduces the rows of all calls to a few for each set of libraries and each load: the mean, the number of calls that
//! miss their goal, and the worst calls.

use super::timings::{Call, Libraries, Load};
use super::SPEC;
use crate::plan::Goal;
use crate::report::{Row, Samples};

/// The number of worst calls that are shown.
const WORST: usize = 3;

/// The rows that stand for `calls`. They leave out the calls without a goal.
pub fn rows(calls: &[Call]) -> Vec<Row> {
    let mut rows = Vec::new();
    for libraries in Libraries::ALL {
        for load in Load::ALL {
            let is_in_group = |call: &&Call| call.libraries == libraries && call.setting.load == load;
            let group = Vec::from_iter(calls.iter().filter(is_in_group).filter(|call| !call.row.goal.is_empty()));
            if group.is_empty() {
                continue;
            }
            let title = format!("{libraries}, {load}");
            rows.push(mean(&title, &group, libraries.goal()));
            rows.extend(misses(&title, &group));
            rows.extend(worst(&title, group));
        }
    }
    rows
}

/// The times range from microseconds to milliseconds. In a geometric mean, each call has the same weight nevertheless.
fn mean(title: &str, calls: &[&Call], goal: Goal) -> Row {
    let name = format!("{title}: geometric mean of {} cases", calls.len());
    let mut row = Row {
        ours: mean_of_each_run(calls, |row| &row.ours),
        reference: mean_of_each_run(calls, |row| &row.reference),
        baseline: mean_of_each_run(calls, |row| &row.baseline),
        ..Row::new(SPEC.key, &name, "us", "corosync")
    };
    row.judge(goal);
    row
}

fn mean_of_each_run(calls: &[&Call], column: fn(&Row) -> &Samples) -> Samples {
    let runs = calls.iter().map(|call| column(&call.row).values.len()).min().unwrap_or(0);
    let mut means = Samples::default();
    for run in 0..runs {
        let sum: f64 = calls.iter().map(|call| column(&call.row).values[run].ln()).sum();
        means.push((sum / calls.len() as f64).exp());
    }
    means
}

/// The number of calls that miss their goal. Returns `None` without a comparison.
fn misses(title: &str, calls: &[&Call]) -> Option<Row> {
    let mut count = 0.0;
    for call in calls {
        if !call.row.met? {
            count += 1.0;
        }
    }
    let mut row = Row::new(SPEC.key, &format!("{title}: cases that miss the goal"), "cases", "");
    row.ours.push(count);
    row.judge(Goal::ValueAtMost(0.0));
    Some(row)
}

/// The calls with the highest ratio to corosync. Each appears once, in its worst setting.
fn worst(title: &str, mut calls: Vec<&Call>) -> Vec<Row> {
    calls.retain(|call| call.row.ratio.is_some());
    let ratio = |call: &Call| call.row.ratio.unwrap_or_default();
    calls.sort_by(|one, other| ratio(other).total_cmp(&ratio(one)));
    let mut names = Vec::new();
    let mut rows = Vec::new();
    for Call { name, setting, row, .. } in calls {
        if rows.len() < WORST && !names.contains(&name) {
            names.push(name);
            let name = format!("{title}: {name}, {} nodes, {} groups", setting.nodes, setting.groups);
            rows.push(Row { name, ..row.clone() });
        }
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::super::timings::{Setting, Timings};
    use super::*;
    use crate::target::Build;

    #[test]
    fn the_digest_has_the_mean_the_misses_and_each_of_the_worst_calls_once() {
        let mut timings = Timings::default();
        for (nodes, name, ours, corosync) in [
            (3, "slow", 20.0, 10.0),
            (16, "slow", 40.0, 10.0),
            (3, "equal", 10.0, 10.0),
            (3, "fast", 5.0, 10.0),
            (3, "fastest", 2.5, 10.0),
            (3, "negligible", 0.9, 0.1),
        ] {
            let setting = Setting { nodes, groups: 3, keys: 0, load: Load::Busy };
            timings.add(setting, Build::Evensong, Libraries::Evensong, &[(name.to_owned(), ours)]);
            timings.add(setting, Build::Corosync, Libraries::Corosync, &[(name.to_owned(), corosync)]);
        }
        let lines = Vec::from_iter(rows(&timings.into_calls()).iter().map(crate::table::summary));
        let expected = [
            "geometric mean of 5 cases: 10.0 µs, corosync 10.0 µs, ratio 1.00",
            "cases that miss the goal: 2.00 cases",
            "slow, 16 nodes, 3 groups: 40.0 µs, corosync 10.0 µs, ratio 4.00",
            "equal, 3 nodes, 3 groups: 10.0 µs, corosync 10.0 µs, ratio 1.00",
            "fast, 3 nodes, 3 groups: 5.00 µs, corosync 10.0 µs, ratio 0.50",
        ];
        assert_eq!(lines, expected.map(|line| format!("evensong's libraries, busy host: {line}")));
    }
}
