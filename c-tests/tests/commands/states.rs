//! Compares the commands with corosync's in random cluster states.
//!
//! A seed chooses ten events, such as crashes, partitions and reloads. After each event every command must print the
//! same on both clusters. That includes the configuration and statistics maps, except for the keys and values that
//! `normalize` removes. Set `EVENSONG_SEED` to try other events.

use std::cell::RefCell;
use std::collections::BTreeSet;

use c_tests::dice::{seed, Dice};
use c_tests::lab::{Config, Lab};
use c_tests::Running;

use crate::same::Twins;
use crate::{cmapctl, cpgtool, quorumtool};

const NODES: usize = 4;
const STATES: usize = 10;

/// The random generator and the current state of the two clusters.
struct RandomWalk {
    dice: Dice,
    alive: BTreeSet<usize>,
    /// The nodes of each network partition.
    parts: Vec<Vec<usize>>,
    token_ms: u32,
    /// Additional lines of the `quorum` section.
    votes: String,
}

impl RandomWalk {
    fn config(&self) -> Config {
        let quorum = format!("quorum {{\n  provider: corosync_votequorum\n{}}}", self.votes);
        Config::default().token(self.token_ms).section(&quorum)
    }

    /// Waits until the running nodes of each partition have formed a ring.
    fn settle(&self, twins: &Twins) {
        twins.both(|lab| {
            for part in &self.parts {
                let ring: Vec<usize> = part.iter().copied().filter(|number| self.alive.contains(number)).collect();
                if !ring.is_empty() {
                    lab.wait_for_ring(&ring);
                }
            }
        });
    }

    /// Applies one random event to both clusters, and returns its description.
    fn step(&mut self, twins: &Twins, members: &RefCell<Vec<Running>>) -> String {
        let alive: Vec<usize> = self.alive.iter().copied().collect();
        let number = *self.dice.of(&alive);
        let run = |line: &str| {
            twins.both(|lab| lab.node(number).client("sh").args(["-c", line]).run());
            format!("node {number}: {line}")
        };
        match self.dice.below(10) {
            0 | 2 if alive.len() == NODES || self.dice.below(2) == 0 && alive.len() > 1 => {
                twins.both(|lab| lab.node(number).kill());
                self.alive.remove(&number);
                format!("node {number} is killed")
            }
            1 if alive.len() > 1 => {
                twins.both(|lab| assert!(lab.node(number).stop().0.success()));
                self.alive.remove(&number);
                format!("node {number} is stopped")
            }
            0..=2 => {
                let gone: Vec<usize> = (1..=NODES).filter(|number| !self.alive.contains(number)).collect();
                twins.both(|lab| gone.iter().for_each(|number| lab.node(*number).restart()));
                self.alive.extend(&gone);
                format!("{gone:?} are started")
            }
            3 | 4 if self.parts.len() > 1 => {
                twins.both(Lab::heal);
                self.parts = vec![(1..=NODES).collect()];
                "the partition heals".to_owned()
            }
            3 | 4 => {
                let (one, other) = (1..=NODES).partition(|number| *number == 1 || self.dice.below(2) == 0);
                self.parts = vec![one, other];
                self.parts.retain(|part| !part.is_empty());
                twins.both(|lab| lab.split(&self.parts.iter().map(Vec::as_slice).collect::<Vec<_>>()));
                format!("the network splits into {:?}", self.parts)
            }
            5 => {
                self.token_ms = 1000 + 100 * self.dice.below(10) as u32;
                self.votes = ["", "  expected_votes: 5\n", "  last_man_standing: 1\n", "  wait_for_all: 1\n"]
                    [self.dice.below(4)]
                .to_owned();
                twins.both(|lab| lab.configure(self.config()));
                run("corosync-cfgtool -R")
            }
            6 => {
                let key = *self.dice.of(&[
                    "quorum.expected_votes u32 5",
                    "quorum.two_node u8 1",
                    "totem.token u32 1700",
                    "quorum.wait_for_all u8 1",
                    "nodelist.node.1.quorum_votes u32 2",
                ]);
                run(&format!("corosync-cmapctl -s {key}"))
            }
            7 => run(&format!("corosync-quorumtool -v {}", 1 + self.dice.below(3))),
            8 => run(&format!("corosync-quorumtool -e {}", 3 + self.dice.below(4))),
            _ => {
                let group = *self.dice.of(&["one", "two", "three"]);
                let joined = twins.both(|lab| cpgtool::member(lab, number, group));
                members.borrow_mut().extend(joined);
                format!("node {number} joins {group}")
            }
        }
    }
}

/// Like `cmapctl::normalize`, and also removes the keys that corosync gets wrong after a reload
/// (`docs/reference/QUIRKS.md`).
fn normalize(shown: &str) -> String {
    let wrong = [".bindnetaddr ", ".knet_ping_interval ", ".knet_ping_timeout "];
    let lines = cmapctl::normalize(shown);
    lines.lines().filter(|line| !wrong.iter().any(|key| line.contains(key))).map(|line| format!("{line}\n")).collect()
}

#[test]
fn output_matches_corosync_in_ten_random_states() {
    let seed = seed(4);
    let parts = vec![(1..=NODES).collect()];
    let alive = (1..=NODES).collect();
    let mut walk = RandomWalk { dice: Dice(seed), alive, parts, token_ms: 1000, votes: String::new() };
    let Some(mut twins) = Twins::new(NODES, &walk.config()) else { return };
    let members = RefCell::new(Vec::new());
    let mut history = format!("seed {seed}");
    for _ in 0..STATES {
        history = format!("{history}; {}", walk.step(&twins, &members));
        walk.settle(&twins);
        let alive: Vec<usize> = walk.alive.iter().copied().collect();
        let number = *walk.dice.of(&alive);
        for line in ["-s", "-li", "-lai"] {
            twins.compare(&history, number, &format!("corosync-quorumtool {line}"), quorumtool::normalize);
        }
        for line in ["-s", "-n", "-a 2"] {
            twins.compare(&history, number, &format!("corosync-cfgtool {line}"), str::to_owned);
        }
        for line in ["-e", "-n"] {
            twins.compare(&history, number, &format!("corosync-cpgtool {line}"), cpgtool::without_pids);
        }
        for line in ["", " -m stats"] {
            twins.compare(&history, number, &format!("corosync-cmapctl{line}"), normalize);
        }
    }
}
