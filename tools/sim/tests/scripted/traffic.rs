//! Simulates reports by corosync's users about messages that are in flight during a fault.

use evensong_sim::faults::{Moment, Strike, Trap};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::world::World;

/// Messages that a node had sent before a pause were delivered before the change that announced its return, or a partly
/// sent message blocked service synchronization.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn messages_of_a_paused_node_are_delivered_only_after_it_rejoins() {
    let mut options = Scenario::options(2);
    options.load.burst = 20;
    options.load.long = 200_000;
    let mut scenario = Scenario::with(options.classic());
    scenario.wait_for_one_ring(1500);
    for round in 0..u64::from(rounds(100)) {
        let before = [scenario.rings(0), scenario.rings(1)];
        let timeouts = (scenario.totem().token.0 + scenario.totem().consensus.0) / 1_000_000;
        scenario.pause(0, timeouts + 200 + round);
        scenario.wait_for_members(1, &[2], timeouts + 100);
        scenario.run(300);
        scenario.wait_for_one_ring(scenario.settle_ms());
        assert!(scenario.rings(0) > before[0], "the paused node must install a new ring");
        assert_eq!(scenario.rings(1) - before[1], 2, "one change must remove the node, and one must add it");
        scenario.run(round);
    }
    scenario.end();
}

/// Data arrived almost a second after the token, and after `fail_recv_const` rotations a node was declared unable to
/// receive.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn late_data_causes_no_membership_change() {
    for late_host in 0..3 {
        let mut options = Scenario::options(3);
        options.totem.token = Some(5000);
        // This ring completes 50 rotations long before the data arrives. The test checks that reaching this count is
        // not enough to remove the node.
        options.totem.fail_recv_const = Some(50);
        options.load.think = 50_000_000;
        let mut scenario = Scenario::with(options);
        scenario.wait_for_one_ring(1500);
        let before = scenario.rings(0);
        for host in (0..3).filter(|host| *host != late_host) {
            scenario.world.network.link_mut(host, late_host).long_late = Some((500, 900_000_000));
        }
        scenario.run(5000);
        scenario.world.network.for_all(|link| link.long_late = None);
        scenario.run(2000);
        assert_eq!(scenario.rings(0), before);
        scenario.end();
    }
}

/// Data is missing for longer than `fail_recv_const` rotations and `fail_recv_time`. The node logs "FAILED TO RECEIVE"
/// and leaves the ring, the others continue, and it rejoins when the network recovers. The checkers verify that no
/// message is lost.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_receives_no_data_leaves_the_ring_and_rejoins() {
    for deaf_host in 0..3 {
        let mut options = Scenario::options(3);
        options.totem.fail_recv_const = Some(50);
        let mut world = World::new(options, 20_000);
        world.calm = true;
        let mut scenario = Scenario { world };
        scenario.run(1);
        scenario.wait_for_one_ring(1500);
        let before = scenario.rings(deaf_host);
        let others: Vec<usize> = (0..3).filter(|host| *host != deaf_host).collect();
        for host in &others {
            scenario.world.network.link_mut(*host, deaf_host).long_late = Some((500, 20_000_000_000));
        }
        let line = format!("{}: -> log TOTEM: FAILED TO RECEIVE", deaf_host + 1);
        let took = scenario.wait_for("log line FAILED TO RECEIVE", 5000, |scenario| {
            let is_logged = scenario.world.trace.lines().any(|text| text.contains(&line));
            (!is_logged).then(|| "the node has not logged it".to_owned())
        });
        assert!(took >= scenario.totem().fail_recv_time.0 / 1_000_000, "logged too early, after {took} ms");
        assert_eq!((scenario.members(deaf_host), scenario.rings(deaf_host)), (vec![deaf_host as u32 + 1], before + 1));
        scenario.world.network.for_all(|link| link.long_late = None);
        scenario.wait_for_one_ring(scenario.settle_ms());
        scenario.run(1000);
        assert!(others.iter().all(|host| scenario.members(*host) == [1, 2, 3]));
        scenario.end();
    }
}

/// A full frame could not be retransmitted during recovery, which adds a second header. The checkers verify the frame
/// size in every run.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn full_frames_are_recovered() {
    for round in 0..rounds(30) {
        let mut options = Scenario::options(3);
        options.load.longest = 60_000;
        options.load.long = 1_000_000;
        options.seed = u64::from(round);
        let mut scenario = Scenario::with(options);
        scenario.wait_for_one_ring(1500);
        for from in 0..2 {
            scenario.world.network.link_mut(from, 2).loss = 300_000;
        }
        scenario.run(50 + u64::from(round));
        let before = [scenario.rings(0), scenario.rings(2)];
        scenario.kill(1);
        scenario.wait_for_members(0, &[1, 3], scenario.settle_ms());
        scenario.wait_for_members(2, &[1, 3], scenario.settle_ms());
        assert_eq!(
            [scenario.rings(0), scenario.rings(2)],
            before.map(|rings| rings + 1),
            "recovery must take only one membership change"
        );
        scenario.world.network.for_all(|link| link.loss = 0);
        scenario.end();
    }
}

/// A token that was lost during recovery, or duplicate commit tokens, re-formed the ring again and again.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn duplicates_of_every_frame_cause_no_membership_change() {
    let mut scenario = Scenario::new(3);
    scenario.world.network.for_all(|link| {
        link.duplicate = 1_000_000;
        link.held_up = 5_000_000;
    });
    scenario.wait_for_one_ring(1500);
    let before = scenario.rings(0);
    scenario.run(u64::from(rounds(60)) * 1000);
    assert_eq!(scenario.rings(0), before);
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_is_cut_off_in_recovery_costs_no_message() {
    for round in 0..rounds(200) {
        let mut options = Scenario::options(3);
        options.seed = u64::from(round);
        options.outage = 1_000_000_000;
        let mut scenario = Scenario::with(options);
        scenario.wait_for_one_ring(1500);
        scenario.world.network.for_all(|link| link.loss = 100_000);
        scenario.run(30);
        // The trigger is a commit token (frame type 4), a token (0), or a multicast retransmitted for recovery (1).
        let moment = Moment::Frame([4, 0, 1][round as usize % 3]);
        let trap = Trap { moment, passes: round / 3 % 8, strike: Strike::Isolate };
        let host = round as usize % 2;
        // Break the ring. During the recovery that follows, the trap cuts off a second node.
        scenario.kill(2);
        scenario.run(900);
        scenario.world.set_trap(host, trap);
        scenario.run(2000);
        scenario.world.network.for_all(|link| link.loss = 0);
        scenario.start(2);
        scenario.run(1000);
        scenario.heal();
        scenario.wait_for_one_ring(2 * scenario.settle_ms());
        scenario.end();
    }
}
