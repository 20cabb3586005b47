//! A second fault begins while a node has a broken network path. The combination must neither remove a healthy node nor
//! make two sides quorate.

use std::time::Duration;

use evensong_contract::{judge_alone, parse, Cause, Engine, Property, Severity};
use evensong_sim::contract::Player;
use evensong_sim::failover::options;
use evensong_sim::options::Options;
use evensong_sim::scenario::Scenario;
use evensong_sim::workload::{Spec, FLOOD};

const MILLI: u64 = 1_000_000;

/// A ring of five nodes with `one_way_ms` per hop, advanced to 10 ms before the 5 s mark.
fn five(one_way_ms: u64, programs: Vec<Spec>) -> Scenario {
    let mut options = Options { programs, steady: false, ..options(5, None) };
    (options.totem.seqno_unchanged_const, options.link.delay) = (Some(3), one_way_ms * MILLI);
    let mut scenario = Scenario::with(options);
    scenario.wait_for_one_ring(3000);
    scenario.world.run_until(4990 * MILLI);
    scenario
}

/// Host `bad` loses its paths to the hosts `one` and `paused`. The pause begins `before_ms` before the failure timeout
/// expires.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_with_two_broken_paths_is_removed_but_its_paused_peer_stays() {
    for (bad, one, paused) in [(1, 0, 2), (2, 1, 3), (3, 2, 4)] {
        for (before_ms, pause_ms) in [(1200, 1500), (1500, 2000), (2500, 3000)] {
            let mut scenario = five(1, Vec::new());
            let failure_ms = (scenario.totem().token.0 + scenario.totem().consensus.0) / MILLI;
            scenario.cut(bad, one);
            scenario.cut(bad, paused);
            scenario.run(failure_ms - before_ms);
            scenario.pause(paused, pause_ms);
            let rings = scenario.rings(one);
            scenario.run(25_000);
            assert_eq!(scenario.members(one), Vec::from_iter((1..=5).filter(|node| *node != bad as u32 + 1)));
            assert_eq!(scenario.rings(one), rings + 1, "host {bad}, a pause of {pause_ms} ms");
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_pause_during_a_stall_removes_a_node_only_if_its_path_stays_broken() {
    let paths = [(true, true), (true, false), (false, true), (false, false)];
    for ((outbound, heals), paused) in paths.into_iter().flat_map(|path| (0..5).map(move |host| (path, host))) {
        let sender = Spec::sender(if outbound { 2 } else { 0 }, 1, FLOOD, 1000);
        let mut scenario = five(2, vec![Spec { start: 5000 * MILLI, count: 3, ..sender }]);
        let rings = scenario.rings(0);
        // The flow-control checker tolerates stalls only during a cut, so add a cut that drops nothing.
        scenario.world.network.set_cut(0, 0, true);
        // The paths from or to host 2 drop frames of more than 600 bytes.
        for host in [0, 1, 3, 4] {
            let (from, to) = if outbound { (2, host) } else { (host, 2) };
            scenario.world.network.link_mut(from, to).long_late = Some((600, u64::MAX / 4));
        }
        scenario.run(4000);
        scenario.pause(paused, 6000);
        scenario.run(1000);
        scenario.world.network.for_all(|link| link.long_late = link.long_late.filter(|_| !heals));
        scenario.run(20_000);
        let expected = if heals { (rings, vec![1, 2, 3, 4, 5]) } else { (rings + 1, vec![1, 2, 4, 5]) };
        assert_eq!((scenario.rings(0), scenario.members(0)), expected, "host {paused}, outbound: {outbound}");
    }
}

/// Node 3 is cut off twice, and node 5 stops during the first outage. The repair in between is long enough for the ring
/// without node 5 to form, but not to deliver. The gaps add up, and members that the second outage finds in
/// different rings see each other leave. Both are misses of the measured tier, but that outage alone must keep the bound.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn delivery_resumes_in_time_after_an_outage_that_interrupts_a_membership_change() {
    let steps = "at 0: stop 2\nat 5: cut 3 - * for 5.3\nat 9.9: stop 5\nat 10.6: cut 3 - * for 20\nend at 36";
    let text = format!("nodes 5\nnode 1 is 0.02 away\n{steps}\nexpect at 30: 1 sees 1,4 without quorum");
    let scenario = parse(&text).expect("it is valid");
    let second_outage = Duration::from_millis(10_600);
    let bound = second_outage..second_outage + scenario.cluster.bounds().gap(Cause::Silence);
    for seed in 0..5 {
        let history = Player { seed, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
        let mut violations = judge_alone(&scenario, Engine::Evensong, &history);
        let may_be_missed = [Property::BoundedGap, Property::GroupsStayTogether];
        violations.retain(|it| it.severity != Severity::Miss || !may_be_missed.contains(&it.property));
        assert!(violations.is_empty(), "seed {seed}: {violations:?}");
        for node in [1, 4] {
            let deliveries = &history.records[node - 1].deliveries;
            let has_resumed =
                deliveries.iter().any(|(at, _)| bound.contains(at) && *at > bound.start + Duration::from_secs(1));
            assert!(has_resumed, "seed {seed}, node {node}");
        }
    }
}

/// Node 1 alone could not reach the lowered threshold, but together with node 2 it has a majority of all votes. Node 3
/// must therefore give up quorum when its lease ends, and not only when it removes node 1.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn half_of_a_ring_with_a_lowered_threshold_steps_down_within_the_failure_timeout() {
    let steps = "at 0: cut 2 - 1,3\nat 30: cut 1 - 3\nat 30: heal 1 - 2\nend at 45";
    let scenario = parse(&format!("nodes 3\nlast_man_standing\n{steps}")).expect("it is valid");
    let due = Duration::from_secs(30) + scenario.cluster.failure();
    for seed in 0..10 {
        let history = Player { seed, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
        let loss = history.records[2].views.iter().find(|view| !view.quorate);
        assert!(loss.is_some_and(|view| view.at <= due), "seed {seed}:\n{history}");
    }
}
