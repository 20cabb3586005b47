//! A running group of `replicabench` or `raftbench`, with one member on each node. `tools/bench/c/updates.h` describes
//! the lines that a member reads and prints.

use std::time::{Duration, Instant};

use evensong_lab::{Program, Running};
use serde::Deserialize;

use super::cases::{Load, Outcome};
use super::cluster::Cluster;
use crate::interrupt::Interrupt;

/// How long a member may take for its start, or for an answer beyond the measuring time.
const GRACE: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(100);

/// Dropping a group kills its members.
pub struct Group<'a> {
    members: Vec<Member>,
    interrupt: &'a Interrupt,
}

struct Member {
    node: usize,
    running: Running,
}

/// A writer's line of JSON.
#[derive(Deserialize)]
struct Measurement {
    p50_us: f64,
    per_second: f64,
    updates: u64,
}

impl<'a> Group<'a> {
    pub fn new(interrupt: &'a Interrupt) -> Group<'a> {
        Group { members: Vec::new(), interrupt }
    }

    /// Starts members on these nodes, and waits until they are ready.
    pub fn start(&mut self, nodes: &[usize], program: impl Fn(usize) -> Program) -> Result<(), String> {
        let first = self.members.len();
        for &node in nodes {
            self.members.push(Member { node, running: program(node).spawn() });
        }
        for member in &mut self.members[first..] {
            member.answer(GRACE, self.interrupt)?;
        }
        Ok(())
    }

    pub fn measure(&mut self, load: Load, seconds: f64, cluster: &Cluster) -> Result<Outcome, String> {
        let mut writers = Vec::from_iter(self.members.iter_mut().filter(|it| load.writers().contains(&it.node)));
        let packets_before = cluster.packets();
        for writer in &mut writers {
            writer.running.say(&format!("{} {seconds}", load.outstanding()));
        }
        let mut results: Vec<Measurement> = Vec::new();
        for writer in writers {
            let line = writer.answer(Duration::from_secs_f64(2.0 * seconds) + GRACE, self.interrupt)?;
            results.push(serde_json::from_str(&line).map_err(|e| format!("{e}: {line}"))?);
        }
        let packets = cluster.packets().zip(packets_before).map(|(after, before)| after - before);
        let updates: u64 = results.iter().map(|result| result.updates).sum();
        Ok(Outcome {
            time_us: results.iter().map(|result| result.p50_us).sum::<f64>() / results.len() as f64,
            per_second: results.iter().map(|result| result.per_second).sum(),
            packets_per_update: packets.map(|packets| packets as f64 / updates as f64),
        })
    }

    /// Fails if any member has stopped working. A writer would not notice, because a majority is enough for it.
    pub fn check(&mut self) -> Result<(), String> {
        for member in &mut self.members {
            member.check_running()?;
            member.running.say("check");
            member.answer(GRACE, self.interrupt)?;
        }
        Ok(())
    }
}

impl Member {
    /// Waits for the member's next line.
    fn answer(&mut self, timeout: Duration, interrupt: &Interrupt) -> Result<String, String> {
        let deadline = Instant::now() + timeout;
        while Instant::now() < deadline {
            if let Some(line) = self.running.line_within(POLL) {
                return Ok(line);
            }
            interrupt.check()?;
            self.check_running()?;
        }
        Err(format!("node {} has not answered within {} s", self.node, timeout.as_secs()))
    }

    fn check_running(&mut self) -> Result<(), String> {
        match self.running.wait_within(Duration::ZERO) {
            Some(status) => Err(format!("node {}: {} ({status})", self.node, self.running.stderr_text().trim())),
            None => Ok(()),
        }
    }
}
