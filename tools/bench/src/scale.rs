//! The `scale` section: rings of 4 to 128 daemons on encrypted knet, one ring at a time.
//!
//! The daemons run at normal priority: dozens of real-time daemons would starve their clients and the host.

use std::time::{Duration, Instant};

use evensong_lab::lab::{Config, Lab, Node};
use nix::sys::signal::Signal;

use crate::knet::ENCRYPTED;
use crate::plan::{Extent, Goal};
use crate::plot::Axis;
use crate::process::CpuMeter;
use crate::report::{Report, Row};
use crate::section::{Need, RunPlan, Spec};
use crate::session::{catch_panic, Session};
use crate::target::{Build, Target};

pub const SPEC: Spec = Spec {
    key: "scale",
    title: "4 to 128 daemons on encrypted knet",
    programs: &["cpgflood"],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.2, 16.0), RunPlan(1, 1.0, 180.0), RunPlan(5, 2.0, 900.0), RunPlan(3, 3.0, 480.0)],
    all_cases_by_default: true,
    axis: Some(Axis { label: "nodes", logarithmic: true }),
    measure,
};

const TOKEN_MS: u32 = 1000;
/// The `token_coefficient` for the cold start and the recovery. With the default, corosync would take 90 s to remove a
/// killed node from a ring of 64.
const SHORT_COEFFICIENT_MS: u32 = 65;
/// The largest ring that uses the short coefficient. knet pings every peer four times per token timeout, so larger
/// rings need the longer default to limit the rate of pings.
const SHORT_UP_TO: usize = 64;
/// The default coefficient, which is used for throughput. The token timeout limits how much a node may send per token
/// visit, so a short one would lower the throughput of large rings.
const COEFFICIENT_MS: u32 = 650;
/// The number of messages that are sent before throughput is measured. They are enough to go once around each client's
/// ring buffer, so that the page faults on that buffer are not measured.
const WARM_UP_MESSAGES: usize = 6000;
/// The pause between path MTU discovery and the idle measurements.
const SETTLING_SECONDS: f64 = 1.0;

/// The name and unit of each result, in the order of measurement.
const RESULTS: [(&str, &str); 6] = [
    ("cold start", "ms"),
    ("idle CPU per daemon", "ms/s"),
    ("idle RSS per daemon", "KiB"),
    ("recovery after a kill", "ms"),
    ("throughput at 1400 B", "msg/s"),
    ("deliveries on all nodes", "msg/s"),
];

/// The upper limit for each result with 128 nodes.
const LIMITS: [Option<f64>; 6] = [Some(20_000.0), None, Some(24e6 / 1024.0), Some(1000.0), None, None];

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let mut builds = session.builds();
    builds.retain(|build| *build != Build::Baseline);
    let limit = Duration::from_secs(if extent.is_full() { 60 } else { 25 });
    let sizes = [4, 8, 16, 32, 64, 128].into_iter().filter(|nodes| *nodes != 8 || !extent.is_selective());
    for nodes in sizes.take(if extent.quick { 1 } else { usize::MAX }) {
        let case = format!("ring of {nodes}");
        if !session.begin_case(&case, nodes, report) {
            continue;
        }
        let mut rows = RESULTS.map(|(name, unit)| Row {
            reference_optional: true,
            ..Row::new(SPEC.key, &format!("{case}: {name}"), unit, "corosync").plotted(name, "evensong", nodes)
        });
        for build in builds.repeat(extent.runs) {
            let mut run = Run { session, seconds: extent.seconds, limit, ring: None, results: Vec::new() };
            let outcome = catch_panic(|| run.measure(build, nodes)).flatten();
            // A run that fails keeps the results of its earlier steps.
            let reached = run.results.len();
            session.sample(&mut rows, build, report, || Ok(run.results))?;
            if let Err(why) = outcome {
                session.sample(&mut rows[reached..], build, report, || Err(why))?;
                // After a failure of corosync, do not try it on the larger rings.
                builds.retain(|other| *other != build || build == Build::Evensong);
            }
        }
        // Only the ring of 128 has goals.
        let goal = |limit: Option<f64>| limit.filter(|_| nodes == 128).map_or(Goal::None, Goal::ValueAtMost);
        rows.into_iter().zip(LIMITS).for_each(|(row, most)| session.add(row, goal(most), report));
    }
    Ok(())
}

fn config(coefficient_ms: u32) -> Config {
    let config = Config::default().transport("knet").crypto("aes256", "sha256");
    config.token(TOKEN_MS).totem(&format!("token_coefficient: {coefficient_ms}"))
}

/// All measurements on one ring.
struct Run<'a> {
    session: &'a Session,
    seconds: f64,
    /// The longest wait for each step.
    limit: Duration,
    /// The id of the last ring that formed.
    ring: Option<String>,
    results: Vec<f64>,
}

impl Run<'_> {
    fn measure(&mut self, build: Build, nodes: usize) -> Result<(), String> {
        self.session.screen.now(&format!("{} on {nodes} nodes", build.name()));
        let lab = Lab::build(nodes, 1500)?;
        lab.pin_neighbours();
        lab.configure(config(if nodes <= SHORT_UP_TO { SHORT_COEFFICIENT_MS } else { COEFFICIENT_MS }));
        let start = Instant::now();
        let target = Target::launch(self.session, build, lab)?;
        let outcome = self.steps(&target, nodes, start);
        if let (Err(_), Build::Evensong, Some(lab)) = (&outcome, build, target.lab()) {
            self.session.screen.line(&format!("log of node 1:\n{}", lab.node(1).log()));
        }
        outcome
    }

    fn steps(&mut self, target: &Target, nodes: usize, start: Instant) -> Result<(), String> {
        let lab = target.lab().ok_or("no lab")?;
        self.time_ring(lab, nodes, start)?;
        self.session.record_daemon(self.session.side(target.build)?, lab.node(1).pid())?;
        self.idle(lab)?;

        let start = Instant::now();
        // Kill only the daemon. `Node::kill` would also end its sentinel, the helper process that reports the crash.
        lab.node(nodes).signal(Signal::SIGKILL);
        self.time_ring(lab, nodes - 1, start)?;
        lab.node(nodes).kill();
        lab.reload(config(COEFFICIENT_MS));
        target.launch_node(lab.node(nodes));
        self.wait_for_ring(lab, nodes)?;
        self.wait_for_mtu(lab)?;
        self.flood(target, nodes)
    }

    /// Waits until the nodes 1 to `nodes` are in the same new ring. It reads their logs, because a polling client per
    /// node would slow the ring.
    fn wait_for_ring(&mut self, lab: &Lab, nodes: usize) -> Result<(), String> {
        let deadline = Instant::now() + self.limit;
        while Instant::now() < deadline {
            let mut rings = lab.nodes()[..nodes].iter().map(|node| synchronized_ring(&node.log()));
            let first = rings.next().flatten();
            if first.is_some() && first != self.ring && rings.all(|ring| ring == first) {
                self.ring = first;
                return Ok(());
            }
            self.session.interrupt.sleep(0.02)?;
        }
        Err(format!("no ring of {nodes} within {:?}", self.limit))
    }

    fn time_ring(&mut self, lab: &Lab, nodes: usize, start: Instant) -> Result<(), String> {
        self.wait_for_ring(lab, nodes)?;
        self.results.push(start.elapsed().as_secs_f64() * 1e3);
        Ok(())
    }

    fn wait_for_mtu(&self, lab: &Lab) -> Result<(), String> {
        let deadline = Instant::now() + self.limit;
        while !ENCRYPTED.knows_mtu(lab) {
            if Instant::now() > deadline {
                return Err(format!("path MTU discovery did not finish within {:?}", self.limit));
            }
            self.session.interrupt.sleep(0.2)?;
        }
        Ok(())
    }

    fn idle(&mut self, lab: &Lab) -> Result<(), String> {
        let mean = |of: fn(&Node) -> f64| lab.nodes().iter().map(of).sum::<f64>() / lab.nodes().len() as f64;
        self.wait_for_mtu(lab)?;
        self.session.interrupt.sleep(SETTLING_SECONDS)?;
        let cpu = CpuMeter::start(lab);
        self.session.interrupt.sleep(self.seconds)?;
        self.results.push(cpu.per_daemon());
        self.results.push(mean(|node| node.resident_kib() as f64));
        Ok(())
    }

    /// Records the slowest member's rate, and that rate times the number of nodes. This step comes last because a large
    /// ring drains the sender's queue slowly.
    fn flood(&mut self, target: &Target, nodes: usize) -> Result<(), String> {
        let deadline = Instant::now() + self.limit + Duration::from_secs_f64(self.seconds);
        let options = format!("-s 1400 -w {WARM_UP_MESSAGES} -t {}", self.seconds);
        let spawn = |node, mode| target.client(node, &format!("cpgflood -m {mode} {options}")).spawn();
        let line = |member: &mut evensong_lab::Running| {
            let line = member.line_within(deadline.saturating_duration_since(Instant::now()));
            line.ok_or_else(|| format!("no result within {:?} {}", self.limit, member.stderr_text().trim()))
        };
        let mut members: Vec<_> = (2..=nodes).map(|node| spawn(node, "receive")).collect();
        for member in &mut members {
            let _joined = line(member)?;
        }
        let _sender = spawn(1, "send");
        let mut slowest = f64::INFINITY;
        for member in &mut members {
            let _warm = line(member)?;
            slowest = slowest.min(crate::network::field(&line(member)?, "per_second")?);
        }
        self.session.screen.line(&format!(
            "{:<8} {nodes:5} nodes  1400 bytes per write {:7.3} Seconds runtime {slowest:9.3} TP/s {:7.3} MB/s.",
            target.build.name(),
            self.seconds,
            slowest * 1400.0 / 1e6
        ));
        self.results.extend([slowest, slowest * nodes as f64]);
        Ok(())
    }
}

/// The id of the last ring in a daemon's log, once its services have synchronized.
fn synchronized_ring(log: &str) -> Option<String> {
    let (id, rest) = log.rsplit_once("A new membership (")?.1.split_once(')')?;
    rest.contains("Completed service synchronization").then(|| id.to_owned())
}
