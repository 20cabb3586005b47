//! The `knet` section: three nodes with and without encryption, compared with corosync using the same configuration and
//! key.

use evensong_lab::lab::{Config, Engine, Lab};

use crate::cluster::{Cluster, Daemon, NODES};
use crate::plan::{Extent, Goal};
use crate::report::{Report, Row};
use crate::section::{Need, RunPlan, Spec};
use crate::session::Session;
use crate::{cluster, table};

pub const SPEC: Spec = Spec {
    key: "knet",
    title: "Three nodes over knet, one sender",
    programs: &["ringbench", "cpglat"],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.08, 6.0), RunPlan(1, 0.25, 12.0), RunPlan(5, 2.0, 80.0), RunPlan(5, 1.5, 210.0)],
    all_cases_by_default: false,
    axis: None,
    measure,
};

/// The token timeout of both daemons if none is configured.
const DEFAULT_TOKEN_MS: u32 = 3000;

/// A crypto setting and its goals.
pub struct Suite {
    name: &'static str,
    cipher: &'static str,
    hash: &'static str,
    /// What path MTU discovery finds at an IP MTU of 1500.
    data_mtu: u64,
    /// The message size, and the required and the desired ratio to corosync's rate.
    rates: [(usize, f64, f64); 3],
}

/// What `secauth: on` selects.
pub const ENCRYPTED: Suite = Suite {
    name: "aes256/sha256",
    cipher: "aes256",
    hash: "sha256",
    data_mtu: 1397,
    rates: [(64, 25.0, 60.0), (1400, 8.0, 14.0), (40_000, 6.0, 11.0)],
};
/// No encryption and no authentication.
pub const PLAIN: Suite = Suite {
    name: "plain",
    cipher: "none",
    hash: "none",
    data_mtu: 1446,
    rates: [(64, 30.0, 70.0), (1400, 18.0, 30.0), (40_000, 10.0, 16.0)],
};
const SUITES: [Suite; 2] = [ENCRYPTED, PLAIN];

impl Suite {
    /// Forms rings over knet and waits for path MTU discovery. Until it ends, packets have a third of their full size.
    pub fn form(&self, plans: impl Iterator<Item = (Daemon, Config)>) -> Result<Vec<Cluster>, String> {
        let clusters = Cluster::form(plans.map(|(daemon, base)| (daemon, self.config(base))))?;
        clusters.iter().for_each(|cluster| self.wait_for_mtu(&cluster.lab));
        Ok(clusters)
    }

    pub fn config(&self, base: Config) -> Config {
        base.token(DEFAULT_TOKEN_MS).knet().crypto(self.cipher, self.hash)
    }

    /// As `config`, but with knet's default ping timers.
    pub fn with_default_timers(&self) -> Config {
        Config::default().token(DEFAULT_TOKEN_MS).transport("knet").crypto(self.cipher, self.hash)
    }

    /// Whether node 1 has discovered the path MTU to every peer.
    pub fn knows_mtu(&self, lab: &Lab) -> bool {
        self.knows_mtu_on(lab, 1)
    }

    /// The same for any node.
    pub fn knows_mtu_on(&self, lab: &Lab, node: usize) -> bool {
        let stats = lab.node(node).tool("corosync-cmapctl -m stats");
        let mut peers = (1..=lab.nodes().len()).filter(|peer| *peer != node);
        peers.all(|peer| stats.contains(&format!(".node{peer}.link0.mtu (u32) = {}\n", self.data_mtu)))
    }

    pub fn wait_for_mtu(&self, lab: &Lab) {
        lab.wait_until("the path MTU is known", || self.knows_mtu(lab));
    }

    /// The suite's tests, with empty rows. The loss test comes last because it disables segmentation offload.
    fn rows(&self, extent: Extent) -> Vec<(Test, Row, Goal)> {
        let row = |test, name: &str, unit, goal| {
            (test, Row::new(SPEC.key, &format!("{}, {name}", self.name), unit, "corosync"), goal)
        };
        let rate =
            |(size, must, aim)| row(Test::Rate(size), &format!("{size} B"), "msg/s", Goal::RatioAtLeast { must, aim });
        // The default and published runs omit the rates, because the section `setups` measures them too.
        let mut rows = Vec::from_iter(self.rates.map(rate).into_iter().filter(|_| !extent.is_selective()));
        rows.push(row(Test::RoundTrip, "round trip p50", "us", Goal::RatioAtMost { must: 0.5, aim: 0.3 }));
        // The program's own pages and a flooding client's two ring buffers of 8 MiB are already 0.3 of corosync's peak.
        rows.push(row(Test::PeakRss, "peak RSS of the sender", "KiB", Goal::RatioAtMost { must: 0.45, aim: 0.35 }));
        if !extent.quick || self.name == ENCRYPTED.name {
            let name = "1 % packet loss, 1400 B: fraction of the lossless rate";
            rows.push(row(Test::Loss, name, "", Goal::ValueAtLeast(0.5)));
        }
        rows
    }
}

#[derive(Clone, Copy)]
enum Test {
    Rate(usize),
    RoundTrip,
    PeakRss,
    Loss,
}

impl Test {
    fn run(self, cluster: &Cluster, session: &Session, seconds: f64) -> Result<f64, String> {
        let rate = |size| cluster.flood(session, size, seconds);
        let lab = &cluster.lab;
        match self {
            Test::Rate(size) => rate(size),
            Test::RoundTrip => cluster.round_trips(session, seconds)?["p50_us"].as_f64().ok_or("no result".into()),
            Test::PeakRss => {
                for size in [64, 40_000] {
                    cluster.flood(session, size, seconds.min(0.4))?;
                }
                crate::process::peak_resident_kib(lab.node(1).pid()).ok_or("the daemon exited".into())
            }
            Test::Loss => {
                // The packet-loss filter would otherwise drop whole GSO batches.
                lab.disable_gso();
                let lossless = rate(1400)?;
                (1..=NODES).for_each(|node| lab.loss(node, 1));
                let lossy = rate(1400);
                (1..=NODES).for_each(|node| lab.loss(node, 0));
                Ok(lossy? / lossless)
            }
        }
    }
}

/// Measures the suites and adds their rows. The default and published runs measure only the encrypted suite. A failed
/// run adds a note to the report instead of a sample.
fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    for suite in SUITES.iter().take(if extent.is_selective() { 1 } else { SUITES.len() }) {
        let clusters =
            suite.form(cluster::engines(session.compare).into_iter().map(|daemon| (daemon, Config::default())))?;
        clusters.iter().for_each(|cluster| cluster::record_daemon(report, cluster.name, cluster.engine, &cluster.lab));
        for (test, mut row, goal) in suite.rows(extent) {
            for cluster in (0..extent.runs).flat_map(|_| &clusters) {
                session.interrupt.check()?;
                session.screen.now(&format!("{} {}", cluster.name, row.name));
                match test.run(cluster, session, extent.seconds) {
                    Ok(value) if cluster.engine == Engine::Evensong => row.ours.push(value),
                    Ok(value) => row.reference.push(value),
                    Err(why) => report.notes.push(format!("knet {} on {}: {why}", row.name, cluster.name)),
                }
            }
            row.judge(goal);
            session.screen.line(&format!("         {}", table::summary(&row)));
            report.rows.push(row);
        }
    }
    session.interrupt.check()
}
