//! Checks the targets of fast membership (`docs/concepts/FAILOVER.md`) at 3 and 16 nodes, with the default failure
//! timeout and with 1000 ms.
//!
//! Hosts are numbered from 0, but member lists hold node ids, which start at 1. A path that drops large frames is
//! modelled with `long_late`, which delays them beyond the end of the run.

use evensong_sim::failover::{draw_small, options, Direction, NodeFault, Plan, Trial};
use evensong_sim::options::Options;
use evensong_sim::quorum_options::Rule;
use evensong_sim::run::{run, Outcome};
use evensong_sim::scenario::Scenario;
use evensong_sim::workload::Spec;
use evensong_sim::world::World;

const MILLI: u64 = 1_000_000;

/// A cluster and its bad host.
#[derive(Clone, Copy, Debug)]
struct Case {
    nodes: usize,
    /// The configured failure timeout in milliseconds; `None` for the default.
    setting: Option<u32>,
    bad: usize,
}

impl Case {
    /// Both cluster sizes with both failure timeouts. In each, the bad host is once the representative (host 0) and
    /// once its successor.
    fn all() -> impl Iterator<Item = Case> {
        let clusters = [3, 16].into_iter().flat_map(|nodes| [None, Some(1000)].map(|setting| (nodes, setting)));
        clusters.flat_map(|(nodes, setting)| [0, 1].map(|bad| Case { nodes, setting, bad }))
    }

    fn options(self) -> Options {
        let mut options = options(self.nodes, self.setting);
        // Otherwise the idle rotations after each message would be most of a run's events.
        options.totem.seqno_unchanged_const = Some(3);
        options
    }

    /// The failure timeout. Its default is `token` + `consensus`: 2.2 times (3000 ms + 650 ms per node beyond two).
    fn failure_ms(self) -> u64 {
        self.setting.map_or(if self.nodes == 3 { 8030 } else { 26_620 }, u64::from)
    }

    fn settled(self) -> Scenario {
        let mut scenario = Scenario::with(self.options());
        scenario.wait_for_one_ring(3000);
        scenario.run(2000);
        assert_eq!(scenario.totem().failure.expect("fast membership is on").timeout.0, self.failure_ms() * MILLI);
        scenario
    }

    /// Injects a fault under the checkers of a trial. Returns the percentage of a healthy node's
    /// messages that reached all healthy nodes within 0.5 s, the sum of the stalls in milliseconds, and whether a node
    /// was removed.
    fn measure_fault(self, fault: NodeFault, ms: u64) -> (u64, u64, bool) {
        self.measure_with(self.options(), fault, ms)
    }

    /// The same with a stall budget of 20 s, or less in proportion to a shorter failure timeout.
    fn measure_with_budget(self, fault: NodeFault, ms: u64) -> (u64, u64, bool) {
        let (mut options, default) = (self.options(), Case { setting: None, ..self }.failure_ms());
        options.totem.stall_budget = Some((20_000 * self.failure_ms() / default) as u32);
        self.measure_with(options, fault, ms)
    }

    fn measure_with(self, options: Options, fault: NodeFault, ms: u64) -> (u64, u64, bool) {
        let mut world = World::new(options, 0);
        let mut trial = Trial::prepare(&mut world, Plan::new(self.bad, fault, ms * MILLI)).expect("the ring forms");
        trial.inject();
        assert_eq!(trial.world.wrong, None, "{self:?}");
        let service = trial.world.membership.service.as_ref().expect("the trial measures latencies");
        let stalls = service.stalls.iter().map(|stall| stall.end - stall.start).sum::<u64>();
        let (percent, stalls) = (service.percent_within(500 * MILLI), stalls + service.stall(trial.world.now));
        assert_eq!(trial.recover(), Ok(()), "{self:?}");
        (percent as u64, stalls / MILLI, world.checker.most_removals() > 0)
    }

    /// Asserts that during a fault of 60 s, at least `least` percent of the messages reach all healthy nodes within
    /// 0.5 s.
    fn assert_service(self, fault: NodeFault, least: u64) {
        let (percent, ..) = self.measure_fault(fault, 60_000);
        assert!(percent >= least, "{self:?}: {percent} % instead of {least} %");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_killed_daemon_is_out_in_half_a_second() {
    for case in Case::all() {
        let mut scenario = case.settled();
        scenario.kill(case.bad);
        scenario.wait_for_one_ring(500);
        scenario.end();
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_silent_host_is_out_half_a_second_after_the_failure_timeout() {
    for case in Case::all() {
        let mut scenario = case.settled();
        scenario.world.power_off(case.bad);
        scenario.wait_for_one_ring(case.failure_ms() + 500);
        scenario.end();
    }
}

/// The second host fails 1 s after the first. Both must be out half a second after the second host's failure timeout.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_second_silent_host_adds_only_its_delay() {
    for case in Case::all() {
        let mut scenario = case.settled();
        scenario.world.power_off(case.bad);
        scenario.run(1000);
        scenario.world.power_off(2);
        scenario.wait_for_one_ring(case.failure_ms() + 500);
        scenario.end();
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_is_cut_off_briefly_stays() {
    for case in Case::all() {
        let ms = if case.setting.is_some() { 400 } else { case.failure_ms() * 3 / 4 };
        assert!(!case.measure_fault(NodeFault::Cut(Direction::Both), ms).2, "{case:?}");
    }
}

/// These are the times of `docs/concepts/FAILOVER.md`, which are longer than the contract demands.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn three_nodes_survive_the_longest_documented_silence_and_hang() {
    for case in Case::all().filter(|case| case.nodes == 3) {
        let silence = if case.setting.is_some() { 650 } else { 6900 };
        let cuts = [Direction::In, Direction::Out, Direction::Both].map(NodeFault::Cut);
        let silences = cuts.into_iter().chain([NodeFault::Freeze, NodeFault::Blackout]).map(|fault| (fault, silence));
        for (fault, ms) in silences.chain([(NodeFault::Stall, 7990)]) {
            let mut world = World::new(case.options(), 0);
            assert_eq!(Trial::play(&mut world, Plan::new(case.bad, fault, ms * MILLI)), Ok(()), "{case:?}, {fault:?}");
            assert_eq!(world.checker.most_removals(), 0, "{case:?}, {fault:?}");
        }
    }
}

/// Host 1 restarts, and hangs for three quarters of the stall limit as soon as `is_due`.
fn assert_new_member_survives_a_hang(case: Case, is_due: impl Fn(&Scenario) -> bool) {
    let mut options = case.options();
    // With this delay, a rotation takes longer than a step of `wait_for`.
    options.link.delay = 5 * MILLI;
    let mut scenario = Scenario::with(options);
    scenario.wait_for_one_ring(10_000);
    scenario.stop(1);
    scenario.run(5000);
    scenario.start(1);
    scenario.wait_for("the moment of the hang", 5000, |scenario| {
        if is_due(scenario) {
            return None;
        }
        Some(format!("host 0 has the members {:?}", scenario.members(0)))
    });

    let rings = scenario.rings(0);
    let hang_ms = Case { setting: None, ..case }.failure_ms() * 3 / 4;
    scenario.pause(1, hang_ms);
    scenario.run(hang_ms + 5000);
    assert_eq!(scenario.rings(0), rings, "{case:?}");
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_daemon_that_hangs_just_after_it_has_joined_gets_the_stall_limit() {
    let case = Case { nodes: 3, setting: Some(1000), bad: 1 };
    assert_new_member_survives_a_hang(case, |scenario| (0..3).all(|host| scenario.members(host).len() == 3));
}

/// With a long failure timeout, `Terms::admission` is much shorter than the stall limit.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_daemon_that_hangs_just_after_its_vote_was_counted_gets_the_stall_limit() {
    let case = Case { nodes: 16, setting: None, bad: 1 };
    assert_new_member_survives_a_hang(case, |scenario| {
        let checker = &scenario.world.checker;
        checker.quorate_in(0).is_some_and(|config| checker.configs[config].members.len() == 16)
    });
}

/// An exception of the contract. Host 1 restarts while host 2 is cut off, and host 0 has been down.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn without_a_quorum_provider_a_restarted_daemon_joins_at_once() {
    let mut scenario = Scenario::with(Options { quorum: Rule::None, ..options(3, None) });
    scenario.wait_for_one_ring(3000);
    scenario.stop(0);
    scenario.run(10_000);
    scenario.part(&[&[2]]);
    scenario.kill(1);
    (0..2).for_each(|host| scenario.start(host));
    let waited = scenario.wait_for_members(0, &[1, 2], 3000);
    assert_eq!(scenario.members(2), [2, 3]);
    scenario.wait_for_members(2, &[3], 8530 - waited);
}

/// An exception of the contract. In this run, a node that loses most packets confirms a safe message part by part.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn each_fragment_of_a_safe_message_may_add_one_bound_under_loss() {
    let options = draw_small(9347);
    let fault = options.plan.expect("a trial has a plan").fault;
    assert!(options.load.safe > 0 && matches!(fault, NodeFault::Loss(..) | NodeFault::PeriodicLoss { .. }));
    assert_eq!(run(options, 0).outcome, Outcome::Ok);
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_stopped_daemon_stays() {
    for case in Case::all() {
        assert!(!case.measure_fault(NodeFault::Stall, if case.nodes == 3 { 6000 } else { 12_000 }).2, "{case:?}");
    }
}

const FLAP: NodeFault = NodeFault::Flap { off: 4000 * MILLI, on: 4000 * MILLI, direction: Direction::Both };

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn without_a_budget_a_flapping_node_stays_and_the_ring_delivers_while_its_link_works() {
    for case in Case::all().filter(|case| case.setting.is_none() && case.bad == 1) {
        let (percent, _, is_removed) = case.measure_fault(FLAP, 80_000);
        assert!(percent >= 50 && !is_removed, "{case:?}: {percent} %");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn with_a_budget_service_continues_while_a_node_flaps() {
    for case in Case::all() {
        let (percent, ..) = case.measure_with_budget(FLAP, 300_000);
        assert!(percent >= if case.setting.is_some() { 90 } else { 80 }, "{case:?}: {percent} %");
    }
}

/// A ring so large that, during a stall, each member asks the others for their status less often than in a small ring.
const LARGE: Case = Case { nodes: 64, setting: None, bad: 1 };

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn with_a_budget_a_large_ring_removes_a_node_that_flaps() {
    let mut options = LARGE.options();
    options.totem.stall_budget = Some(20_000 * 30_000 / 6600);
    options.totem.token_coefficient = Some(0);
    options.totem.failure_timeout = Some(30_000);
    let mut scenario = Scenario::with(options);
    scenario.wait_for_one_ring(10_000);
    let is_member = |scenario: &Scenario| scenario.members(0).len() == LARGE.nodes;
    let (rings, mut flaps) = (scenario.rings(0), 0);
    while is_member(&scenario) {
        // Each outage exceeds the token timeout, but must not re-form the ring, because the silent node is known to be
        // the cause. The contract requires such a node to be removed within 90 s at the default failure timeout, which
        // is 6.6 s with a `token_coefficient` of 0. The timeout here is 30 s, so the limit is 90 s × 30 / 6.6. One flap
        // takes 8 s.
        assert!(flaps * 8000 < 90_000_u64 * 30_000 / 6600 && scenario.rings(0) == rings, "after {flaps} outages");
        scenario.part(&[&[LARGE.bad]]);
        scenario.run(4000);
        scenario.heal();
        scenario.run(if is_member(&scenario) { 4000 } else { 0 });
        flaps += 1;
    }
    assert_eq!(scenario.members(0).len(), LARGE.nodes - 1);
}

/// The outages are the longest silences that `docs/reference/LIMITS.md` says never remove a node: 0.65 s with a failure
/// timeout of 1 s, and otherwise (0.99 × timeout) - 1 s.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_large_ring_survives_the_longest_documented_outage() {
    let hosts = Vec::from_iter(0..LARGE.nodes);
    for (setting, outage) in [(1000, 650), (6000, 4940)] {
        let mut scenario = Scenario::with(Case { setting: Some(setting), ..LARGE }.options());
        scenario.wait_for_one_ring(10_000);
        scenario.run(2000);
        let rings = scenario.rings(0);
        for parts in [vec![&hosts[1..2]], hosts.chunks(32).collect(), hosts.chunks(1).collect()] {
            // An outage cuts off host 1, splits the ring into halves, or isolates every host. Each kind occurs only
            // twice, because a third outage of host 1 alone would use up its stall budget, and remove it.
            for phase in [0, 53] {
                scenario.part(&parts);
                scenario.run(outage);
                scenario.heal();
                scenario.run(2000 + phase);
                assert_eq!(scenario.rings(0), rings, "{setting} ms, {} parts, phase {phase}", parts.len());
            }
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn service_continues_in_a_large_ring_while_a_node_loses_30_percent() {
    let (percent, _, removed) = LARGE.measure_fault(NodeFault::Loss(30, Direction::In), 60_000);
    assert!(percent >= 75, "{percent} %, removed: {removed}");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn service_continues_while_a_node_loses_30_percent() {
    Case::all().for_each(|case| case.assert_service(NodeFault::Loss(30, Direction::In), 95));
}

/// Delivery may stop for the failure timeout plus 2 s. The messages in the rest of the 60 s must arrive on time;
/// dividing that rest by 600 ms gives their percentage.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn service_continues_while_a_node_receives_nothing() {
    for case in Case::all() {
        case.assert_service(NodeFault::Cut(Direction::In), (60_000 - case.failure_ms() - 2000) / 600);
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn with_a_budget_a_lasting_fault_stalls_the_ring_for_at_most_45_seconds_in_ten_minutes() {
    for case in Case::all().filter(|case| case.nodes == 3) {
        for fault in [FLAP, NodeFault::Loss(80, Direction::Both), NodeFault::Loss(95, Direction::In)] {
            let (_, stalls, _) = case.measure_with_budget(fault, 600_000);
            assert!(stalls <= 45_000, "{case:?}, {fault:?}: {stalls} ms");
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn only_the_node_whose_large_frames_are_lost_is_removed() {
    for case in Case::all().filter(|case| case.nodes == 3) {
        let mut options = case.options();
        (options.programs, options.steady) = (vec![Spec::sender(case.bad, 1, 5, 1000)], false);
        let mut scenario = Scenario::loaded(options, 500);
        let (rings, others) = (scenario.rings(2), if case.bad == 0 { [2, 3] } else { [1, 3] });
        // The flow-control checker tolerates stalls only during a cut, so add one that drops nothing.
        scenario.world.network.set_cut(0, 0, true);
        (0..3).for_each(|host| scenario.world.network.link_mut(case.bad, host).long_late = Some((500, u64::MAX / 4)));
        // The node gets as long as for a total cut, and at least the token timeout.
        let tolerated = if case.setting.is_none() { 6000 } else { 3000 };
        scenario.run(tolerated);
        assert_eq!(scenario.rings(2), rings, "{case:?}");
        scenario.wait_for_members(2, &others, case.failure_ms().max(4000) - tolerated);
        scenario.run(20_000);
        assert_eq!((scenario.members(2), scenario.rings(2)), (others.to_vec(), rings + 1), "{case:?}");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn two_pauses_in_quick_succession_remove_neither_the_paused_node_nor_a_distant_one() {
    for (setting, one_way_ms) in [(None, 90), (Some(1000), 0), (Some(1000), 17)] {
        let mut scenario = Scenario::with(options(5, setting));
        scenario.wait_for_one_ring(3000);
        for host in 0..4 {
            scenario.world.network.link_mut(host, 4).delay += one_way_ms * MILLI;
            scenario.world.network.link_mut(4, host).delay += one_way_ms * MILLI;
        }
        let rings = scenario.rings(0);
        for _ in 0..2 {
            scenario.pause(1, 5000);
            scenario.run(5300);
        }
        scenario.run(3000);
        assert_eq!(scenario.rings(0), rings, "{setting:?}, {one_way_ms} ms");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_member_on_a_long_path_is_admitted_and_keeps_nobody_out() {
    for (setting, one_way_ms) in [(None, 350), (Some(1500), 200)] {
        let mut scenario = Scenario::with(Case { nodes: 5, setting, bad: 0 }.options());
        scenario.wait_for_one_ring(3000);
        for host in 0..4 {
            scenario.world.network.link_mut(host, 4).delay = one_way_ms * MILLI;
            scenario.world.network.link_mut(4, host).delay = one_way_ms * MILLI;
        }
        for host in [1, 4] {
            scenario.run(3000);
            scenario.kill(host);
            scenario.wait_for_one_ring(30_000);
            scenario.start(host);
            scenario.wait_for_one_ring(30_000);
        }
    }
}

/// Seeds of `draw_small`, each with the failure that it once showed.
const REGRESSION_SEEDS: &[&[u64]] = &[
    // A healthy node and the bad node rejected each other, and the healthy one was removed.
    &[212, 234, 257, 277, 1038, 1087, 1121, 1757, 4238, 27_189, 29_822],
    // A tie-breaker kept an isolated node of three from giving up its ring.
    &[7474, 7671, 9694],
    // Each of these failed in one of three ways: periodic faults hit the token but never a status frame; packet loss
    // was mistaken for two pauses; a node with too long a round trip was admitted.
    &[2934, 5351, 8115, 8440, 10_358, 10_368, 26_492, 48_275, 5849, 5990, 7360, 9603],
    // A foreign node withdrew from a merge; a join overtook a commit token; a merged ring stalled but kept the node
    // that had just joined.
    &[2177, 12_770, 20_697],
    // Heavy loss passed for a limited packet rate, and a healthy member was not asked before its promise lapsed.
    &[2629],
    // A lossy node joined, and got too few requests to be blamed for the stall.
    &[4344],
    // The requests about a candidate left no room for those of the monitor, so a silent member did not count as
    // missing.
    &[1215],
    // The token kept resting at a sender while another member missed one of its frames.
    &[2555],
    // A member that saw no packet loss supported the lossy node, instead of the member that had removed it for its
    // stalls.
    &[2473],
    // A lossy or slow node blamed its stalls on a healthy node, and a member accepted that despite its own
    // measurements.
    &[21_594, 22_187, 27_418],
    // Periodic loss stalled the token for seconds, and the ring then believed the lossy node's accusation.
    &[34_869, 26_931],
    // Status frames used a knet link that carried no data, so the healthy member saw no fault.
    &[34_672],
    // One member promised a full lease while another member could not deliver messages.
    &[3329, 38_448],
    // Late token rotations counted as progress while a safe message waited for delivery.
    &[18_526],
    // A member paused for longer than the failure timeout during service synchronization, and the other member
    // correctly suspended quorum. The checker still required their first quorum notifications to agree.
    &[32_395],
    // Each merge-detect from a restarted node cancelled the requirement of full-size status frames, so only one side
    // still required them.
    &[5486],
    // Without a quorum provider, a node that had to leave its ring first waited for a merge with a joining node.
    &[18_290, 18_705],
    // Two inquorate nodes merged and correctly withheld quorum. The checker counted their ring as quorate from its
    // installation.
    &[33_352],
];

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn seeds_that_once_failed() {
    for seed in REGRESSION_SEEDS.concat() {
        assert_eq!(run(draw_small(seed), 0).outcome, Outcome::Ok, "seed {seed}");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_cut_between_a_member_and_a_joining_node_during_installation_keeps_the_other_members_in_the_majority() {
    let merging = || {
        let mut options = options(5, None);
        (options.link.delay, options.totem.seqno_unchanged_const) = (1_000_000, Some(3));
        let mut scenario = Scenario::with(options);
        [1, 3].into_iter().for_each(|host| scenario.kill(host));
        scenario.wait_for_members(0, &[1, 3, 5], 30_000);
        scenario.run(1000);
        [1, 3].into_iter().for_each(|host| scenario.start(host));
        scenario
    };
    // A first run finds `installed`, the milliseconds until some node installs the merged ring.
    let (mut first, mut installed) = (merging(), 0);
    while (0..5).all(|host| first.members(host).len() < 5) {
        first.run(1);
        installed += 1;
        assert!(installed < 30_000, "the rings must merge within 30 s");
    }
    for at in installed - 3..installed + 3 {
        let mut scenario = merging();
        scenario.run(at);
        scenario.cut(3, 4);
        for _ in 0..200 {
            scenario.run(100);
            assert!([0, 2].iter().all(|host| scenario.members(*host).len() >= 3), "cut after {at} ms");
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_whose_path_drops_the_commit_token_is_removed_and_stays_out() {
    // The guests are nodes that join during the fault. With two, the existing ring of three needs every node for
    // quorum. `passes` is the length in bytes of the longest frame that the bad path lets through.
    for (nodes, guests, passes, within_ms) in [(5, 0, 110, 15_000), (5, 2, 116, 35_000), (16, 0, 160, 31_000)] {
        for (bad, inbound, outbound) in [0, 1].map(|bad| [(bad, true, false), (bad, false, true)]).concat() {
            let mut scenario = Scenario::with(Case { nodes, setting: None, bad }.options());
            scenario.wait_for_one_ring(3000);
            (nodes - guests..nodes).for_each(|host| scenario.kill(host));
            scenario.run(2000);
            // The flow-control checker tolerates stalls only during a cut, so add one that drops nothing.
            scenario.world.network.set_cut(0, 0, true);
            for host in (0..nodes).filter(|host| *host != bad) {
                let limit = Some((passes, u64::MAX / 4));
                scenario.world.network.link_mut(host, bad).long_late = limit.filter(|_| inbound);
                scenario.world.network.link_mut(bad, host).long_late = limit.filter(|_| outbound);
            }
            (nodes - guests..nodes).for_each(|host| scenario.start(host));
            // Without guests, the crash of the last host causes the membership change that needs a commit token.
            let running = if guests == 0 { nodes - 1 } else { nodes };
            (running..nodes).for_each(|host| scenario.kill(host));
            let healthy = Vec::from_iter((1..=running as u32).filter(|node| *node != bad as u32 + 1));
            scenario.wait_for_members(2, &healthy, within_ms);
            let rings = scenario.rings(2);
            scenario.run(60_000);
            assert_eq!(scenario.rings(2), rings, "{nodes} nodes, {guests} guests, host {bad}, inbound: {inbound}");
        }
    }
}

/// `passes` is the length in bytes of the longest frame that the bad path lets through.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn slow_rotations_do_not_keep_a_node_whose_path_drops_large_frames() {
    for (passes, one_way_ms, outbound) in
        [(110, 1, false), (200, 1, true), (400, 1, true), (600, 1, false), (400, 10, false)]
    {
        let mut options = Case { nodes: 5, setting: None, bad: 3 }.options();
        options.link.delay = one_way_ms * MILLI;
        let mut scenario = Scenario::with(options);
        // The fault begins before service synchronization.
        scenario.wait_for_members(0, &[1, 2, 3, 4, 5], 3000);
        // The flow-control checker tolerates stalls only during a cut, so add one that drops nothing.
        scenario.world.network.set_cut(0, 0, true);
        for host in [0, 1, 2, 4] {
            let (from, to) = if outbound { (3, host) } else { (host, 3) };
            scenario.world.network.link_mut(from, to).long_late = Some((passes, u64::MAX / 4));
        }
        scenario.wait_for_members(0, &[1, 2, 3, 5], 11_000);
        scenario.run(1000);
        let rings = scenario.rings(0);
        scenario.run(30_000);
        assert_eq!(scenario.rings(0), rings, "{passes} bytes, {one_way_ms} ms, outbound: {outbound}");
    }
}
