//! The `replica` section. It compares three replicas of evensong with libraft, with the same delay and the same time
//! for a sync. A published or a full run also measures etcd.

mod cases;
mod cluster;
mod group;
mod systems;

use std::path::PathBuf;
use std::time::Duration;

use evensong_lab::lab::Lab;

use crate::directories;
use crate::plan::{Extent, Goal};
use crate::plot::distinct;
use crate::report::{Column, Report, Row};
use crate::section::{Level, Need, RunPlan, Spec};
use crate::session::Session;
use crate::target::Build;
use cases::{Case, Setting, Storage, SETTINGS};
use cluster::Cluster;
use systems::{Run, System};

pub const SPEC: Spec = Spec {
    key: "replica",
    title: "Replicated state on three nodes, beside libraft and etcd",
    programs: &[crate::compile::REPLICA],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.1, 15.0), RunPlan(5, 0.2, 55.0), RunPlan(5, 1.0, 200.0), RunPlan(5, 3.0, 480.0)],
    all_cases_by_default: true,
    axis: None,
    measure,
};

/// A system that takes part, and the program that sends its updates.
struct Contender {
    system: System,
    client: PathBuf,
}

/// What all settings share.
struct Bench<'a> {
    session: &'a Session,
    contenders: Vec<Contender>,
    disk: PathBuf,
    extent: Extent,
}

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let disk = session.disk.canonicalize().map_err(|e| format!("--disk {}: {e}", session.disk.display()))?;
    let mut method = crate::table::runs(extent.runs, extent.seconds) + " for each load, with updates of 100 B";
    let mut settings = Vec::from_iter(SETTINGS.iter().filter(|setting| !selected(session, setting).is_empty()));
    if settings.iter().any(|setting| setting.storage == Storage::Disk) {
        match directories::disk_type(Lab::build(1, 1500)?.node(1), &disk) {
            Ok(file_system) => method += &format!("; the nodes share one disk with {file_system}"),
            Err(why) => {
                skip(session, "the cases on disk", &format!("{why}; give --disk a directory on one"), report);
                settings.retain(|setting| setting.storage != Storage::Disk);
            }
        }
    }
    report.method = Some(method);
    systems::build_slow_sync(session)?;
    let bench = Bench { session, contenders: contenders(session, extent, report)?, disk, extent };
    for settings in settings.chunk_by(|one, other| one.delay == other.delay) {
        let clusters = bench.form_clusters(settings[0].delay)?;
        for setting in settings {
            bench.measure_setting(setting, &clusters, report)?;
        }
    }
    Ok(())
}

/// The cases of a setting that `--case` selects.
fn selected(session: &Session, setting: &Setting) -> Vec<&'static Case> {
    Vec::from_iter(setting.cases.iter().filter(|case| session.selects(&case.name(setting))))
}

fn skip(session: &Session, what: &str, why: &str, report: &mut Report) {
    session.screen.line(&format!("{what} skipped: {why}"));
    report.skip(what, why);
}

fn contenders(session: &Session, extent: Extent, report: &mut Report) -> Result<Vec<Contender>, String> {
    let mut systems = vec![System::Evensong(Build::Evensong)];
    if session.baseline.is_some() {
        systems.push(System::Evensong(Build::Baseline));
    }
    systems.push(System::Libraft);
    // etcd's client needs an optimized build of its own, which takes longer than a short run of the whole section.
    if extent.level >= Level::Publish {
        systems.push(System::Etcd);
    }
    let mut contenders = Vec::new();
    for system in systems {
        match system.check_installed() {
            Ok(()) => contenders.push(Contender { system, client: system.build_client(session)? }),
            Err(why) => skip(session, system.name(), &why, report),
        }
    }
    Ok(contenders)
}

impl<'a> Bench<'a> {
    /// Forms a cluster for each contender. The rings form in parallel, because that is mostly waiting.
    fn form_clusters(&self, delay: Duration) -> Result<Vec<Cluster<'a>>, String> {
        let mut clusters = Vec::new();
        for contender in &self.contenders {
            clusters.push(match contender.system {
                System::Evensong(build) => Cluster::launch(self.session, build, delay)?,
                System::Libraft | System::Etcd => Cluster::bare(self.session, delay)?,
            });
        }
        for cluster in &clusters {
            cluster.wait_until_ready(self.session)?;
        }
        Ok(clusters)
    }

    /// Lets the contenders take turns, and adds the rows of the setting.
    fn measure_setting(&self, setting: &Setting, clusters: &[Cluster], report: &mut Report) -> Result<(), String> {
        self.session.screen.line(&format!("-- {}", setting.name()));
        let mut main = self.table(setting, System::Libraft);
        let mut etcd = self.table(setting, System::Etcd);
        for _ in 0..self.extent.runs {
            for (contender, cluster) in self.contenders.iter().zip(clusters) {
                let table = if contender.system == System::Etcd { &mut etcd } else { &mut main };
                if !table.cases.is_empty() {
                    self.sample(setting, contender, cluster, table, report)?;
                }
            }
        }
        for (case, row) in main.cases.iter().zip(&mut main.rows) {
            case.judge(row);
            self.session.add_judged(row.clone(), report);
        }
        for row in main.rows {
            let Some(peer) = etcd.rows.iter().find(|peer| peer.name == row.name) else { continue };
            if !peer.reference_name.is_empty() {
                let name = format!("{}, beside etcd", row.name);
                self.session.add(Row { name, ours: row.ours, ..peer.clone() }, Goal::None, report);
            }
        }
        Ok(())
    }

    /// The empty rows that compare with a peer. They have no reference if the peer does not take part.
    fn table(&self, setting: &Setting, peer: System) -> Table {
        let takes_part = self.contenders.iter().any(|contender| contender.system == peer);
        let reference = if takes_part { peer.name() } else { "" };
        let mut cases = selected(self.session, setting);
        cases.retain(|case| peer.runs(setting, case.load));
        let rows = Vec::from_iter(cases.iter().map(|it| Row::new(SPEC.key, &it.name(setting), it.unit(), reference)));
        Table { cases, rows }
    }

    /// Makes one run of one contender, and adds a sample to each row of the table.
    fn sample(
        &self,
        setting: &Setting,
        contender: &Contender,
        cluster: &Cluster,
        table: &mut Table,
        report: &mut Report,
    ) -> Result<(), String> {
        let run = Run {
            session: self.session,
            system: contender.system,
            client: &contender.client,
            cluster,
            storage: setting.storage,
            disk: &self.disk,
            seconds: self.extent.seconds,
        };
        let column = match contender.system {
            System::Evensong(build) => Column::from(build),
            System::Libraft | System::Etcd => Column::Reference,
        };
        self.session.sample(&mut table.rows, column, report, || values(&run, setting, &table.cases))
    }
}

/// The cases that compare with one peer, and a row for each.
struct Table {
    cases: Vec<&'static Case>,
    rows: Vec<Row>,
}

/// Returns one value for each case. Cases with the same load share its measurement.
fn values(run: &Run, setting: &Setting, cases: &[&Case]) -> Result<Vec<f64>, String> {
    let loads = distinct(cases.iter().map(|case| case.load));
    let outcomes = run.measure(&loads)?;
    let mut values = Vec::new();
    for case in cases {
        let index = loads.iter().position(|load| *load == case.load).expect("every load has been measured");
        setting.check_applied(outcomes[index])?;
        values.push(case.value(outcomes[index])?);
    }
    Ok(values)
}
