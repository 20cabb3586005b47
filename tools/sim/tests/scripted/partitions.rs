//! Simulates reports by corosync's users about network partitions. The checkers verify group membership and message
//! order throughout.

use evensong_proto::ids::NodeId;
use evensong_sim::quorum_options::Rule;
use evensong_sim::rng::Rng;
use evensong_sim::scenario::{rounds, Scenario};

/// After a merge, clients received many configuration changes instead of one, with member lists that no node ever had.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn partitions_and_merges_cost_each_group_one_change() {
    let mut options = Scenario::options(3);
    options.load.cpg = 5;
    options.load.groups = 1;
    let mut scenario = Scenario::with(options);
    scenario.wait_for_one_ring(1500);
    let parts: [&[&[usize]]; 4] = [&[&[0], &[1, 2]], &[&[1], &[0, 2]], &[&[2], &[0, 1]], &[&[0], &[1], &[2]]];
    for round in 0..rounds(16) as usize {
        scenario.part(parts[round % parts.len()]);
        scenario.run(scenario.settle_ms());
        for part in parts[round % parts.len()] {
            let ids: Vec<u32> = part.iter().map(|host| *host as u32 + 1).collect();
            part.iter().for_each(|host| assert_eq!(scenario.members(*host), ids));
        }
        scenario.heal();
        scenario.wait_for_one_ring(scenario.settle_ms());
    }
    scenario.end();
}

/// Two nodes were partitioned while the third died, and then rejected each other forever.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn two_nodes_merge_after_a_partition_in_which_the_third_died() {
    for round in 0..u64::from(rounds(30)) {
        let mut scenario = Scenario::new(3);
        scenario.wait_for_one_ring(1500);
        scenario.run(100);
        let [a, b, c] = [[0, 1, 2], [0, 2, 1], [1, 2, 0]][round as usize % 3];
        if round % 2 == 0 {
            scenario.cut(a, b);
            scenario.run(round * 10);
            scenario.kill(c);
        } else {
            scenario.kill(c);
            scenario.run(round * 10);
            scenario.cut(a, b);
        }
        scenario.wait_for_members(a, &[a as u32 + 1], scenario.settle_ms());
        scenario.wait_for_members(b, &[b as u32 + 1], scenario.settle_ms());
        // In each round, heal the network at a different point of the two nodes' attempts to merge.
        scenario.run(round * 37);
        scenario.heal();
        scenario.wait_for_one_ring(scenario.settle_ms());
        scenario.end();
    }
}

/// Two nodes cannot reach each other, while the others reach both. corosync re-forms the ring again and again.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn one_broken_path_causes_at_most_three_membership_changes() {
    for (hosts, one, other) in [(3, 0, 2), (3, 0, 1), (3, 1, 2), (5, 0, 4), (5, 1, 2)] {
        for both in [true, false] {
            let mut scenario = Scenario::new(hosts);
            scenario.wait_for_one_ring(1500);
            let before: Vec<u64> = (0..hosts).map(|host| scenario.rings(host)).collect();
            scenario.cut_one_way(one, other);
            if both {
                scenario.cut_one_way(other, one);
            }
            scenario.run(u64::from(rounds(120)) * 1000);
            let changes: Vec<u64> = (0..hosts).map(|host| scenario.rings(host) - before[host]).collect();
            let text = format!("{one} and {other} of {hosts}, both ways: {both}: {changes:?}");
            assert!(changes.iter().all(|changes| *changes <= 3), "{text}");
            let largest = (0..hosts).map(|host| scenario.members(host).len()).max();
            assert!(largest >= Some(hosts - 1), "{text}");
            scenario.heal();
            scenario.wait_for_one_ring(scenario.settle_ms());
            scenario.end();
        }
    }
}

/// A node that was removed from the nodelist disrupted the others, which accepted its packets but sent it nothing. A
/// one-way cut models that.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_receives_nothing_causes_at_most_three_membership_changes() {
    let mut scenario = Scenario::new(4);
    scenario.wait_for_one_ring(1500);
    scenario.stop(3);
    scenario.wait_for_one_ring(1500);
    let before = scenario.rings(0);
    scenario.world.cut_where(|_, to| to == 3);
    scenario.start(3);
    scenario.run(u64::from(rounds(120)) * 1000);
    let changes = scenario.rings(0) - before;
    assert!(changes <= 3, "{changes} changes");
    assert_eq!((scenario.members(0), scenario.members(3)), (vec![1, 2, 3], vec![4]));
    scenario.heal();
    scenario.wait_for_one_ring(scenario.settle_ms());
    scenario.end();
}

/// corosync aborted on assertions when a network recovered. This runs half an hour of cuts, crashes and starts. After
/// each repair, all nodes must form one ring.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn half_an_hour_in_which_something_fails_every_other_second() {
    let mut options = Scenario::options(3);
    options.load.think = 200_000_000;
    let mut scenario = Scenario::with(options);
    let rng = &mut Rng::new(36, 1);
    let end = u64::from(rounds(1800)) * 1_000_000_000;
    while scenario.world.now < end {
        for _ in 0..rng.between(1, 5) {
            let (one, other) = (rng.index(3), rng.index(3));
            match rng.below(4) {
                0 if one != other => scenario.cut(one, other),
                1 => scenario.part(&[&[one]]),
                2 if scenario.world.hosts[one].daemon.is_some() => scenario.kill(one),
                _ => scenario.world.start(one),
            }
            scenario.run(rng.between(1000, 3000));
        }
        scenario.heal();
        (0..3).for_each(|host| scenario.world.start(host));
        scenario.wait_for_one_ring(2 * scenario.settle_ms());
    }
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn the_quorum_device_keeps_one_half_quorate_and_votes_for_the_other_when_that_half_dies() {
    for master_wins in [false, true] {
        let fits = |rule: &Rule| {
            let options = rule.options(&[1, 2].map(NodeId), 0);
            let has_device = options.device.is_some_and(|device| device.votes.is_none());
            has_device && options.wait_for_all.is_none() && rule.master_wins() == master_wins
        };
        let mut options = Scenario::options(2);
        options.quorum = (0..).map(Rule::Drawn).find(fits).expect("some seed generates these options");
        let mut scenario = Scenario::with(options);
        scenario.wait_for_one_ring(1500);
        scenario.run(1000);
        scenario.part(&[&[0], &[1]]);
        scenario.run(scenario.settle_ms());
        let [first, second] = [0, 1].map(|host| scenario.world.checker.is_quorate(host));
        assert_ne!(first, second);
        let (winner, loser) = if first { (0, 1) } else { (1, 0) };
        scenario.kill(winner);
        // The loser cannot know that its former member has died, and first waits up to 2 s for it.
        scenario.run(3000);
        assert!(scenario.world.checker.is_quorate(loser));
        scenario.end();
    }
}
