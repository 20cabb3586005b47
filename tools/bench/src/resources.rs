//! The `resources` section: a daemon's start-up time, its wake-ups while idle, and its memory before and after load.
//!
//! Each run has a new daemon, and the runs alternate between evensong and corosync.

use crate::plan::{Extent, Goal};
use crate::process;
use crate::report::{Report, Row};
use crate::section::{RunPlan, Spec};
use crate::session::Session;
use crate::side::{Daemon, Side};
use evensong_lab::Running;
use nix::time::{clock_gettime, ClockId};
use std::time::Duration;

pub const SPEC: Spec = Spec {
    key: "resources",
    title: "Resources",
    programs: &["cpgidle"],
    needs: &[],
    run_plans: [RunPlan(1, 0.2, 4.0), RunPlan(1, 1.5, 17.0), RunPlan(5, 2.0, 85.0), RunPlan(3, 3.0, 240.0)],
    all_cases_by_default: false,
    axis: None,
    measure,
};

/// The number of idle clients while wake-ups are counted.
const IDLE_CLIENTS: usize = 10;
/// The number of messages after which a full run checks that memory has not grown.
const MANY_MESSAGES: f64 = 10e6;

/// The results of one run.
#[derive(Default)]
struct Results {
    start_ms: f64,
    wakeups: f64,
    rss_start: f64,
    /// The resident memory in KiB after the first cpgbench run.
    rss_first: f64,
    /// The resident memory in KiB after the last cpgbench run.
    rss_after: f64,
    messages: f64,
}

/// Measures both daemons and adds the rows.
fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let (mut ours, mut corosync) = (Vec::new(), Vec::new());
    for _ in 0..extent.runs {
        ours.push(one_run(session, &session.ours, extent)?);
        corosync.extend(session.corosync.as_ref().map(|side| one_run(session, side, extent)).transpose()?);
    }
    for row in rows(&ours, &corosync) {
        session.screen.line(&format!("         {}", crate::table::summary(&row)));
        report.rows.push(row);
    }
    for (name, runs) in [("evensong", &ours), ("corosync", &corosync)] {
        if let Some(messages) = runs.iter().map(|results| results.messages / 1e6).reduce(f64::min) {
            report.notes.push(format!("memory of {name} was read after at least {messages:.1} million messages"));
        }
    }
    Ok(())
}

fn rows(ours: &[Results], corosync: &[Results]) -> Vec<Row> {
    type Read = fn(&Results) -> f64;
    let table: [(&str, &str, Read, Goal); 5] = [
        ("exec to first cpg_join", "ms", |f| f.start_ms, Goal::ValueAtMost(30.0)),
        ("wake-ups with 10 idle clients", "/s", |f| f.wakeups, Goal::ValueAtMost(5.0)),
        // Nine tenths of this are the pages of the program and of libc, which the kernel can reclaim.
        ("RSS at start", "KiB", |f| f.rss_start, Goal::RatioAtMost { must: 0.8, aim: 0.7 }),
        ("RSS after many messages", "KiB", |f| f.rss_after, Goal::None),
        ("RSS after many / after few", "", |f| f.rss_after / f.rss_first.max(1.0), Goal::ValueAtMost(1.05)),
    ];
    table
        .into_iter()
        .map(|(name, unit, read, goal)| {
            let mut row = Row::new(SPEC.key, name, unit, "corosync");
            ours.iter().map(read).for_each(|value| row.ours.push(value));
            corosync.iter().map(read).for_each(|value| row.reference.push(value));
            row.judge(goal);
            row
        })
        .collect()
}

fn one_run(session: &Session, side: &Side, extent: Extent) -> Result<Results, String> {
    session.screen.now(&format!("{} start", side.name));
    session.interrupt.check()?;
    let (daemon, start_ms) = timed_start(session, side)?;
    let mut results = Results { start_ms, ..Results::default() };
    let pid = daemon.pid();
    let gone = || format!("{}: the daemon exited{}", side.name, daemon.log_tail());
    session.interrupt.sleep(extent.seconds.min(0.5))?;
    results.rss_start = process::resident_kib(pid).ok_or_else(gone)?;

    session.screen.now(&format!("{} idle with {IDLE_CLIENTS} clients", side.name));
    let mut clients = Vec::new();
    for _ in 0..IDLE_CLIENTS {
        let mut client = idle(session, &daemon, &[])?;
        joined(&mut client)?;
        clients.push(client);
    }
    session.interrupt.sleep(extent.seconds.min(1.0))?;
    let window = extent.seconds;
    let pids = process::with_children(&[pid]);
    let sleeps = || pids.iter().map(|pid| process::sleeps(*pid)).sum::<Option<f64>>().ok_or_else(gone);
    let before = sleeps()?;
    session.interrupt.sleep(window)?;
    results.wakeups = (sleeps()? - before) / window;
    drop(clients);

    // `call` is the seconds of each cpgbench run. The loop makes at least two runs, so that the memory after the last
    // one can be compared with that after the first.
    let call = extent.seconds;
    let enough = if extent.is_full() { MANY_MESSAGES } else { 1.0 };
    let arguments = ["-t", &call.to_string(), "-s", "64", "-j"].map(str::to_owned);
    for round in 0..20 {
        session.screen.now(&format!("{} memory after {:.1} million messages", side.name, results.messages / 1e6));
        let value = session.call(&daemon, "cpgbench", &arguments, call)?;
        results.messages += value["delivered"].as_f64().unwrap_or(0.0);
        session.interrupt.sleep(0.2)?;
        results.rss_after = process::resident_kib(pid).ok_or_else(gone)?;
        if round == 0 {
            results.rss_first = results.rss_after;
        } else if results.messages >= enough {
            break;
        }
    }
    Ok(results)
}

/// Starts a daemon while a client is already trying to connect. Returns it, and the milliseconds from its start until
/// the client has joined.
fn timed_start(session: &Session, side: &Side) -> Result<(Daemon, f64), String> {
    let mut daemon = side.prepare();
    let mut client = idle(session, &daemon, &["-w"])?;
    let before = clock_gettime(ClockId::CLOCK_MONOTONIC).map_err(|e| e.to_string())?;
    daemon.start();
    let joined = joined(&mut client).map_err(|error| format!("{error}{}", daemon.log_tail()))?;
    client.finish();
    Ok((daemon, (joined - Duration::from(before).as_secs_f64()) * 1000.0))
}

/// Starts `cpgidle`, and waits until it begins to connect.
fn idle(session: &Session, daemon: &Daemon, options: &[&str]) -> Result<Running, String> {
    let mut client = daemon.client(&session.program("cpgidle")).args(options).spawn();
    match client.line().unwrap_or_default().as_str() {
        "ready" => Ok(client),
        other => Err(format!("unexpected output from cpgidle: {other}{}", client.stderr_text())),
    }
}

/// Waits until the client has joined, and returns the time of the join in seconds of the monotonic clock.
fn joined(client: &mut Running) -> Result<f64, String> {
    let time = client.line().and_then(|line| line.strip_prefix("joined ")?.parse().ok());
    time.ok_or_else(|| "cpgidle could not join within ten seconds".to_owned())
}
