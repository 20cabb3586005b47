//! Simulates reports by corosync's users about daemons that start, stop and crash.

use bytes::Bytes;
use evensong_core::ring::number;
use evensong_core::wire::join::Join;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};
use evensong_sim::queue::Event;
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::world::World;

/// Asserts that no group on this host lists a process of a node outside the ring.
fn assert_no_stale_members(scenario: &Scenario, host: usize) {
    let ring = scenario.members(host);
    for client in &scenario.world.checker.views[host].members {
        let stream = scenario.world.checker.stream(*client).expect("a member has a stream");
        let stale: Vec<_> = stream.members.iter().filter(|(NodeId(node), _)| !ring.contains(node)).collect();
        assert!(stale.is_empty(), "{stale:?} on ring {ring:?}");
    }
}

/// A node joined and left within one service synchronization, and its processes stayed in the other nodes' groups.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_joins_briefly_leaves_no_stale_group_members() {
    for kills in [false, true] {
        let mut scenario = Scenario::new(3);
        (0..3).for_each(|host| scenario.world.hosts[host].config_version = 2);
        scenario.kill(2);
        scenario.run(1);
        for host in 0..2 {
            scenario.stop(host);
            scenario.start(host);
        }
        scenario.wait_for_members(0, &[1, 2], 1500);
        let lives = [scenario.world.hosts[0].life, scenario.world.hosts[1].life];
        scenario.world.hosts[2].config_version = if kills { 2 } else { 1 };
        for round in 0..u64::from(rounds(50)) {
            scenario.start(2);
            if kills {
                scenario.run(round * 10);
                scenario.kill(2);
            } else {
                // Host 2 has an older `config_version` than the others, so its daemon stops by itself.
                scenario.wait_for("end of the daemon with the old file", 1500, |scenario| {
                    scenario.world.hosts[2].daemon.as_ref().map(|_| "the daemon is running".to_owned())
                });
            }
            scenario.wait_for_members(0, &[1, 2], scenario.settle_ms());
            scenario.wait_for_members(1, &[1, 2], scenario.settle_ms());
            scenario.run(20);
            assert_no_stale_members(&scenario, 0);
            assert_no_stale_members(&scenario, 1);
        }
        assert_eq!(
            lives,
            [scenario.world.hosts[0].life, scenario.world.hosts[1].life],
            "the other daemons must keep running"
        );
        scenario.world.hosts[2].config_version = 2;
        scenario.start(2);
        scenario.end();
    }
}

/// All permutations of `hosts`.
fn orders(hosts: &[usize]) -> Vec<Vec<usize>> {
    if hosts.is_empty() {
        return vec![Vec::new()];
    }
    let mut all = Vec::new();
    for first in hosts {
        let rest: Vec<usize> = hosts.iter().copied().filter(|host| host != first).collect();
        all.extend(orders(&rest).into_iter().map(|mut order| {
            order.insert(0, *first);
            order
        }));
    }
    all
}

/// After restarts in a certain order, two nodes could not agree.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn restarts_in_every_order() {
    let orders = orders(&[0, 1, 2, 3]);
    for (descending, every) in [(false, 1), (true, 1)] {
        let mut options = Scenario::options(4);
        if descending {
            options.ids.reverse();
        }
        let mut scenario = Scenario::with(options);
        scenario.wait_for_one_ring(1500);
        for order in orders.iter().step_by(every * (24 / rounds(24) as usize)) {
            for host in order {
                scenario.stop(*host);
                scenario.wait_for_one_ring(scenario.settle_ms());
                scenario.start(*host);
                scenario.wait_for_one_ring(scenario.settle_ms());
            }
        }
        scenario.end();
    }
}

/// A node that was paused or restarted rejoined only after minutes, and failure detection was slow afterwards.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn after_a_pause_a_node_is_back_at_once() {
    let mut scenario = Scenario::new(2);
    scenario.wait_for_one_ring(1500);
    scenario.pause(0, 60_000);
    scenario.run(60_000);
    scenario.wait_for_one_ring(scenario.settle_ms());
    for round in 0..u64::from(rounds(30)) {
        let host = round as usize % 2;
        scenario.kill(host);
        scenario.run(round * 100);
        scenario.start(host);
        scenario.wait_for_one_ring(scenario.settle_ms());
        scenario.run(300);
    }
    // Failure detection is as fast as before.
    scenario.kill(0);
    let timeouts = (scenario.totem().token.0 + scenario.totem().consensus.0) / 1_000_000;
    scenario.wait_for_members(1, &[2], timeouts + 100);
    scenario.start(0);
    scenario.end();
}

/// The ring that the first host is on.
fn ring(scenario: &Scenario) -> RingId {
    let checker = &scenario.world.checker;
    checker.configs[checker.views[0].config.expect("the node is in a ring")].ring
}

/// Tests ring sequence numbers near their maximum. The largest stored value that a node accepts leaves room for more
/// rings than will ever form, and nodes with very different values merge and split normally.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn large_ring_sequence_numbers_do_not_prevent_merges() {
    let large = 1 << 48;
    let files = [[large, 0, 0], [0, large, large - 5], [1000, 0, large], [large; 3], [4, 1 << 56, u64::MAX]];
    for stored in files {
        let mut world = World::new(Scenario::options(3), 0);
        world.calm = true;
        for (host, seq) in world.hosts.iter_mut().zip(stored) {
            host.stored = seq;
        }
        let mut scenario = Scenario { world };
        scenario.run(1);
        scenario.wait_for_one_ring(1500);
        let accepted = stored.into_iter().filter(|seq| number::may_be_stored(*seq)).max().unwrap_or(0);
        let mut before = ring(&scenario).seq;
        assert!((accepted..accepted + 100).contains(&before), "{before} after {stored:?}");
        for host in 0..3 {
            scenario.kill(host);
            scenario.run(scenario.settle_ms());
            scenario.start(host);
            scenario.wait_for_one_ring(scenario.settle_ms());
            scenario.part(&[&[host]]);
            scenario.run(scenario.settle_ms());
            scenario.heal();
            scenario.wait_for_one_ring(scenario.settle_ms());
            let after = ring(&scenario).seq;
            assert!((before..before + 100).contains(&after), "{after} after {before}");
            before = after;
        }
        scenario.end();
    }
}

/// Injects a forged join into all hosts. `from` may be a member or an unknown node.
fn forge(scenario: &mut Scenario, from: u32, ring_seq: u64) {
    let (proc, failed) = ((1..=3).map(NodeId).collect(), Vec::new());
    let mut frame = Vec::new();
    Join { from: NodeId(from), leaves: false, proc, failed, ring_seq }.encode(Order::NATIVE, &mut frame);
    let frame = Bytes::from(frame);
    for host in 0..3 {
        scenario.world.queue.push(scenario.world.now, Event::Packet { host, frame: frame.clone() });
    }
    scenario.run(scenario.settle_ms());
}

/// A forged join with an excessive ring sequence number is ignored.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_forged_join_does_not_use_up_the_ring_numbers() {
    for from in [2, 9] {
        let mut scenario = Scenario::new(3);
        scenario.wait_for_one_ring(1500);
        let before = (ring(&scenario), scenario.rings(0));
        for ring_seq in [(1 << 56) + 1, 1 << 60, u64::MAX] {
            forge(&mut scenario, from, ring_seq);
            assert_eq!((ring(&scenario), scenario.rings(0)), before);
        }
        scenario.kill(1);
        scenario.wait_for_one_ring(scenario.settle_ms());
        scenario.start(1);
        scenario.wait_for_one_ring(scenario.settle_ms());
        assert!(ring(&scenario).seq < before.0.seq + 100);
        scenario.end();
    }
}

/// A forged join has a large but acceptable ring sequence number. The nodes adopt numbers up to 2^48 at once, but
/// beyond that each join advances the ring's number only by a bounded step. A node that restarts afterwards still
/// merges with the others.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn an_accepted_forged_join_locks_no_node_out() {
    let mut scenario = Scenario::new(3);
    scenario.wait_for_one_ring(1500);
    for ring_seq in [1 << 48, 1 << 50, 1 << 56] {
        forge(&mut scenario, 2, ring_seq);
        scenario.wait_for_one_ring(scenario.settle_ms());
        let advanced = ring(&scenario).seq;
        assert!((1 << 48..1 << 49).contains(&advanced), "{advanced}");
    }
    for host in 0..3 {
        scenario.kill(host);
        scenario.run(scenario.settle_ms());
        scenario.start(host);
        scenario.wait_for_one_ring(scenario.settle_ms());
    }
    scenario.end();
}

/// A node started during traffic, and a client on it joined a group immediately. The client received partial messages,
/// or received membership changes in the wrong order.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_client_that_joins_immediately_receives_its_own_join_first() {
    let mut options = Scenario::options(3);
    options.load.longest = 200_000;
    options.load.long = 500_000;
    options.load.partial = 0;
    options.load.think = 10_000_000;
    let mut scenario = Scenario::with(options);
    scenario.wait_for_one_ring(1500);
    for round in 0..u64::from(rounds(100)) {
        let host = round as usize % 3;
        if round % 2 == 0 {
            scenario.kill(host);
        } else {
            scenario.stop(host);
        }
        scenario.run(round * 7);
        scenario.start(host);
        scenario.wait_for_one_ring(scenario.settle_ms());
        scenario.run(50);
        assert!(!scenario.world.checker.views[host].members.is_empty(), "its clients must have joined groups");
    }
    scenario.end();
}
