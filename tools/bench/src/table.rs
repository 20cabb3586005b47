//! Formats results as text: one line for each result, and Markdown tables of all rows. These are for developers:
//! they show the stored ratio, to which the goals refer. The manual's tables are in `summary` and `reference`.

use std::collections::BTreeMap;

use crate::others::DISTURBED;
use crate::plan::BESIDE;
use crate::plot::distinct;
use crate::report::{Record, Report, Row, Samples};
use crate::section::Section;

/// A summary line says whether the goal is met only if its row has at least this many runs.
const VERDICT_RUNS: usize = 5;

/// The heading of the column for [`Row::limit`].
pub const LIMIT: &str = "network's limit";

/// The display form of a row or reference name. The names identify rows in saved reports, so they cannot change.
pub fn label(name: &str) -> String {
    const TERMS: [(&str, &str); 10] = [
        ("static binary", "imitation of a static binary"),
        ("processor time of all daemons per message of 1400 B", "CPU time of all daemons per 1400 B message"),
        ("processor time of a daemon at rest in a ring", "CPU time of an idle daemon"),
        ("of datagrams lost", "packet loss"),
        ("share of the rate without", "fraction of the lossless rate"),
        ("orderly stop", "clean shutdown"),
        ("changes of membership", "membership changes"),
        ("itself early on", "halfway"),
        ("our cpgbench", "cpgbench"),
        ("our evsbench", "evsbench"),
    ];
    TERMS.iter().fold(name.to_owned(), |name, (stored, shown)| name.replace(stored, shown))
}

/// One line about one row.
pub fn summary(row: &Row) -> String {
    let mut text = format!("{}: {}", label(&row.name), value_with_range(&row.ours, &row.unit));
    if row.reference.median.is_some() {
        text += &format!(", {} {}", label(&row.reference_name), value_with_range(&row.reference, &row.unit));
    }
    if let Some(ratio) = row.ratio {
        text += &format!(", ratio {}", short(ratio));
    }
    if let Some(ratio) = row.ours.ratio_to(&row.baseline) {
        text += &format!("; baseline {}, ratio {}", value_with_range(&row.baseline, &row.unit), short(ratio));
    }
    if row.limit.is_some() {
        text += &format!("; limit {}", limit(row));
    }
    // With fewer runs, the comparison with the goal would be unreliable.
    if !row.goal.is_empty() && row.ours.values.len() >= VERDICT_RUNS {
        text += &format!("; goal {}", row.goal);
        text += match row.met {
            Some(true) => ": met",
            Some(false) => ": NOT met",
            None => "",
        };
    }
    text
}

/// The whole report as text in the table format of Markdown.
pub fn markdown(report: &Report) -> String {
    let mut text = head(report);
    let mut parts = Vec::from_iter(Section::all().map(|part| (part.key(), part.spec().title)));
    // A saved report can have sections that the benchmark no longer measures.
    for row in &report.rows {
        if !parts.iter().any(|(key, _)| *key == row.section) {
            parts.push((&row.section, &row.section));
        }
    }
    for (key, title) in parts {
        let body = section(report, key);
        if !body.is_empty() {
            text += &format!("\n### {title}\n{body}");
        }
    }
    text
}

/// Formats a section: one table for each reference that its rows are compared with, followed by the section's method of
/// measurement.
fn section(report: &Report, key: &str) -> String {
    let rows = || report.rows_of(key).filter(|row| !row.plot_only);
    let mut text = String::new();
    for reference in distinct(rows().map(|row| &row.reference_name)) {
        text += &table(&Vec::from_iter(rows().filter(|row| row.reference_name == *reference)), &label(reference));
    }
    if key == Section::Plain.key() {
        text += &plain_deviation(report);
    }
    if let Some(record) = report.sections.get(key) {
        let mut origin = format!("commit {}", record.commit);
        if is_from_another_run(report, record) {
            origin += &format!(" on {}", host(report.machine_of(record)));
        }
        text += &footer(record, &origin);
    }
    text
}

/// How a section was measured, and its notes. `origin` names the commit, and perhaps the machine.
pub fn footer(record: &Record, origin: &str) -> String {
    let method = record.method.clone().unwrap_or_else(|| runs(record.runs, record.seconds_per_size));
    let incomplete = if record.complete { "" } else { " **Incomplete.**" };
    let mut text = format!("\n{method}; {:.0} s in total, at {origin}.{incomplete}\n", record.seconds);
    text.extend(distinct(record.notes.iter()).iter().map(|note| format!("Note: {note}.\n")));
    text
}

/// Whether the commit or the machine of a section differs from those of the report's first run.
fn is_from_another_run(report: &Report, record: &Record) -> bool {
    record.commit != report.commit || host(report.machine_of(record)) != host(&report.machine)
}

pub fn runs(count: usize, seconds: f64) -> String {
    match count {
        1 => format!("One run of {seconds} s"),
        _ => format!("Median of {count} alternating runs of {seconds} s"),
    }
}

fn table(rows: &[&Row], reference: &str) -> String {
    let compared = !reference.is_empty();
    let baseline = rows.iter().any(|row| !row.baseline.is_empty());
    let goals = rows.iter().any(|row| !row.goal.is_empty());
    let limits = rows.iter().any(|row| row.limit.is_some());
    let shown = [true, true, compared, compared, limits, baseline, baseline, goals, goals];
    let line = |cells: [&str; 9]| {
        let cells = cells.into_iter().zip(shown).filter_map(|(cell, shown)| shown.then_some(cell));
        format!("| {} |\n", Vec::from_iter(cells).join(" | "))
    };
    let header = line(["", "evensong", reference, "ratio", LIMIT, "baseline", "over baseline", "goal", "met"]);
    let mut text = format!("\n{header}{}", line(["---"; 9]));
    for row in rows {
        text += &line([
            &(label(&row.name) + if row.disturbed > 0 { "\\*" } else { "" }),
            &value_with_range(&row.ours, &row.unit),
            &value_with_range(&row.reference, &row.unit),
            &row.ratio.map(short).unwrap_or_default(),
            &limit(row),
            &value_with_range(&row.baseline, &row.unit),
            &row.ours.ratio_to(&row.baseline).map(short).unwrap_or_default(),
            &row.goal,
            row.met.map_or("", |met| if met { "yes" } else { "**no**" }),
        ]);
    }
    text
}

/// Describes how much plainloop's rate differs from cpgbench's, on each daemon.
fn plain_deviation(report: &Report) -> String {
    let mut text = String::new();
    for row in report.rows.iter().filter(|row| row.section == Section::Plain.key()) {
        let same = |other: &&Row| other.section == row.section && other.name == format!("{}{BESIDE}", row.name);
        let Some(bench) = report.rows.iter().find(same) else { continue };
        for (side, plain, bench) in
            [("evensong", &row.ours, &bench.ours), ("corosync", &row.reference, &bench.reference)]
        {
            if let (Some(plain), Some(bench)) = (plain.median, bench.median) {
                text += &format!(
                    "\nAt {} plainloop differs by {:+.1} % from cpgbench on {side}.\n",
                    row.name,
                    100.0 * (plain / bench - 1.0)
                );
            }
        }
    }
    text
}

/// The CPU and the kernel of a machine.
pub fn host(machine: &BTreeMap<String, String>) -> String {
    let fact = |name: &str| machine.get(name).map_or("?", String::as_str);
    format!("{}, {} CPUs, Linux {}", fact("cpu"), fact("processors"), fact("kernel"))
}

/// The machine, the daemons, and notes that belong to no section.
fn head(report: &Report) -> String {
    let mut text = format!("Machine: {}.\n", host(&report.machine));
    if report.sections.is_empty() {
        text += &format!("Commit {}. {}.\n", report.commit, runs(report.runs, report.seconds_per_size));
    } else {
        text += &format!(
            "Measuring took {:.1} minutes.\n",
            report.sections.values().map(|record| record.seconds).sum::<f64>() / 60.0
        );
    }
    if report.quick {
        text += "Indicative only; use --full for stable results.\n";
    }
    for (name, facts) in &report.daemons {
        let version =
            facts.version.trim_start_matches("Provided by ").trim_end_matches(", which follows the version above");
        text += &format!("{name}: {version}, {}.\n", facts.scheduling);
    }
    if report.sections.values().any(|record| is_from_another_run(report, record)) {
        text += "The machine and the versions above are those of the first run. Later sections name their own.\n";
    }
    if !report.compared {
        text += "Not compared with corosync.\n";
    }
    let disturbed = report.rows.iter().filter(|row| row.disturbed > 0).count();
    if disturbed > 0 {
        text += &format!(
            "In {disturbed} of {} rows (marked *) other processes used more than {:.0} % of the CPUs in at least one run.\n",
            report.rows.len(),
            DISTURBED * 100.0
        );
    }
    for note in report.notes.iter().filter(|note| !report.sections.values().any(|record| record.notes.contains(note))) {
        text += &format!("Note: {note}\n");
    }
    text
}

/// The reported result (the median, or the mean if set) with its unit, for a short table.
pub fn value(samples: &Samples, unit: &str) -> String {
    with_unit(samples.value(), unit)
}

/// The network's limit for a row, with its unit.
pub fn limit(row: &Row) -> String {
    with_unit(row.limit, &row.unit)
}

fn with_unit(value: Option<f64>, unit: &str) -> String {
    let (number, unit) = for_reading(unit);
    value.map_or("–".to_owned(), |value| format!("{} {unit}", number(value)))
}

/// How a short table formats the numbers that are stored in this unit, and the unit that it shows.
fn for_reading(unit: &str) -> (fn(f64) -> String, &str) {
    match unit {
        "msg/s" => (scaled, unit),
        "KiB" => (|value| short(value / 1024.0), "MiB"),
        "us" => (short, "µs"),
        "s" => (|value| if value < 0.1 { format!("{value:.3}") } else { short(value) }, unit),
        _ => (short, unit),
    }
}

/// The reported result with its unit, and the range of the runs if they differ.
pub fn value_with_range(samples: &Samples, unit: &str) -> String {
    let Some(median) = samples.value() else { return "–".to_owned() };
    let (number, unit) = for_reading(unit);
    let (low, high) = samples.range();
    let (low, high) = (number(low), number(high));
    let spread = if low == high { String::new() } else { format!(" ({low}–{high})") };
    let unit = if unit.is_empty() { String::new() } else { format!(" {unit}") };
    format!("{}{unit}{spread}", number(median))
}

/// Formats with a metric prefix, such as 4321 as "4.32 k".
fn scaled(value: f64) -> String {
    match value {
        v if v >= 999.5e3 => format!("{} M", short(v / 1e6)),
        v if v >= 999.5 => format!("{} k", short(v / 1e3)),
        v => short(v),
    }
}

/// Formats with about three significant digits.
pub fn short(value: f64) -> String {
    match value.abs() {
        v if v >= 99.95 => format!("{value:.0}"),
        v if v >= 9.995 => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Goal;

    #[test]
    fn numbers_have_three_digits() {
        assert_eq!(scaled(4321.0), "4.32 k");
        assert_eq!(scaled(999_900.0), "1.00 M");
        assert_eq!(scaled(62_100.0), "62.1 k");
        assert_eq!(scaled(230.4), "230");
        assert_eq!(short(0.554), "0.55");
        assert_eq!(with_unit(Some(0.0042), "s"), "0.004 s");
    }

    #[test]
    fn a_row_needs_no_reference_and_its_verdict_needs_enough_runs() {
        let mut row = Row::new("cpg", "64 B", "msg/s", "corosync");
        row.ours.push(8e6);
        row.judge(Goal::RatioAtLeast { must: 10.0, aim: 16.0 });
        let report = Report { rows: vec![row.clone()], ..Report::default() };
        assert!(markdown(&report).contains("| 64 B | 8.00 M msg/s | – |  | ratio >= 10 (aim 16) |  |"));
        row.reference.push(4e5);
        row.judge(Goal::RatioAtLeast { must: 10.0, aim: 16.0 });
        assert!(summary(&row).ends_with("ratio 20.0"));
        (1..VERDICT_RUNS).for_each(|_| row.ours.push(8e6));
        assert!(summary(&row).ends_with("ratio 20.0; goal ratio >= 10 (aim 16): met"));
    }
}
