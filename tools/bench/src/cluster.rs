//! A ring of three daemons in network namespaces, and single runs of the client programs on it.

use std::cell::Cell;
use std::time::Duration;

use evensong_lab::lab::{Config, Engine, Lab};
use serde_json::Value;

use crate::latency;
use crate::report::{Facts, Report};
use crate::session::Session;

/// The size of the ring.
pub const NODES: usize = 3;

/// A kind of daemon and its name in the report.
pub type Daemon = (&'static str, Engine);

/// The daemons to measure, with their names in the report.
pub fn engines(compare: bool) -> Vec<Daemon> {
    let mut kinds = vec![("evensong", Engine::Evensong)];
    if compare && Engine::Corosync.is_installed() {
        kinds.push(("corosync", Engine::Corosync));
    }
    kinds
}

/// Records version and scheduling class of the daemon that runs in a lab.
pub fn record_daemon(report: &mut Report, name: &str, engine: Engine, lab: &Lab) {
    report.compared |= engine == Engine::Corosync;
    report.daemons.entry(name.to_owned()).or_insert_with(|| Facts {
        version: lab
            .node(1)
            .shell(&format!("{} -v", engine.path().display()))
            .lines()
            .next()
            .map(str::to_owned)
            .unwrap_or_default(),
        scheduling: crate::process::scheduling(lab.node(1).pid()).unwrap_or_default(),
        library: String::new(),
    });
}

/// A formed ring of one kind of daemon.
pub struct Cluster {
    pub name: &'static str,
    pub engine: Engine,
    pub lab: Lab,
    /// The number of throughput runs so far. Each needs a new cpg group name.
    floods: Cell<usize>,
}

impl Cluster {
    /// Forms one ring for each pair of daemon and configuration. The rings form in parallel, because forming one is
    /// mostly waiting. Fails where network namespaces are not permitted.
    pub fn form(plans: impl Iterator<Item = (Daemon, Config)>) -> Result<Vec<Cluster>, String> {
        let mut clusters = Vec::new();
        for ((name, engine), config) in plans {
            let lab = Lab::build(NODES, 1500)?;
            lab.configure(config.realtime());
            lab.launch(&[engine; NODES]);
            clusters.push(Cluster { name, engine, lab, floods: Cell::new(0) });
        }
        for Cluster { lab, .. } in &clusters {
            for node in lab.nodes() {
                node.ready();
            }
            lab.wait_for_ring(&Vec::from_iter(1..=NODES));
        }
        Ok(clusters)
    }

    /// Runs `ringbench` on every node, of which the first sends. Returns the messages per second.
    pub fn flood(&self, session: &Session, size: usize, seconds: f64) -> Result<f64, String> {
        let group = self.floods.replace(self.floods.get() + 1);
        let call = |number: usize| {
            let arguments = format!(
                "-i {} -n {NODES} -k 1 -g run{group} {} -s {size} -j",
                number - 1,
                crate::target::duration(seconds)
            );
            let program = self.lab.node(number).client(session.program("ringbench"));
            program.args(arguments.split(' ')).timeout(Duration::from_secs_f64(seconds * 4.0 + 60.0))
        };
        let others: Vec<evensong_lab::Running> = (2..=NODES).map(|number| call(number).spawn()).collect();
        let leader = call(1).run();
        let value = leader.stdout.lines().find_map(|line| serde_json::from_str::<Value>(line).ok());
        let stderr_text: String = others.iter().map(|other| other.stderr_text()).collect();
        match (leader.code(), value.and_then(|value| value["per_second"].as_f64())) {
            (Some(0), Some(per_second)) if stderr_text.is_empty() => Ok(per_second),
            _ => Err(format!("{}{stderr_text}", leader.stderr).trim().to_owned()),
        }
    }

    /// Runs `cpglat` with 100 bytes on node 1 and returns its percentiles.
    pub fn round_trips(&self, session: &Session, seconds: f64) -> Result<Value, String> {
        let program = self.lab.node(1).client(session.program("cpglat"));
        let done = program.args(format!("-m poll -s 100 -j {}", crate::target::duration(seconds)).split(' ')).run();
        let mut value: Value = serde_json::from_str(done.stdout.trim())
            .map_err(|e| format!("cpglat on {}: {e}: {}{}", self.name, done.stdout, done.stderr))?;
        latency::summarize(&mut value).map_err(|e| format!("cpglat on {}: {e}", self.name))?;
        Ok(value)
    }
}
