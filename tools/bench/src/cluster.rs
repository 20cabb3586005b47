//! A ring of three daemons in network namespaces, and single runs of the client programs on it.

use std::cell::Cell;
use std::time::Duration;

use evensong_lab::lab::{Config, Engine, Lab};
use serde_json::Value;

use crate::latency;
use crate::session::Session;

/// The size of the ring.
pub const NODES: usize = 3;

/// A kind of daemon and its name in the report.
pub type Daemon = (&'static str, Engine);

/// The result of one throughput run.
pub struct Flood {
    pub per_second: f64,
    /// CPU time of all daemons per message, in microseconds.
    pub cpu_us: f64,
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
            lab.nodes().iter().for_each(|node| node.ready());
            lab.wait_for_ring(&Vec::from_iter(1..=NODES));
        }
        Ok(clusters)
    }

    /// CPU seconds that all daemons have used.
    pub fn processor_time(&self) -> f64 {
        self.lab.nodes().iter().map(|node| node.processor_time().as_secs_f64()).sum()
    }

    /// Runs `ringbench` on every node.
    pub fn flood(&self, session: &Session, senders: u32, size: usize, seconds: f64) -> Result<Flood, String> {
        let group = self.floods.replace(self.floods.get() + 1);
        let call = |number: usize| {
            let arguments = format!(
                "-i {} -n {NODES} -k {senders} -g run{group} {} -s {size} -j",
                number - 1,
                crate::target::duration(seconds)
            );
            let program = self.lab.node(number).client(session.program("ringbench"));
            program.args(arguments.split(' ')).timeout(Duration::from_secs_f64(seconds * 4.0 + 60.0))
        };
        let others: Vec<evensong_lab::Running> = (2..=NODES).map(|number| call(number).spawn()).collect();
        let before = self.processor_time();
        let leader = call(1).run();
        let used = self.processor_time() - before;
        let value = leader.stdout.lines().find_map(|line| serde_json::from_str::<Value>(line).ok());
        let stderr_text: String = others.iter().map(|other| other.stderr_text()).collect();
        let figure = |field: &str| value.as_ref().and_then(|value| value[field].as_f64());
        match (leader.code(), figure("per_second"), figure("delivered")) {
            (Some(0), Some(per_second), Some(count)) if stderr_text.is_empty() => {
                Ok(Flood { per_second, cpu_us: used * 1e6 / count.max(1.0) })
            }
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
