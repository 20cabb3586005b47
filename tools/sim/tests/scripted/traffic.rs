//! Reports from the field about messages under way when something happens (`docs/CASES.md`), on virtual
//! time.

use evensong_sim::faults::{Moment, Strike, Trap};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::world::World;

/// B14: what a node had sent before it stood still was delivered before the others were told that it is
/// back, or a message that was half sent blocked the synchronization.
#[test]
fn case_b14_a_node_that_stood_still_speaks_only_when_it_is_back() {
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
        assert!(scenario.rings(0) > before[0], "the node that was away is told of a change");
        assert_eq!(scenario.rings(1) - before[1], 2, "it left, and it came");
        scenario.run(round);
    }
    scenario.end();
}

/// B34: data came most of a second later than the token, and after a number of rotations a node was
/// declared unable to receive.
#[test]
fn case_b34_data_that_is_late_costs_no_change() {
    for late_host in 0..3 {
        let mut options = Scenario::options(3);
        options.totem.token = Some(5000);
        // A ring that is this quick has counted enough rotations long before the data is there.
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

/// B34: data that stays away for longer than the limit. The node gives itself up and says so, the others go
/// on, and it is back when the network is well. That no message is lost, the checkers see.
#[test]
fn case_b34_a_node_that_gets_no_data_gives_itself_up_and_returns() {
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
        let took = scenario.wait_for("word of the node that gets nothing", 5000, |scenario| {
            let said = scenario.world.trace.lines().any(|text| text.contains(&line));
            (!said).then(|| "it goes on".to_owned())
        });
        assert!(took >= scenario.totem().fail_recv_time.0 / 1_000_000, "only after the time limit: {took} ms");
        assert_eq!((scenario.members(deaf_host), scenario.rings(deaf_host)), (vec![deaf_host as u32 + 1], before + 1));
        scenario.world.network.for_all(|link| link.long_late = None);
        scenario.wait_for_one_ring(scenario.settle_ms());
        scenario.run(1000);
        assert!(others.iter().all(|host| scenario.members(*host) == [1, 2, 3]));
        scenario.end();
    }
}

/// B41: messages that fill a frame could not be sent again in recovery, because of the second header.
/// That no frame is too long is checked in every run.
#[test]
fn case_b41_full_frames_are_recovered() {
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
        assert_eq!([scenario.rings(0), scenario.rings(2)], before.map(|rings| rings + 1), "in one pass");
        scenario.world.network.for_all(|link| link.loss = 0);
        scenario.end();
    }
}

/// B43: a token that was lost in recovery, or copies of commit tokens, restarted the ring over and over.
#[test]
fn case_b43_copies_of_every_frame_cost_no_change() {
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
fn case_b43_a_node_that_is_cut_off_in_recovery_costs_no_message() {
    for round in 0..rounds(200) {
        let mut options = Scenario::options(3);
        options.seed = u64::from(round);
        options.outage = 1_000_000_000;
        let mut scenario = Scenario::with(options);
        scenario.wait_for_one_ring(1500);
        scenario.world.network.for_all(|link| link.loss = 100_000);
        scenario.run(30);
        // commit token, token, copy of an old frame
        let moment = Moment::Frame([4, 0, 1][round as usize % 3]);
        let trap = Trap { moment, passes: round / 3 % 8, strike: Strike::Isolate };
        let host = round as usize % 2;
        // the ring breaks, and in the recovery that follows the next one is cut off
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
