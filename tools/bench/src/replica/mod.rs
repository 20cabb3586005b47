//! The `replica` section. It compares three replicas of evensong with libraft and etcd, on disk and on tmpfs.

mod cases;
mod systems;

use std::path::{Path, PathBuf};

use evensong_lab::lab::{Config, Lab};

use crate::directories::{self, TMPFS};
use crate::knet::ENCRYPTED;
use crate::plan::Extent;
use crate::report::Report;
use crate::section::{Need, RunPlan, Spec};
use crate::session::Session;
use crate::target::{Build, Target};
use cases::{Case, Storage, System};
use systems::Run;

pub const SPEC: Spec = Spec {
    key: cases::KEY,
    title: "Replicated state on three nodes, beside libraft and etcd",
    programs: &[],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.1, 12.0), RunPlan(5, 1.0, 100.0), RunPlan(5, 1.0, 100.0), RunPlan(5, 3.0, 240.0)],
    all_cases_by_default: true,
    axis: None,
    measure,
};

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let disk = session.disk.canonicalize().map_err(|e| format!("--disk {}: {e}", session.disk.display()))?;
    let target = Target::form(session, &[Build::Evensong], 3, &ENCRYPTED.config(Config::default()))?.remove(0);
    let lab = target.lab().ok_or("no lab")?;
    let mut cases = runnable_cases(session, lab, &disk, report);
    let has_only_peers = !cases.is_empty() && cases.iter().all(|case| case.system != System::Evensong);
    if has_only_peers {
        return Err("--case selects only peers, which have no rows of their own: add --case evensong".to_owned());
    }
    let mut clients: Vec<PathBuf> = Vec::new();
    for case in &cases {
        clients.push(systems::build_client(session, case.system)?);
    }
    ENCRYPTED.wait_for_mtu(lab);
    for _ in 0..extent.runs {
        for (case, client) in cases.iter_mut().zip(&clients) {
            let run = Run { session, target: &target, lab, client, seconds: extent.seconds };
            let parent = match case.storage {
                Storage::Disk => Some(disk.as_path()),
                Storage::Tmpfs => Some(Path::new(TMPFS)),
                Storage::NoDirectory => None,
            };
            let column = case.column();
            session.sample(&mut case.rows, column, report, || run.measure(case.system, parent))?;
        }
    }
    for (row, goal) in cases::comparisons(&cases) {
        session.add(row, goal, report);
    }
    report.method = Some(method(extent, lab, &disk));
    Ok(())
}

/// The cases that `--case` selects and this host can run. Each skipped case is printed, and noted in the report.
fn runnable_cases(session: &Session, lab: &Lab, disk: &Path, report: &mut Report) -> Vec<Case> {
    let mut runnable = Vec::new();
    for case in Case::all() {
        if !session.selects(&case.name()) {
            continue;
        }
        match check_runnable(&case, lab, disk) {
            Ok(()) => runnable.push(case),
            Err(why) => {
                session.screen.line(&format!("{} skipped: {why}", case.name()));
                report.skip(&case.name(), &why);
            }
        }
    }
    runnable
}

fn check_runnable(case: &Case, lab: &Lab, disk: &Path) -> Result<(), String> {
    systems::check_installed(case.system)?;
    if case.storage == Storage::Disk {
        directories::disk_type(lab.node(1), disk).map_err(|why| format!("{why}; give --disk a directory on one"))?;
    }
    Ok(())
}

fn method(extent: Extent, lab: &Lab, disk: &Path) -> String {
    let mut text = crate::table::runs(extent.runs, extent.seconds);
    text += " for each load, with updates of 100 B";
    if let Ok(file_system) = directories::disk_type(lab.node(1), disk) {
        text += &format!("; the nodes share one disk with {file_system}");
    }
    text
}
