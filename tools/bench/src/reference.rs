//! The tables of the reference page: the rows of [`selection`] that the short tables of [`summary`] leave out.

use crate::plot::distinct;
use crate::report::{Record, Report, Row};
use crate::section::{Level, Section};
use crate::table::{self, label, value_with_range, LIMIT};
use crate::{advantage, selection, summary};

/// The rows with these references reuse evensong's runs from a row that compares with corosync. Their tables have no
/// column for evensong, so that each result stands once.
const SECOND_REFERENCES: [&str; 4] = ["the same build", "bare UDP", "plain knet", "TCP relay"];

/// A section's key, some words in the names of its rows, and the words that the page shows instead.
const WORDS: &[(&str, &str, &str)] = &[
    ("setups", "noise: ", ""),
    ("setups", "limit: ", ""),
    ("setups", "cost: ", ""),
    ("setups", "share in the worst run", "share of the link in the worst run"),
    ("everyday", "floods afterwards", "floods after all nodes have flooded"),
    ("chat", ", beside TCP", ""),
    ("copy", "evsbench, evensong", "evsbench, evensong's own routine"),
    ("lat", "poll ", "waiting in poll(), "),
    ("lat", "spin ", "spinning, "),
    ("resources", "after many / after few", "after many messages, divided by RSS after few"),
    ("network", "own node / another node", "with the flood on its own node, divided by that with the flood on another"),
    ("crate", "one node,", "flood on one node,"),
    ("crate", "three nodes,", "flood on three nodes,"),
    ("replica", ", beside ", ", compared with "),
    ("replica", "64 outstanding", "64 outstanding updates"),
    ("failover", "defaults: idle, ", "defaults: idle ring, "),
];

/// The name of a row, with the context that a reader needs to understand it alone.
fn title(row: &Row) -> String {
    let mut name = label(&row.name);
    for (section, stored, shown) in WORDS {
        if row.section == *section {
            name = name.replace(stored, shown);
        }
    }
    let context = match row.section.as_str() {
        "evs" if !row.name.contains("static binary") => "imitation of evsbench, ",
        "zc" if row.reference_name == "corosync" => "zero-copy flood, one node, ",
        "zc" => "zero-copy flood, ",
        "lat" => "round trip on one node, ",
        "libqb" => "flood with corosync's libcpg, ",
        "shaped" => "100 Mbit/s, ",
        _ => "",
    };
    format!("{context}{name}{}", mark(row))
}

/// The mark of a row whose runs shared the CPUs with other processes.
pub fn mark(row: &Row) -> &'static str {
    if row.disturbed > 0 {
        return "\\*";
    }
    ""
}

fn is_shown(row: &Row) -> bool {
    !row.plot_only && selection::includes(row) && !summary::is_documented(row)
}

/// The commit and the machine of a section.
pub fn origin(report: &Report, record: &Record) -> String {
    format!("commit {} on {}", record.commit, table::host(report.machine_of(record)))
}

/// One table for each reference of a section, followed by the section's method, commit and machine.
pub fn section(report: &Report, section: Section) -> String {
    let Some(record) = report.sections.get(section.key()) else {
        return "Not measured in this result set.".to_owned();
    };
    let rows = Vec::from_iter(report.rows_of(section.key()).filter(|row| is_shown(row)));
    let mut text = String::new();
    for reference in distinct(rows.iter().map(|row| &row.reference_name)) {
        let compared = Vec::from_iter(rows.iter().copied().filter(|row| row.reference_name == *reference));
        text += &markdown(&compared, reference);
    }
    text + &table::footer(record, &origin(report, record))
}

/// The sections that are published only on request, and so have no place of their own on the page.
pub fn other_sections(report: &Report) -> String {
    let mut text = String::new();
    for other in Section::all() {
        if !other.runs_at(Level::Publish) && report.sections.contains_key(other.key()) {
            text += &format!("\n## {}\n{}", other.spec().title, section(report, other));
        }
    }
    text
}

fn markdown(rows: &[&Row], reference: &str) -> String {
    let has_evensong = !SECOND_REFERENCES.contains(&reference);
    let has_reference = !reference.is_empty();
    let has_limits = rows.iter().any(|row| row.limit.is_some());
    let shown = [true, has_evensong, has_reference, has_reference, has_limits];
    let line = |cells: [&str; 5]| {
        let mut text = "|".to_owned();
        for (cell, is_shown) in cells.into_iter().zip(shown) {
            if is_shown {
                text += &format!(" {cell} |");
            }
        }
        text + "\n"
    };
    let mut text = "\n".to_owned();
    text += &line(["", "evensong", &label(reference), advantage::HEADING, LIMIT]);
    text += &line(["---"; 5]);
    for row in rows {
        text += &line([
            &title(row),
            &value_with_range(&row.ours, &row.unit),
            &value_with_range(&row.reference, &row.unit),
            &advantage::cell(row),
            &table::limit(row),
        ]);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn kernel(release: &str) -> BTreeMap<String, String> {
        BTreeMap::from([("kernel".to_owned(), release.to_owned())])
    }

    fn add(report: &mut Report, section: Section, name: &str, record: Record) {
        let mut row = Row::new(section.key(), name, "ms", "corosync");
        row.ours.push(2.0);
        row.reference.push(8.0);
        report.merge(section.key(), record, Report { rows: vec![row], ..Report::default() });
    }

    #[test]
    fn a_section_that_was_measured_again_shows_its_new_rows_and_its_own_commit_and_machine() {
        let mut report = Report { commit: "old".to_owned(), machine: kernel("6.1"), ..Report::default() };
        add(&mut report, Section::Lat, "poll p50", Record { commit: "old".to_owned(), ..Record::default() });
        let record = Record { commit: "new".to_owned(), machine: kernel("7.3"), ..Record::default() };
        add(&mut report, Section::Everyday, "16 nodes, 1 ms: safe message", record);

        let everyday = section(&report, Section::Everyday);
        assert!(everyday.contains("| 16 nodes, 1 ms: safe message | 2.00 ms | 8.00 ms | 4.00 |"), "{everyday}");
        assert!(everyday.contains("commit new on ?, ? CPUs, Linux 7.3."), "{everyday}");
        let lat = section(&report, Section::Lat);
        assert!(lat.contains("commit old on ?, ? CPUs, Linux 6.1."), "{lat}");
    }

    #[test]
    fn a_section_without_a_place_on_the_page_is_appended() {
        let mut report = Report::default();
        add(&mut report, Section::Lat, "poll p50", Record::default());
        assert_eq!(other_sections(&report), "");
        add(&mut report, Section::Cpg, "64 B", Record::default());
        assert!(other_sections(&report).contains("| 64 B |"));
    }
}
