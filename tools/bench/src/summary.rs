//! The short tables: a selection of the results for the README, the manual and the end of a run.

use crate::report::{Report, Row, Samples};
use crate::table::{label, limit, short, value, value_with_range, LIMIT};

/// One line of a table: its title, the key of a section, and the name of a row in that section.
type Line = (&'static str, &'static str, &'static str);

const FAILOVER: &[Line] = &[
    ("A crashed daemon is out after", "failover", "3 nodes, defaults: daemon killed, new membership"),
    ("A silent host is out after", "failover", "3 nodes, defaults: silent host, new membership"),
    ("The same with `failure_timeout_ms: 1000`", "failover", "3 nodes, 1 s timeout: silent host, new membership"),
    ("Messages on time beside a node with 30 % loss", "failover", "3 nodes, defaults: node with 30 % loss, service"),
    ("Messages on time beside a flapping node", "failover", "3 nodes, defaults: flapping node, service"),
];

/// The documentation also shows a stall budget, and a larger ring, in which the default timeouts are longer.
const MORE_FAILOVER: &[Line] = &[
    ("The same with a stall budget", "failover", "3 nodes, stall budget: flapping node, service"),
    ("16 nodes: a crashed daemon is out after", "failover", "16 nodes, defaults: daemon killed, new membership"),
    ("16 nodes: a silent host is out after", "failover", "16 nodes, defaults: silent host, new membership"),
    ("16 nodes: messages on time beside 30 % loss", "failover", "16 nodes, defaults: node with 30 % loss, service"),
    ("16 nodes: the same beside a flapping node", "failover", "16 nodes, defaults: flapping node, service"),
    ("16 nodes: the same with a stall budget", "failover", "16 nodes, stall budget: flapping node, service"),
];

/// The usual deployment, which is three nodes on encrypted knet.
const USUAL: &[Line] = &[
    ("Peak memory of a sending daemon", "knet", "aes256/sha256, peak RSS of the sender"),
    ("Round trip of a message", "knet", "aes256/sha256, round trip p50"),
    ("Throughput, 64 B", "setups", "three nodes, encrypted knet with GRO, 64 B"),
    ("Throughput, 1400 B", "setups", "three nodes, encrypted knet with GRO, 1400 B"),
    ("Throughput, 40 kB", "setups", "three nodes, encrypted knet with GRO, 40000 B"),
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
];

/// The README's figures, all for the usual deployment. The rows with a one-way delay have links of 1 Gbit/s.
const README: &[Line] = &[
    FAILOVER[0],
    FAILOVER[1],
    ("A flood of 1400 B messages, no delay", "setups", "three nodes, encrypted knet with GRO, 1400 B"),
    ("All three nodes flood, 0.1 ms delay", "everyday", "3 nodes, 0.1 ms: all nodes flood, ports of 4 MB"),
    ("A writer that awaits each message, 0.25 ms delay", "everyday", "3 nodes, 0.25 ms: serial writer"),
    ("1 MB reaches all nodes, 0.25 ms delay", "everyday", "3 nodes, 0.25 ms: 1 MB after a pause"),
    ("A request and its answer, 1 ms delay", "everyday", "3 nodes, 1 ms: request and answer after idling"),
];

/// The time at the end of a title is the one-way delay.
const EVERYDAY: &[Line] = &[
    ("128 kB after a pause reach 3 nodes, 0.25 ms", "everyday", "3 nodes, 0.25 ms: 128 kB after a pause"),
    ("The same, 1 MB", "everyday", "3 nodes, 0.25 ms: 1 MB after a pause"),
    ("The first 500 kB on a new ring, 8 nodes, 1 ms", "everyday", "8 nodes, 1 ms: first 500 kB on a new ring"),
    ("32 MB sent as pmxcfs does, 3 nodes, 0.25 ms", "everyday", "3 nodes, 0.25 ms: 32 MB with pmxcfs's backoff"),
    ("A flood beside another node's 50 msg/s, 3 nodes, 0.25 ms", "everyday", "3 nodes, 0.25 ms: flood beside 50 msg/s"),
    (
        "The p99 latency of those 50 msg/s",
        "everyday",
        "3 nodes, 0.25 ms: flood beside 50 msg/s, p99 of the light sender",
    ),
    ("A flood, 3 nodes, 5 ms", "everyday", "3 nodes, 5 ms: flood"),
    ("A flood of 20 kB messages, 3 nodes, 10 ms", "everyday", "3 nodes, 10 ms: flood of 20 kB, 4 MB outstanding"),
    ("All 3 nodes flood, 0.1 ms", "everyday", "3 nodes, 0.1 ms: all nodes flood, ports of 4 MB"),
    ("The same with port buffers of 128 kB", "everyday", "3 nodes, 0.1 ms: all nodes flood, ports of 128 kB"),
    ("A flood with 1 % loss, 3 nodes, 1 ms", "everyday", "3 nodes, 1 ms: flood with 1 % loss"),
    ("evsbench's pattern at 2001 B, 3 nodes, 1 ms", "everyday", "3 nodes, 1 ms: evsbench's pattern, 2001 B"),
    ("The same at 3001 B", "everyday", "3 nodes, 1 ms: evsbench's pattern, 3001 B"),
    ("The same at its worst size, 4 nodes, 0.25 ms", "everyday", "4 nodes, 0.25 ms: evsbench's pattern, worst size"),
    ("The same at its worst size, 4 nodes, 1 ms", "everyday", "4 nodes, 1 ms: evsbench's pattern, worst size"),
    ("A serial writer, 3 nodes, 0.25 ms", "everyday", "3 nodes, 0.25 ms: serial writer"),
    ("The same, 8 nodes, 0.25 ms", "everyday", "8 nodes, 0.25 ms: serial writer"),
    ("The same, 8 nodes, 1 ms", "everyday", "8 nodes, 1 ms: serial writer"),
    ("Such a writer on each of 8 nodes, 1 ms", "everyday", "8 nodes, 1 ms: a writer on every node"),
    ("One at each of two sites, 5 nodes, 2.5 ms", "everyday", "5 nodes, 2.5 ms: a serial writer at each of two sites"),
    ("Ping-pong between two of 3 nodes, 0.25 ms", "everyday", "3 nodes, 0.25 ms: ping-pong"),
    ("Request and answer after idling, 3 nodes, 1 ms", "everyday", "3 nodes, 1 ms: request and answer after idling"),
    ("The same, 16 nodes", "everyday", "16 nodes, 1 ms: request and answer after idling"),
    ("A message reaches 3 nodes at 10 msg/s, 1 ms", "everyday", "3 nodes, 1 ms: light sender at 10 msg/s"),
    ("The same at 100 msg/s", "everyday", "3 nodes, 1 ms: light sender at 100 msg/s"),
    ("The same at 50 msg/s, beside a serial writer", "everyday", "3 nodes, 1 ms: light sender beside a serial writer"),
    (
        "20 msg/s at random from each of 3 nodes, 0.5 ms",
        "everyday",
        "3 nodes, 0.5 ms: every node sends 20 msg/s at random",
    ),
    ("Round trip of a safe message, 3 nodes, 1 ms", "everyday", "3 nodes, 1 ms: safe message"),
    ("Cost of a message at 10 msg/s, 3 nodes, no delay", "everyday", "3 nodes, 0 ms: packets per message at 10 msg/s"),
    ("The same at 100 msg/s", "everyday", "3 nodes, 0 ms: packets per message at 100 msg/s"),
];

const CPU: &[Line] = &[
    ("The sender's daemon", "setups", "three nodes, encrypted knet with GRO, 40000 B: CPU time of the sending daemon"),
    ("A receiver's daemon", "setups", "three nodes, encrypted knet with GRO, 40000 B: CPU time of a receiving daemon"),
];

const EXTREMES: &[Line] = &[
    ("Worst case: no offload or GRO, 1400 B", "setups", "three nodes, encrypted knet without offload, 1400 B"),
    ("Best case: links that pass GSO batches, 1400 B", "setups", "three nodes, encrypted knet with offload, 1400 B"),
    ("Best case: one node, sender alone, 1400 B", "setups", "one node, sender alone, 1400 B"),
];

/// Two rings of the same build compared with each other, which shows the measurement noise.
const NOISE: &[Line] = &[
    ("64 B", "setups", "noise: three nodes, encrypted knet with GRO, 64 B"),
    ("1400 B", "setups", "noise: three nodes, encrypted knet with GRO, 1400 B"),
    ("40 kB", "setups", "noise: three nodes, encrypted knet with GRO, 40000 B"),
];

const LIMITS: &[Line] = &[
    ("The usual deployment, 40 kB", "setups", "limit: three nodes, encrypted knet with GRO, 40000 B"),
    ("Encrypted with offload, 1400 B", "setups", "cost: three nodes, encrypted knet with offload, 1400 B"),
    ("Encrypted with offload, 40 kB", "setups", "cost: three nodes, encrypted knet with offload, 40000 B"),
    ("Round trip beside another node's flood", "network", "light group, round trip p50: flood from another node"),
    ("corosync's libcpg, three nodes, 64 B", "libqb", "three nodes, 64 B"),
];

const LARGE: &[Line] = &[
    ("One sender's share of a 100 Mbit/s link, 3 nodes", "shaped", "3 nodes: one sender's share of the link"),
    ("The same, 8 nodes", "shaped", "8 nodes: one sender's share of the link"),
    ("The same, 16 nodes", "shaped", "16 nodes: one sender's share of the link"),
    ("Round trip on an idle ring of 16", "shaped", "16 nodes: round trip p50 on the idle ring"),
    ("Cold start, 32 nodes", "scale", "ring of 32: cold start"),
    ("The same, 128 nodes", "scale", "ring of 128: cold start"),
    ("Service resumes after a crash, 32 nodes", "scale", "ring of 32: recovery after a kill"),
    ("The same, 128 nodes", "scale", "ring of 128: recovery after a kill"),
    ("Memory of an idle daemon, 32 nodes", "scale", "ring of 32: idle RSS per daemon"),
    ("The same, 128 nodes", "scale", "ring of 128: idle RSS per daemon"),
];

const RUST: &[Line] = &[
    ("Flood of 64 B, one node", "crate", "one node, 64 B"),
    ("Flood of 1400 B, one node", "crate", "one node, 1400 B"),
    ("Flood of 64 B, three nodes", "crate", "three nodes, 64 B"),
    ("Flood of 1400 B, three nodes", "crate", "three nodes, 1400 B"),
    ("A 100 MB snapshot reaches a new replica", "crate", "a snapshot of 100 MB reaches a new replica"),
    // Here "beside" means "compared with": the reference is the round trip of a safe message.
    ("Latency of one replicated update", "crate", "one update of 100 B beside a safe message, p50"),
    ("Pipelined replicated updates", "crate", "512 pipelined updates of 100 B"),
    ("The same from C", "crate", "512 pipelined updates of 100 B from C"),
];

const CLASSIC: &[Line] = &[
    ("evsbench, four nodes, 1 B", "evs", "four nodes, udpu, 1 B"),
    ("The same, static binary of 2005", "evs", "four nodes, udpu, static binary, 1 B"),
    ("Zero-copy buffers, 1400 B", "zc", "1400 B"),
    ("Copy routine, 40 kB", "copy", "evsbench, evensong, 40000 B"),
    ("Chat, 10 rooms", "chat", "10 rooms, 300 messages, boost 0"),
    ("Chat, 10 rooms", "chat", "10 rooms, 300 messages, boost 0, beside TCP"),
];

/// The name of each table in the documentation, and its groups of lines.
const TABLES: [(&str, &[&[Line]]); 8] = [
    ("readme", &[README]),
    ("headline", &[FAILOVER, MORE_FAILOVER, USUAL, EXTREMES]),
    ("everyday", &[EVERYDAY]),
    ("cpu", &[CPU]),
    ("large", &[LARGE]),
    ("rust", &[RUST]),
    ("noise", &[NOISE]),
    ("limits", &[LIMITS]),
];

fn rows<'a>(report: &'a Report, groups: &'a [&[Line]]) -> impl Iterator<Item = (&'static str, Option<&'a Row>)> {
    let lines = groups.iter().copied().flatten();
    lines.map(|(title, section, name)| (*title, report.rows_of(section).find(|row| row.name == *name)))
}

/// Whether a table of the documentation has this row.
pub fn is_documented(row: &Row) -> bool {
    let mut lines = TABLES.iter().flat_map(|(_, groups)| groups.iter().copied().flatten());
    lines.any(|(_, section, name)| row.section == *section && row.name == *name)
}

/// Title, result, reference and ratio. `value` formats a result. A reference other than corosync is named.
fn cells(title: &str, row: &Row, value: fn(&Samples, &str) -> String) -> [String; 4] {
    let reference = match (&*row.reference_name, value(&row.reference, &row.unit)) {
        (name, figure) if name == "corosync" || row.reference.is_empty() => figure,
        (name, figure) => format!("{}: {figure}", label(name)),
    };
    let ratio = row.ratio.map(|ratio| if ratio < 0.005 { format!("{ratio:.3}") } else { short(ratio) });
    [title.to_owned(), value(&row.ours, &row.unit), reference, ratio.unwrap_or_default()]
}

/// A table of the documentation, if one has this name. It shows the network's limit if all its rows have one.
pub fn markdown(name: &str, report: &Report) -> Option<String> {
    let (_, groups) = TABLES.iter().find(|(known, _)| *known == name)?;
    let rows = Vec::from_iter(rows(report, groups).filter_map(|(title, row)| Some((title, row?))));
    let reference = if rows.iter().all(|(_, row)| row.reference_name == "corosync") { "corosync" } else { "reference" };
    let has_limits = !rows.is_empty() && rows.iter().all(|(_, row)| row.limit.is_some());
    let last = |cell: &str| if has_limits { format!(" {cell} |") } else { String::new() };
    // The README only repeats some results, whose ranges are in the manual.
    let value = if name == "readme" { value } else { value_with_range };
    let lines =
        rows.iter().map(|(title, row)| format!("| {} |{}\n", cells(title, row, value).join(" | "), last(&limit(row))));
    let rule = "---|".repeat(4 + usize::from(has_limits));
    Some(format!("| | evensong | {reference} | ratio |{}\n|{rule}\n{}", last(LIMIT), String::from_iter(lines)))
}

/// The table that ends a run.
pub fn screen(report: &Report) -> String {
    let header = ["three encrypted nodes, unless stated", "evensong", "corosync", "ratio"].map(str::to_owned);
    let rows =
        rows(report, &[FAILOVER, USUAL, EXTREMES, CLASSIC]).filter_map(|(title, row)| Some(cells(title, row?, value)));
    let line = |[title, ours, reference, ratio]: [String; 4]| {
        format!("{:<46} {ours:>12} {ratio:>6}  {reference}\n", title.replace('`', ""))
    };
    std::iter::once(header).chain(rows).map(line).collect()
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
