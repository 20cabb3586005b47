//! The `libqb` section: one cpgbench binary with corosync's own libcpg, on both daemons.

use std::time::Duration;

use c_tests::lab::{Config, Engine, Lab};
use serde_json::Value;

use crate::plan::{Extent, Goal, Section};
use crate::report::{Report, Row};
use crate::session::Session;
use crate::{ring, table};

const RINGS: [(usize, &str); 2] = [(1, "one node"), (3, "three nodes")];
const SIZES: [usize; 2] = [64, 1400];
/// Estimated seconds to start and drain one run.
const OVERHEAD: f64 = 0.25;

fn row_name(ring: &str, size: usize) -> String {
    format!("{ring}, {size} B")
}

/// Section and name of every row of a complete report.
pub fn planned() -> impl Iterator<Item = (&'static str, String)> {
    RINGS.into_iter().flat_map(|(_, ring)| SIZES.map(|size| (Section::Libqb.key(), row_name(ring, size))))
}

/// Estimated duration of the section.
pub fn seconds(extent: Extent, sides: usize) -> f64 {
    (planned().count() * extent.runs * sides) as f64 * (extent.seconds + OVERHEAD)
}

/// Measures and adds the rows. A failed run is a note and a missing sample.
pub fn measure(session: &mut Session, extent: Extent, compare: bool, report: &mut Report) -> Result<(), String> {
    session.screen.line(&format!("\n{}", Section::Libqb.title()));
    let engines = ring::engines(compare);
    for (nodes, ring) in RINGS {
        let labs: Vec<Lab> = match engines.iter().map(|(_, engine)| form(nodes, *engine)).collect() {
            Ok(labs) => labs,
            Err(why) => {
                report.notes.push(format!("libqb section skipped: {why}"));
                return Ok(());
            }
        };
        for size in SIZES {
            let mut row = Row::new(Section::Libqb.key(), &row_name(ring, size), "msg/s", "corosync");
            for (&(name, engine), lab) in (0..extent.runs).flat_map(|_| engines.iter().zip(&labs)) {
                session.interrupt.check()?;
                session.screen.now(&format!("{name} {}", row.name));
                ring::record_daemon(report, name, engine, lab);
                match rate(session, lab, size, extent.seconds) {
                    Ok(rate) if engine == Engine::Evensong => row.ours.push(rate),
                    Ok(rate) => row.reference.push(rate),
                    Err(why) => report.notes.push(format!("libqb {} on {name}: {why}", row.name)),
                }
                session.screen.advance(extent.seconds + OVERHEAD);
            }
            row.judge(Goal::RatioAtLeast { must: 1.5, aim: 5.0 });
            session.screen.line(&format!("         {}", table::summary(&row)));
            report.rows.push(row);
        }
    }
    Ok(())
}

fn form(nodes: usize, engine: Engine) -> Result<Lab, String> {
    if !Engine::Corosync.is_installed() {
        return Err("corosync is not installed".to_owned());
    }
    let lab = Lab::build(nodes, 1500)?;
    lab.configure(Config::default().transport("udpu").realtime());
    lab.form(&vec![engine; nodes]);
    Ok(lab)
}

fn rate(session: &Session, lab: &Lab, size: usize, seconds: f64) -> Result<f64, String> {
    // An installed evensong could shadow corosync's library. Without a run directory, ours fails instead of being measured.
    let program = lab.node(1).program(session.programs.join("cpgbench")).env("EVENSONG_RUN_DIR", "/nonexistent");
    let program = program.env_remove("LD_LIBRARY_PATH").args(format!("-j -s {size} -t {seconds}").split(' '));
    let done = program.timeout(Duration::from_secs_f64(seconds + 60.0)).run();
    let result = serde_json::from_str::<Value>(&done.stdout).ok().filter(|_| done.code() == Some(0));
    result.and_then(|result| result["per_second"].as_f64()).ok_or_else(|| done.stderr.trim().to_owned())
}
