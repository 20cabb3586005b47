//! The list of cases of the `everyday` section, and the options that vary them.

use super::case::{Case, Gain, Pattern};
use super::links::Network;

/// The message size of transfers and floods.
const BULK: usize = 4000;
/// The message size of all other cases.
const SMALL: usize = 100;
/// The messages that the evsbench of openais keeps outstanding.
const EVSBENCH_WINDOW: usize = 10;
/// The messages that each of several flooding nodes keeps outstanding.
const FLOOD_WINDOW: usize = 64;
/// The buffer of a receiving port in a cheap switch, and in one with deep buffers.
const SHALLOW: Network = Network { port_buffer: Some(128_000), ..Network::GIGABIT };
const DEEP: Network = Network { port_buffer: Some(4_000_000), ..Network::GIGABIT };
/// The sizes of the sweep. Those of evsbench are 1, 1001 and so on up to 49001.
pub const SWEEP: [usize; 10] = [1, 1001, 2001, 3001, 5001, 7001, 12_001, 20_001, 32_001, 49_001];
/// The time for which a serial writer works between two messages.
const WORK_MS: f64 = 0.5;

/// Options that replace a parameter in all selected cases.
#[derive(clap::Args, Clone, Copy, Default)]
pub struct Variation {
    /// In everyday, use this one-way delay in the selected cases
    #[arg(long, value_name = "MS", value_parser = parse_ms, conflicts_with_all = ["publish", "update"])]
    delay: Option<f64>,
    /// In everyday, use this message size in the selected cases
    #[arg(long, value_name = "BYTES", conflicts_with_all = ["publish", "update"])]
    size: Option<std::num::NonZeroUsize>,
    /// In everyday, use this pause in the selected cases that pause
    #[arg(long, value_name = "MS", value_parser = parse_ms, conflicts_with_all = ["publish", "update"])]
    pause: Option<f64>,
}

fn parse_ms(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|ms| (0.0..=10_000.0).contains(ms)).ok_or("not a number from 0 to 10000")
}

impl Variation {
    /// Changes a case and its name. A changed case has no goal.
    pub fn apply(self, mut case: Case) -> Case {
        if let Some(delay_ms) = self.delay {
            case = Case { delay_ms, gain: None, ..case };
        }
        if let Some(size) = self.size {
            case = Case { title: format!("{} (--size {size})", case.title), size: size.get(), gain: None, ..case };
        }
        if let Some(pause_ms) = self.pause {
            case = Case { title: format!("{} (--pause {pause_ms})", case.title), pause_ms, gain: None, ..case };
        }
        case
    }
}

impl Case {
    fn new(nodes: usize, delay_ms: f64, title: &str, pattern: Pattern) -> Case {
        let title = title.to_owned();
        Case { title, nodes, delay_ms, network: Network::GIGABIT, pattern, size: SMALL, pause_ms: 0.0, gain: None }
    }

    fn size(self, size: usize) -> Case {
        Case { size, ..self }
    }

    fn on(self, network: Network) -> Case {
        Case { network, ..self }
    }

    fn pause(self, pause_ms: f64) -> Case {
        Case { pause_ms, ..self }
    }

    fn gain(self, floor: f64, aim: f64) -> Case {
        Case { gain: Some(Gain { floor, aim }), ..self }
    }

    /// Whether the case is part of `--quick`.
    pub fn is_quick(&self) -> bool {
        self.nodes == 3 && matches!(self.pattern, Pattern::Writer | Pattern::FloodBesideLight(_))
    }
}

/// All cases, in the order in which they run. Neighbours with the same nodes and network share a cluster. Its delay
/// only ever falls, because a daemon could take a rising delay for a queue.
pub fn all() -> Vec<Case> {
    use Pattern::{Backoff, FirstTransfer, Flood, FloodBesideLight, Light, LightBesideWriter, Packets, Request};
    use Pattern::{Scattered, SiteWriters, Window, Windows};
    let evsbench = |nodes, delay, size, pattern| {
        Case::new(nodes, delay, &format!("evsbench's pattern, {size} B"), pattern).size(size)
    };
    let writer = |nodes, delay| Case::new(nodes, delay, "serial writer", Pattern::Writer).pause(WORK_MS);
    let transfer = |title, bytes| Case::new(3, 0.25, title, Pattern::Transfer(bytes)).size(BULK).pause(300.0);
    let floods = |nodes, title, network| Case::new(nodes, 0.1, title, Windows(FLOOD_WINDOW)).size(BULK).on(network);
    let lossy = Network { loss_percent: 1, ..Network::GIGABIT };
    let sites = Network { second_site: Some(4), ..Network::GIGABIT };
    let mut cases = vec![
        Case::new(3, 10.0, "flood of 20 kB, 4 MB outstanding", Window(200)).size(20_000).gain(2.3, 4.0),
        Case::new(3, 5.0, "flood", Flood).size(BULK).gain(1.3, 3.0),
        evsbench(3, 1.0, 2001, Window(EVSBENCH_WINDOW)).gain(5.0, 10.0),
        evsbench(3, 1.0, 3001, Window(EVSBENCH_WINDOW)).gain(3.0, 8.0),
        Case::new(3, 1.0, "request and answer after idling", Request).pause(300.0).gain(1.0, 2.0),
        // corosync ignores the guarantee, and takes 1.6 ms. The goals are 4.5 and 3 ms.
        Case::new(3, 1.0, "safe message", Pattern::Safe(50)).gain(0.36, 0.53),
        Case::new(3, 1.0, "light sender at 10 msg/s", Light(10)),
        Case::new(3, 1.0, "light sender at 100 msg/s", Light(100)),
        Case::new(3, 1.0, "light sender beside a serial writer", LightBesideWriter(50)).pause(WORK_MS),
        Case::new(3, 0.5, "safe messages, ten outstanding", Pattern::SafeWindow(EVSBENCH_WINDOW)).gain(0.75, 1.3),
        Case::new(3, 0.5, "every node sends 20 msg/s at random", Scattered(20)).gain(0.9, 1.0),
        transfer("128 kB after a pause", 128_000).gain(0.95, 2.0),
        transfer("1 MB after a pause", 1_000_000).gain(0.95, 1.8),
        Case::new(3, 0.25, "32 MB with pmxcfs's backoff", Backoff(32_000_000)).size(BULK).pause(100.0).gain(1.3, 2.0),
        Case::new(3, 0.25, "flood beside 50 msg/s", FloodBesideLight(50)).size(BULK).gain(1.0, 1.8),
        writer(3, 0.25).gain(1.6, 2.5),
        Case::new(3, 0.25, "ping-pong", Request).gain(1.0, 2.0),
        Case::new(3, 0.0, "packets per message at 10 msg/s", Packets(10)).gain(3.0, 10.0),
        Case::new(3, 0.0, "packets per message at 100 msg/s", Packets(100)).gain(1.5, 5.0),
        Case::new(3, 1.0, "flood with 1 % loss", Flood).size(BULK).on(lossy).gain(4.0, 10.0),
        floods(3, "all nodes flood, ports of 4 MB", DEEP).gain(1.7, 3.0),
        Case::new(3, 0.1, "one node floods afterwards", Window(FLOOD_WINDOW)).size(BULK).on(DEEP),
        floods(3, "all nodes flood, ports of 128 kB", SHALLOW),
        Case::new(5, 2.5, "a serial writer at each of two sites", SiteWriters).pause(WORK_MS).on(sites).gain(0.9, 1.0),
    ];
    for nodes in [3, 8] {
        let (deep, shallow) = (Network { mbit: 100, ..DEEP }, Network { mbit: 100, ..SHALLOW });
        cases.extend([
            Case::new(nodes, 0.1, "one node floods at 100 Mbit/s", Window(FLOOD_WINDOW)).size(BULK).on(deep),
            floods(nodes, "all nodes flood at 100 Mbit/s, ports of 4 MB", deep),
            floods(nodes, "all nodes flood at 100 Mbit/s, ports of 128 kB", shallow),
        ]);
    }
    for delay in [1.0, 0.25] {
        cases.extend(SWEEP.map(|size| evsbench(4, delay, size, Pattern::Sweep(EVSBENCH_WINDOW))));
    }
    cases.extend([
        Case::new(8, 1.0, "first 500 kB on a new ring", FirstTransfer(500_000)).size(BULK).pause(300.0).gain(0.95, 2.0),
        writer(8, 1.0).gain(6.0, 15.0),
        Case::new(8, 1.0, "a writer on every node", Pattern::Writers).pause(WORK_MS).gain(1.0, 1.5),
        writer(8, 0.25).gain(3.0, 6.0),
        // Corosync's token circles 30 times before the ring is idle, which takes 0.6 s here.
        Case::new(16, 1.0, "request and answer after idling", Request).pause(800.0).gain(1.0, 2.0),
        Case::new(16, 1.0, "safe message", Pattern::Safe(50)),
        Case::new(16, 1.0, "safe messages, 1000 outstanding", Pattern::SafeWindow(1000)),
    ]);
    cases
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::everyday::share_a_cluster;
    use crate::plot::distinct;

    #[test]
    fn the_limits_follow_from_delay_rate_and_nodes() {
        for (name, expected) in [
            ("3 nodes, 0.25 ms: 128 kB after a pause", 1.38),
            ("8 nodes, 1 ms: first 500 kB on a new ring", 5.4),
            ("3 nodes, 5 ms: flood", 114.0),
            ("4 nodes, 1 ms: evsbench's pattern, 49001 B", 2317.0),
            ("3 nodes, 0 ms: packets per message at 10 msg/s", 4.0),
            ("8 nodes, 1 ms: serial writer", 2000.0),
            ("8 nodes, 1 ms: a writer on every node", 3200.0),
            ("3 nodes, 0.25 ms: ping-pong", 0.5),
            ("3 nodes, 0.1 ms: all nodes flood, ports of 4 MB", 171.0),
            ("8 nodes, 0.1 ms: all nodes flood at 100 Mbit/s, ports of 4 MB", 13.0),
        ] {
            let limit = all().iter().find(|case| case.name() == name).expect(name).metrics()[0].limit;
            assert!((limit / expected - 1.0).abs() < 0.01, "{name}: {limit}");
        }
    }

    #[test]
    fn names_are_unique_and_each_kind_of_cluster_starts_once() {
        let cases = all();
        assert_eq!(distinct(cases.iter().map(Case::name)).len(), cases.len());
        let kinds = distinct(cases.iter().map(|case| (case.nodes, case.network)));
        assert_eq!(cases.chunk_by(share_a_cluster).count(), kinds.len());
    }

    #[test]
    fn a_used_cluster_never_gets_a_longer_delay_or_the_case_for_a_new_ring() {
        for pair in all().windows(2).filter(|pair| share_a_cluster(&pair[0], &pair[1])) {
            assert!(pair[1].delay_ms <= pair[0].delay_ms, "{}", pair[1].name());
            assert!(!matches!(pair[1].pattern, Pattern::FirstTransfer(_)), "{}", pair[1].name());
        }
    }

    #[test]
    fn a_variation_changes_the_name_and_the_limit_and_removes_the_goal() {
        let writers = Case::new(8, 1.0, "writers", Pattern::Writers).gain(1.0, 2.0);
        let case = Variation { delay: Some(3.0), size: None, pause: Some(2.0) }.apply(writers);
        assert_eq!((&*case.name(), case.metrics()[0].limit), ("8 nodes, 3 ms: writers (--pause 2)", 1000.0));
        assert!(case.gain.is_none());
    }
}
