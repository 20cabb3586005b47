//! The `crate` section. It compares the Rust crate `evensong-client` with libcpg, and the crate's replicated state
//! machine with etcd and with its C interface.

use std::path::Path;
use std::time::Duration;

use evensong_lab::lab::Config;
use evensong_lab::Running;

use crate::compile::{REPLICA, RUST_CLIENT};
use crate::directories::{Directories, TMPFS};
use crate::etcd::{self, Etcd};
use crate::knet::ENCRYPTED;
use crate::plan::{Extent, Goal};
use crate::report::{Column, Report, Row};
use crate::section::{Need, RunPlan, Spec};
use crate::session::Session;
use crate::target::{Build, Target};

pub const SPEC: Spec = Spec {
    key: "crate",
    title: "The Rust crate, and replicated state on three encrypted nodes",
    programs: &["ringbench", "cpglat", REPLICA],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.3, 22.0), RunPlan(1, 1.0, 35.0), RunPlan(5, 2.0, 245.0), RunPlan(5, 3.0, 325.0)],
    all_cases_by_default: true,
    axis: None,
    measure,
};

const SIZES: [usize; 2] = [64, 1400];
const SNAPSHOT_BYTES: usize = 100_000_000;
/// The message size at which the ring's bulk throughput is measured, as the reference for a snapshot transfer.
const BULK: usize = 262_144;
/// The updates in flight while pipelining.
const WINDOW: usize = 512;
const TIMEOUT: Duration = Duration::from_secs(120);

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let built = crate::compile::rust_client()?;
    let link = session.program(RUST_CLIENT);
    std::os::unix::fs::symlink(built, &link).map_err(|e| format!("{}: {e}", link.display()))?;
    if session.selects("one node") {
        let single = Target::form(session, &[Build::Evensong], 1, &Config::default())?.remove(0);
        floods(session, &single, "one node", extent, report)?;
    }
    let target = Target::form(session, &[Build::Evensong], 3, &ENCRYPTED.config(Config::default()))?.remove(0);
    ENCRYPTED.wait_for_mtu(target.lab().ok_or("no lab")?);
    if session.selects("three nodes") {
        floods(session, &target, "three nodes", extent, report)?;
    }
    if session.selects("snapshot") {
        snapshot(session, &target, extent, report)?;
    }
    if session.selects("updates") {
        updates(session, &target, extent, report)?;
    }
    if session.selects("from C") {
        updates_from_c(session, &target, extent, report)?;
    }
    Ok(())
}

fn run_client(target: &Target, arguments: &str, fields: &[&str]) -> Result<Vec<f64>, String> {
    run(target, &format!("{RUST_CLIENT} {arguments}"), fields)
}

/// Runs a program on node 1, and returns one field from each line of its results.
fn run(target: &Target, line: &str, fields: &[&str]) -> Result<Vec<f64>, String> {
    // `Target::run` waits for twice the given time plus 60 s. With a quarter of `TIMEOUT` (30 s), it waits for
    // `TIMEOUT` in all.
    let values = target.run("crate", line, TIMEOUT.as_secs_f64() / 4.0)?;
    let mut figures = Vec::new();
    for (index, field) in fields.iter().enumerate() {
        let figure = values.get(index).and_then(|value| value[field].as_f64());
        figures.push(figure.ok_or(format!("no {field}"))?);
    }
    Ok(figures)
}

fn floods(session: &Session, target: &Target, case: &str, extent: Extent, report: &mut Report) -> Result<(), String> {
    for size in SIZES {
        let mut rows = [Row::new(SPEC.key, &format!("{case}, {size} B"), "msg/s", "libcpg")];
        for _ in 0..extent.runs {
            let ours = || run_client(target, &format!("flood {} {size}", extent.seconds), &["per_second"]);
            session.sample(&mut rows, Column::Ours, report, ours)?;
            session.sample(&mut rows, Column::Reference, report, || {
                target.rates("libcpg", "cpgbench", &[size], extent.seconds)
            })?;
        }
        for row in rows {
            session.add(row, Goal::RatioAtLeast { must: 0.9, aim: 1.0 }, report);
        }
    }
    Ok(())
}

/// Starts replicas with a state of `bytes` on nodes 2 and 3, and waits until they are ready. Returns them and their
/// group's name.
fn start_replicas(session: &Session, target: &Target, bytes: usize) -> Result<(Vec<Running>, String), String> {
    let name = session.new_group();
    let spawn =
        |node| target.client(node, &format!("{RUST_CLIENT} hold {name} --state {bytes}")).timeout(TIMEOUT).spawn();
    let mut replicas = Vec::from([2, 3].map(spawn));
    for replica in &mut replicas {
        replica.line_within(TIMEOUT).ok_or_else(|| format!("no replica: {}", replica.stderr_text().trim()))?;
    }
    Ok((replicas, name))
}

fn snapshot(session: &Session, target: &Target, extent: Extent, report: &mut Report) -> Result<(), String> {
    let mut rows = [Row::new(SPEC.key, "a snapshot of 100 MB reaches a new replica", "MB/s", "bulk messages")];
    for _ in 0..extent.runs {
        session.sample(&mut rows, Column::Ours, report, || {
            let (_replicas, name) = start_replicas(session, target, SNAPSHOT_BYTES)?;
            Ok(vec![run_client(target, &format!("join {name}"), &["bytes_per_second"])?[0] / 1e6])
        })?;
        session.sample(&mut rows, Column::Reference, report, || {
            let (_receivers, sender) = target.receivers(3, "", extent.seconds);
            Ok(vec![target.rates("libcpg", &sender, &[BULK], extent.seconds)?[0] * BULK as f64 / 1e6])
        })?;
    }
    // Unlike bulk messages, a snapshot is first copied out of the state, and both sides fault in 100 MB of new memory.
    for row in rows {
        session.add(row, Goal::RatioAtLeast { must: 0.4, aim: 0.6 }, report);
    }
    Ok(())
}

fn updates(session: &Session, target: &Target, extent: Extent, report: &mut Report) -> Result<(), String> {
    let latency = Row::new(SPEC.key, "one update of 100 B beside a safe message, p50", "us", "safe round trip");
    let rate = Row::new(SPEC.key, "512 pipelined updates of 100 B", "msg/s", "etcd");
    let mut rows = [latency, Row { reference_optional: true, ..rate }];
    let has_etcd = Path::new(etcd::PROGRAM).exists();
    if !has_etcd {
        report.notes.push("no comparison with etcd: install etcd-server".to_owned());
    }
    for _ in 0..extent.runs {
        session.sample(&mut rows, Column::Ours, report, || {
            let (_replicas, name) = start_replicas(session, target, 0)?;
            let arguments = format!("replica {name} --seconds {} --outstanding 1,{WINDOW}", extent.seconds);
            run_client(target, &arguments, &["p50_us", "per_second"])
        })?;
        session.sample(&mut rows[..1], Column::Reference, report, || {
            let line = format!("cpglat -m poll -a -s 100 -j {}", crate::target::duration(extent.seconds));
            let mut trips = target.run("libcpg", &line, extent.seconds)?.pop().unwrap_or_default();
            crate::latency::summarize(&mut trips)?;
            Ok(vec![trips["p50_us"].as_f64().ok_or("no round trip")?])
        })?;
        if has_etcd {
            session.sample(&mut rows[1..], Column::Reference, report, || {
                let lab = target.lab().ok_or("no lab")?;
                let directories = Directories::create(lab, Path::new(TMPFS))?;
                let etcd = Etcd::start(lab, &directories)?;
                let address = etcd::client_address(etcd.leader()?);
                let arguments = format!("etcd {address} --seconds {} --outstanding {WINDOW}", extent.seconds);
                run_client(target, &arguments, &["per_second"])
            })?;
        }
    }
    let [latency, rate] = rows;
    session.add(latency, Goal::RatioAtMost { must: 4.0, aim: 2.0 }, report);
    session.add(rate, Goal::None, report);
    Ok(())
}

/// The sender uses libevensong_replica or the crate. The other two replicas are the same in both cases.
fn updates_from_c(session: &Session, target: &Target, extent: Extent, report: &mut Report) -> Result<(), String> {
    let mut rows = [Row::new(SPEC.key, "512 pipelined updates of 100 B from C", "msg/s", "Rust")];
    let seconds = extent.seconds;
    for _ in 0..extent.runs {
        for column in [Column::Ours, Column::Reference] {
            session.sample(&mut rows, column, report, || {
                let (_replicas, name) = start_replicas(session, target, 0)?;
                let sender = if column == Column::Ours {
                    format!("{REPLICA} {name} {WINDOW} {seconds}")
                } else {
                    format!("{RUST_CLIENT} replica {name} --seconds {seconds} --outstanding {WINDOW}")
                };
                run(target, &sender, &["per_second"])
            })?;
        }
    }
    for row in rows {
        session.add(row, Goal::RatioAtLeast { must: 0.9, aim: 1.0 }, report);
    }
    Ok(())
}
