//! The `copy` section, which compares copy routines with libc's memcpy, both in isolation and in whole benchmark runs.
//!
//! For the whole runs, `EVENSONG_COPY=libc` makes the daemon and the libraries use memcpy for all copies, and a
//! preloaded library replaces memcpy with the routine under test. A routine can therefore be measured without being
//! part of the product, which need not carry the slower ones.

use std::path::Path;

use crate::compile::{self, Headers};
use crate::plan::{Extent, Goal};
use crate::plot::Axis;
use crate::report::{Column, Report, Row};
use crate::section::{RunPlan, Spec};
use crate::session::Session;
use crate::side::Side;
use crate::target::Target;

pub const SPEC: Spec = Spec {
    key: "copy",
    title: "Copy routines beside libc's memcpy",
    programs: &["evsbench", "ringbench"],
    needs: &[],
    run_plans: [RunPlan(1, 0.02, 2.0), RunPlan(1, 0.3, 4.0), RunPlan(5, 2.0, 85.0), RunPlan(5, 0.3, 170.0)],
    all_cases_by_default: true,
    axis: Some(Axis::BYTES),
    measure,
};

const LIBC: &str = "libc";
/// The label for the routine that evensong selects by itself.
const SELECTED: &str = "evensong";
/// The sizes of the source and destination buffers when the routines run in isolation.
const SPANS: [(&str, usize); 3] =
    [("alone, 128 KiB buffers", 128 << 10), ("alone, 2 MiB buffers", 2 << 20), ("alone, 64 MiB buffers", 64 << 20)];
/// The name of each whole benchmark run, and the number of members in its group.
const GROUPS: [(&str, usize); 2] = [("evsbench", 1), ("cpg, 8 more members", 9)];
/// The only message size at which the table shows routines other than `SELECTED`. The plot shows all sizes.
const TABLE_SIZE: usize = 40_000;

/// Whether this CPU can run evensong's own copy routine.
pub fn has_avx2() -> bool {
    routines().contains(&"avx2")
}

/// The routines of `c/copy.h` that this CPU can run, libc first.
fn routines() -> Vec<&'static str> {
    #[cfg(target_arch = "x86_64")]
    let count = if is_x86_feature_detected!("avx2") { 6 } else { 3 };
    #[cfg(not(target_arch = "x86_64"))]
    let count = 1;
    [LIBC, "sse2-prefetch", "rep-movsb", "avx2", "avx2-prefetch", "non-temporal"][..count].to_vec()
}

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("c");
    compile::program(&sources, "copybench", &session.programs, Headers::None(&[]))?;
    let preload = compile::program(&sources, "copypreload", &session.programs, Headers::None(&["-shared", "-fPIC"]))?;
    let sizes: &[usize] = match extent {
        _ if extent.is_selective() => &[TABLE_SIZE],
        Extent { quick: true, .. } => &[1, TABLE_SIZE],
        _ => &[1, 1400, 8000, TABLE_SIZE, 1_000_000],
    };
    let (mut routines, cases) = (routines(), if extent.is_full() { usize::MAX } else { 1 });
    for (case, span) in SPANS.into_iter().take(cases).filter(|_| !extent.is_selective()) {
        if !session.begin_case(case, 1, report) {
            continue;
        }
        let mut rows = rows(case, "MB/s", sizes, &routines).concat();
        for _ in 0..extent.runs {
            session
                .sample(&mut rows, Column::Ours, report, || alone(session, span, sizes, &routines, extent.seconds))?;
        }
        add(session, rows, sizes.len(), report);
    }
    routines.truncate(if extent.quick { 2 } else { usize::MAX });
    routines.push(SELECTED);
    for (case, members) in GROUPS.into_iter().take(cases) {
        if !session.begin_case(case, 1, report) {
            continue;
        }
        // A group of several members runs ringbench instead of evsbench. Sizes are then raised to at least 64 bytes,
        // because each message must hold ringbench's header.
        let sizes = &Vec::from_iter(sizes.iter().map(|&size| if members > 1 { size.max(64) } else { size }));
        let mut rows = rows(case, "msg/s", sizes, &routines);
        for (index, routine) in (0..extent.runs).flat_map(|_| routines.iter().enumerate()) {
            let side = side(session, routine, &preload);
            session.sample(&mut rows[index], Column::Ours, report, || {
                let target = Target::local(session, &side)?;
                let (_receivers, sender) = match members {
                    1 => (Vec::new(), "evsbench".to_owned()),
                    _ => target.receivers(members, "-H", extent.seconds),
                };
                target.rates(routine, &sender, sizes, extent.seconds)
            })?;
        }
        add(session, rows.concat(), sizes.len(), report);
    }
    Ok(())
}

/// Rows by routine and size.
fn rows(case: &str, unit: &str, sizes: &[usize], routines: &[&str]) -> Vec<Vec<Row>> {
    let row = |routine: &str, size: usize| Row {
        plot_only: routine != SELECTED && size != TABLE_SIZE,
        ..Row::new(SPEC.key, &format!("{case}, {routine}, {size} B"), unit, LIBC).plotted(case, routine, size)
    };
    routines.iter().map(|routine| sizes.iter().map(|size| row(routine, *size)).collect()).collect()
}

/// Adds the rows to the report. The first `sizes` rows are libc's, and become the reference of the others.
fn add(session: &Session, mut rows: Vec<Row>, sizes: usize, report: &mut Report) {
    for (row, libc) in rows.split_off(sizes).into_iter().zip(rows.iter().cycle()) {
        session.add(Row { reference: libc.ours.clone(), ..row }, Goal::None, report);
    }
}

/// Runs the routines in isolation on buffers of `span` bytes. Returns MB/s, ordered by routine and then by size.
fn alone(session: &Session, span: usize, sizes: &[usize], routines: &[&str], seconds: f64) -> Result<Vec<f64>, String> {
    let list = Vec::from_iter(sizes.iter().map(usize::to_string)).join(",");
    let program = evensong_lab::Program::new(session.program("copybench"));
    let done = program.args([(seconds / 10.0).to_string(), span.to_string(), list]).args(routines).run();
    let rate = |line| serde_json::from_str::<serde_json::Value>(line).ok()?["mb_per_second"].as_f64();
    let rates: Vec<f64> = done.stdout.lines().filter_map(rate).collect();
    if rates.len() != sizes.len() * routines.len() {
        return Err(done.stderr.trim().to_owned());
    }
    Ok((0..routines.len()).flat_map(|routine| rates.iter().skip(routine).step_by(routines.len()).copied()).collect())
}

/// Evensong with an environment that makes it copy with `routine`. For `SELECTED`, the environment is unchanged.
fn side(session: &Session, routine: &str, preload: &Path) -> Side {
    let mut side = if routine == SELECTED { session.ours.clone() } else { with_libc(session) };
    if routine != SELECTED && routine != LIBC {
        side.environment.extend([("LD_PRELOAD", preload.into()), ("COPY_ROUTINE", routine.into())]);
    }
    side
}

/// Evensong with an environment that makes it use memcpy for all copies.
pub fn with_libc(session: &Session) -> Side {
    let mut side = session.ours.clone();
    side.environment.push(("EVENSONG_COPY", LIBC.into()));
    side
}
