//! Link faults, key rotation and session keys with the knet transport.

use std::collections::BTreeSet;

use evensong_core::knet::{Overhead, Policy};
use evensong_core::ring::mutation::Mutation;
use evensong_sim::faults::Kind;
use evensong_sim::knet::{over_knet, KeyEvent, KnetOptions, LinkFault, Rollout};
use evensong_sim::options::{Options, Profile};
use evensong_sim::run::{run, Outcome};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::world::World;

const SECOND: u64 = 1_000_000_000;

/// Asserts that three nodes with two links survive one kind of fault, which strikes about twice a second. If
/// `redundant` is set, every pair of hosts keeps a working link, and the membership must not change.
fn survives(fault: LinkFault, policy: Policy, redundant: bool, seconds: u64) {
    let knet = KnetOptions { policy, faults: vec![fault], fault_every: SECOND / 2, redundant, ..KnetOptions::new(2) };
    let mut options = over_knet(Scenario::options(3), knet);
    (options.fault_every, options.outage, options.fault_time) = (SECOND, 3 * SECOND, seconds * SECOND);
    (options.link.delay, options.load.think) = (SECOND / 1000, SECOND / 5);
    let report = run(options, 0);
    assert_eq!(report.outcome, Outcome::Ok, "{fault:?}, {policy:?}");
    assert!(report.link_faults > seconds && report.delivered > 50 * seconds, "{report:?}");
}

/// Users of corosync reported that one interface going down stopped both links.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn one_failed_link_changes_no_membership() {
    for policy in [Policy::Passive, Policy::Active, Policy::RoundRobin] {
        for fault in [
            LinkFault::Cut,
            LinkFault::Flap,
            LinkFault::Loss,
            LinkFault::Congestion,
            LinkFault::BlackHole,
            LinkFault::Relink,
        ] {
            survives(fault, policy, true, 10);
        }
    }
}

/// Users of corosync reported that a host stayed unreachable after its link had flapped.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn links_recover_after_hundreds_of_overlapping_cuts() {
    survives(LinkFault::Cut, Policy::Passive, false, rounds(150).into());
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn replayed_traffic_is_not_delivered_again() {
    survives(LinkFault::Replay, Policy::Active, false, 10);
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn key_rotation_changes_no_membership_and_loses_no_packet() {
    for fault in [LinkFault::Rekey, LinkFault::RekeyEach] {
        survives(fault, Policy::Passive, true, 20);
    }
}

/// Host 0 loads the new key at 5 s and host 1 at 25 s. The ring must last until 30 s after that second reload. Host 2
/// gets the key only at 75 s.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_without_the_new_key_is_cut_off_after_30_s_and_returns_with_it() {
    for overhead in [Overhead::cbc_hmac(32), Overhead::NONE] {
        let mut options = over_knet(Scenario::options(3), KnetOptions::new(1));
        (options.link.delay, options.load.think) = (SECOND / 1000, SECOND);
        let mut world = World::new(options, 0);
        let has_ring_at = |world: &mut World, seconds| {
            world.run_until(seconds * SECOND);
            assert_eq!(world.wrong, None);
            world.missing_ring().is_none()
        };
        let update = |world: &mut World, host| {
            [KeyEvent::Write, KeyEvent::Request].into_iter().for_each(|event| Rollout::run(world, host, event));
        };
        assert!(has_ring_at(&mut world, 5));
        let configs = world.checker.configs.len();
        world.knet.as_mut().expect("knet").rollout.generate(overhead);
        update(&mut world, 0);
        assert!(has_ring_at(&mut world, 25));
        update(&mut world, 1);
        assert!(has_ring_at(&mut world, 54) && world.checker.configs.len() == configs);
        assert!(!has_ring_at(&mut world, 75) && world.hosts[2].endpoint().is_some_and(|knet| knet.unreadable > 0));
        update(&mut world, 2);
        assert!(has_ring_at(&mut world, 90));
        assert_eq!(world.knet.as_ref().expect("knet").rollout.unfinished(&world), None);
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_seed_determines_the_run() {
    for seed in 1..=3 {
        let [first, second] = [(); 2].map(|()| run(Options::draw(seed, Profile::Links, None), 0));
        assert_eq!((first.hash, first.events), (second.hash, second.events));
    }
}

/// Runs 900 s of crashes, restarts that lose the state file, partitions and key rotations. `rule_off` is a protocol
/// rule to disable. `reverted` is a host that is restored from a snapshot.
fn churn(seed: u64, rule_off: Option<Mutation>, reverted: Option<usize>) -> World {
    let knet =
        KnetOptions { reverted, faults: vec![LinkFault::Rekey], fault_every: 20 * SECOND, ..KnetOptions::new(1) };
    let mut options = Options { seed, rule_off, wiped: 800_000, ..over_knet(Scenario::options(3), knet) };
    options.faults = vec![Kind::Crash, Kind::Partition];
    (options.fault_every, options.outage, options.fault_time) = (10 * SECOND, 8 * SECOND, 900 * SECOND);
    (options.link.delay, options.load.think) = (SECOND / 1000, SECOND / 2);
    let mut world = World::new(options, 0);
    for minute in 1..=15 {
        world.run_until(minute * 60 * SECOND);
        // The simulator leaves some crashed daemons down for good, and the cluster would die out early.
        (0..3).for_each(|host| world.start(host));
    }
    world
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn no_nonce_repeats_under_a_session_key() {
    for seed in 1..=rounds(4).into() {
        let world = churn(seed, None, None);
        assert_eq!(world.wrong, None, "seed {seed}");
        let keys = || world.knet.as_ref().expect("knet").nonces.keys();
        let salts = keys().map(|key| key.salt).collect::<BTreeSet<_>>();
        assert!(salts.len() > 6 && keys().any(|key| key.phase > 0) && keys().any(|key| key.cluster_key > 0));
        assert!(world.hosts.iter().any(|host| host.life > 1), "seed {seed}");
    }
}

/// One node is restored from a snapshot, including its random generator, and so draws the same salts again. The second
/// run repeats the first, with the same ring ids and counters, so only the other nodes' salts can make the session keys
/// differ.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn no_key_repeats_when_one_node_is_reverted_with_its_generator() {
    let keys = |rule_off, reverted| {
        let world = churn(1, rule_off, reverted);
        assert_eq!(world.wrong, None, "{reverted:?}");
        world.knet.as_ref().expect("knet").nonces.keys().copied().collect::<BTreeSet<_>>()
    };
    let first = keys(None, None);
    assert!(first.len() > 6);
    for host in 0..3 {
        let second = keys(None, Some(host));
        assert!(second.len() == first.len() && second.is_disjoint(&first), "host {host}");
    }
    // As a control, switch the rule `FreshSalts` off. The two runs then use the same keys.
    assert_eq!(keys(Some(Mutation::FreshSalts), Some(0)), keys(Some(Mutation::FreshSalts), None));
}

fn use_session(scenario: &mut Scenario) -> Vec<bool> {
    scenario.world.hosts.iter_mut().filter_map(|host| Some(host.endpoint()?.uses_session())).collect()
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn session_keys_need_a_cipher_and_all_members() {
    let cipher = Overhead::cbc_hmac(32);
    for (overhead, plain_hosts, used) in [(cipher, 0, true), (cipher, 1, false), (Overhead::hmac(20), 0, false)] {
        let options = over_knet(Scenario::options(3), KnetOptions { overhead, ..KnetOptions::new(1) });
        let mut scenario = Scenario::with(Options { plain_hosts, ..options });
        scenario.run(1000);
        assert_eq!(use_session(&mut scenario), [used; 3]);
        scenario.end();
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn two_busy_rings_with_session_keys_merge() {
    for fast_membership in [false, true] {
        let mut options = over_knet(Scenario::options(4), KnetOptions::new(1));
        (options.totem.fast_membership, options.load.think) = (Some(fast_membership), SECOND / 200);
        let mut scenario = Scenario::with(options);
        let settle = scenario.settle_ms();
        scenario.part(&[&[0, 1], &[2, 3]]);
        scenario.wait_for_members(0, &[1, 2], settle);
        scenario.wait_for_members(2, &[3, 4], settle);
        scenario.run(30_000);
        assert_eq!(use_session(&mut scenario), [true; 4]);
        scenario.heal();
        scenario.wait_for_one_ring(settle);
        scenario.run(1000);
        assert_eq!(use_session(&mut scenario), [true; 4]);
        scenario.end();
    }
}
