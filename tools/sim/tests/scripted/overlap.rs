//! Several nodes flood at once. Their visits then overlap: the token travels ahead of the frames, so that all links
//! carry data together.

use evensong_sim::failover;
use evensong_sim::knet::{over_knet, KnetOptions};
use evensong_sim::measure::Totals;
use evensong_sim::options::{Options, Reshape};
use evensong_sim::scenario::Scenario;
use evensong_sim::shaper::{Shape, Side};
use evensong_sim::workload::{Spec, FLOOD};

const MBIT: u64 = 30;

/// The first `senders` flood one group, on links that are limited in both directions. Timeouts are the defaults.
fn floods(nodes: usize, senders: usize, safe: bool) -> Options {
    let programs = (0..senders).map(|host| Spec { safe, ..Spec::sender(host, 1, FLOOD, 4000) }).collect();
    let shape = Shape { mbit: MBIT, queue: 4 << 20, burst: 0 };
    let shapes = [Side::Uplink, Side::Port].map(|side| Reshape { at: 0, host: None, side, shape }).into();
    let defaults = failover::options(nodes, None);
    Options { shapes, totem: defaults.totem, quorum: defaults.quorum, ..Options::with_programs(nodes, programs) }
}

/// The rate at which the program on host 0 receives in the next two seconds, in percent of one link.
fn percent_of_a_link(scenario: &mut Scenario) -> u64 {
    let start = scenario.program(0).stats.received;
    scenario.run(2000);
    (scenario.program(0).stats.received - start) * 100 / (2 * MBIT * 125_000)
}

/// If only the token's holder sent, no ring could deliver more than one link carries.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn three_senders_deliver_more_than_one_link_carries_in_equal_shares() {
    let mut scenario = Scenario::loaded(floods(3, 3, false), 2000);
    let percent = percent_of_a_link(&mut scenario);
    assert!(percent > 100, "{percent} %");
    let sent = [0, 1, 2].map(|sender| scenario.program(sender).stats.sent);
    assert!(sent.iter().all(|own| sent.iter().all(|other| 10 * own > 8 * other)), "{sent:?}");
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn visits_overlap_only_with_several_senders_and_the_support_of_all_members() {
    let overlaps = |options| Scenario::loaded(options, 1000).world.checker.overlapping > 0;
    assert!(overlaps(floods(4, 2, false)));
    assert!(!overlaps(floods(4, 1, false)));
    assert!(!overlaps(Options { plain_hosts: 1, ..floods(4, 4, false) }));
    assert!(!overlaps(Options { incapable: Some(3), ..floods(4, 3, false) }));
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_sender_that_remains_alone_stops_overlapping_and_is_as_fast_as_on_a_new_ring() {
    let mut scenario = Scenario::loaded(floods(3, 3, false), 2000);
    for sender in [1, 2] {
        scenario.world.workload.programs[sender].spec.count = scenario.program(sender).stats.sent;
    }
    scenario.run(8000);
    let overlapping = scenario.world.checker.overlapping;
    let percent = percent_of_a_link(&mut scenario);
    assert!(overlapping > 0 && scenario.world.checker.overlapping == overlapping);
    let usual = percent_of_a_link(&mut Scenario::loaded(floods(3, 1, false), 2000));
    assert!(10 * percent >= 9 * usual, "{percent} % instead of {usual} %");
}

/// A frame that the token has overtaken on purpose must never count as lost.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn overlapping_visits_cause_no_retransmissions() {
    for (nodes, senders) in [(3, 3), (3, 2), (6, 2), (6, 4)] {
        let scenario = Scenario::loaded(floods(nodes, senders, false), 6000);
        let totals = Totals::of(&scenario.world);
        assert!(scenario.world.checker.overlapping > 0 && totals.retransmits == 0, "{senders} of {nodes}: {totals:?}");
    }
}

/// With this setting, a member still requests frames if visits have overlapped for only a part of a rotation.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_miss_count_of_one_causes_few_retransmissions() {
    let mut options = floods(3, 3, false);
    options.totem.miss_count_const = Some(1);
    let totals = Totals::of(&Scenario::loaded(options, 6000).world);
    assert!(totals.retransmits * 100 < totals.frames, "{totals:?}");
}

/// A rotation takes a second or more on the slowest of these links, and a safe message needs several.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn floods_of_safe_messages_keep_the_ring_on_slow_links() {
    for (nodes, mbit) in [(3, 1), (8, 2), (8, 5), (8, 10)] {
        let mut options = floods(nodes, nodes, true);
        options.shapes.iter_mut().for_each(|links| links.shape.mbit = mbit);
        let mut scenario = Scenario::loaded(options, 0);
        // The flow-control checker tolerates such waits only during a cut, so add one that drops nothing.
        scenario.world.network.set_cut(0, 0, true);
        scenario.run(30_000);
        assert_eq!(scenario.world.checker.most_removals(), 0, "{nodes} nodes, {mbit} Mbit/s");
        scenario.end();
    }
}

/// The checkers compare the deliveries of all nodes, and check that every member had each safe message.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn overlapping_visits_keep_the_order_through_loss_reordering_and_crashes() {
    for seed in 0..16 {
        let (nodes, safe, knet) = ([3, 5][seed % 2], seed & 2 != 0, seed & 4 != 0);
        let mut options = Options { seed: seed as u64, steady: false, ..floods(nodes, nodes, safe) };
        (options.link.loss, options.link.duplicate) = (10_000, 10_000);
        (options.link.reorder, options.link.held_up) = (10_000, 3_000_000);
        let options = if knet { over_knet(options, KnetOptions::new(1)) } else { options };
        let mut scenario = Scenario::loaded(options, 1000 + 7 * seed as u64);
        let overlapping = scenario.world.checker.overlapping;
        assert!(overlapping > 0, "seed {seed}");

        let crashed = seed % nodes;
        let others = Vec::from_iter((1..=nodes as u32).filter(|node| *node != crashed as u32 + 1));
        scenario.kill(crashed);
        scenario.wait_for_members((crashed + 1) % nodes, &others, scenario.settle_ms());
        scenario.run(1500);
        assert!(scenario.world.checker.overlapping > overlapping, "seed {seed}");
        scenario.start(crashed);
        scenario.end();
    }
}
