//! Defines goals and tests, and the single-node cpg sections, which are plain lists of tests.
//!
//! Most goals are ratios to corosync's results in the same session, because absolute results depend more on the machine
//! than on the program.

use crate::plot::Axis;
use crate::section::{Level, Need, RunPlan, Section, Spec};
use crate::target::duration;

pub const CPG_SPEC: Spec = Spec {
    key: "cpg",
    title: "cpgbench: one sender that receives its own messages",
    programs: &[],
    needs: &[],
    run_plans: [RunPlan(1, 0.05, 2.0), RunPlan(1, 0.3, 7.0), RunPlan(5, 2.0, 210.0), RunPlan(5, 3.0, 280.0)],
    all_cases_by_default: false,
    axis: Some(Axis::BYTES),
    measure: |session, extent, report| session.run(&cpg(extent), report),
};

pub const SERIES_SPEC: Spec = Spec {
    key: "series",
    title: "cpgbench: the 100 to 1400 byte series",
    programs: &[],
    needs: &[],
    run_plans: [RunPlan(1, 0.05, 1.0), RunPlan(1, 0.1, 4.0), RunPlan(5, 2.0, 300.0), RunPlan(3, 1.0, 90.0)],
    all_cases_by_default: true,
    axis: Some(Axis { logarithmic: false, ..Axis::BYTES }),
    measure: |session, extent, report| session.run(&series(extent), report),
};

pub const LAT_SPEC: Spec = Spec {
    key: "lat",
    title: "cpglat: round trip of 100 bytes, one message outstanding",
    programs: &["cpglat"],
    needs: &[],
    run_plans: [RunPlan(1, 0.05, 1.0), RunPlan(1, 0.5, 6.0), RunPlan(5, 2.0, 45.0), RunPlan(5, 3.0, 60.0)],
    all_cases_by_default: false,
    axis: None,
    measure: |session, extent, report| session.run(&[latency("poll", extent), latency("spin", extent)], report),
};

pub const PLAIN_SPEC: Spec = Spec {
    key: "plain",
    title: "plainloop: compiled with corosync's headers",
    programs: &["plainloop"],
    needs: &[Need::File("/usr/include/corosync/cpg.h")],
    run_plans: [RunPlan(1, 0.05, 1.0), RunPlan(1, 0.15, 2.0), RunPlan(5, 2.0, 90.0), RunPlan(15, 1.0, 125.0)],
    all_cases_by_default: false,
    axis: None,
    measure: |session, extent, report| session.run(&[64, 1400].map(|size| plain(size, extent)).concat(), report),
};

/// The target for a row. `must` is the required value, and `aim` the desired one.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Goal {
    None,
    /// A lower bound on evensong's result divided by the reference's.
    RatioAtLeast {
        must: f64,
        aim: f64,
    },
    /// An upper bound on evensong's result divided by the reference's.
    RatioAtMost {
        must: f64,
        aim: f64,
    },
    /// A lower bound on evensong's result divided by that of the `--baseline` build.
    OverBaseline {
        must: f64,
        aim: f64,
    },
    /// A lower bound on the median of evensong's runs.
    ValueAtLeast(f64),
    /// An upper bound on the median of evensong's runs.
    ValueAtMost(f64),
    /// The same with an aim.
    CountAtMost {
        must: f64,
        aim: f64,
    },
    /// Evensong's result must be zero in every run.
    Never,
}

/// One field of a test's JSON output, and the row of the report that it fills.
#[derive(Clone, Debug)]
pub struct Figure {
    /// The key in the program's JSON line.
    pub field: &'static str,
    /// The row's name.
    pub row: String,
    pub unit: &'static str,
    pub goal: Goal,
}

/// One program invocation, which is repeated alternately on each daemon.
#[derive(Clone, Debug)]
pub struct Test {
    pub section: Section,
    pub program: &'static str,
    pub arguments: Vec<String>,
    /// The approximate duration of one invocation.
    pub seconds: f64,
    pub runs: usize,
    pub figures: Vec<Figure>,
    /// The message size, if the result is plotted.
    pub size: Option<usize>,
}

/// How thoroughly a section is measured: the runs per test, and the seconds per run.
#[derive(Clone, Copy, Debug)]
pub struct Extent {
    pub runs: usize,
    pub seconds: f64,
    /// Whether to run only a few cases, as `--quick` does.
    pub quick: bool,
    pub level: Level,
}

impl Extent {
    /// Whether the run is limited to the cases that appear in the documentation. That is so for `make bench` without
    /// options, and with `--publish`.
    pub fn is_selective(self) -> bool {
        matches!(self.level, Level::Default | Level::Publish)
    }

    /// Whether the slowest cases and repetitions run too.
    pub fn is_full(self) -> bool {
        self.level == Level::Full
    }
}

/// The write size, and the required and the desired ratio to corosync's rate.
const CPG: [(usize, f64, f64); 9] = [
    (64, 10.0, 16.0),
    (320, 12.0, 20.0),
    (1000, 18.0, 30.0),
    (1400, 28.0, 45.0),
    (1600, 28.0, 45.0),
    (8000, 25.0, 35.0),
    (40_000, 28.0, 45.0),
    (200_000, 30.0, 50.0),
    (1_000_000, 30.0, 50.0),
];

/// The suffix of the cpgbench rows in the section `plain`. The plainloop row of the same size has no suffix.
pub const BESIDE: &str = ", cpgbench beside it";

fn cpg(extent: Extent) -> [Test; 9] {
    CPG.map(|(size, must, aim)| throughput(Section::Cpg, "cpgbench", size, extent, Goal::RatioAtLeast { must, aim }))
}

fn series(extent: Extent) -> Vec<Test> {
    let sizes = (100..=1400).step_by(if extent.quick { 500 } else { 100 });
    sizes.map(|size| throughput(Section::Series, "cpgbench", size, extent, Goal::None)).collect()
}

fn throughput(section: Section, program: &'static str, size: usize, extent: Extent, goal: Goal) -> Test {
    // `-j` prints only JSON, and `-J` also a text line for the user. The section `plain` has too many runs to show a
    // line for each.
    let lines = if section == Section::Plain { "-j" } else { "-J" };
    // plainloop has no warm-up option, so cpgbench also runs without a warm-up in the section `plain`.
    let time = if section == Section::Plain { format!("-t {}", extent.seconds) } else { duration(extent.seconds) };
    Test {
        section,
        program,
        arguments: words(&format!("{time} -s {size} -d {lines}")),
        seconds: extent.seconds,
        runs: extent.runs,
        figures: vec![Figure { field: "per_second", row: format!("{size} B"), unit: "msg/s", goal }],
        size: Some(size),
    }
}

/// Alternates plainloop and cpgbench, so that both are equally affected when the machine's speed drifts, as it does
/// within minutes. The rate of a run depends on which CPUs its threads are placed on, so this section uses many short
/// runs to sample many placements.
fn plain(size: usize, extent: Extent) -> Vec<Test> {
    let once = Extent { runs: 1, ..extent };
    let pair = |_| {
        let mut bench = throughput(Section::Plain, "cpgbench", size, once, Goal::None);
        bench.figures[0].row += BESIDE;
        [throughput(Section::Plain, "plainloop", size, once, Goal::None), bench]
    };
    (0..extent.runs).flat_map(pair).collect()
}

fn latency(mode: &'static str, extent: Extent) -> Test {
    let median = match mode {
        "poll" => Goal::RatioAtMost { must: 0.55, aim: 0.1 },
        _ => Goal::RatioAtMost { must: 0.2, aim: 0.1 },
    };
    let figure = |field, goal| Figure { field, row: format!("{mode} {}", field_name(field)), unit: "us", goal };
    Test {
        section: Section::Lat,
        program: "cpglat",
        arguments: words(&format!("-m {mode} {} -s 100 -J", duration(extent.seconds))),
        seconds: extent.seconds,
        runs: extent.runs,
        figures: vec![
            figure("p50_us", median),
            figure("p90_us", Goal::None),
            figure("p99_us", Goal::RatioAtMost { must: 1.0, aim: 1.0 }),
            figure("max_us", Goal::None),
        ],
        size: None,
    }
}

fn field_name(field: &str) -> &str {
    field.strip_suffix("_us").unwrap_or(field)
}

fn words(line: &str) -> Vec<String> {
    line.split(' ').map(str::to_owned).collect()
}
