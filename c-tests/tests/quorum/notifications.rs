//! One client tracks cpg, quorum and votequorum at once. Each service must send the same notifications as on corosync,
//! and name the same rings.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Engine, Lab, RingId};
use c_tests::Running;

use crate::{config, TIMEOUT};

/// The kinds of notification that contain a ring id, as `c/lab/news.c` labels them.
const SOURCES: [&str; 5] = ["cpg.ring", "quorum.nodes", "quorum", "quorum.v0", "votes.nodes"];

struct Listener {
    running: Running,
    lines: Vec<String>,
}

impl Listener {
    fn new(lab: &Lab, number: usize) -> Listener {
        let program = compile(&source("lab/news.c"), Against::Staged);
        let running = lab.node(number).client(&program).timeout(Duration::from_secs(600)).spawn();
        Listener { running, lines: Vec::new() }
    }

    /// Reads notifications until `is_complete` accepts all lines so far.
    fn read_until(&mut self, what: &str, is_complete: impl Fn(&[String]) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !is_complete(&self.lines) {
            self.lines.extend(self.running.line_within(Duration::from_millis(20)));
            assert!(Instant::now() < deadline, "timed out waiting for {what}:\n{}", self.lines.join("\n"));
        }
    }

    /// Reads until every source has reported this ring.
    fn await_ring(&mut self, ring: RingId) {
        let id = format!(".{}", ring.seq);
        let named = |lines: &[String], source: &str| {
            lines.iter().any(|line| {
                let mut words = line.split(' ');
                words.next() == Some(source) && words.next().is_some_and(|ring| ring.ends_with(&id))
            })
        };
        self.read_until(&format!("{ring:?}"), |lines| SOURCES.iter().all(|source| named(lines, source)));
    }

    /// Reads until the latest cpg configuration change ends with `end`, such as ` +2:1`: a member on node 2 joined,
    /// with reason 1.
    fn await_group_change(&mut self, end: &str) {
        let last = |lines: &[String]| {
            lines.iter().rfind(|line| line.starts_with("cpg ")).is_some_and(|line| line.ends_with(end))
        };
        self.read_until(end, last);
    }

    /// The notifications, grouped by source. Each ring id is replaced by the ring's ordinal, so that runs can be
    /// compared.
    fn by_source(&self) -> String {
        let words = || self.lines.iter().flat_map(|line| line.split(' ').nth(1));
        let number = |word: &str| word.split_once('.').and_then(|(_, seq)| seq.parse::<u64>().ok());
        let mut rings: Vec<u64> = words().filter_map(number).collect();
        rings.sort_unstable();
        rings.dedup();
        let mut sources: BTreeMap<&str, String> = BTreeMap::new();
        for line in &self.lines {
            let (source, rest) = line.split_once(' ').unwrap_or((line, ""));
            let (ring, after) = rest.split_once(' ').unwrap_or((rest, ""));
            let text = match number(ring).and_then(|seq| rings.binary_search(&seq).ok()) {
                Some(at) => format!("{source}: ring {at} {after}\n"),
                None => format!("{source}: {rest}\n"),
            };
            sources.entry(source).or_default().push_str(&text);
        }
        sources.into_values().collect()
    }
}

/// Takes a cluster through joins, crashes and partitions, and returns the notifications on node 1. `fast` enables
/// evensong's fast membership, which detects every crashed daemon at once. Corosync has no fast membership, so there
/// `fast` only delays the restart of node 4, to get the same sequence of rings as on evensong.
fn notifications(engine: Engine, fast: bool) -> Option<String> {
    let lab = Lab::new(4)?;
    lab.configure(if fast { config("") } else { config("").section("evensong {\nfast_membership: no\n}") });
    lab.form(&[engine; 4]);
    let mut first = Listener::new(&lab, 1);
    first.await_ring(lab.wait_for_ring(&[1, 2, 3, 4]));
    // A process leaves the group, exits without leaving, or is killed. 2 is `CPG_REASON_LEAVE`, and 5 is
    // `CPG_REASON_PROCDOWN`.
    for (how, reason) in [("leave", 2), ("end", 5), ("die", 5)] {
        let mut second = Listener::new(&lab, 2);
        first.await_group_change(" +2:1");
        match how {
            "leave" => second.running.say("leave"),
            "end" => second.running.close_stdin(),
            _ => second.running.kill(),
        }
        first.await_group_change(&format!(" -2:{reason}"));
    }
    // A member's node crashes and restarts, and then is cut off and merges again.
    let second = Listener::new(&lab, 2);
    first.await_group_change(" +2:1");
    lab.node(2).kill();
    first.await_ring(lab.wait_for_ring(&[1, 3, 4]));
    drop(second);
    lab.node(2).restart();
    first.await_ring(lab.wait_for_ring(&[1, 2, 3, 4]));
    let _second = Listener::new(&lab, 2);
    first.await_group_change(" +2:1");
    lab.split(&[&[2], &[1, 3, 4]]);
    first.await_ring(lab.wait_for_ring(&[1, 3, 4]));
    lab.heal();
    first.await_ring(lab.wait_for_ring(&[1, 2, 3, 4]));
    // Node 3 stops cleanly. Node 4 crashes, and restarts before a timeout could reveal the crash. Fast membership still
    // forms a ring without node 4. With `fast`, the corosync run therefore waits for such a ring before the restart.
    assert!(lab.node(3).stop().0.success());
    first.await_ring(lab.wait_for_ring(&[1, 2, 4]));
    lab.node(3).restart();
    first.await_ring(lab.wait_for_ring(&[1, 2, 3, 4]));
    lab.node(4).kill();
    if fast && engine == Engine::Corosync {
        first.await_ring(lab.wait_for_ring(&[1, 2, 3]));
    }
    lab.node(4).restart();
    first.await_ring(lab.wait_for_ring(&[1, 2, 3, 4]));
    first.running.say("leave");
    first.await_group_change(" -1:2");
    Some(first.by_source())
}

/// Users of corosync reported group and quorum events in varying order, crashes that appeared as leaves, several events
/// for one change, and restarts without an event.
#[test]
fn all_services_send_the_same_notifications_as_on_corosync() {
    if !Engine::Corosync.is_available() {
        return println!("{}", notifications(Engine::Evensong, true).unwrap_or_default());
    }
    std::thread::scope(|scope| {
        for fast in [true, false] {
            scope.spawn(move || {
                let Some((corosync, evensong)) =
                    notifications(Engine::Corosync, fast).zip(notifications(Engine::Evensong, fast))
                else {
                    return;
                };
                let report = c_tests::text::difference(&corosync, &evensong);
                assert!(report.is_none(), "fast membership {fast}:\n{}", report.unwrap_or_default());
            });
        }
    });
}
