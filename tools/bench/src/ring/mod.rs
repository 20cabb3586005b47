//! The ring: three daemons with networks of their own, next to three of the original that read the
//! same configuration file. Both rings are up at once, and the runs alternate.
//!
//! Every node has a reader that checks every byte, and a message counts when all three have it.

mod changes;
mod load;

use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Lab};

use crate::cluster::{Cluster, NODES};
use crate::plan::{Extent, Goal, Section};
use crate::report::{Facts, Report, Row};
use crate::session::Session;

/// Transports, each of which is measured with rings of its own.
const TRANSPORTS: [&str; 2] = ["udpu", "udp"];

/// Figures of ours, and of the original if it is there.
type Samples = [Vec<f64>; 2];

/// What the parts of the section work with.
struct Bench<'a> {
    session: &'a mut Session,
    report: &'a mut Report,
    extent: Extent,
    /// ours, then the original if it is there
    sides: Vec<Cluster>,
    transport: &'static str,
}

/// Many sizes on two transports: shorter and fewer runs than on one node, or it would take half an hour.
fn shorter(extent: Extent) -> Extent {
    Extent { runs: extent.runs.min(3), seconds: extent.seconds.min(1.5), ..extent }
}

/// About how long it takes.
pub fn seconds(extent: Extent) -> f64 {
    let extent = shorter(extent);
    TRANSPORTS.len() as f64 * load::seconds(extent) + changes::seconds(extent)
}

/// Measures everything and adds the rows.
pub fn measure(session: &mut Session, extent: Extent, compare: bool, report: &mut Report) -> Result<(), String> {
    session.screen.line(&format!("\n{}", Section::Ring.title()));
    let extent = shorter(extent);
    let mut bench = Bench { session, report, extent, sides: Vec::new(), transport: "" };
    for transport in TRANSPORTS {
        bench.transport = transport;
        bench.sides = match rings(transport, compare) {
            Ok(sides) => sides,
            Err(why) => {
                bench.report.notes.push(format!("ring section skipped: {why}"));
                return Ok(());
            }
        };
        bench.facts()?;
        bench.throughput()?;
        bench.load()?;
        // how soon a ring changes is a matter of its timers
        if transport == "udpu" {
            bench.changes()?;
        }
    }
    Ok(())
}

/// Transports of which a report has nothing: a machine may not allow networks of our own.
pub fn missing(report: &Report) -> Vec<String> {
    let has = |transport: &str| {
        let own = format!("{transport}, ");
        report.rows.iter().any(|row| row.section == Section::Ring.key() && row.name.starts_with(&own))
    };
    TRANSPORTS
        .iter()
        .filter(|transport| !has(transport))
        .map(|transport| format!("ring {transport}: every row"))
        .collect()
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

/// Both rings, formed.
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
        let mut row = Row::new(Section::Ring.key(), &name, unit, "corosync");
        samples[0].iter().for_each(|value| row.ours.push(*value));
        samples[1].iter().for_each(|value| row.reference.push(*value));
        row.judge(goal);
        self.session.screen.line(&format!("         {}", crate::table::summary(&row)));
        self.report.rows.push(row);
    }

    /// Waits, and hears an interruption.
    fn pause(&self, seconds: f64) -> Result<(), String> {
        let end = Instant::now() + Duration::from_secs_f64(seconds);
        while Instant::now() < end {
            self.session.interrupt.check()?;
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transport_without_rows_is_missing() {
        let mut report = Report::default();
        assert_eq!(missing(&report).len(), TRANSPORTS.len());
        report.rows.push(Row::new(Section::Ring.key(), "udp, 64 B", "msg/s", "corosync"));
        assert_eq!(missing(&report), ["ring udpu: every row"]);
    }
}
