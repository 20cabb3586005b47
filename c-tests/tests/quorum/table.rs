//! Options of votequorum against partitions and restarts: evensong, corosync and mixed clusters reach the same
//! verdicts, and two partitions are never quorate except with `two_node`.
//!
//! Verdicts depend on the sequence of rings, so only runs that followed the script are compared. Each step is checked
//! for a split first. An unplanned ring of evensong nodes then fails the test, unless the host stalled. After a stall,
//! or if the ring has a corosync member, the row is repeated with a longer token timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Engine, Lab};

use crate::stall::StallMonitor;
use crate::{config, view_unless};

/// With this option what each member expects of the others depends on who introduced themselves first, once a
/// node has come back: from then on it is not compared.
const DOWNSCALE: &str = "allow_downscale";
/// How long those who are gone count with `last_man_standing`, in milliseconds.
const WINDOW: u64 = 1000;
/// The token timeout of each attempt at a row, in milliseconds.
const TOKENS: [u32; 4] = [500, 1000, 2000, 3000];

/// Number of nodes, options, and what happens one after another: `12|34` are the parts in which the nodes
/// are from then on, `-3` an orderly stop, `!3` a crash, `+3` a start.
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

/// What each member says, when it has said the same for a while.
fn each(lab: &Lab, numbers: &[usize]) -> String {
    let program = compile(&source("lab/view.c"), Against::Staged);
    let all = lab.nodes().len().to_string();
    let mut seen = String::new();
    loop {
        std::thread::sleep(Duration::from_millis(WINDOW));
        let say = |number: &usize| lab.node(*number).client(&program).arg(&all).run().stdout;
        let now = numbers.iter().map(say).collect::<String>();
        if now == seen {
            return now;
        }
        seen = now;
    }
}

/// The same without expected votes.
fn without_expected(said: &str) -> String {
    let word = |word: &str| match word.split_once('/') {
        Some((votes, _)) => format!("{votes} "),
        None => format!("{word} "),
    };
    let rest = |line: &str| {
        let (verdict, rest) = line.split_once(", expected ").unwrap_or((line, ""));
        let (_, rest) = rest.split_once(", ").unwrap_or_default();
        format!("{verdict}, {}\n", rest.split(' ').map(word).collect::<String>())
    };
    said.lines().map(rest).collect()
}

/// How many rings each node has logged.
fn ring_counts(lab: &Lab) -> Vec<usize> {
    lab.nodes().iter().map(|node| node.log().matches("A new membership").count()).collect()
}

/// How often each node has dropped a member because its minority's ring was not ready when its lease ran out.
fn step_down_counts(lab: &Lab) -> Vec<usize> {
    lab.nodes().iter().map(|node| node.log().matches("this node leaves the ring").count()).collect()
}

/// The most rings that a member of `part` should install after the partitions `before`. A merge can take any number.
fn planned_rings(before: &[Vec<usize>], part: &[usize]) -> Option<usize> {
    before.iter().find(|old| part.iter().all(|node| old.contains(node))).map(|old| usize::from(old != part))
}

/// Whether `auto_tie_breaker_node` lists several ids.
fn has_tie_breaker_list(options: &str) -> bool {
    options.lines().any(|line| line.strip_prefix("auto_tie_breaker_node: ").is_some_and(|ids| ids.contains(' ')))
}

/// What all parts say after each step, in a run without unplanned rings.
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
        waits.into_iter().for_each(std::thread::sleep);
        let unplanned = |now: &[usize]| {
            // Such a node passes through a ring of one, after which its part merges again.
            let later = step_down_counts(lab);
            let detours = |part: &[usize]| part.iter().filter(|node| later[*node - 1] > step_downs[*node - 1]).count();
            let exceeds = |part: &[usize], most: usize| {
                part.iter().any(|node| now[node - 1] > counts[node - 1] + most + 2 * detours(part))
            };
            let is_unplanned =
                |part: &&Vec<usize>| planned_rings(&before, part).is_some_and(|most| exceeds(part, most));
            present.iter().filter(is_unplanned).collect::<Vec<_>>()
        };
        // Evensong members must agree after any sequence of rings.
        let may_disagree = |part: &[usize]| !part.iter().all(is_evensong) && !unplanned(&ring_counts(lab)).is_empty();
        let look = |part: &Vec<usize>| match (options.contains(DOWNSCALE), returned) {
            (true, true) => without_expected(&each(lab, part)),
            (true, false) => each(lab, part),
            (false, _) => view_unless(lab, part, || may_disagree(part)).unwrap_or_else(|| each(lab, part)),
        };
        let said: Vec<String> = present.iter().map(look).collect();
        let now = ring_counts(lab);
        let unplanned = unplanned(&now);
        let failure =
            |what: &str| format!("{seen}{step}: {what} on {engines:?}:\n{}\n{}", said.join("\n"), lab.log_tails());
        // With a list, the corosync members of the losing half become quorate when it re-forms (docs/QUORUM.md).
        let counts_as_split = |node| is_evensong(node) || unplanned.is_empty() || !has_tie_breaker_list(options);
        let quorate = present.iter().zip(&said).filter(|(part, lines)| {
            // Members that agree share one line.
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
        seen += &said.iter().map(|line| format!("{step:>12}: {line}\n")).collect::<String>();
    }
    Ok(seen)
}

fn compare(rows: &[Row]) {
    use Engine::{Corosync, Evensong};
    if !Corosync.is_here() {
        rows.iter().for_each(|row| _ = verdicts([Evensong; 2], row));
        return;
    }
    let mut differences = String::new();
    for row in rows {
        let [original, ours, mixed] = std::thread::scope(|scope| {
            [[Corosync; 2], [Evensong; 2], [Corosync, Evensong]]
                .map(|engines| scope.spawn(move || verdicts(engines, row)))
                .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        });
        let Some(original) = original else { return };
        for (name, said) in [("ours", ours), ("mixed", mixed)] {
            let report = c_tests::text::difference(&original, &said.unwrap_or_default());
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
