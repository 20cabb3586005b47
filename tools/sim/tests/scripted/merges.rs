//! When one side abandons a merge of two rings, the other side must not be delayed.

use std::ops::Range;

use evensong_proto::ids::NodeId;
use evensong_sim::contract::Player;
use evensong_sim::failover::options;
use evensong_sim::scenario::Scenario;
use evensong_sim::trace::Trace;

/// A cluster of two nodes with a delay of 1 ms per hop. Host 0 has just restarted, so their rings are about to merge.
fn merging() -> Scenario {
    let mut options = options(2, None);
    (options.link.delay, options.totem.seqno_unchanged_const) = (1_000_000, Some(3));
    let mut scenario = Scenario::with(options);
    scenario.wait_for_one_ring(3000);
    scenario.kill(0);
    scenario.run(10);
    scenario.start(0);
    scenario
}

/// The last 30 ms before host 1 installs the ring of all hosts, counted from the end of `prepare`.
fn last_moments(prepare: fn() -> Scenario) -> Range<u64> {
    let (mut scenario, mut installed) = (prepare(), 0_u64);
    while scenario.members(1).len() < scenario.world.hosts.len() {
        scenario.run(1);
        installed += 1;
        assert!(installed < 3000, "the rings must merge within 3 s");
    }
    installed.saturating_sub(30)..installed
}

/// Copies of the `merging` scenario, each of which has run up to one of its last moments.
fn moments() -> impl Iterator<Item = Scenario> {
    last_moments(merging).map(|at| {
        let mut scenario = merging();
        scenario.run(at);
        scenario
    })
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_proposer_that_restarts_during_a_merge_is_back_within_3_s() {
    for mut scenario in moments() {
        scenario.kill(0);
        scenario.run(10);
        scenario.start(0);
        scenario.wait_for_one_ring(3000);
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn an_invited_node_that_pauses_during_a_merge_is_back_within_3_s_of_resuming() {
    for mut scenario in moments() {
        scenario.pause(1, 2000);
        scenario.run(2000);
        scenario.wait_for_one_ring(3000);
    }
}

/// Node 2 proposes the rescue while its statuses still list the silent node 1. Node 4 must accept that invitation,
/// although it has to leave node 5 behind.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_rescue_replaces_a_silent_representative_in_one_change() {
    let steps = "at 0: cut 1,2,3 - 4,5\nat 15: heal 2,3 - 4\nat 18: power-off 1\nend at 45";
    let scenario = evensong_contract::parse(&format!("nodes 5\n{steps}")).expect("it is valid");
    for run in 0..4 {
        let history = Player::default().play(&scenario, evensong_contract::Engine::Evensong, run);
        let rings = Vec::from_iter(history.records[1].views.iter().map(|view| view.members.to_string()));
        assert!(rings.iter().all(|ring| ring != "2,3") && rings.last().is_some_and(|it| it == "2,3,4"), "{rings:?}");
    }
}

/// A member tells the others of a candidate that does not hear them. On a limited port, such statuses to nodes that had
/// already gone took the room that the next ring needed.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_waiting_candidate_causes_no_statuses_to_a_member_that_has_left() {
    let mut scenario = Scenario::with(options(5, None));
    scenario.wait_for_one_ring(3000);
    scenario.kill(1);
    scenario.wait_for_members(0, &[1, 3, 4, 5], 3000);
    scenario.pause(4, 8000);
    scenario.kill(2);
    scenario.start(1);
    scenario.run(2000);
    scenario.world.trace = Trace::new(1_000_000);
    scenario.run(3000);
    assert_eq!(scenario.members(0), [1, 3, 4, 5], "the paused node must hold up the next ring");
    let sent_to = |node| scenario.world.trace.lines().any(|line| line.contains(&format!("1: -> to {node}: status")));
    assert_eq!([2, 3].map(sent_to), [true, false]);
}

/// Node 3 does not hear that node 1 has given up the merge, and keeps inviting node 5.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_guest_does_not_follow_the_repeated_invitation_of_a_failed_merge() {
    for (run, restart) in (0..).zip(["stop 5 for 2", "kill 5 for 0.1"]) {
        let text = format!("nodes 5\nat 0: cut 1 - 3\nat 13: {restart}\nend at 30");
        let scenario = evensong_contract::parse(&text).expect("it is valid");
        let history = Player::default().play(&scenario, evensong_contract::Engine::Evensong, run);
        let alone = history.records[4].views.iter().filter(|view| view.members.len() == 1).count();
        assert!((1..=3).contains(&alone), "{history}");
    }
}

/// Nodes 1 and 3 have a quorate ring with a delay of 1 ms per hop, and a failure timeout that is shorter than a
/// candidate's promise. Node 2 has just started, and is about to join them.
fn joining_a_pair() -> Scenario {
    let mut options = options(3, Some(500));
    (options.link.delay, options.totem.seqno_unchanged_const) = (1_000_000, Some(3));
    let mut scenario = Scenario::with(options);
    scenario.wait_for_one_ring(3000);
    scenario.kill(1);
    scenario.run(15_000);
    scenario.start(1);
    scenario
}

/// Whether a host's clients were last told that the ring of these nodes is quorate.
fn is_quorate_in(scenario: &Scenario, host: usize, nodes: [u32; 2]) -> bool {
    let checker = &scenario.world.checker;
    let Some(config) = checker.quorate_in(host) else { return false };
    checker.configs[config].members == nodes.map(NodeId)
}

/// The link between nodes 1 and 3 breaks while they admit node 2, and the merged ring's first token is delayed.
/// Node 1 then replaces node 3 with node 2, while node 3 still relies on the promise of node 2. The new ring must
/// withhold quorum, although node 1 was quorate until then.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_rescue_withholds_quorum_while_the_lost_member_relies_on_the_guest() {
    let mut overlaps = 0;
    for moment in last_moments(joining_a_pair) {
        for delay_ms in [300, 400, 500] {
            let mut scenario = joining_a_pair();
            scenario.run(moment);
            scenario.cut(0, 2);
            scenario.cut_one_way(0, 1);
            scenario.run(delay_ms);
            scenario.world.network.set_cut(0, 1, false);
            for _ in 0..4000 {
                scenario.run(1);
                if scenario.members(1) == [1, 2] && is_quorate_in(&scenario, 2, [1, 3]) {
                    overlaps += 1;
                    assert!(!is_quorate_in(&scenario, 0, [1, 2]) && !is_quorate_in(&scenario, 1, [1, 2]));
                }
            }
            assert!(scenario.world.checker.is_quorate(1), "node 2 must end with quorum: {moment} ms, {delay_ms} ms");
            scenario.end();
        }
    }
    assert!(overlaps > 0, "some run must install the ring of nodes 1 and 2 while node 3 is quorate");
}
