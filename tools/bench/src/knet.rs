//! The `knet` section: three nodes with and without encryption, beside corosync with the same file and key.

use c_tests::lab::{Config, Engine};

use crate::cluster::{Cluster, Daemon, NODES};
use crate::plan::{Extent, Goal, Section};
use crate::report::{Report, Row};
use crate::session::Session;
use crate::{ring, table};

/// Estimated seconds to start and drain one run.
const OVERHEAD: f64 = 0.25;

/// A crypto setting and its goals.
pub struct Suite {
    name: &'static str,
    cipher: &'static str,
    hash: &'static str,
    /// What path MTU discovery finds at an IP MTU of 1500.
    data_mtu: u64,
    /// Message size, and the floor and aim as multiples of corosync's rate.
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
const PLAIN: Suite = Suite {
    name: "plain",
    cipher: "none",
    hash: "none",
    data_mtu: 1446,
    rates: [(64, 30.0, 70.0), (1400, 18.0, 30.0), (40_000, 10.0, 16.0)],
};
const SUITES: [Suite; 2] = [ENCRYPTED, PLAIN];

impl Suite {
    /// Forms rings over knet and waits for path MTU discovery, before which packets are a third of the size.
    pub fn form(&self, plans: impl Iterator<Item = (Daemon, Config)>) -> Result<Vec<Cluster>, String> {
        let over_knet = |base: Config| base.token(3000).knet().crypto(self.cipher, self.hash);
        let clusters = Cluster::form(plans.map(|(daemon, base)| (daemon, over_knet(base))))?;
        for Cluster { lab, .. } in &clusters {
            let mtu = |peer| lab.node(1).stat(&format!("stats.knet.node{peer}.link0.mtu"));
            lab.wait_until("the path MTU is known", || (2..=NODES).all(|peer| mtu(peer) == self.data_mtu));
        }
        Ok(clusters)
    }

    /// Its empty rows. RSS must follow the floods, and loss comes last because it disables segmentation offload.
    fn rows(&self, extent: Extent) -> Vec<(Test, Row, Goal)> {
        let row = |test, name: &str, unit, goal| {
            (test, Row::new(Section::Knet.key(), &format!("{}, {name}", self.name), unit, "corosync"), goal)
        };
        let rate =
            |(size, must, aim)| row(Test::Rate(size), &format!("{size} B"), "msg/s", Goal::RatioAtLeast { must, aim });
        let mut rows = Vec::from(self.rates.map(rate));
        rows.push(row(Test::RoundTrip, "round trip p50", "us", Goal::RatioAtMost { must: 0.5, aim: 0.3 }));
        rows.push(row(Test::PeakRss, "peak RSS of the sender", "KiB", Goal::RatioAtMost { must: 0.3, aim: 0.3 }));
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
    fn seconds(self, extent: Extent) -> f64 {
        match self {
            Test::PeakRss => 0.0,
            Test::Rate(_) | Test::RoundTrip => extent.seconds + OVERHEAD,
            Test::Loss => 2.0 * (extent.seconds + OVERHEAD),
        }
    }

    fn run(self, cluster: &Cluster, session: &Session, seconds: f64) -> Result<f64, String> {
        let rate = |size| cluster.flood(session, 1, size, seconds).map(|flood| flood.per_second);
        let lab = &cluster.lab;
        match self {
            Test::Rate(size) => rate(size),
            Test::RoundTrip => cluster.round_trips(session, seconds)?["p50_us"].as_f64().ok_or("no result".into()),
            Test::PeakRss => crate::process::peak_resident_kib(lab.node(1).pid()).ok_or("the daemon exited".into()),
            Test::Loss => {
                // The filter would otherwise drop whole GSO batches.
                lab.single();
                let lossless = rate(1400)?;
                (1..=NODES).for_each(|node| lab.loss(node, 1));
                let lossy = rate(1400);
                (1..=NODES).for_each(|node| lab.loss(node, 0));
                Ok(lossy? / lossless)
            }
        }
    }
}

/// Runs are half as long as on one node.
fn shorter(extent: Extent) -> Extent {
    Extent { seconds: extent.seconds / 2.0, ..extent }
}

/// Estimated duration of the section.
pub fn seconds(extent: Extent, sides: usize) -> f64 {
    let tests = SUITES.iter().flat_map(|suite| suite.rows(extent));
    tests.map(|(test, ..)| test.seconds(shorter(extent)) * (extent.runs * sides) as f64).sum()
}

/// Section and name of every row of a complete report.
pub fn planned(extent: Extent) -> impl Iterator<Item = (&'static str, String)> {
    SUITES.iter().flat_map(move |suite| suite.rows(extent)).map(|(_, row, _)| (Section::Knet.key(), row.name))
}

/// Measures both suites and adds their rows. A failed run is a note and a missing sample.
pub fn measure(session: &mut Session, extent: Extent, compare: bool, report: &mut Report) -> Result<(), String> {
    session.screen.line(&format!("\n{}", Section::Knet.title()));
    let extent = shorter(extent);
    for suite in SUITES {
        let clusters = match suite.form(ring::engines(compare).into_iter().map(|daemon| (daemon, Config::default()))) {
            Ok(clusters) => clusters,
            Err(why) => {
                report.notes.push(format!("knet section skipped: {why}"));
                return Ok(());
            }
        };
        clusters.iter().for_each(|cluster| ring::record_daemon(report, cluster.name, cluster.engine, &cluster.lab));
        for (test, mut row, goal) in suite.rows(extent) {
            for cluster in (0..extent.runs).flat_map(|_| &clusters) {
                session.interrupt.check()?;
                session.screen.now(&format!("{} {}", cluster.name, row.name));
                match test.run(cluster, session, extent.seconds) {
                    Ok(value) if cluster.engine == Engine::Evensong => row.ours.push(value),
                    Ok(value) => row.reference.push(value),
                    Err(why) => report.notes.push(format!("knet {} on {}: {why}", row.name, cluster.name)),
                }
                session.screen.advance(test.seconds(extent));
            }
            row.judge(goal);
            session.screen.line(&format!("         {}", table::summary(&row)));
            report.rows.push(row);
        }
    }
    session.interrupt.check()
}
