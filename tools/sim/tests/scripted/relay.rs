//! Compares relaying with direct sending. With relaying, a sender transmits bulk data once and each member forwards it
//! to the next, so the sender's uplink does not carry a copy for every receiver.

use evensong_sim::failover::{self, Direction, NodeFault, Plan, Trial};
use evensong_sim::options::{Corosync, Options, Reshape};
use evensong_sim::scenario::Scenario;
use evensong_sim::shaper::{Shape, Side};
use evensong_sim::workload::{Spec, FLOOD};
use evensong_sim::world::World;

const MILLI: u64 = 1_000_000;

fn link(mbit: u64) -> Shape {
    Shape { mbit, queue: 20 << 20, burst: 0 }
}

/// Host 0 floods a group whose other member is on the last host. Timeouts are the defaults.
fn flood(nodes: usize, mbit: u64, relay: bool) -> Options {
    let programs = vec![Spec::sender(0, 1, FLOOD, 20_000), Spec::reader(nodes - 1, 1)];
    let mut options = Options {
        steady: false,
        totem: failover::options(nodes, None).totem,
        ..Options::with_programs(nodes, programs)
    };
    options.shapes = vec![Reshape { at: 0, host: None, side: Side::Uplink, shape: link(mbit) }];
    (options.totem.relay, options.quorum) = (Some(relay), failover::options(nodes, None).quorum);
    options
}

/// The bytes that reach the reader in the next `ms`, and the longest time without any.
fn delivery(scenario: &mut Scenario, ms: u64) -> (u64, u64) {
    let (start, mut gap, mut longest) = (scenario.program(1).stats.received, 0, 0);
    for _ in 0..ms / 10 {
        let before = scenario.program(1).stats.received;
        scenario.run(10);
        gap = if scenario.program(1).stats.received == before { gap + 10 } else { 0 };
        longest = gap.max(longest);
    }
    (scenario.program(1).stats.received - start, longest)
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn one_sender_fills_most_of_its_link_with_few_or_many_receivers() {
    for (nodes, percent) in [(3, 80), (8, 80), (16, 70)] {
        let mut scenario = Scenario::loaded(flood(nodes, 100, true), 400);
        let (bytes, _) = delivery(&mut scenario, 400);
        assert!(bytes * 100 >= 5_000_000 * percent, "{nodes} nodes: {bytes} of 5 MB");
        scenario.end();
    }
}

#[test]
#[ignore = "three million frames: make sim-large runs it"]
fn the_largest_transfer_of_pmxcfs_reaches_32_nodes_in_four_seconds() {
    let mut options = flood(32, 1000, true);
    options.programs[0] = Spec { count: 256, ..Spec::sender(0, 1, FLOOD, 1 << 19) };
    options.link.delay = 100_000;
    let mut scenario = Scenario::loaded(options, 0);
    let ms = scenario.wait_for("128 MiB", 4000, |it| (it.program(1).stats.received < 128 << 20).then(String::new));
    println!("128 MiB in {ms} ms");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn nothing_is_relayed_if_it_gains_nothing_or_a_member_lacks_support() {
    let relayed = |options| Scenario::loaded(options, 400).world.checker.relayed;
    assert_eq!(relayed(flood(4, 100, false)), 0);
    assert_eq!(relayed(Options { multicast: true, ..flood(4, 100, true) }), 0);
    assert_eq!(relayed(Options { plain_hosts: 1, ..flood(4, 100, true) }), 0);
    assert_eq!(relayed(Options { incapable: Some(2), ..flood(4, 100, true) }), 0);
    assert_eq!(relayed(flood(2, 100, true)), 0);
}

/// Three of eight nodes flood links of 10 Mbit/s with safe messages, so a direct rotation takes 0.4 s. A short cut
/// drops frames, and nothing is delivered behind them until they have been retransmitted. The moment of the cut decides
/// how many rotations that takes, so a single wait may be one rotation longer than corosync's.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn after_a_cut_senders_wait_no_longer_than_on_corosync_on_average() {
    let longest_wait = |plain_hosts, cut_at_ms| {
        let mut options = Options { plain_hosts, ..flood(8, 10, true) };
        options.programs = Vec::from_iter((0..3).map(|host| Spec { safe: true, ..Spec::sender(host, 1, FLOOD, 1000) }));
        let mut scenario = Scenario::loaded(options, cut_at_ms);
        scenario.part(&[&[3]]);
        scenario.run(700);
        scenario.heal();
        let (healed, mut longest) = (scenario.world.now, 0);
        for _ in 0..400 {
            scenario.run(10);
            let oldest = (0..3).map(|sender| scenario.program(sender).returned_at).min().expect("three senders");
            longest = longest.max((scenario.world.now - oldest.max(healed)) / MILLI);
        }
        longest
    };
    let waits = [0, Corosync::All.hosts()].map(|plain_hosts| {
        Vec::from_iter((3000..3420).step_by(70).map(|cut_at_ms| longest_wait(plain_hosts, cut_at_ms)))
    });
    let [total, corosync_total] = waits.each_ref().map(|waits| waits.iter().sum::<u64>());
    let [worst, corosync_worst] = waits.each_ref().map(|waits| waits.iter().copied().fold(0, u64::max));
    assert!(total <= corosync_total && worst <= corosync_worst + 400, "{waits:?} ms");
}

fn set_uplink(scenario: &mut Scenario, host: usize, mbit: u64) {
    scenario.world.hosts[host].uplink.shape = Some(link(mbit));
}

/// Host 0 relays over links of 30 Mbit/s until `change` makes direct sending much faster. Asserts that the ring
/// delivers at least 90 % of the rate without relaying, from `settle_ms` after the change on.
fn assert_returns_to_direct(extra: &[Spec], settle_ms: u64, change: impl Fn(&mut Scenario)) {
    let [direct, relayed] = [false, true].map(|relay| {
        let mut options = flood(3, 30, relay);
        options.programs.extend(extra);
        let mut scenario = Scenario::loaded(options, 1500);
        assert_eq!(scenario.world.checker.relayed > 0, relay);
        change(&mut scenario);
        scenario.run(settle_ms);
        delivery(&mut scenario, 2000).0
    });
    assert!(10 * relayed >= 9 * direct, "{relayed} bytes with relaying allowed, {direct} without");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn relaying_ends_when_the_link_of_the_sender_becomes_the_fastest() {
    assert_returns_to_direct(&[], 8000, |scenario| {
        set_uplink(scenario, 1, 17);
        scenario.run(500);
        set_uplink(scenario, 0, 300);
    });
}

/// Only the frames of the second sender, on host 1, are relayed over the slow uplink of host 2.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn relaying_ends_when_another_sender_takes_over_and_is_faster_without() {
    let second = Spec { start: Spec::START + 1500 * MILLI, ..Spec::sender(1, 1, FLOOD, 20_000) };
    assert_returns_to_direct(&[second], 2000, |scenario| {
        set_uplink(scenario, 1, 300);
        set_uplink(scenario, 2, 10);
        scenario.world.workload.programs[0].spec.count = scenario.program(0).stats.sent;
    });
}

/// The bytes delivered and the longest gap in the `ms` after a fault of host 2, first with direct sending and then with
/// relaying.
fn harm(seed: u64, ms: u64, fault: impl Fn(&mut Scenario)) -> [(u64, u64); 2] {
    [false, true].map(|relay| {
        let mut scenario = Scenario::loaded(Options { seed, ..flood(6, 30, relay) }, 800);
        assert_eq!(scenario.world.checker.relayed > 0, relay);
        // The flow-control checker tolerates stalls only during a cut, so add one that drops nothing.
        scenario.world.network.set_cut(0, 0, true);
        fault(&mut scenario);
        let delivered = delivery(&mut scenario, ms);
        assert!([0, 1, 3, 4, 5].iter().all(|host| scenario.members(*host).len() >= 5));
        delivered
    })
}

fn assert_no_more_harm(name: &str, seeds: u64, fault: impl Fn(&mut Scenario)) {
    let runs = Vec::from_iter((1..=seeds).map(|seed| harm(seed, 8000, &fault)));
    let total = |side: usize| runs.iter().fold((0, 0), |all, run| (all.0 + run[side].0, all.1 + run[side].1));
    let [(direct, direct_gap), (relayed, gap)] = [0, 1].map(total).map(|(bytes, gap)| (bytes / seeds, gap / seeds));
    let text = format!("{name}: {direct} and {relayed} bytes, gaps of {direct_gap} and {gap} ms");
    println!("{text}");
    assert!(relayed * 10 >= direct * 9 && gap <= direct_gap + 200, "{text}");
}

fn loss(percent: u32, direction: Direction) -> impl Fn(&mut Scenario) {
    move |it| NodeFault::Loss(percent, direction).begin(&mut it.world, 2, 60_000 * MILLI)
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_bad_member_in_the_chain_does_no_more_harm_than_with_direct_sending() {
    assert_no_more_harm("crash", 1, |it| it.kill(2));
    assert_no_more_harm("5 % loss in", 1, loss(5, Direction::In));
    assert_no_more_harm("slow uplink", 1, |it| it.world.hosts[2].uplink.shape = Some(link(2)));
    assert_no_more_harm("slow port", 1, |it| it.world.hosts[2].port.shape = Some(link(2)));
    assert_no_more_harm("no large frames", 1, |it| {
        it.world.network.link_mut(2, 3).long_late = Some((500, u64::MAX / 4))
    });
}

#[test]
#[ignore = "even the mean of six runs varies by a quarter: make sim-large runs it"]
fn a_member_with_heavy_loss_does_no_more_harm_than_with_direct_sending() {
    assert_no_more_harm("30 % loss in", 48, loss(30, Direction::In));
    assert_no_more_harm("30 % loss out", 48, loss(30, Direction::Out));
}

#[test]
#[ignore = "68 floods of 20 s each: make sim-large runs it"]
fn a_bad_member_in_the_chain_is_contained() {
    let directed = [Direction::In, Direction::Out, Direction::Both].map(|direction| {
        let flap = NodeFault::Flap { off: 1500 * MILLI, on: 1500 * MILLI, direction };
        [NodeFault::Cut(direction), NodeFault::Loss(30, direction), NodeFault::Loss(80, direction), flap]
    });
    let overload = NodeFault::Overload { stalls: 800 * MILLI, runs: 200 * MILLI };
    let others = [NodeFault::Crash, NodeFault::PowerOff, NodeFault::Stall, NodeFault::Freeze, overload];
    let mut violations = Vec::new();
    for fault in directed.into_iter().flatten().chain(others) {
        for (nodes, bad, failure_timeout) in [(3, 1, None), (3, 1, Some(1000)), (5, 1, None), (5, 3, Some(1000))] {
            // The last host floods, and the `Trial` sends its own messages from the first host. The checkers limit the
            // delay of the trial's messages.
            let mut options = flood(nodes, 20, true);
            options.programs = vec![Spec::sender(nodes - 1, 1, FLOOD, 20_000), Spec::reader(0, 1)];
            options.totem.failure_timeout = failure_timeout;
            let mut world = World::new(options, 0);
            // The flow-control checker tolerates stalls only during a cut, so add one that drops nothing.
            world.network.set_cut(0, 0, true);
            let plan = Plan { after: 1500 * MILLI, ..Plan::new(bad, fault, 20_000 * MILLI) };
            let outcome = Trial::prepare(&mut world, plan).and_then(|mut trial| {
                assert!(trial.world.checker.relayed > 0 && trial.incident.is_some());
                trial.inject();
                trial.recover()
            });
            violations.extend(outcome.err().map(|it| format!("{nodes} nodes, {failure_timeout:?}, {fault:?}: {it:?}")));
        }
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

/// The first host sends the trial's messages, and is the first to see the retransmit requests of the lossy last one.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn retransmissions_of_a_flood_do_not_starve_the_clients_of_a_lossy_nodes_successor() {
    for (nodes, relays, size) in [(3, false, 1000), (7, false, 1000), (7, false, 20_000), (7, true, 20_000)] {
        let mut options = flood(nodes, 20, relays);
        options.programs = vec![Spec::sender(1, 1, FLOOD, size), Spec::reader(0, 1)];
        options.totem.failure_timeout = Some(1000);
        let mut world = World::new(options, 0);
        world.network.set_cut(0, 0, true);
        let plan =
            Plan { after: 1500 * MILLI, ..Plan::new(nodes - 1, NodeFault::Loss(20, Direction::In), 20_000 * MILLI) };
        assert_eq!(Trial::play(&mut world, plan), Ok(()), "{nodes} nodes, {size} bytes");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn two_rings_that_relay_find_each_other() {
    let mut options = flood(6, 30, true);
    options.programs.push(Spec::sender(3, 1, FLOOD, 20_000));
    options.totem.failure_timeout = Some(1000);
    let mut scenario = Scenario::loaded(options, 100);
    scenario.part(&[&[0, 1, 2]]);
    scenario.run(6000);
    scenario.heal();
    scenario.wait_for_one_ring(2000);
}
