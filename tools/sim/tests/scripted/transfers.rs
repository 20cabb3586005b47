//! Transfers over knet links with delay, beside the model of corosync: at the start, after a lull, and on a new ring.

use evensong_sim::knet::{over_knet, KnetOptions};
use evensong_sim::measure::Totals;
use evensong_sim::options::{Corosync, Options, Reshape};
use evensong_sim::scenario::Scenario;
use evensong_sim::shaper::{Shape, Side};
use evensong_sim::workload::{Spec, FLOOD};

const MILLI: u64 = 1_000_000;

/// Nodes with the default timers, whose links have this rate and one-way delay.
fn network(nodes: usize, mbit: u64, delay_us: u64, programs: Vec<Spec>) -> Options {
    let mut options = Options::with_programs(nodes, programs);
    let shape = Shape { mbit, queue: 20 << 20, burst: 0 };
    options.shapes = vec![Reshape { at: 0, host: None, side: Side::Uplink, shape }];
    (options.totem.token, options.totem.token_coefficient, options.link.delay) = (None, None, delay_us * 1000);
    over_knet(options, KnetOptions::new(1))
}

/// Runs the options for `ms` on evensong, and on corosync.
fn on_both(options: &Options, ms: u64) -> [Scenario; 2] {
    [0, Corosync::All.hosts()].map(|plain_hosts| Scenario::loaded(Options { plain_hosts, ..options.clone() }, ms))
}

/// Host 1 sends one message of `size` bytes at `start_ms`, to a reader on host 0.
fn transfer(size: u32, start_ms: u64) -> Spec {
    Spec { count: 1, start: Spec::START + start_ms * MILLI, ..Spec::sender(1, 1, 1, size) }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_transfer_after_a_lull_is_as_fast_as_on_corosync_and_the_first_takes_one_more_rotation() {
    for (nodes, delay_us, size) in [(3, 250, 128_000), (3, 100, 1_000_000), (8, 1000, 500_000), (4, 5000, 300_000)] {
        let programs = vec![transfer(size, 2000), transfer(size, 4000), Spec::reader(0, 1)];
        let [evensong, corosync] = on_both(&network(nodes, 1000, delay_us, programs), 4500)
            .map(|scenario| [0, 1].map(|program| scenario.program(program).stats.latency_ms(100)));
        // The two daemons hold the token at different nodes, which can make a difference of one rotation.
        let rotation = (nodes as u64 * delay_us) as f64 / 1000.0;
        let is_as_fast = |nth: usize| evensong[nth] <= 1.1 * corosync[nth] + (2 - nth) as f64 * rotation;
        assert!(is_as_fast(0) && is_as_fast(1), "{nodes} nodes, {size} bytes: {evensong:?} and {corosync:?} ms");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_large_first_transfer_on_a_long_path_is_faster_than_on_corosync() {
    for (nodes, delay_us, size) in [(5, 1000, 500_000), (8, 1000, 500_000), (16, 1000, 500_000)] {
        let programs = vec![transfer(size, 2000), Spec::reader(0, 1)];
        let [evensong, corosync] = on_both(&network(nodes, 1000, delay_us, programs), 2500)
            .map(|scenario| scenario.program(0).stats.latency_ms(100));
        assert!(evensong < corosync, "{nodes} nodes, {delay_us} µs: {evensong} and {corosync} ms");
    }
}

/// Sending 500 kB directly to five receivers takes 20 ms.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_transfer_is_relayed_from_its_start_after_a_lull_and_on_a_new_ring() {
    let flood = Spec { count: 100, ..Spec::sender(1, 1, FLOOD, 100_000) };
    let programs = vec![transfer(500_000, 3000), transfer(500_000, 6000), flood, Spec::reader(0, 1)];
    let mut scenario = Scenario::loaded(Options { steady: false, ..network(6, 1000, 250, programs) }, 4000);
    scenario.kill(4);
    scenario.run(3000);
    assert_eq!(scenario.members(1).len(), 5);
    let times = [0, 1].map(|program| scenario.program(program).stats.latency_ms(100));
    assert!(times.iter().all(|ms| *ms < 10.0), "{times:?} ms");
}

/// A loaded rotation takes about twenty times the delay.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_transfer_goes_on_at_full_speed_when_a_node_leaves() {
    for (delay_ms, moment_ms) in [(1, 600), (1, 607), (2, 900), (3, 1300)] {
        let programs = vec![Spec::sender(1, 1, FLOOD, 20_000), Spec::reader(0, 1)];
        let options = Options { steady: false, ..network(4, 1000, delay_ms * 1000, programs) };
        let mut scenario = Scenario::loaded(options, moment_ms);
        let received = |scenario: &mut Scenario| {
            let before = scenario.program(1).stats.received;
            scenario.run(50 * delay_ms);
            scenario.program(1).stats.received - before
        };
        let before = received(&mut scenario);
        scenario.stop(3);
        scenario.wait_for_one_ring(3000);
        let after = received(&mut scenario);
        assert!(after >= before / 4 * 3, "{delay_ms} ms: {before} bytes, and then {after}");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_flood_beside_a_light_sender_is_faster_than_on_corosync_and_delays_it_less() {
    for (nodes, delay_us) in [(3, 250), (5, 150), (3, 700)] {
        let programs = vec![Spec::sender(0, 1, FLOOD, 4000), Spec::reader(1, 1), Spec::sender(2, 2, 50, 100)];
        let [evensong, corosync] = on_both(&network(nodes, 1000, delay_us, programs), 400)
            .map(|scenario| (scenario.program(1).stats.received, scenario.program(2).stats.latency_ms(99)));
        assert!(evensong.0 > corosync.0 && evensong.1 < corosync.1, "{delay_us} µs: {evensong:?} and {corosync:?}");
    }
}

/// corosync's first visit would take 16 s on these links.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn the_first_transfer_on_links_of_one_megabit_keeps_the_ring() {
    let scenario = Scenario::loaded(network(3, 1, 250, vec![transfer(1_000_000, 2000), Spec::reader(0, 1)]), 25_000);
    assert_eq!((Totals::of(&scenario.world).token_losses, scenario.program(1).stats.received), (0, 1_000_000));
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_window_that_has_broken_a_ring_is_not_used_on_the_next() {
    let programs = [1000, 2000, 4000, 60_000].map(|start_ms| transfer(1_000_000, start_ms)).to_vec();
    let mut options = Options { steady: false, ..network(3, 1000, 5000, programs) };
    let slow = Shape { mbit: 1, queue: 20 << 20, burst: 0 };
    options.shapes.push(Reshape { at: Spec::START + 3000 * MILLI, host: None, side: Side::Uplink, shape: slow });
    options.totem.relay = Some(false);
    let mut scenario = Scenario::loaded(options, 3000);
    // The flow-control checker tolerates stalls only during a cut, so add one that drops nothing.
    scenario.world.network.set_cut(0, 0, true);
    let first = scenario.rings(1);
    scenario.run(56_000);
    let rings = scenario.rings(1);
    assert_eq!((rings > first, scenario.members(1)), (true, vec![1, 2, 3]));
    scenario.run(25_000);
    assert_eq!(scenario.rings(1), rings);
}
