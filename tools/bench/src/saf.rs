//! The `saf` section: checkpoint writes, event delivery and state transfer of the SA Forum services, each compared with
//! evensong's cpg on the same ring.

use evensong_lab::lab::{Config, Lab};
use evensong_lab::Finished;
use serde_json::Value;

use crate::plan::{Extent, Goal};
use crate::report::{Column, Report, Row};
use crate::section::{RunPlan, Spec};
use crate::session::Session;
use crate::target::{Build, Target};

pub const SPEC: Spec = Spec {
    key: "saf",
    title: "ckptbench and evtbench: the SA Forum services",
    programs: &["ckptbench", "evtbench", "cpglat", "ringbench"],
    needs: &[],
    run_plans: [RunPlan(1, 0.05, 3.0), RunPlan(1, 0.15, 6.0), RunPlan(5, 2.0, 260.0), RunPlan(5, 0.25, 40.0)],
    all_cases_by_default: true,
    axis: None,
    measure,
};

/// The message size at which the ring's bulk throughput is measured, as the reference for a state transfer.
const BULK: usize = 200_000;

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    for (case, nodes) in [("one node", 1), ("three nodes", 3)] {
        if !session.begin_case(case, nodes, report) {
            continue;
        }
        let target = Target::form(session, &[Build::Evensong], nodes, &Config::default())?.remove(0);
        let ring = Cluster { session, extent, target, case, nodes };
        ring.writes(report)?;
        ring.events(report)?;
        if let Some(lab) = ring.target.lab().filter(|_| nodes > 1) {
            ring.transfer(lab, report)?;
        }
    }
    Ok(())
}

struct Cluster<'a> {
    session: &'a Session,
    extent: Extent,
    target: Target<'a>,
    case: &'static str,
    nodes: usize,
}

impl Cluster<'_> {
    fn row(&self, name: &str, unit: &str, reference: &str) -> Row {
        Row::new(SPEC.key, &format!("{}, {name}", self.case), unit, reference)
    }

    fn cpg_rates(&self, members: usize, sizes: &[usize]) -> Result<Vec<f64>, String> {
        // With `-H`, the members check only the order and the length of the messages.
        let (_receivers, sender) = self.target.receivers(members, "-H", self.extent.seconds);
        self.target.rates("cpg", &sender, sizes, self.extent.seconds)
    }

    fn writes(&self, report: &mut Report) -> Result<(), String> {
        let Cluster { session, target, extent: Extent { runs, seconds, .. }, .. } = self;
        let sizes = [1, 1001];
        let mut rows = sizes.map(|size| self.row(&format!("checkpoint write, {size} B"), "us", "cpg round trip"));
        for _ in 0..*runs {
            session.sample(&mut rows, Column::Ours, report, || {
                Ok(target.rates("ckpt", "ckptbench", &sizes, *seconds)?.iter().map(|rate| 1e6 / rate).collect())
            })?;
            session.sample(&mut rows, Column::Reference, report, || {
                let line =
                    format!("cpglat -m poll -j {} -s {},{}", crate::target::duration(*seconds), sizes[0], sizes[1]);
                target.run("cpg", &line, seconds * 2.0)?.iter().map(mean_round_trip).collect()
            })?;
        }
        rows.into_iter().for_each(|row| session.add(row, Goal::RatioAtMost { must: 1.5, aim: 1.0 }, report));
        Ok(())
    }

    fn events(&self, report: &mut Report) -> Result<(), String> {
        let Cluster { session, target, extent, .. } = self;
        let sizes = [100, 1000, 50_000];
        let mut rows = sizes.map(|size| self.row(&format!("events to a subscriber, {size} B"), "msg/s", "cpg"));
        for _ in 0..extent.runs {
            session.sample(&mut rows, Column::Ours, report, || {
                let _subscriber = target.client(self.nodes.min(2), "evtbench -r").spawn();
                target.rates("evt", "evtbench -d", &sizes, extent.seconds)
            })?;
            session.sample(&mut rows, Column::Reference, report, || self.cpg_rates(2, &sizes))?;
        }
        rows.into_iter().for_each(|row| session.add(row, Goal::RatioAtLeast { must: 0.25, aim: 0.5 }, report));
        Ok(())
    }

    fn transfer(&self, lab: &Lab, report: &mut Report) -> Result<(), String> {
        let Cluster { session, extent, .. } = self;
        let megabytes = if extent.quick { 20 } else { 100 };
        // `-f` stores the checkpoints that the joining node will receive.
        self.target.run("ckpt", &format!("ckptbench -f {megabytes}"), 0.0)?;
        let mut rows = [
            self.row(&format!("{megabytes} MB to a joining node"), "MB/s", "cpg bulk rate"),
            self.row("token losses during the transfer", "count", ""),
        ];
        for _ in 0..extent.runs {
            session.sample(&mut rows, Column::Ours, report, || self.rejoin(lab, megabytes))?;
            let bulk = || Ok(vec![self.cpg_rates(self.nodes, &[BULK])?[0] * BULK as f64 / 1e6]);
            session.sample(&mut rows, Column::Reference, report, bulk)?;
        }
        let [rate, losses] = rows;
        session.add(rate, Goal::RatioAtLeast { must: 0.5, aim: 0.8 }, report);
        session.add(losses, Goal::Never, report);
        Ok(())
    }

    /// Restarts the last node. Returns the transfer rate in MB/s, timed from the membership change until that node
    /// serves the checkpoints, and the number of token losses.
    fn rejoin(&self, lab: &Lab, megabytes: u32) -> Result<Vec<f64>, String> {
        let joiner = lab.node(self.nodes);
        joiner.stop();
        lab.wait_for_ring(&Vec::from_iter(1..self.nodes));
        // Token losses are counted from the logs, before and after the transfer. The first count leaves out the joining
        // node's log, because the restart clears it.
        let losses = lab.token_losses() - joiner.log().matches("A processor failed").count();
        let mut watcher = self.target.client(1, &format!("ckptbench -w {}", self.nodes)).spawn();
        watcher.expect_line("watching");
        joiner.launch_installation(self.session.side(Build::Evensong)?.usr().ok_or("nothing is staged")?);
        joiner.ready();
        let end = printed_time(&self.target.client(self.nodes, &format!("ckptbench -r {megabytes}")).run())?;
        let seconds = end - printed_time(&watcher.finish())?;
        Ok(vec![f64::from(megabytes) / seconds, (lab.token_losses() - losses) as f64])
    }
}

fn printed_time(done: &Finished) -> Result<f64, String> {
    let time = done.stdout.lines().find_map(|line| line.strip_prefix("time ")?.parse().ok());
    time.filter(|_| done.code() == Some(0)).ok_or_else(|| format!("ckptbench failed: {}", done.stderr.trim()))
}

/// The mean round-trip time in microseconds. ckptbench reports a mean, so a percentile would not be comparable.
fn mean_round_trip(line: &Value) -> Result<f64, String> {
    let histogram: Vec<(f64, f64)> =
        serde_json::from_value(line["round_trips_ns"].clone()).map_err(|error| format!("cpglat: {error}"))?;
    let total: f64 = histogram.iter().map(|(nanoseconds, count)| nanoseconds * count).sum();
    Ok(total / histogram.iter().map(|(_, count)| count).sum::<f64>() / 1e3)
}
