//! Runs votequorum's options through scripted partitions and restarts. Evensong, corosync and mixed clusters must reach
//! the same verdicts (quorate or not), and two partitions must never both be quorate. The second rule has two
//! exceptions. One is `two_node`. The other arises if `auto_tie_breaker_node` lists several ids: the corosync nodes in
//! the half that lost a tie can become quorate when that half forms a new ring.
//!
//! Verdicts depend on the sequence of rings, so only runs that followed the script are compared. Each step is first
//! checked for two quorate partitions. An unplanned ring of evensong nodes then fails the test, unless the host
//! stalled. After a stall, or if the unplanned ring has a corosync member, the script (a `Row`) is repeated with a
//! longer token timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Engine, Lab};

use crate::stall::StallMonitor;
use crate::{config, view_unless};

/// With this option, once a node has rejoined, the expected votes that each member reports depend on whose nodeinfo
/// message arrived first. From then on they are not compared.
const DOWNSCALE: &str = "allow_downscale";
/// The `last_man_standing_window`, in milliseconds.
const WINDOW: u64 = 1000;
/// The token timeout of each attempt at a row, in milliseconds.
const TOKENS: [u32; 4] = [500, 1000, 2000, 3000];

/// The number of nodes, the quorum options, and the steps. `12|34` partitions the cluster into nodes 1 and 2 and nodes
/// 3 and 4. `-3` stops node 3 cleanly, `!3` kills it, and `+3` starts it.
type Row = (usize, &'static str, &'static str);

const SMALL: &[Row] = &[
    (2, "", "1|2 12 !2 +2"),
    (2, "two_node: 1", "1|2 12 -2 +2 !1 !2 +2 +1"),
    (2, "two_node: 1\nwait_for_all: 0", "!1 !2 +2 +1 1|2"),
    (3, "", "1|23 1|2|3 123"),
    (3, "wait_for_all: 1", "1|23 123 !1 !2 !3 +1 +2 +3"),
    (3, "auto_tie_breaker: 1", "1|23 1|2|3"),
    (3, "allow_downscale: 1", "-3 -2 +2 +3"),
];
const FOUR: &[Row] = &[
    (4, "auto_tie_breaker: 1", "12|34 1234 13|24 1|2|34"),
    (4, "auto_tie_breaker: 1\nauto_tie_breaker_node: highest", "12|34 1|234 1|2|34"),
    (4, "last_man_standing: 1", "1|234 1|2|34 1|2|3|4"),
    (4, "expected_votes: 6", "12|34 1234 -1"),
];
const LARGE: &[Row] = &[
    (5, "auto_tie_breaker: 1\nwait_for_all: 1", "12|345 12345 1|2345 12345 12|34|5"),
    (5, "last_man_standing: 1\nwait_for_all: 1\nauto_tie_breaker: 1", "12|345 12|3|45"),
    (5, "expected_votes: 3\nallow_downscale: 1", "-5 -4 -3"),
    (6, "auto_tie_breaker: 1\nauto_tie_breaker_node: 5 2", "123|456 123456 25|1346"),
    (6, "", "123|456 12|3456 12|34|56"),
];

/// The quorum state of each of these nodes, once it has stayed the same for `WINDOW`.
fn stable_states(lab: &Lab, numbers: &[usize]) -> String {
    let program = compile(&source("lab/view.c"), Against::Staged);
    let all = lab.nodes().len().to_string();
    let mut seen = String::new();
    loop {
        std::thread::sleep(Duration::from_millis(WINDOW));
        let query = |number: &usize| lab.node(*number).client(&program).arg(&all).run().stdout;
        let now = numbers.iter().map(query).collect::<String>();
        if now == seen {
            return now;
        }
        seen = now;
    }
}

/// Removes the expected votes from quorum states.
fn without_expected(states: &str) -> String {
    let word = |word: &str| match word.split_once('/') {
        Some((votes, _)) => format!("{votes} "),
        None => format!("{word} "),
    };
    let rest = |line: &str| {
        let (verdict, rest) = line.split_once(", expected ").unwrap_or((line, ""));
        let (_, rest) = rest.split_once(", ").unwrap_or_default();
        format!("{verdict}, {}\n", rest.split(' ').map(word).collect::<String>())
    };
    states.lines().map(rest).collect()
}

/// Whether the log says that a ring of the node has withheld quorum, and `evensong status` that it still does.
fn withholds_quorum(lab: &Lab, number: usize) -> bool {
    let node = lab.node(number);
    node.log().contains("Withholding quorum") && node.client("evensong").arg("status").run().stdout.contains("withheld")
}

/// How many rings each node has logged.
fn ring_counts(lab: &Lab) -> Vec<usize> {
    lab.nodes().iter().map(|node| node.log().matches("A new membership").count()).collect()
}

/// How often each node has stepped down. Here, that means that a node in a minority leaves its ring, because its
/// membership lease expires before the minority has formed a new ring.
fn step_down_counts(lab: &Lab) -> Vec<usize> {
    lab.nodes().iter().map(|node| node.log().matches("this node leaves the ring").count()).collect()
}

/// The most rings that a member of `part` should install in a step, given the partitions `before` it. Returns `None` if
/// `part` results from a merge, which can take any number of rings.
fn planned_rings(before: &[Vec<usize>], part: &[usize]) -> Option<usize> {
    before.iter().find(|old| part.iter().all(|node| old.contains(node))).map(|old| usize::from(old != part))
}

/// Whether `auto_tie_breaker_node` lists several ids.
fn has_tie_breaker_list(options: &str) -> bool {
    options.lines().any(|line| line.strip_prefix("auto_tie_breaker_node: ").is_some_and(|ids| ids.contains(' ')))
}

/// The quorum states of all partitions after each step, from a run without unplanned rings. The nodes alternate between
/// the two `engines`.
fn verdicts(engines: [Engine; 2], row: &Row) -> Option<String> {
    for token in TOKENS {
        match attempt(&Lab::new(row.0)?, engines, row, token) {
            Ok(seen) => return Some(seen),
            Err(step) => {
                eprintln!("{engines:?}, {row:?}: an unplanned ring at {step} with a token timeout of {token} ms")
            }
        }
    }
    panic!("{engines:?}, {row:?}: unplanned rings in every attempt");
}

/// Runs a row once. The error is the step in which a stall or a corosync node caused an unplanned ring.
fn attempt(lab: &Lab, engines: [Engine; 2], row: &Row, token: u32) -> Result<String, &'static str> {
    let (count, options, steps) = *row;
    let waits = options.contains("last_man_standing").then_some(Duration::from_millis(WINDOW * 2));
    let window = waits.map_or(String::new(), |_| format!("last_man_standing_window: {WINDOW}\n"));
    lab.configure(config(&format!("{options}\n{window}")).token(token).totem("token_coefficient: 0"));
    let engines: Vec<Engine> = engines.into_iter().cycle().take(count).collect();
    lab.form(&engines);
    let mut alive: BTreeSet<usize> = (1..=count).collect();
    let mut parts = vec![(1..=count).collect::<Vec<_>>()];
    let (mut before, mut counts) = (Vec::new(), ring_counts(lab));
    // `returned` becomes true once a stopped or killed node has been started again (see `DOWNSCALE`).
    let mut returned = false;
    let mut monitor = StallMonitor::start(lab, Duration::from_millis(token.into()));
    let is_evensong = |node: &usize| engines[node - 1] == Engine::Evensong;
    let mut seen = format!("{count} nodes, {}\n", options.replace('\n', ", "));
    for step in std::iter::once("").chain(steps.split(' ')) {
        let step_downs = step_down_counts(lab);
        let number = step.get(1..).and_then(|digits| digits.parse().ok()).unwrap_or_default();
        match step.chars().next() {
            None => {}
            Some('-') => assert!(lab.node(number).stop().0.success()),
            Some('!') => lab.node(number).kill(),
            Some('+') => lab.node(number).restart(),
            Some(_) => {
                let digit = |digit: char| digit.to_digit(10).expect("parts are digits") as usize;
                parts = step.split('|').map(|part| part.chars().map(digit).collect()).collect();
                lab.split(&parts.iter().map(Vec::as_slice).collect::<Vec<_>>());
            }
        }
        match step.chars().next() {
            Some('-' | '!') => _ = alive.remove(&number),
            Some('+') => returned = alive.insert(number),
            _ => {}
        }
        let present = parts.iter().map(|part| part.iter().copied().filter(|node| alive.contains(node)).collect());
        let present: Vec<Vec<usize>> = present.filter(|part: &Vec<usize>| !part.is_empty()).collect();
        present.iter().for_each(|part| _ = lab.wait_for_ring(part));
        // A ring that regains quorum first waits a moment for its former members.
        let is_waiting = |node: &usize| is_evensong(node) && withholds_quorum(lab, *node);
        lab.wait_until("no ring withholds quorum", || !alive.iter().any(is_waiting));
        waits.into_iter().for_each(std::thread::sleep);
        let unplanned = |now: &[usize]| {
            // A node that has stepped down passes through a ring of its own and then merges again, which adds two
            // rings. Every member of its partition is allowed these two.
            let later = step_down_counts(lab);
            let detours = |part: &[usize]| part.iter().filter(|node| later[*node - 1] > step_downs[*node - 1]).count();
            let exceeds = |part: &[usize], most: usize| {
                part.iter().any(|node| now[node - 1] > counts[node - 1] + most + 2 * detours(part))
            };
            let is_unplanned =
                |part: &&Vec<usize>| planned_rings(&before, part).is_some_and(|most| exceeds(part, most));
            present.iter().filter(is_unplanned).collect::<Vec<_>>()
        };
        // The members of a partition may disagree only if one of them runs corosync, and only after an unplanned ring.
        // Evensong members must agree after any sequence of rings.
        let may_disagree = |part: &[usize]| !part.iter().all(is_evensong) && !unplanned(&ring_counts(lab)).is_empty();
        let query_part = |part: &Vec<usize>| match (options.contains(DOWNSCALE), returned) {
            (true, true) => without_expected(&stable_states(lab, part)),
            (true, false) => stable_states(lab, part),
            (false, _) => view_unless(lab, part, || may_disagree(part)).unwrap_or_else(|| stable_states(lab, part)),
        };
        let states: Vec<String> = present.iter().map(query_part).collect();
        let now = ring_counts(lab);
        let unplanned = unplanned(&now);
        let failure =
            |what: &str| format!("{seen}{step}: {what} on {engines:?}:\n{}\n{}", states.join("\n"), lab.log_tails());
        // With a tie-breaker list, the corosync members of the losing half become quorate when it re-forms
        // (docs/concepts/QUORUM.md). After an unplanned ring, the check for two quorate partitions therefore ignores
        // them.
        let counts_as_split = |node| is_evensong(node) || unplanned.is_empty() || !has_tie_breaker_list(options);
        let quorate = present.iter().zip(&states).filter(|(part, lines)| {
            // `view_unless` returns one line for all members, and `stable_states` one for each. `cycle` covers both.
            part.iter()
                .zip(lines.lines().cycle())
                .any(|(node, line)| line.starts_with("quorate 1") && counts_as_split(node))
        });
        assert!(quorate.count() < 2 || options.contains("two_node"), "{}", failure("two partitions are quorate"));
        let stalled = monitor.end_step();
        if let Some(part) = unplanned.iter().find(|part| part.iter().all(is_evensong)) {
            assert!(stalled, "{}", failure(&format!("{part:?} formed an unplanned ring without a stall of the host")));
        }
        if !unplanned.is_empty() {
            return Err(step);
        }
        (before, counts) = (present, now);
        seen += &states.iter().map(|line| format!("{step:>12}: {line}\n")).collect::<String>();
    }
    Ok(seen)
}

fn compare(rows: &[Row]) {
    use Engine::{Corosync, Evensong};
    if !Corosync.is_available() {
        rows.iter().for_each(|row| _ = verdicts([Evensong; 2], row));
        return;
    }
    let mut differences = String::new();
    for row in rows {
        let [corosync, evensong, mixed] = std::thread::scope(|scope| {
            [[Corosync; 2], [Evensong; 2], [Corosync, Evensong]]
                .map(|engines| scope.spawn(move || verdicts(engines, row)))
                .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        });
        let Some(corosync) = corosync else { return };
        for (name, states) in [("evensong", evensong), ("mixed", mixed)] {
            let report = c_tests::text::difference(&corosync, &states.unwrap_or_default());
            differences += &report.map_or(String::new(), |report| format!("{name}, {row:?}:\n{report}"));
        }
    }
    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn two_and_three_nodes() {
    compare(SMALL);
}

#[test]
fn four_nodes() {
    compare(FOUR);
}

#[test]
fn five_and_six_nodes() {
    compare(LARGE);
}
