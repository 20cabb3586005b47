//! A benchmark session: the builds to compare and the shared settings, and the code that runs each test on evensong and
//! corosync alternately.

use crate::client;
use crate::everyday::Variation;
use crate::interrupt::Interrupt;
use crate::others::{self, Watch};
use crate::plan::{Goal, Test};
use crate::process;
use crate::report::{Column, Facts, Report, Row};
use crate::screen::Screen;
use crate::side::{Daemon, Side};
use crate::target::Build;
use serde_json::Value;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The state that all sections share.
pub struct Session {
    /// Evensong.
    pub ours: Side,
    /// corosync, if it can run on this host outside of network namespaces.
    pub corosync: Option<Side>,
    /// Another evensong build, from `--baseline`.
    pub baseline: Option<Side>,
    /// Whether to compare with corosync; false with `--vs none`. This can be true while the field `corosync` is `None`,
    /// because corosync may still be able to run inside network namespaces.
    pub compare: bool,
    pub realtime: bool,
    /// An error if this host cannot create the network namespaces for several nodes.
    pub namespaces: Result<(), String>,
    /// Whether a healthy node floods the links in the `failover` section (`--bulk`).
    pub bulk: bool,
    /// The options that vary the cases of the `everyday` section.
    pub variation: Variation,
    /// The filter of `--case`.
    pub cases: Vec<String>,
    /// The directory below which the `replica` section keeps its data on disk (`--disk`).
    pub disk: PathBuf,
    /// The daemons that have run so far.
    pub daemons: RefCell<BTreeMap<String, Facts>>,
    /// The number of cpg group names generated so far.
    pub groups: Cell<usize>,
    /// The directory of the compiled programs.
    pub programs: PathBuf,
    pub interrupt: Interrupt,
    /// The longest wait for an idle machine before each run.
    pub quiet: Duration,
    pub screen: Screen,
}

impl Session {
    /// A session that measures only evensong, and needs no privileges. It keeps its files in `work`.
    pub fn alone(ours: Side, work: &Path, interrupt: Interrupt, screen: Screen) -> Session {
        Session {
            ours,
            corosync: None,
            baseline: None,
            compare: false,
            realtime: false,
            namespaces: Err("this run uses no network namespaces".to_owned()),
            bulk: false,
            variation: Variation::default(),
            cases: Vec::new(),
            disk: work.to_owned(),
            daemons: RefCell::default(),
            groups: Cell::default(),
            programs: work.join("programs"),
            interrupt,
            quiet: Duration::ZERO,
            screen,
        }
    }

    /// A compiled program.
    pub fn program(&self, name: &str) -> PathBuf {
        self.programs.join(name)
    }

    /// The directory of the programs for a build. A baseline's libraries may lack newer symbol versions, so the
    /// programs are compiled separately for it.
    pub fn programs_of(&self, build: Build) -> PathBuf {
        self.programs.join(if build == Build::Baseline { build.name() } else { "" })
    }

    pub fn side(&self, build: Build) -> Result<&Side, String> {
        let side = match build {
            Build::Evensong => Some(&self.ours),
            Build::Corosync => self.corosync.as_ref(),
            Build::Baseline => self.baseline.as_ref(),
        };
        side.ok_or_else(|| format!("{} is not part of this run", build.name()))
    }

    /// The builds to measure, evensong first.
    pub fn builds(&self) -> Vec<Build> {
        [Build::Evensong, Build::Baseline, Build::Corosync]
            .into_iter()
            .filter(|build| self.side(*build).is_ok())
            .collect()
    }

    /// Whether the baseline is release 0.1.0, which some goals are relative to.
    pub fn baseline_is_first_release(&self) -> bool {
        // Later development builds have the same version number. The release differs from them in lacking libevs.so.3.
        let lacks_later_libraries =
            |usr: &Path| usr.join("lib/libevs.so.2").exists() && !usr.join("lib/libevs.so.3").exists();
        self.baseline.as_ref().and_then(Side::usr).is_some_and(lacks_later_libraries)
    }

    /// Records a daemon's version and scheduling class, and checks that its clients would load the right libcpg.
    pub fn record_daemon(&self, side: &Side, pid: u32) -> Result<(), String> {
        if !self.daemons.borrow().contains_key(side.name) {
            let mut facts = facts(side, pid, &self.program("cpgbench"))?;
            self.screen.detail(&format!("{:<9}{}, {}, {}", side.name, facts.version, facts.scheduling, facts.library));
            if side.name == Build::Baseline.name() {
                // A path outside the tree means nothing in a published report.
                facts.library.clear();
            }
            self.daemons.borrow_mut().insert(side.name.to_owned(), facts);
        }
        Ok(())
    }

    /// A cpg group name that no earlier run has used.
    pub fn new_group(&self) -> String {
        format!("run{}", self.groups.replace(self.groups.get() + 1))
    }

    /// Whether `--case` admits this name.
    pub fn selects(&self, name: &str) -> bool {
        self.cases.is_empty() || self.cases.iter().any(|part| name.contains(part))
    }

    /// Announces a case. Returns false instead if `--case` excludes it, or if it has several nodes and network
    /// namespaces are unavailable.
    pub fn begin_case(&self, name: &str, nodes: usize, report: &mut Report) -> bool {
        if !self.selects(name) {
            return false;
        }
        if let (2.., Err(why)) = (nodes, &self.namespaces) {
            report.skip(name, why);
            return false;
        }
        self.screen.line(&format!("-- {name}"));
        true
    }

    /// Makes one run that yields a value for each row, and adds the values to `column`. A failed run adds a note to the
    /// report instead; only an interruption returns an error.
    pub fn sample(
        &self,
        rows: &mut [Row],
        column: impl Into<Column>,
        report: &mut Report,
        run: impl FnOnce() -> Result<Vec<f64>, String>,
    ) -> Result<(), String> {
        let column = column.into();
        let label = format!("{} on {}", rows[0].name, rows[0].column_name(column));
        self.screen.now(&label);
        others::wait_for_quiet(&[], self.quiet, || self.interrupt.check())?;
        let outcome = catch_panic(run).flatten();
        self.interrupt.check()?;
        match outcome {
            Ok(values) => rows.iter_mut().zip(values).for_each(|(row, value)| row.column(column).push(value)),
            Err(why) => {
                let note = format!("{label}: {why}");
                self.screen.detail(&note);
                report.notes.push(note);
                report.failed |= column == Column::Ours;
            }
        }
        Ok(())
    }

    /// Checks a finished row against its goal, prints it and adds it to the report.
    pub fn add(&self, mut row: Row, goal: Goal, report: &mut Report) {
        row.judge(goal);
        self.add_judged(row, report);
    }

    /// Prints a row that has its verdict, and adds it to the report.
    pub fn add_judged(&self, row: Row, report: &mut Report) {
        if !row.plot_only {
            self.screen.line(&format!("         {}", crate::table::summary(&row)));
        }
        report.rows.push(row);
    }

    /// Runs one program once as a client of `daemon`, and returns the last JSON line that it prints. If that line has a
    /// histogram of round-trip times, the result has their percentiles.
    pub fn call(&self, daemon: &Daemon, program: &str, arguments: &[String], seconds: f64) -> Result<Value, String> {
        let client = daemon.client(&self.program(program)).args(arguments);
        let limit = Duration::from_secs_f64(seconds * 4.0 + 30.0);
        let show = |line: &str| self.screen.line(&format!("{:<9}{line}", daemon.side().name));
        let mut values =
            client::run(client, limit, &self.interrupt, show).map_err(|why| format!("{program}: {why}"))?;
        let mut value = values.pop().ok_or_else(|| format!("{program} printed no JSON line"))?;
        crate::latency::summarize(&mut value).map_err(|why| format!("{program}: {why}"))?;
        Ok(value)
    }

    /// Runs all tests and adds their rows to the report. It ends early only if it is interrupted, a daemon does not
    /// start, or the clients would load the wrong libcpg. A failed run adds a note instead of a sample.
    pub fn run(&mut self, tests: &[Test], report: &mut Report) -> Result<(), String> {
        if tests.is_empty() {
            return Ok(());
        }
        let mut up = self.start(report)?;
        for test in tests {
            let rows = self.run_test(test, &mut up, report)?;
            for row in rows.iter().filter(|row| row.ratio.is_some()) {
                self.screen.line(&format!("         {}", crate::table::summary(row)));
            }
            rows.into_iter().zip(&test.figures).for_each(|(row, figure)| report.take(row, figure.goal));
        }
        self.screen.clear();
        Ok(())
    }

    /// Starts evensong and, if it takes part, corosync.
    fn start(&self, report: &mut Report) -> Result<Vec<Daemon>, String> {
        let up = Vec::from_iter(std::iter::once(&self.ours).chain(&self.corosync).map(Side::start));
        up.iter().try_for_each(|daemon| self.record_daemon(daemon.side(), daemon.pid()))?;
        let daemons = self.daemons.borrow();
        let mut classes: Vec<&str> = daemons.values().map(|facts| facts.scheduling.as_str()).collect();
        classes.dedup();
        if classes.len() > 1 {
            report.notes.push(format!("the daemons ran in different scheduling classes: {}", classes.join(", ")));
        }
        Ok(up)
    }

    fn run_test(&mut self, test: &Test, up: &mut [Daemon], report: &mut Report) -> Result<Vec<Row>, String> {
        let new_row = |figure: &crate::plan::Figure| {
            let row = Row::new(test.section.key(), &figure.row, figure.unit, "corosync");
            match test.size {
                Some(size) => row.plotted("one node", "evensong", size),
                None => row,
            }
        };
        let program = test.program;
        let mut rows: Vec<Row> = test.figures.iter().map(new_row).collect();
        for run in 1..=test.runs {
            for index in 0..up.len() {
                let (side, is_reference) = (up[index].side(), index > 0);
                self.screen
                    .now(&format!("{} {program} {}, run {run} of {}", side.name, test.figures[0].row, test.runs));
                let pids = Vec::from_iter(up.iter().map(Daemon::pid));
                others::wait_for_quiet(&pids, self.quiet, || self.interrupt.check())?;
                let watch = Watch::start(&pids);
                let result = self.call(&up[index], program, &test.arguments, test.seconds);
                self.interrupt.check()?;
                if watch.share(&pids) > others::DISTURBED {
                    rows.iter_mut().for_each(|row| row.disturbed += 1);
                }
                if let Err(error) = result.and_then(|value| add_samples(&mut rows, test, &value, is_reference)) {
                    let note = format!("{} on {}: {error}", test.figures[0].row, side.name);
                    self.screen.line(&note);
                    report.notes.push(note);
                    restart_exited(up, report);
                }
            }
        }
        for (row, figure) in rows.iter_mut().zip(&test.figures) {
            row.judge(figure.goal);
        }
        Ok(rows)
    }
}

/// Restarts the daemons that have exited during a test, and notes that in the report.
fn restart_exited(up: &mut [Daemon], report: &mut Report) {
    for daemon in up {
        if !daemon.is_running() {
            report.notes.push(format!(
                "the {} daemon exited during the tests{}",
                daemon.side().name,
                daemon.log_tail()
            ));
            daemon.start();
        }
    }
}

/// Adds the results of one program invocation to the rows.
fn add_samples(rows: &mut [Row], test: &Test, value: &Value, is_reference: bool) -> Result<(), String> {
    for (row, figure) in rows.iter_mut().zip(&test.figures) {
        let number = value[figure.field].as_f64();
        let number = number.ok_or_else(|| format!("{} printed no number {}: {value}", test.program, figure.field))?;
        if is_reference { &mut row.reference } else { &mut row.ours }.push(number);
    }
    Ok(())
}

fn facts(side: &Side, pid: u32, program: &Path) -> Result<Facts, String> {
    Ok(Facts {
        version: side.version(),
        scheduling: process::scheduling(pid).unwrap_or_else(|| "unknown".to_owned()),
        library: side.library(program)?,
    })
}

/// Turns a panic into an error with the first line of its message. This is needed because a `Lab`, the test
/// cluster in network namespaces, panics when its ring does not form.
pub fn catch_panic<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(run)).map_err(|panic| {
        let message = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
        message.and_then(|text| text.lines().next()).unwrap_or("panic").to_owned()
    })
}
