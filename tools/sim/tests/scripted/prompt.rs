//! Checks promptness: on an idle ring, a message must not wait for the token hold timer or another timeout.
//!
//! Most simulator runs end with this check (`World::probe`). These tests apply it after each kind of membership change,
//! and with unusual settings.

use evensong_sim::run::{self, Outcome};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::world::World;

/// A ring whose representative holds the token after `rotations` idle rotations. Every fifth seed also gets a small
/// flow-control window.
fn ring(hosts: usize, rotations: u32, seed: u64) -> Scenario {
    let mut options = Scenario::options(hosts);
    options.seed = seed;
    options.totem.seqno_unchanged_const = Some(rotations);
    if seed % 5 == 1 {
        options.totem.window_size = Some(10);
        options.totem.max_messages = Some(3);
    }
    Scenario::with(options)
}

/// Waits until the ring is idle, and runs the promptness check.
fn probe(scenario: &mut Scenario) {
    let within = run::bound(&scenario.world);
    assert_eq!(run::settle(&mut scenario.world, within), Outcome::Ok);
    scenario.world.probe();
    // This panics if the check has found a violation.
    scenario.run(0);
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn an_idle_ring_is_prompt_after_each_kind_of_membership_change() {
    for seed in 0..u64::from(rounds(64)) {
        let hosts = 2 + seed as usize % 8;
        let mut scenario = ring(hosts, [1, 2, 3, 30][seed as usize / 8 % 4], seed);
        scenario.wait_for_one_ring(1500);
        probe(&mut scenario);
        scenario.kill(hosts - 1);
        probe(&mut scenario);
        scenario.start(hosts - 1);
        probe(&mut scenario);
        scenario.stop(0);
        probe(&mut scenario);
        scenario.start(0);
        probe(&mut scenario);
        scenario.part(&[&[0]]);
        scenario.run(scenario.settle_ms());
        scenario.heal();
        scenario.end();
    }
}

/// In a large ring, a sender's hold cancel goes only to the representative. If the token was lost, the member that must
/// retransmit the token needs the cancel too, so the representative has to pass the cancel on.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_large_idle_ring_is_prompt() {
    for seed in 0..u64::from(rounds(64)) {
        let mut scenario = ring(20, 30, seed);
        scenario.wait_for_one_ring(5000);
        (0..4).for_each(|_| probe(&mut scenario));
    }
}

/// The representative must not hold the token while a ring forms, however low `seqno_unchanged_const` is.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn an_early_token_hold_does_not_delay_ring_formation() {
    for seed in 0..u64::from(rounds(64)) {
        let hosts = 2 + seed as usize % 8;
        let took = [30, 3, 2, 1].map(|rotations| {
            let mut scenario = ring(hosts, rotations, seed);
            let first = scenario.wait_for_one_ring(1500);
            scenario.stop(hosts - 1);
            scenario.start(hosts - 1);
            [first, scenario.wait_for_one_ring(1500)]
        });
        let late = |times: &[u64; 2]| (0..2).any(|at| times[at] > took[0][at] + 20);
        assert!(!took.iter().any(late), "{hosts} hosts: {took:?} ms");
    }
}

/// A corosync representative counts retransmitted tokens as idle rotations, so it holds the token sooner than the other
/// nodes expect.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_ring_with_a_corosync_representative_is_prompt_after_a_pause() {
    for sender in [1, 2] {
        for rest in 0..u64::from(rounds(64)) {
            let mut options = Scenario::options(3);
            options.plain_hosts = 1;
            options.load.think = 1_000_000_000_000;
            let mut scenario = Scenario { world: World::new(options, 0) };
            scenario.world.calm = true;
            scenario.world.hosts.iter_mut().enumerate().for_each(|(at, host)| host.plain = at == 0);
            scenario.wait_for_one_ring(1500);
            scenario.run(1000);
            let send = |scenario: &mut Scenario| {
                let client = scenario.world.clients.iter().position(|client| client.host == sender);
                scenario.world.send(client.expect("each host has clients"));
            };
            send(&mut scenario);
            scenario.run(2);
            scenario.pause(0, 100);
            scenario.run(105 + 5 * rest);
            send(&mut scenario);
            let took = scenario.wait_for("message", 1000, |scenario| scenario.world.checker.missing());
            assert!(took <= 20, "the delivery took {took} ms in round {rest}");
        }
    }
}
