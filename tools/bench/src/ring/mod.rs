//! The `ring` section: three evensong daemons in network namespaces, compared with three corosync daemons that have the
//! same configuration. Both rings run at the same time, and the measurements alternate between them.
//!
//! A client on every node verifies every byte, and a message counts only when all three have received it.

mod changes;
mod load;

use evensong_lab::lab::{Config, Engine, Lab};

use crate::cluster::{Cluster, NODES};
use crate::plan::{Extent, Goal};
use crate::report::{Facts, Report, Row};
use crate::section::{Need, RunPlan, Spec};
use crate::session::Session;

pub const SPEC: Spec = Spec {
    key: "ring",
    title: "Three nodes, each verifying every message",
    programs: &["ringbench", "cpglat"],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.05, 20.0), RunPlan(1, 0.15, 40.0), RunPlan(5, 2.0, 900.0), RunPlan(3, 1.5, 680.0)],
    all_cases_by_default: false,
    axis: None,
    measure,
};

/// Transports, each of which is measured with rings of its own.
const TRANSPORTS: [&str; 2] = ["udpu", "udp"];

/// The results of evensong, and of corosync if it takes part.
type Samples = [Vec<f64>; 2];

/// The state that the section's tests share.
struct Bench<'a> {
    session: &'a mut Session,
    report: &'a mut Report,
    extent: Extent,
    /// Evensong's ring, and then corosync's if it takes part.
    sides: Vec<Cluster>,
    transport: &'static str,
}

/// Measures everything and adds the rows.
fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let mut bench = Bench { session, report, extent, sides: Vec::new(), transport: "" };
    for transport in TRANSPORTS {
        bench.transport = transport;
        bench.sides = rings(transport, bench.session.compare)?;
        bench.facts()?;
        bench.throughput()?;
        bench.load()?;
        // The speed of membership changes depends on timers and not on the transport, so measure it once.
        if transport == "udpu" {
            bench.changes()?;
        }
    }
    Ok(())
}

/// The daemons to measure, with their names in the report.
pub fn engines(compare: bool) -> Vec<(&'static str, Engine)> {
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

/// Forms one ring for each daemon.
fn rings(transport: &str, compare: bool) -> Result<Vec<Cluster>, String> {
    Cluster::form(engines(compare).into_iter().map(|daemon| (daemon, Config::default().transport(transport))))
}

impl Bench<'_> {
    fn facts(&mut self) -> Result<(), String> {
        self.session.interrupt.check()?;
        for side in &self.sides {
            record_daemon(self.report, side.name, side.engine, &side.lab);
        }
        Ok(())
    }

    /// Adds a row and shows it.
    fn row(&mut self, name: &str, unit: &'static str, goal: Goal, samples: Samples) {
        let name = format!("{}, {name}", self.transport);
        let mut row = Row::new(SPEC.key, &name, unit, "corosync");
        samples[0].iter().for_each(|value| row.ours.push(*value));
        samples[1].iter().for_each(|value| row.reference.push(*value));
        row.judge(goal);
        self.session.screen.line(&format!("         {}", crate::table::summary(&row)));
        self.report.rows.push(row);
    }
}
