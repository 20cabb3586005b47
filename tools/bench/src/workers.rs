//! The `workers` section, which compares 1 and 2 send worker threads (`totem.threads`) with none, using aes256/sha256.
//!
//! On the ring, the workers compete for the CPUs with three daemons and their clients. The "lone sender" runs only the
//! transport, which leaves the other CPUs free.

use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use evensong_lab::lab::{Config, Engine};
use serde_json::Value;

use crate::cluster::Cluster;
use crate::plan::{Extent, Goal};
use crate::report::{Report, Row, Samples};
use crate::section::{Need, RunPlan, Spec};
use crate::session::Session;
use crate::{knet, ring, table};

pub const SPEC: Spec = Spec {
    key: "workers",
    title: "Send workers with aes256/sha256",
    programs: &["ringbench"],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.05, 3.0), RunPlan(1, 0.15, 6.0), RunPlan(5, 2.0, 900.0), RunPlan(15, 0.5, 130.0)],
    all_cases_by_default: false,
    axis: None,
    measure,
};

const THREADS_MAX: usize = 2;
/// The memory that one worker may cost: 2 MB.
const WORKER_KIB: f64 = 1953.0;
const TESTS: [Test; 6] =
    [Test::Ring(64), Test::Ring(1400), Test::Ring(40_000), Test::Memory, Test::Lone(10), Test::Lone(500)];

/// The lone sender's program. Its release build takes about as long as the daemon's, so it is built only when a test
/// needs it.
static SENDBENCH: LazyLock<Result<PathBuf, String>> =
    LazyLock::new(|| crate::compile::rust_program("evensong-sendbench"));

#[derive(Clone, Copy)]
enum Test {
    /// One sender of messages of this size.
    Ring(usize),
    /// The sending daemon's private memory after the floods.
    Memory,
    /// `evensong-sendbench` with batches of this many frames.
    Lone(usize),
}

impl Test {
    fn row(self, threads: usize) -> Row {
        let (name, unit) = match self {
            Test::Ring(size) => (format!("ring, {size} B"), "msg/s"),
            Test::Memory => ("ring, private memory of the sender".to_owned(), "KiB"),
            Test::Lone(frames) => (format!("lone sender, batches of {frames} frames"), "MB/s"),
        };
        Row::new(SPEC.key, &format!("{name}, threads: {threads}"), unit, "threads: 0")
    }

    fn goal(self, threads: usize, unthreaded: &Samples) -> Goal {
        match self {
            Test::Memory => {
                unthreaded.median.map_or(Goal::None, |kib| Goal::ValueAtMost(kib + WORKER_KIB * threads as f64))
            }
            Test::Ring(_) | Test::Lone(_) => Goal::RatioAtLeast { must: 0.95, aim: 1.0 },
        }
    }

    fn run(self, cluster: &Cluster, threads: usize, session: &Session, seconds: f64) -> Result<f64, String> {
        match self {
            Test::Ring(size) => Ok(cluster.flood(session, 1, size, seconds)?.per_second),
            Test::Memory => Ok(cluster.lab.node(1).private_kib() as f64),
            Test::Lone(frames) => {
                let path = SENDBENCH.clone()?;
                let program = cluster.lab.node(1).program(path).timeout(Duration::from_secs_f64(seconds + 30.0));
                let done = program.args([threads.to_string(), frames.to_string(), seconds.to_string()]).run();
                let value: Value = serde_json::from_str(&done.stdout).unwrap_or_default();
                value["mb_per_second"].as_f64().ok_or_else(|| done.stderr.trim().to_owned())
            }
        }
    }
}

/// The tests to run. A quick run omits the lone sender, to avoid waiting for its build.
fn tests(extent: Extent) -> impl Iterator<Item = Test> {
    TESTS.into_iter().filter(move |test| !(extent.quick && matches!(test, Test::Lone(_))))
}

/// Runs all tests and adds their rows. A failed run adds a note to the report instead of a sample.
fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let plan = |threads| (("evensong", Engine::Evensong), Config::default().totem(&format!("threads: {threads}")));
    let clusters = knet::ENCRYPTED.form((0..=THREADS_MAX).map(plan))?;
    ring::record_daemon(report, clusters[0].name, clusters[0].engine, &clusters[0].lab);
    for test in tests(extent) {
        let mut rows: Vec<Row> = (0..=THREADS_MAX).map(|threads| test.row(threads)).collect();
        for threads in (0..extent.runs).flat_map(|_| 0..=THREADS_MAX) {
            let row = &mut rows[threads];
            session.interrupt.check()?;
            session.screen.now(&row.name);
            match test.run(&clusters[threads], threads, session, extent.seconds) {
                Ok(value) => row.ours.push(value),
                Err(why) => report.notes.push(format!("{}: {why}", row.name)),
            }
        }
        let unthreaded = rows.remove(0).ours;
        for (threads, mut row) in (1..).zip(rows) {
            row.reference = unthreaded.clone();
            row.judge(test.goal(threads, &unthreaded));
            session.screen.line(&format!("         {}", table::summary(&row)));
            report.rows.push(row);
        }
    }
    session.interrupt.check()
}
