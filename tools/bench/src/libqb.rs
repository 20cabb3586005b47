//! The `libqb` section: one cpgbench binary with corosync's own libcpg, on both daemons.

use std::time::Duration;

use evensong_lab::lab::{Config, Engine, Lab};
use serde_json::Value;

use crate::plan::{Extent, Goal};
use crate::report::{Report, Row};
use crate::section::{Need, RunPlan, Spec};
use crate::session::Session;
use crate::{cluster, table};

pub const SPEC: Spec = Spec {
    key: "libqb",
    title: "cpgbench with corosync's libcpg",
    programs: &[],
    needs: &[Need::Namespaces, Need::File(evensong_lab::corosync::DAEMON)],
    run_plans: [RunPlan(1, 0.08, 3.0), RunPlan(1, 0.4, 9.0), RunPlan(5, 2.0, 50.0), RunPlan(5, 3.0, 130.0)],
    all_cases_by_default: false,
    axis: None,
    measure,
};

const RINGS: [(usize, &str); 2] = [(1, "one node"), (3, "three nodes")];
const SIZES: [usize; 2] = [64, 1400];

fn row_name(ring: &str, size: usize) -> String {
    format!("{ring}, {size} B")
}

/// Measures and adds the rows. A failed run adds a note to the report instead of a sample.
fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let engines = cluster::engines(session.compare);
    for (nodes, ring) in RINGS.into_iter().skip(extent.is_selective().into()) {
        let labs: Vec<Lab> = engines.iter().map(|(_, engine)| form(nodes, *engine)).collect::<Result<_, _>>()?;
        for size in SIZES {
            let mut row = Row::new(SPEC.key, &row_name(ring, size), "msg/s", "corosync");
            for (&(name, engine), lab) in (0..extent.runs).flat_map(|_| engines.iter().zip(&labs)) {
                session.interrupt.check()?;
                session.screen.now(&format!("{name} {}", row.name));
                cluster::record_daemon(report, name, engine, lab);
                match rate(session, lab, size, extent.seconds) {
                    Ok(rate) if engine == Engine::Evensong => row.ours.push(rate),
                    Ok(rate) => row.reference.push(rate),
                    Err(why) => report.notes.push(format!("libqb {} on {name}: {why}", row.name)),
                }
            }
            row.judge(Goal::RatioAtLeast { must: 1.5, aim: 5.0 });
            session.screen.line(&format!("         {}", table::summary(&row)));
            report.rows.push(row);
        }
    }
    Ok(())
}

fn form(nodes: usize, engine: Engine) -> Result<Lab, String> {
    let lab = Lab::build(nodes, 1500)?;
    lab.configure(Config::default().transport("udpu").realtime());
    lab.form(&vec![engine; nodes]);
    Ok(lab)
}

fn rate(session: &Session, lab: &Lab, size: usize, seconds: f64) -> Result<f64, String> {
    // An installed evensong could shadow corosync's libcpg. The run directory is therefore set to one that does not
    // exist, so that evensong's library would fail instead of being measured by mistake.
    let program = lab.node(1).program(session.programs.join("cpgbench")).env("EVENSONG_RUN_DIR", "/nonexistent");
    let program =
        program.corosync_peer().args(format!("-d -j -s {size} {}", crate::target::duration(seconds)).split(' '));
    let done = program.timeout(Duration::from_secs_f64(seconds + 60.0)).run();
    let result = serde_json::from_str::<Value>(&done.stdout).ok().filter(|_| done.code() == Some(0));
    result.and_then(|result| result["per_second"].as_f64()).ok_or_else(|| done.stderr.trim().to_owned())
}
