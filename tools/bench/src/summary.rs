//! The short tables: a selection of the results for the README, the manual and the end of a run.

use crate::plot::distinct;
use crate::report::{Report, Row};
use crate::table::{label, limit, value, value_with_range, LIMIT};
use crate::{advantage, reference};

/// One line of a table: its title, the key of a section, and the name of a row in that section.
type Line = (&'static str, &'static str, &'static str);

const FAILOVER: &[Line] = &[
    ("Time to remove a crashed daemon", "failover", "3 nodes, defaults: daemon killed, new membership"),
    ("Time to remove a silent host", "failover", "3 nodes, defaults: silent host, new membership"),
    ("Time to remove a silent host, 1 s timeout", "failover", "3 nodes, 1 s timeout: silent host, new membership"),
    ("Messages on time while a node loses 30 %", "failover", "3 nodes, defaults: node with 30 % loss, service"),
    ("Messages on time while a node flaps", "failover", "3 nodes, defaults: flapping node, service"),
];

/// The usual deployment, which is three nodes on encrypted knet.
const USUAL: &[Line] = &[
    ("Peak memory of a sending daemon", "knet", "aes256/sha256, peak RSS of the sender"),
    ("Round trip of an agreed message", "knet", "aes256/sha256, round trip p50"),
    ("Throughput, 64 B", "setups", "three nodes, encrypted knet with GRO, 64 B"),
    ("Throughput, 1400 B", "setups", "three nodes, encrypted knet with GRO, 1400 B"),
    ("Throughput, 40 kB", "setups", "three nodes, encrypted knet with GRO, 40000 B"),
];

/// Three nodes on links of 1 Gbit/s. The delay is that of one direction.
const EVERYDAY: &[Line] = &[
    ("All three nodes flood, 0.1 ms delay", "everyday", "3 nodes, 0.1 ms: all nodes flood, ports of 4 MB"),
    ("A writer that awaits each message, 0.25 ms delay", "everyday", "3 nodes, 0.25 ms: serial writer"),
    ("1 MB reaches all nodes, 0.25 ms delay", "everyday", "3 nodes, 0.25 ms: 1 MB after a pause"),
    ("A request and its answer, 1 ms delay", "everyday", "3 nodes, 1 ms: request and answer after idling"),
    (
        "Latency while each node sends 20 msg/s at random, 0.5 ms delay",
        "everyday",
        "3 nodes, 0.5 ms: every node sends 20 msg/s at random",
    ),
    ("Round trip of a safe message, 1 ms delay", "everyday", "3 nodes, 1 ms: safe message"),
];

/// The README repeats these results of the manual.
const README: &[Line] = &[
    FAILOVER[0],
    FAILOVER[1],
    ("A flood of 1400 B messages, no delay", "setups", "three nodes, encrypted knet with GRO, 1400 B"),
    EVERYDAY[0],
    EVERYDAY[1],
    EVERYDAY[2],
    EVERYDAY[3],
];

/// Only the table that ends a run has these lines.
const SCREEN_ONLY: &[Line] = &[
    (
        "Share of a 1 Gbit/s link, 1400 B",
        "setups",
        "three nodes, encrypted knet at 1 Gbit/s, 1400 B: share of the link",
    ),
    (
        "Share of a 1 Gbit/s link, 40 kB",
        "setups",
        "three nodes, encrypted knet at 1 Gbit/s, 40000 B: share of the link",
    ),
    ("Worst case: no offload or GRO, 1400 B", "setups", "three nodes, encrypted knet without offload, 1400 B"),
    ("Best case: links that pass GSO batches, 1400 B", "setups", "three nodes, encrypted knet with offload, 1400 B"),
    ("Best case: one node, sender alone, 1400 B", "setups", "one node, sender alone, 1400 B"),
    ("Imitated evsbench, four nodes, 1 B", "evs", "four nodes, udpu, 1 B"),
    ("Imitated static evsbench, four nodes, 1 B", "evs", "four nodes, udpu, static binary, 1 B"),
    ("Zero-copy buffers, 1400 B", "zc", "1400 B"),
    ("Copy routine, 40 kB", "copy", "evsbench, evensong, 40000 B"),
    ("Chat, 10 rooms", "chat", "10 rooms, 300 messages, boost 0"),
    ("Chat, 10 rooms", "chat", "10 rooms, 300 messages, boost 0, beside TCP"),
];

/// The name of each table in the documentation, and its groups of lines.
const TABLES: [(&str, &[&[Line]]); 3] =
    [("readme", &[README]), ("headline", &[FAILOVER, USUAL]), ("everyday", &[EVERYDAY])];

fn rows<'a>(report: &'a Report, groups: &'a [&[Line]]) -> impl Iterator<Item = (&'static str, Option<&'a Row>)> {
    let lines = groups.iter().copied().flatten();
    lines.map(|(title, section, name)| (*title, report.rows_of(section).find(|row| row.name == *name)))
}

/// Whether a table of the documentation has this row.
pub fn is_documented(row: &Row) -> bool {
    let mut lines = TABLES.iter().flat_map(|(_, groups)| groups.iter().copied().flatten());
    lines.any(|(_, section, name)| row.section == *section && row.name == *name)
}

/// A table of the documentation, if one has this name. It shows the network's limit if all its rows have one.
pub fn markdown(name: &str, report: &Report) -> Option<String> {
    let (_, groups) = TABLES.iter().find(|(known, _)| *known == name)?;
    let rows = Vec::from_iter(rows(report, groups).filter_map(|(title, row)| Some((title, row?))));
    let has_limits = !rows.is_empty() && rows.iter().all(|(_, row)| row.limit.is_some());
    let last = |cell: &str| if has_limits { format!(" {cell} |") } else { String::new() };
    // The README only repeats some results, whose ranges, commits and machines are in the manual.
    let is_readme = name == "readme";
    let value = if is_readme { value } else { value_with_range };
    let rule = "---|".repeat(4 + usize::from(has_limits));
    let mut text = format!("| | evensong | corosync | {} |{}\n|{rule}\n", advantage::HEADING, last(LIMIT));
    for (title, row) in &rows {
        let mark = if is_readme { "" } else { reference::mark(row) };
        let cells = [value(&row.ours, &row.unit), value(&row.reference, &row.unit), advantage::cell(row)];
        text += &format!("| {title}{mark} | {} |{}\n", cells.join(" | "), last(&limit(row)));
    }
    if !is_readme {
        let sections = distinct(rows.iter().map(|(_, row)| &row.section));
        text += &origins(report, &sections);
    }
    Some(text)
}

/// Names the commit and the machine of these sections: once if they agree, and otherwise for each section.
fn origins(report: &Report, sections: &[impl AsRef<str>]) -> String {
    let mut origins = Vec::new();
    for key in sections {
        if let Some(record) = report.sections.get(key.as_ref()) {
            origins.push((key.as_ref(), reference::origin(report, record)));
        }
    }
    let Some((_, first)) = origins.first() else { return String::new() };
    if origins.iter().all(|(_, origin)| origin == first) {
        return format!("\nMeasured at {first}.\n");
    }
    let mut text = "\n".to_owned();
    for (key, origin) in &origins {
        text += &format!("The rows of the section `{key}` were measured at {origin}.\n");
    }
    text
}

/// The table that ends a run. A reference other than corosync is named.
pub fn screen(report: &Report) -> String {
    let line = |title: &str, ours: &str, advantage: &str, reference: &str| {
        format!("{title:<46} {ours:>12} {advantage:>9}  {reference}\n")
    };
    let mut text = line("three encrypted nodes, unless stated", "evensong", advantage::HEADING, "corosync");
    for (title, row) in rows(report, &[FAILOVER, USUAL, SCREEN_ONLY]) {
        let Some(row) = row else { continue };
        let mut reference = value(&row.reference, &row.unit);
        if row.reference_name != "corosync" && !row.reference.is_empty() {
            reference = format!("{}: {reference}", label(&row.reference_name));
        }
        text += &line(title, &value(&row.ours, &row.unit), &advantage::cell(row), &reference);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::{load, JSON, PUBLISHED};

    #[test]
    fn only_a_table_whose_rows_all_have_a_limit_shows_it() {
        let row = |(_, section, name): Line, limit| Row { limit, ..Row::new(section, name, "ms", "corosync") };
        let report = Report { rows: vec![row(EVERYDAY[0], Some(2.0)), row(USUAL[0], None)], ..Report::default() };
        let shows_limit = |name| markdown(name, &report).is_some_and(|table| table.ends_with("| 2.00 ms |\n"));
        assert_eq!(["everyday", "headline"].map(shows_limit), [true, false]);
    }

    #[test]
    fn a_table_from_two_runs_names_both() {
        let mut report = Report::default();
        for ((_, section, name), commit) in [(FAILOVER[0], "old"), (USUAL[0], "new")] {
            let record = crate::report::Record { commit: commit.to_owned(), ..Default::default() };
            let rows = vec![Row::new(section, name, "ms", "corosync")];
            report.merge(section, record, Report { rows, ..Report::default() });
        }
        let text = markdown("headline", &report).expect("a known table");
        assert!(text.contains("`failover` were measured at commit old"), "{text}");
        assert!(text.contains("`knet` were measured at commit new"), "{text}");
    }

    #[test]
    fn the_readme_repeats_only_results_of_the_manual() {
        assert!(README.iter().all(|(_, section, name)| {
            let mut manual = TABLES[1..].iter().flat_map(|(_, groups)| groups.iter().copied().flatten());
            manual.any(|line| (line.1, line.2) == (*section, *name))
        }));
    }

    #[test]
    fn every_chosen_row_is_published_and_the_summary_fits_a_screen() {
        let report = load(&evensong_lab::stage::root().join(PUBLISHED).join(JSON)).expect("a published report");
        for (title, row) in TABLES.iter().flat_map(|(_, groups)| rows(&report, groups)) {
            assert!(row.is_some_and(|row| row.ours.values.len() >= 5), "{title}: fewer than five runs published");
        }
        let text = screen(&report);
        assert!(text.lines().count() <= 22 && text.lines().all(|line| line.chars().count() <= 100), "{text}");
    }
}
