//! Compares commands between two labs that go through the same steps. One lab runs corosync, the other evensong.

use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{corosync, stage, text, Finished, Program};

/// How long the two clusters may take to reach the same state.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(20);

/// A corosync lab and an evensong lab in the same state. Dropping it fails the test if any comparison found a
/// difference.
pub struct Twins {
    corosync: Lab,
    evensong: Lab,
    differences: String,
}

/// Which build of a command runs. Standard error is compared only for Debian's, because evensong's commands print more
/// detailed errors.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tool {
    Debian,
    Evensong,
}

/// A command line on a node. Debian's build gets the libraries that belong to the node's daemon.
fn command(lab: &Lab, number: usize, line: &str, tool: Tool) -> Program {
    let (name, arguments) = line.split_once(' ').unwrap_or((line, ""));
    let arguments = arguments.split(' ').filter(|word| !word.is_empty());
    match tool {
        Tool::Debian => lab.node(number).client(corosync::command(name)).args(arguments),
        Tool::Evensong => lab.node(number).program(stage::usr().join("sbin").join(name)).args(arguments),
    }
}

/// The text that is compared: standard output, standard error if `errors` is set, and the exit status.
fn shown(done: &Finished, errors: bool) -> String {
    let errors = if errors { done.stderr.as_str() } else { "" };
    format!("{}{errors}(status {:?})\n", done.stdout, done.code())
}

impl Twins {
    /// Starts two labs with the same number of nodes and the same configuration. Returns `None` if corosync is not
    /// installed or this machine cannot run a lab.
    pub fn new(nodes: usize, config: &Config) -> Option<Twins> {
        if !Engine::Corosync.is_available() {
            return None;
        }
        let lab = |engine| {
            let lab = Lab::new(nodes)?;
            lab.configure(config.clone());
            let all: Vec<usize> = (1..=nodes).collect();
            lab.start(&all, engine);
            lab.wait_for_ring(&all);
            Some(lab)
        };
        // On a busy machine, corosync sometimes loses a node while its ring forms. The `join_count` keys of the two
        // labs would then differ, so start such a lab again.
        let mut corosync = lab(Engine::Corosync)?;
        for _ in 0..3 {
            if formed_without_rejoin(&corosync, nodes) {
                break;
            }
            drop(corosync);
            corosync = lab(Engine::Corosync)?;
        }
        Some(Twins { corosync, evensong: lab(Engine::Evensong)?, differences: String::new() })
    }

    /// Applies an action to the corosync lab and then to the evensong lab.
    pub fn both<T>(&self, act: impl Fn(&Lab) -> T) -> [T; 2] {
        [&self.corosync, &self.evensong].map(act)
    }

    /// Runs a command line on node `number` of each lab, and records any difference from Debian's build on corosync. On
    /// evensong it runs both Debian's build and evensong's. `when` names the cluster's state in the failure report.
    ///
    /// `normalize` removes the parts of the output that vary from run to run. Nodes learn of a change at different
    /// times, so a comparison that fails is repeated until `SETTLE_TIMEOUT`.
    pub fn compare(&mut self, when: &str, number: usize, line: &str, normalize: impl Fn(&str) -> String) {
        for tool in [Tool::Debian, Tool::Evensong] {
            let errors = tool == Tool::Debian;
            let deadline = Instant::now() + SETTLE_TIMEOUT;
            let (report, got) = loop {
                let wanted = command(&self.corosync, number, line, Tool::Debian).run();
                let got = command(&self.evensong, number, line, tool).run();
                let report = text::difference(&normalize(&shown(&wanted, errors)), &normalize(&shown(&got, errors)));
                if report.is_none() || Instant::now() > deadline {
                    break (report, got);
                }
                std::thread::sleep(Duration::from_millis(100));
            };
            if let Some(report) = report {
                let label = if errors { "Debian's program on evensong" } else { "evensong's program" };
                self.differences += &format!("\n{when}, node {number}, {line}: {label}\n{report}");
                self.differences += if errors { "" } else { &got.stderr };
            }
        }
    }
}

/// Whether every node has counted exactly one join of each member.
fn formed_without_rejoin(lab: &Lab, nodes: usize) -> bool {
    (1..=nodes).all(|number| {
        let shown = command(lab, number, "corosync-cmapctl runtime.members", Tool::Debian).run().stdout;
        let mut counts = shown.lines().filter(|line| line.contains(".join_count "));
        counts.all(|line| line.ends_with("= 1"))
    })
}

impl Drop for Twins {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            assert!(self.differences.is_empty(), "{}", self.differences);
        }
    }
}
