//! `make bench`: runs the benchmarks against evensong and, if it is installed, against corosync, with the same client
//! programs.
//!
//! The measurements are made by the C programs in `tools/bench/c`, which are linked like any application. This tool
//! compiles them, starts the daemons, and runs the programs on each daemon alternately. It shows their output as it
//! comes, and then writes medians, ratios, a JSON file and plots. A *section* is a group of tests that `--only` can
//! select.

mod advantage;
mod bare;
mod calls;
mod chat;
mod client;
mod cluster;
mod compile;
mod copy;
mod directories;
mod etcd;
mod everyday;
mod evs;
mod experiments;
mod failover;
mod interrupt;
mod knet;
mod latency;
mod libqb;
mod network;
mod others;
mod output;
mod plan;
mod plot;
mod process;
mod reference;
mod replica;
mod report;
mod resources;
mod rust;
mod sandbox;
mod scale;
mod screen;
mod section;
mod selection;
mod session;
mod setups;
mod shaped;
mod side;
mod summary;
mod table;
mod target;
mod zc;

use clap::{Parser, ValueEnum};
use compile::Headers;
use experiments::Plan;
use interrupt::Interrupt;
use plan::Extent;
use report::{Record, Report};
use section::{Level, Need, Section};
use session::Session;
use side::Side;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use target::Build;

/// The exit code when `--require-vs` finds a comparison missing.
const INCOMPLETE: u8 = 3;

#[derive(Parser)]
#[command(name = "evensong-bench", about = "Runs the classic benchmarks", version)]
struct Cli {
    /// Reference to compare with
    #[arg(long, value_enum, default_value = "auto")]
    vs: Versus,
    /// Fail when the comparison or a ratio is absent from the report
    #[arg(long)]
    require_vs: bool,
    /// Run only these sections
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<Section>,
    /// In setups, everyday, calls, evs, zc, copy, chat, crate, replica, scale and failover, run only cases with this in
    /// their name; repeatable
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["publish", "update"])]
    case: Vec<String>,
    /// In failover, let a healthy node flood links of 20 Mbit/s, so that the faulty one relays
    #[arg(long, conflicts_with_all = ["publish", "update"])]
    bulk: bool,
    #[command(flatten)]
    variation: everyday::Variation,
    /// Also measure this build in setups, everyday, calls, evs, zc and replica: the target/stage of another checkout
    #[arg(long, value_name = "DIR")]
    baseline: Option<PathBuf>,
    /// In replica, put the data of the cases on disk below this directory [default: target in the source tree]
    #[arg(long, value_name = "DIR", conflicts_with = "experiments")]
    disk: Option<PathBuf>,
    /// A smoke test with few cases and very short runs: about 90 seconds
    #[arg(long, overrides_with = "full")]
    quick: bool,
    /// Up to five long runs of each test, with all cases: about three hours
    #[arg(long)]
    full: bool,
    /// Measure the published cases in over two hours, and update their results and pages; with --only, replace just
    /// those sections
    #[arg(long, conflicts_with_all = ["quick", "output"])]
    publish: bool,
    /// Answer four questions from developers' mailing lists instead, without root and in two minutes
    #[arg(long, conflicts_with_all = ["vs", "require_vs", "baseline", "sched", "quick", "full", "update"])]
    #[arg(conflicts_with_all = ["only", "case", "bulk", "Variation"])]
    experiments: bool,
    /// Keep the other sections of the report in the output directory
    #[arg(long)]
    update: bool,
    /// Regenerate the documentation from docs/reference/performance/bench.json and exit
    #[arg(long)]
    docs: bool,
    /// Alternating runs of each test
    #[arg(long)]
    runs: Option<usize>,
    /// Seconds per write size
    #[arg(long, value_parser = parse_seconds)]
    seconds: Option<f64>,
    /// Before each run, wait up to this long for the host to become idle
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    wait_quiet: u64,
    /// Scheduling class of both daemons
    #[arg(long, value_enum, default_value = "rr")]
    sched: Class,
    /// Directory for the JSON file and the plot
    #[arg(long, default_value = "target/bench")]
    output: PathBuf,
    /// The source tree
    #[arg(long, default_value = ".")]
    root: PathBuf,
    /// Print a saved report as Markdown and exit
    #[arg(long, value_name = "JSON")]
    table: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Versus {
    /// corosync, if it can run
    Auto,
    /// corosync; fail if it cannot run
    Corosync,
    /// no comparison
    None,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Class {
    /// SCHED_RR, the default of both
    Rr,
    /// SCHED_OTHER, as in a container without the privilege
    Other,
}

fn main() -> ExitCode {
    match run(&Cli::parse()) {
        Ok(code) => code,
        Err(error) => {
            eprintln!("evensong-bench: {error}");
            ExitCode::FAILURE
        }
    }
}

fn parse_seconds(text: &str) -> Result<f64, &'static str> {
    text.parse()
        .ok()
        .filter(|seconds| (0.001..=86_400.0).contains(seconds))
        .ok_or("expected a number from 0.001 to 86400")
}

fn run(cli: &Cli) -> Result<ExitCode, String> {
    if let Some(path) = &cli.table {
        print!("{}", table::markdown(&output::load(path)?));
        return Ok(ExitCode::SUCCESS);
    }
    let root = cli.root.canonicalize().map_err(|e| format!("{}: {e}", cli.root.display()))?;
    if cli.docs {
        return output::update_docs(&root).map(|()| ExitCode::SUCCESS);
    }
    let interrupt = Interrupt::watch().map_err(|e| format!("signals: {e}"))?;
    let work = WorkDirectory::new()?;
    let directory = root.join(if cli.publish { Path::new(output::PUBLISHED) } else { &cli.output });
    // A wrong --output must not show only after the measurement.
    fs::create_dir_all(&directory)
        .map_err(|e| format!("{}: {e}; give --output a writable directory", directory.display()))?;
    if cli.experiments {
        return run_experiments(cli, &root, &work.0, &directory, interrupt).map(|()| ExitCode::SUCCESS);
    }
    let mut report = open_report(cli, &directory.join(output::JSON))?;
    let mut session = prepare(cli, &root, &work.0, interrupt, &mut report)?;
    let (mut failed, mut missing) = (Vec::new(), Vec::new());
    for section in sections(cli) {
        let (record, part) = measure(section, extent(cli, section), &root, &mut session);
        session.interrupt.check()?;
        if part.failed {
            failed.push(format!("{}: {}", section.key(), part.notes.join("; ")));
        }
        missing.extend(part.missing().iter().map(|what| format!("[{}] {what}", section.key())));
        report.merge(section.key(), record, part);
        if cli.publish {
            output::publish(&report, &root)?;
        } else {
            output::save(&report, &directory)?;
        }
    }
    let results = if cli.only.is_empty() { summary::screen(&report) } else { table::markdown(&report) };
    let caveat = if report.quick { " Single short runs can differ by a factor of two." } else { "" };
    session.screen.line(&format!("\n{results}\nAll results and plots are in {}.{caveat}", directory.display()));
    if !failed.is_empty() {
        eprintln!("evensong-bench: failed sections:\n  {}", failed.join("\n  "));
    }
    if cli.require_vs && !missing.is_empty() {
        eprintln!("evensong-bench: absent from the report:\n  {}", missing.join("\n  "));
        return Ok(ExitCode::from(INCOMPLETE));
    }
    Ok(if failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn run_experiments(cli: &Cli, root: &Path, work: &Path, directory: &Path, interrupt: Interrupt) -> Result<(), String> {
    let Plan { pairs, seconds } = Plan::DEFAULT;
    let plan = Plan { pairs: cli.runs.unwrap_or(pairs), seconds: cli.seconds.unwrap_or(seconds) };
    if plan.pairs < experiments::PAIRS_MIN {
        return Err(format!(
            "--runs {} cannot tell a difference from noise: use {} or more",
            plan.pairs,
            experiments::PAIRS_MIN
        ));
    }
    let ours = Side::evensong("evensong", &root.join("target/stage/usr"), false)?;
    let screen = screen::Screen::new(plan.estimate()).brief();
    let mut session =
        Session { quiet: Duration::from_secs(cli.wait_quiet), ..Session::alone(ours, work, interrupt, screen) };
    compile_programs(root, &session, Build::Evensong, &experiments::PROGRAMS)?;
    let mut report = Report { runs: plan.pairs, seconds_per_size: plan.seconds, quick: false, ..new_report(cli) };
    let watch = others::Watch::start(&[]);
    let outcome = experiments::run(&mut session, plan, &mut report);
    session.screen.clear();
    outcome?;
    report
        .notes
        .extend((!copy::has_avx2()).then(|| "this CPU lacks AVX2, so both sides of question 3 used memcpy".to_owned()));
    report.notes.extend(disturbance(&watch, experiments::NAME));
    report.notes.iter().for_each(|note| session.screen.line(&format!("\nWarning: {note}.")));
    output::save_experiments(&report, directory)?;
    session
        .screen
        .line(&format!("\nAll runs and a plot are in {}.{{json,svg}}.", directory.join(experiments::NAME).display()));
    if cli.publish {
        output::update_docs(root)?;
    }
    Ok(())
}

/// A note if other processes have used much of the CPUs since `watch` began. Call it once the daemons have exited: the
/// CPU time of exited children counts as the benchmark's own.
fn disturbance(watch: &others::Watch, during: &str) -> Option<String> {
    let foreign = watch.share(&[]);
    (foreign > others::DISTURBED)
        .then(|| format!("other processes used {:.0} % of the CPUs during `{during}`", foreign * 100.0))
}

/// Measures one section into a report of its own.
fn measure(section: Section, extent: Extent, root: &Path, session: &mut Session) -> (Record, Report) {
    let (spec, start) = (section.spec(), Instant::now());
    let machine = machine();
    session.screen.begin(spec.title, spec.estimate(extent));
    let mut part = Report { compared: session.corosync.is_some(), ..Report::default() };
    let unmet = spec.needs.iter().find_map(|need| match need {
        Need::Namespaces => session.namespaces.clone().err(),
        Need::File(path) => (!Path::new(path).exists()).then(|| format!("{path} is not installed")),
    });
    if compile_programs(root, session, Build::Baseline, spec.programs).is_err() {
        session.screen.line("the programs of this section do not compile against the baseline");
    }
    let watch = others::Watch::start(&[]);
    let outcome = match unmet {
        Some(why) => {
            part.skip(&format!("{} section", spec.key), &why);
            Ok(())
        }
        None => compile_programs(root, session, Build::Evensong, spec.programs)
            .and_then(|()| session::catch_panic(|| (spec.measure)(session, extent, &mut part)).flatten()),
    };
    part.notes.extend(disturbance(&watch, spec.key).filter(|_| !part.rows.is_empty()));
    let empty = (part.rows.is_empty() && !part.skipped).then(|| "no case matches --case".to_owned());
    if let Some(why) = outcome.err().or(empty) {
        session.screen.line(&why);
        part.notes.push(why);
        part.failed = true;
    }
    part.failed |= part.rows.iter().any(|row| row.ours.is_empty());
    part.daemons.extend(session.daemons.borrow().clone());
    let record = Record {
        commit: commit(root),
        time: unix_time(),
        runs: extent.runs,
        seconds_per_size: extent.seconds,
        method: part.method.take(),
        seconds: start.elapsed().as_secs_f64(),
        complete: !part.failed && !part.skipped,
        notes: part.notes.clone(),
        machine,
        daemons: part.daemons.clone(),
    };
    (record, part)
}

fn level(cli: &Cli) -> Level {
    match cli {
        Cli { quick: true, .. } => Level::Quick,
        Cli { full: true, .. } => Level::Full,
        Cli { publish: true, .. } => Level::Publish,
        _ => Level::Default,
    }
}

fn sections(cli: &Cli) -> Vec<Section> {
    let selected = |section: &Section| match cli.only.as_slice() {
        [] => section.runs_at(level(cli)),
        only => only.contains(section),
    };
    Section::all().filter(selected).collect()
}

fn extent(cli: &Cli, section: Section) -> Extent {
    let extent = section.spec().extent(level(cli));
    Extent { runs: cli.runs.unwrap_or(extent.runs).max(1), seconds: cli.seconds.unwrap_or(extent.seconds), ..extent }
}

/// Finds the daemons to compare, prints the estimated duration, and creates the session.
fn prepare(cli: &Cli, root: &Path, work: &Path, interrupt: Interrupt, report: &mut Report) -> Result<Session, String> {
    let usr = root.join("target/stage/usr");
    let realtime = cli.sched == Class::Rr;
    let ours = Side::evensong("evensong", &usr, realtime)?;
    let baseline = cli.baseline.as_ref().map(|stage| {
        let stage = stage.canonicalize().map_err(|e| format!("--baseline {}: {e}", stage.display()))?;
        Side::evensong("baseline", &stage.join("usr"), realtime)
    });
    let baseline = baseline.transpose()?;
    let corosync = match cli.vs {
        Versus::None => Err("disabled by --vs none".to_owned()),
        _ => Side::corosync(realtime),
    };
    let corosync = match corosync {
        Ok(side) => Some(side),
        Err(error) if cli.vs == Versus::Corosync => return Err(error),
        Err(error) => {
            println!("No comparison with corosync: {error}");
            if report.rows.is_empty() {
                report.notes.push(format!("no comparison: {error}"));
            }
            None
        }
    };
    let total: f64 = sections(cli).into_iter().map(|section| section.spec().estimate(extent(cli, section))).sum();
    let hint = if level(cli) >= Level::Publish { "" } else { ", --full for stable results" };
    println!("Estimated time: {:.1} minutes. Use --only to select sections{hint}.", total / 60.0);
    Ok(Session {
        corosync,
        baseline,
        compare: cli.vs != Versus::None,
        realtime,
        namespaces: evensong_lab::lab::Lab::build(1, 1500).map(drop),
        bulk: cli.bulk,
        variation: cli.variation,
        cases: cli.case.clone(),
        disk: cli.disk.clone().unwrap_or_else(|| root.join("target")),
        quiet: Duration::from_secs(cli.wait_quiet),
        ..Session::alone(ours, work, interrupt, screen::Screen::new(total))
    })
}

fn compile_programs(root: &Path, session: &Session, build: Build, names: &[&str]) -> Result<(), String> {
    let Some(usr) = session.side(build).ok().and_then(Side::usr) else { return Ok(()) };
    let programs = &session.programs_of(build);
    for name in ["cpgbench"].iter().chain(names).filter(|name| !programs.join(name).exists()) {
        let headers = if *name == "plainloop" { Headers::System } else { Headers::Staged(usr) };
        compile::program(&root.join("tools/bench/c"), name, programs, headers)?;
    }
    Ok(())
}

/// A new report, or the saved one if this run adds to it.
fn open_report(cli: &Cli, path: &Path) -> Result<Report, String> {
    let new = new_report(cli);
    let adds = cli.update || (cli.publish && !cli.only.is_empty());
    if !adds || !path.exists() {
        return Ok(new);
    }
    let saved = output::load(path)?;
    match ["cpu", "processors"].into_iter().find(|key| saved.machine.get(*key) != new.machine.get(*key)) {
        Some(key) => Err(format!("{} is from another machine (`{key}` differs): measure all sections", path.display())),
        None => Ok(Report { quick: saved.quick || new.quick, ..saved }),
    }
}

fn unix_time() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_secs())
}

fn new_report(cli: &Cli) -> Report {
    let extent = extent(cli, Section::Cpg);
    Report {
        format: 1,
        time: unix_time(),
        commit: commit(&cli.root),
        machine: machine(),
        runs: extent.runs,
        seconds_per_size: extent.seconds,
        quick: extent.quick,
        ..Report::default()
    }
}

/// Describes this host and its present load.
fn machine() -> BTreeMap<String, String> {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default().trim().to_owned();
    let cpu = read("/proc/cpuinfo");
    let cpu = cpu.lines().find_map(|line| line.strip_prefix("model name")).unwrap_or("unknown");
    let processors = std::thread::available_parallelism().map_or(0, usize::from);
    BTreeMap::from([
        ("cpu".to_owned(), cpu.trim_start_matches([' ', '\t', ':']).to_owned()),
        ("processors".to_owned(), processors.to_string()),
        ("kernel".to_owned(), read("/proc/sys/kernel/osrelease")),
        ("load_before".to_owned(), read("/proc/loadavg")),
    ])
}

fn commit(root: &Path) -> String {
    let git = |arguments: &[&str]| {
        let output = Command::new("git").arg("-C").arg(root).args(arguments).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    let Some(commit) = git(&["rev-parse", "--short=12", "HEAD"]) else { return "unknown".to_owned() };
    match git(&["status", "--porcelain", "--untracked-files=no", "--", ":!docs", ":!README.md"]) {
        Some(changes) if !changes.is_empty() => format!("{commit} with changes"),
        _ => commit,
    }
}

/// A temporary directory that is removed on drop.
struct WorkDirectory(PathBuf);

impl WorkDirectory {
    fn new() -> Result<WorkDirectory, String> {
        let path = std::env::temp_dir().join(format!("evensong-bench-{}", std::process::id()));
        fs::create_dir(&path).map_err(|e| format!("{}: {e}", path.display()))?;
        Ok(WorkDirectory(path))
    }
}

impl Drop for WorkDirectory {
    fn drop(&mut self) {
        // A failed removal leaves only temporary files behind.
        fs::remove_dir_all(&self.0).ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_level_selects_the_runs_and_the_sections() {
        let parse = |line: &str| {
            let cli = Cli::parse_from(line.split(' '));
            let Extent { runs, seconds, quick, .. } = extent(&cli, Section::Cpg);
            assert_eq!([Section::Scale, Section::Failover].map(|long| sections(&cli).contains(&long)), [!quick; 2]);
            (runs, seconds, quick)
        };
        assert_eq!(["x", "x --publish"].map(parse), [(1, 0.3, true), (5, 2.0, false)]);
        assert_eq!(["x --quick", "x --full --quick"].map(parse), [(1, 0.05, true); 2]);
        assert_eq!(["x --full", "x --quick --full"].map(parse), [(5, 3.0, false); 2]);
    }

    #[test]
    fn publishing_some_sections_keeps_the_others() {
        let directory = tempfile::tempdir().expect("a directory");
        let rows = vec![report::Row::new("lat", "poll p50", "us", "corosync")];
        output::save(&Report { machine: machine(), rows, ..Report::default() }, directory.path()).expect("saved");
        let kept_rows = |line: &str| {
            let report = open_report(&Cli::parse_from(line.split(' ')), &directory.path().join(output::JSON));
            report.expect("a report").rows.len()
        };
        assert_eq!(["x --publish --only zc", "x --publish"].map(kept_rows), [1, 0]);
    }
}
