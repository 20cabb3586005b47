//! Checks which knet link carries the data when some links are slow or lossy, under the ring's real traffic.

use evensong_core::knet::Policy;
use evensong_core::stats::knet::LinkCounters;
use evensong_sim::knet::{over_knet, Congestion, KnetOptions, Lane};
use evensong_sim::options::{Options, Reshape};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::shaper::{Shape, Side};
use evensong_sim::workload::{Spec, FLOOD};

const MILLI: u64 = 1_000_000;
const NEVER: u64 = u64::MAX;

/// Three nodes with two links and corosync's default timers. Each node sends 10 messages per second.
fn options(policy: Policy) -> Options {
    let mut options = Options::with_programs(3, (0..3).map(|host| Spec::sender(host, 1, 10, 1000)).collect());
    (options.totem.token, options.link.delay) = (Some(3000), MILLI / 2);
    over_knet(options, KnetOptions { policy, ..KnetOptions::new(2) })
}

fn lane(scenario: &mut Scenario, from: usize, to: usize, link: usize) -> &mut Lane {
    &mut scenario.world.knet.as_mut().expect("knet").fabric.lanes[from][to][link]
}

/// The counters of a host's links, ordered by peer and then by link number. On host 0, entries 2 and 3 are thus the two
/// links to host 2.
fn counters(scenario: &mut Scenario, host: usize) -> Vec<LinkCounters> {
    scenario.world.hosts[host].endpoint().expect("knet").engine.stats().links.iter().map(|link| link.2).collect()
}

/// Runs for some seconds, and returns the successive routes of host 0's data for host 2. A route says for each link
/// whether it carried more than a third of the packets in one second. Consecutive equal routes are listed once.
fn routes(scenario: &mut Scenario, seconds: u64) -> Vec<[bool; 2]> {
    let mut routes = Vec::new();
    for _ in 0..seconds {
        let before = counters(scenario, 0);
        scenario.run(1000);
        let after = counters(scenario, 0);
        let sent = [2, 3].map(|at| after[at].data.tx_packets - before[at].data.tx_packets);
        routes.push([sent[0] * 2 > sent[1], sent[1] * 2 > sent[0]]);
    }
    routes.dedup();
    routes
}

/// Messages that host 0 receives in the next five seconds; 150 are sent.
fn delivered(scenario: &mut Scenario) -> u64 {
    let before = scenario.program(0).stats.received;
    scenario.run(5000);
    (scenario.program(0).stats.received - before) / 1000
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn data_leaves_a_congested_or_lossy_link_once_and_returns_once() {
    let congested =
        |ramp, delay| Lane { congestion: Congestion { from: 0, ramp, delay, until: NEVER }, ..Lane::default() };
    // `loss` is in parts per million.
    let lossy = |loss| Lane { loss, loss_until: NEVER, ..Lane::default() };
    for (policy, healthy) in [(Policy::Passive, [true, false]), (Policy::RoundRobin, [true; 2])] {
        let faults = [
            (congested(20_000 * MILLI, 1200 * MILLI), (0, 2)),
            (congested(20_000 * MILLI, 1200 * MILLI), (2, 0)),
            (congested(0, 1200 * MILLI), (0, 2)),
            (congested(0, 100 * MILLI), (2, 0)),
            (lossy(100_000), (0, 2)),
            (lossy(100_000), (2, 0)),
            (lossy(500_000), (2, 0)),
        ];
        for (fault, (from, to)) in faults.into_iter().take(rounds(7) as usize) {
            let mut scenario = Scenario::loaded(options(policy), 1000);
            let congestion = Congestion { from: scenario.world.now, ..fault.congestion };
            *lane(&mut scenario, from, to, 0) = Lane { congestion, ..fault };
            scenario.run(if fault.loss == 100_000 { 30_000 } else { 8000 });
            assert_eq!(routes(&mut scenario, 30), [[false, true]], "{policy:?}, {from} to {to}: {fault:?}");
            assert!(delivered(&mut scenario) >= 145);
            *lane(&mut scenario, from, to, 0) = Lane::default();
            let back = routes(&mut scenario, 15);
            assert!(back.len() <= 3 && back.last() == Some(&healthy), "{back:?}");
            assert_eq!(
                counters(&mut scenario, 0).iter().map(|link| link.impaired_count).collect::<Vec<_>>(),
                [0, 0, 1, 0]
            );
            scenario.end();
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn slight_loss_does_not_move_all_data_to_a_much_slower_link() {
    let mut options = options(Policy::Passive);
    options.knet.as_mut().expect("knet").links[1].delay = 75 * MILLI;
    let mut scenario = Scenario::loaded(options, 1000);
    *lane(&mut scenario, 0, 2, 0) = Lane { loss: 100_000, loss_until: NEVER, ..Lane::default() };
    scenario.run(30_000);
    assert_eq!(counters(&mut scenario, 0)[2].impaired_count, 1);
    assert_eq!(routes(&mut scenario, 10), [[true, true]]);
}

/// Each impairment lengthens the time for which a link must stay healthy before it is used again. Otherwise the data
/// would change links twice in each of the 12 periods.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn recurring_congestion_moves_data_a_bounded_number_of_times() {
    let mut scenario = Scenario::loaded(options(Policy::Passive), 1000);
    let mut seen = Vec::new();
    for _ in 0..12 {
        let from = scenario.world.now;
        lane(&mut scenario, 0, 2, 0).congestion =
            Congestion { from, ramp: 0, delay: 300 * MILLI, until: from + 6000 * MILLI };
        seen.extend(routes(&mut scenario, 15));
    }
    seen.retain(|route| *route != [true; 2]);
    seen.dedup();
    assert!(seen.len() <= 4 && seen.last() == Some(&[false, true]), "{seen:?}");
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn the_rings_own_flood_impairs_no_link() {
    for side in [Side::Uplink, Side::Port] {
        let floods = [(1, 2, 20_000, 0), (3, 2, 20_000, 0), (3, 10, 64, 0), (2, 10, 20_000, 1)];
        for (senders, mbit, queue_kb, plain_hosts) in floods.into_iter().take(rounds(4) as usize) {
            let programs = (3 - senders..3).map(|host| Spec::sender(host, 1, FLOOD, 10_000)).collect();
            let shape = Shape { mbit, queue: queue_kb << 10, burst: 16 << 10 };
            let shapes = vec![Reshape { at: 0, host: None, side, shape }];
            let options = Options { shapes, plain_hosts, ..Options::with_programs(3, programs) };
            let mut scenario = Scenario::loaded(over_knet(options, KnetOptions::new(2)), 20_000);
            for host in 0..3 {
                let calm = counters(&mut scenario, host).iter().all(|link| link.impaired_count == 0);
                assert!(
                    calm,
                    "{side:?}, {senders} senders, {mbit} Mbit/s, {queue_kb} KiB: {:?}",
                    counters(&mut scenario, host)
                );
            }
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_whose_only_link_loses_most_packets_stays_out() {
    for (seed, plain_hosts) in (1..=3).flat_map(|seed| [(seed, 1), (seed, 0)]).take(rounds(6) as usize) {
        let mut options = Options { seed, plain_hosts, ..Scenario::options(3) };
        (options.totem.token, options.link.delay, options.load.think) = (Some(3000), MILLI, 500 * MILLI);
        let mut scenario = Scenario::with(over_knet(options, KnetOptions::new(1)));
        scenario.wait_for_one_ring(5000);
        let set_loss = |scenario: &mut Scenario, loss| {
            for (from, to) in [(0, 1), (1, 0), (1, 2), (2, 1)] {
                *lane(scenario, from, to, 0) = Lane { loss, loss_until: NEVER, ..Lane::default() };
            }
        };
        set_loss(&mut scenario, 800_000);
        // Each token that gets through postpones the removal, so chance decides its time.
        scenario.wait_for_members(0, &[1, 3], 60_000);
        scenario.run(5000);
        let rings = scenario.rings(0);
        scenario.run(60_000);
        assert_eq!((scenario.members(0), scenario.rings(0)), (vec![1, 3], rings));
        set_loss(&mut scenario, 0);
        scenario.end();
    }
}
