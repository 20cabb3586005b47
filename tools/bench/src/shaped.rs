//! The `shaped` section: how much of a 100 Mbit/s link one sender can use, as the ring grows.

use std::time::Duration;

use evensong_lab::lab::{Config, DEEP_QUEUE};

use crate::knet::ENCRYPTED;
use crate::network::field;
use crate::plan::{Extent, Goal};
use crate::report::{Report, Row};
use crate::section::{Need, RunPlan, Spec};
use crate::session::Session;
use crate::target::{duration, Build, Target};

pub const SPEC: Spec = Spec {
    key: "shaped",
    title: "3 to 16 nodes on encrypted knet, with links of 100 Mbit/s",
    programs: &["cpgflood", "cpglat"],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.3, 8.0), RunPlan(1, 1.0, 70.0), RunPlan(5, 2.0, 260.0), RunPlan(5, 3.0, 320.0)],
    all_cases_by_default: true,
    axis: None,
    measure,
};

const MBIT: u32 = 100;
const SIZE: usize = 20_000;
/// The number of nodes, and the percentage of the link that the sender must reach.
const RINGS: [(usize, f64); 3] = [(3, 60.0), (8, 50.0), (16, 40.0)];
const TIMEOUT: Duration = Duration::from_secs(60);

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    for (nodes, floor) in RINGS.into_iter().take(if extent.quick { 1 } else { RINGS.len() }) {
        let case = format!("{nodes} nodes");
        if !session.begin_case(&case, nodes, report) {
            continue;
        }
        let row = |(name, unit)| Row::new(SPEC.key, &format!("{case}: {name}"), unit, "corosync");
        let mut rows = [("round trip p50 on the idle ring", "us"), ("one sender's share of the link", "%")].map(row);
        // Each run starts a new cluster, because the previous run's flood leaves messages queued.
        for build in session.builds().repeat(extent.runs) {
            session.sample(&mut rows, build, report, || run(session, build, nodes, extent.seconds))?;
        }
        let goals = [Goal::RatioAtMost { must: 1.0, aim: 0.5 }, Goal::ValueAtLeast(floor)];
        rows.into_iter().zip(goals).for_each(|(row, goal)| session.add(row, goal, report));
    }
    Ok(())
}

fn run(session: &Session, build: Build, nodes: usize, seconds: f64) -> Result<Vec<f64>, String> {
    let target =
        Target::form(session, &[build], nodes, &ENCRYPTED.config(Config::default()))?.pop().ok_or("no knet")?;
    let lab = target.lab().ok_or("no lab")?;
    ENCRYPTED.wait_for_mtu(lab);
    (1..=nodes).for_each(|node| lab.uplink(node).shape(MBIT, DEEP_QUEUE));
    let line = |program: &mut evensong_lab::Running| {
        program.line_within(TIMEOUT).ok_or_else(|| format!("no result {}", program.stderr_text().trim()))
    };
    // `-p 4000` pauses for a random time of up to 4 ms before each message, so that sending is not synchronized with
    // the token.
    let mut light = target.client(nodes, &format!("cpglat -p 4000 -j {}", duration(seconds))).spawn();
    let round_trip = field(&line(&mut light)?, "p50_us")?;
    // Each cpgflood member prints three lines: "joined", "warm", and its result.
    let spawn = |node, mode| target.client(node, &format!("cpgflood -m {mode} -s {SIZE} -t {seconds}")).spawn();
    let mut members = Vec::from_iter((2..=nodes).map(|node| spawn(node, "receive")));
    members.iter_mut().try_for_each(|member| line(member).map(drop))?;
    let (_sender, mut slowest) = (spawn(1, "send"), f64::INFINITY);
    for member in &mut members {
        let _warm = line(member)?;
        slowest = slowest.min(field(&line(member)?, "per_second")?);
    }
    Ok(vec![round_trip, slowest * SIZE as f64 * 8.0 / 1e4 / f64::from(MBIT)])
}
