//! Comparing commands: one lab runs the original, another ours, and both go through the same.

use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{original, stage, text, Finished, Program};

/// How long two clusters may take to be in the same state.
const SETTLES: Duration = Duration::from_secs(20);

/// Two labs in the same state.
pub struct Twins {
    original: Lab,
    ours: Lab,
    differences: String,
}

/// Of a command line, and whether errors are compared too: ours say more than the original's.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tool {
    Debian,
    Ours,
}

/// A command line on a node. Debian's program stands for itself on either daemon.
fn command(lab: &Lab, number: usize, line: &str, tool: Tool) -> Program {
    let (name, arguments) = line.split_once(' ').unwrap_or((line, ""));
    let arguments = arguments.split(' ').filter(|word| !word.is_empty());
    match tool {
        Tool::Debian => lab.node(number).client(original::command(name)).args(arguments),
        Tool::Ours => lab.node(number).program(stage::usr().join("sbin").join(name)).args(arguments),
    }
}

fn shown(done: &Finished, errors: bool) -> String {
    let errors = if errors { done.stderr.as_str() } else { "" };
    format!("{}{errors}(status {:?})\n", done.stdout, done.code())
}

impl Twins {
    /// Two labs with as many nodes and the same configuration, all daemons running. None where the
    /// original or labs are not to be had.
    pub fn new(nodes: usize, config: &Config) -> Option<Twins> {
        if !Engine::Corosync.is_here() {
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
        // On a busy machine the original now and then loses a node while its ring forms, and counts that.
        let mut original = lab(Engine::Corosync)?;
        for _ in 0..3 {
            if formed_at_once(&original, nodes) {
                break;
            }
            drop(original);
            original = lab(Engine::Corosync)?;
        }
        Some(Twins { original, ours: lab(Engine::Evensong)?, differences: String::new() })
    }

    /// Does the same to both.
    pub fn both<T>(&self, act: impl Fn(&Lab) -> T) -> [T; 2] {
        [&self.original, &self.ours].map(act)
    }

    /// Runs a command line on a node of both: Debian's program, and on ours also our own. `tidy` takes
    /// out what differs from run to run. Nodes learn of changes one after another, so what differs is
    /// looked at again for a while.
    pub fn compare(&mut self, when: &str, number: usize, line: &str, tidy: impl Fn(&str) -> String) {
        for tool in [Tool::Debian, Tool::Ours] {
            let errors = tool == Tool::Debian;
            let deadline = Instant::now() + SETTLES;
            let (report, got) = loop {
                let wanted = command(&self.original, number, line, Tool::Debian).run();
                let got = command(&self.ours, number, line, tool).run();
                let report = text::difference(&tidy(&shown(&wanted, errors)), &tidy(&shown(&got, errors)));
                if report.is_none() || Instant::now() > deadline {
                    break (report, got);
                }
                std::thread::sleep(Duration::from_millis(100));
            };
            if let Some(report) = report {
                let whose = if errors { "Debian's program on our daemon" } else { "our program" };
                self.differences += &format!("\n{when}, node {number}, {line}: {whose}\n{report}");
                self.differences += if errors { "" } else { &got.stderr };
            }
        }
    }
}

/// Whether every node has seen each of them join once.
fn formed_at_once(lab: &Lab, nodes: usize) -> bool {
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
