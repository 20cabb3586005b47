//! The `chat` section: the chat-room benchmark of 2001, over cpg on evensong and corosync, and over a TCP relay.
//!
//! Evensong always runs to completion. corosync and the TCP relay are much slower, so their runs are stopped after
//! `Extent::seconds`. With `--publish` and `--full`, that is long enough for them to complete.

use std::cell::Cell;

use evensong_lab::lab::Config;

use crate::plan::{Extent, Goal};
use crate::plot::Axis;
use crate::report::{Column, Report, Row};
use crate::section::{Level, RunPlan, Spec};
use crate::session::Session;
use crate::target::{Build, Target};

pub const SPEC: Spec = Spec {
    key: "chat",
    title: "Chat rooms of 20 users",
    programs: &["chatbench"],
    needs: &[],
    run_plans: [RunPlan(1, 0.2, 5.0), RunPlan(1, 1.0, 5.0), RunPlan(5, 120.0, 180.0), RunPlan(5, 120.0, 1800.0)],
    all_cases_by_default: true,
    axis: Some(Axis { label: "messages per user", logarithmic: false }),
    measure,
};

/// By how much the nice value of the send threads is lowered in the boosted cases.
pub const BOOST: usize = 2;
const ROOMS: [usize; 3] = [10, 20, 30];
/// Messages per user in the published cases.
pub const MESSAGES: usize = 300;
/// A run on evensong that takes longer than this is taken to have lost a message, and fails.
pub const COMPLETION_SECONDS: f64 = 30.0;
/// A published run repeats the experiment until it has measured for this long.
const PUBLISHED_SECONDS: f64 = 2.0;

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let probe = session.ours.client(&session.program("chatbench"));
    let may_boost = probe.args(format!("-m tcp -r 1 -n 1 -b {BOOST}").split(' ')).run().code() == Some(0);
    if !may_boost {
        report.skip("chat with a priority boost", "it needs CAP_SYS_NICE");
    }
    let chat = Chat { session, extent, cut_short: Cell::new(0) };
    let (rooms, messages): (&[usize], &[usize]) = match extent {
        _ if extent.is_selective() => (&[10], &[MESSAGES]),
        Extent { quick: true, .. } => (&[10], &[100]),
        _ => (&ROOMS, &[100, 200, MESSAGES]),
    };
    for &rooms in rooms {
        for boost in [0, BOOST].into_iter().filter(|boost| *boost == 0 || may_boost && !extent.is_selective()) {
            messages.iter().try_for_each(|messages| chat.case(rooms, *messages, boost, report))?;
        }
    }
    if may_boost && extent.level >= Level::Publish {
        ROOMS.iter().try_for_each(|rooms| chat.boost(*rooms, report))?;
    }
    let cut_short = match chat.cut_short.get() {
        0 if extent.level == Level::Publish => {
            format!("each to completion, and repeated for {PUBLISHED_SECONDS} s after a warm-up")
        }
        0 => "each to completion".to_owned(),
        count => format!("of which {count} on the references were cut short after {} s", extent.seconds),
    };
    report.method = Some(format!("Means; alternating runs per result: {}, {cut_short}", extent.runs));
    Ok(())
}

struct Chat<'a> {
    session: &'a Session,
    extent: Extent,
    /// The number of runs on corosync or the TCP relay that were stopped at their time limit.
    cut_short: Cell<usize>,
}

impl Chat<'_> {
    fn case(&self, rooms: usize, messages: usize, boost: usize, report: &mut Report) -> Result<(), String> {
        let session = self.session;
        let case = format!("{rooms} rooms, {messages} messages, boost {boost}");
        if !session.begin_case(&case, 1, report) {
            return Ok(());
        }
        let line = format!("chatbench -J -r {rooms} -n {messages} -b {boost}");
        let panel = format!("{rooms} rooms, boost {boost}");
        let row = |name: &str, reference| {
            [Row::new(SPEC.key, name, "msg/s", reference).plotted(&panel, "evensong", messages)]
        };
        let (mut cpg, mut tcp) = (row(&case, "corosync"), row(&format!("{case}, beside TCP"), "TCP relay"));
        let start = |build| Target::form(session, &[build], 1, &Config::default()).map(|mut one| one.remove(0));
        let ours = start(Build::Evensong)?;
        for _ in 0..self.extent.runs {
            session.sample(&mut cpg, Column::Ours, report, || self.complete(&ours, &line))?;
            session.sample(&mut tcp, Column::Reference, report, || {
                self.bounded(&ours, "TCP", &format!("{line} -m tcp"))
            })?;
            if session.corosync.is_some() {
                // A run that is stopped early leaves a backlog in the daemon, so each run gets a new daemon.
                session.sample(&mut cpg, Column::Reference, report, || {
                    self.bounded(&start(Build::Corosync)?, "corosync", &line)
                })?;
            }
        }
        tcp[0].ours = cpg[0].ours.clone();
        for ([mut row], floor) in [(cpg, 15.0), (tcp, 5.0)] {
            row.ours.use_mean();
            row.reference.use_mean();
            session.add(row, Goal::RatioAtLeast { must: floor, aim: floor }, report);
        }
        Ok(())
    }

    /// Measures the effect that the 2001 experiment studied: the gain when the send threads have a higher priority (a
    /// "boost") than the other threads.
    fn boost(&self, rooms: usize, report: &mut Report) -> Result<(), String> {
        let (session, case) = (self.session, format!("{rooms} rooms, {MESSAGES} messages, boost {BOOST} beside 0"));
        if !session.begin_case(&case, 1, report) {
            return Ok(());
        }
        let ours = Target::form(session, &[Build::Evensong], 1, &Config::default())?.remove(0);
        let mut rows = [Row::new(SPEC.key, &case, "msg/s", "boost 0")];
        for (column, boost) in [(Column::Ours, BOOST), (Column::Reference, 0)].repeat(self.extent.runs) {
            let line = format!("chatbench -J -r {rooms} -n {MESSAGES} -b {boost}");
            session.sample(&mut rows, column, report, || self.complete(&ours, &line))?;
        }
        let [mut row] = rows;
        row.ours.use_mean();
        row.reference.use_mean();
        session.add(row, Goal::None, report);
        Ok(())
    }

    /// The throughput of a run on evensong, which must deliver every message.
    fn complete(&self, target: &Target, line: &str) -> Result<Vec<f64>, String> {
        match self.run(target, "evensong", line, COMPLETION_SECONDS)? {
            (rate, true) => Ok(vec![rate]),
            (_, false) => Err(format!("not every message was delivered within {COMPLETION_SECONDS} s")),
        }
    }

    /// The throughput, and whether every message was delivered within `limit` seconds. With `--publish`, the first run
    /// is a warm-up, and the result is the mean rate of further runs that total at least `PUBLISHED_SECONDS`.
    fn run(&self, target: &Target, label: &str, line: &str, limit: f64) -> Result<(f64, bool), String> {
        let (rate, _, complete) = run_once(target, label, line, limit)?;
        if self.extent.level != Level::Publish || !complete {
            return Ok((rate, complete));
        }
        let (mut deliveries, mut total) = (0.0, 0.0);
        while total < PUBLISHED_SECONDS {
            let (rate, seconds, complete) = run_once(target, label, line, limit)?;
            if !complete {
                return Ok((rate, false));
            }
            (deliveries, total) = (deliveries + rate * seconds, total + seconds);
        }
        Ok((deliveries / total, true))
    }

    /// The throughput of a run on corosync or the TCP relay, which may be stopped before it completes.
    fn bounded(&self, target: &Target, label: &str, line: &str) -> Result<Vec<f64>, String> {
        let (rate, complete) = self.run(target, label, line, self.extent.seconds)?;
        self.cut_short.set(self.cut_short.get() + usize::from(!complete));
        Ok(vec![rate])
    }
}

/// The throughput, the seconds, and whether every message was delivered within the limit.
pub fn run_once(target: &Target, label: &str, line: &str, limit: f64) -> Result<(f64, f64, bool), String> {
    let value = target.run(label, &format!("{line} -t {limit}"), limit)?.pop().unwrap_or_default();
    let result = || Some((value["per_second"].as_f64()?, value["seconds"].as_f64()?, value["complete"].as_bool()?));
    result().ok_or_else(|| "chatbench printed no result".into())
}
