//! One program that listens to cpg, quorum and votequorum at once (cases B22 and B53): the same news of
//! each as on the original, and the same rings.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Engine, Lab, RingId};
use c_tests::Running;

use crate::{config, PATIENCE};

/// Who names rings.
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

    /// Reads until this has been said.
    fn hear(&mut self, what: &str, said: impl Fn(&[String]) -> bool) {
        let deadline = Instant::now() + PATIENCE;
        while !said(&self.lines) {
            self.lines.extend(self.running.line_within(Duration::from_millis(20)));
            assert!(Instant::now() < deadline, "nobody says {what}:\n{}", self.lines.join("\n"));
        }
    }

    /// Reads until all sources have named this ring.
    fn hear_of(&mut self, ring: RingId) {
        let id = format!(".{}", ring.seq);
        let named = |lines: &[String], source: &str| {
            lines.iter().any(|line| {
                let mut words = line.split(' ');
                words.next() == Some(source) && words.next().is_some_and(|ring| ring.ends_with(&id))
            })
        };
        self.hear(&format!("{ring:?}"), |lines| SOURCES.iter().all(|source| named(lines, source)));
    }

    /// Reads until the group's last change ends so.
    fn hear_group(&mut self, end: &str) {
        let last = |lines: &[String]| {
            lines.iter().rfind(|line| line.starts_with("cpg ")).is_some_and(|line| line.ends_with(end))
        };
        self.hear(end, last);
    }

    /// What each source said, with rings counted from the first.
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

/// A cluster's life as node 1 hears of it. `fast`: with fast membership, which misses every crashed daemon at once.
fn life(engine: Engine, fast: bool) -> Option<String> {
    let lab = Lab::new(4)?;
    lab.configure(if fast { config("") } else { config("").section("evensong {\nfast_membership: no\n}") });
    lab.form(&[engine; 4]);
    let mut first = Listener::new(&lab, 1);
    first.hear_of(lab.wait_for_ring(&[1, 2, 3, 4]));
    // A process leaves, ends without a word, is killed.
    for (way, reason) in [("leave", 2), ("end", 5), ("die", 5)] {
        let mut second = Listener::new(&lab, 2);
        first.hear_group(" +2:1");
        match way {
            "leave" => second.running.say("leave"),
            "end" => second.running.hush(),
            _ => second.running.kill(),
        }
        first.hear_group(&format!(" -2:{reason}"));
    }
    // Its node dies and comes back, is cut off and comes back.
    let second = Listener::new(&lab, 2);
    first.hear_group(" +2:1");
    lab.node(2).kill();
    first.hear_of(lab.wait_for_ring(&[1, 3, 4]));
    drop(second);
    lab.node(2).restart();
    first.hear_of(lab.wait_for_ring(&[1, 2, 3, 4]));
    let _second = Listener::new(&lab, 2);
    first.hear_group(" +2:1");
    lab.split(&[&[2], &[1, 3, 4]]);
    first.hear_of(lab.wait_for_ring(&[1, 3, 4]));
    lab.heal();
    first.hear_of(lab.wait_for_ring(&[1, 2, 3, 4]));
    // One stops in order; one is back before anybody misses it.
    assert!(lab.node(3).stop().0.success());
    first.hear_of(lab.wait_for_ring(&[1, 2, 4]));
    lab.node(3).restart();
    first.hear_of(lab.wait_for_ring(&[1, 2, 3, 4]));
    lab.node(4).kill();
    if fast && engine == Engine::Corosync {
        first.hear_of(lab.wait_for_ring(&[1, 2, 3]));
    }
    lab.node(4).restart();
    first.hear_of(lab.wait_for_ring(&[1, 2, 3, 4]));
    first.running.say("leave");
    first.hear_group(" -1:2");
    Some(first.by_source())
}

#[test]
fn case_b22_and_b53_all_services_tell_the_same_story() {
    if !Engine::Corosync.is_here() {
        return println!("{}", life(Engine::Evensong, true).unwrap_or_default());
    }
    std::thread::scope(|scope| {
        for fast in [true, false] {
            scope.spawn(move || {
                let Some((original, ours)) = life(Engine::Corosync, fast).zip(life(Engine::Evensong, fast)) else {
                    return;
                };
                let report = c_tests::text::difference(&original, &ours);
                assert!(report.is_none(), "fast membership {fast}:\n{}", report.unwrap_or_default());
            });
        }
    });
}
