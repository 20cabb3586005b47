//! One bad node in a ring that runs the classic membership protocol: the healthy nodes stay together and go on.

use std::panic::{catch_unwind, UnwindSafe};

use evensong_contract::known;
use evensong_sim::knet::{over_knet, KnetOptions};
use evensong_sim::options::{Options, Reshape};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::shaper::{Shape, Side};
use evensong_sim::workload::{Spec, FLOOD};
use evensong_sim::world::World;

const MILLI: u64 = 1_000_000;
const STEP_MS: u64 = 20;

/// A cluster and its bad node. Hosts count from 0.
#[derive(Clone, Copy, Debug)]
struct Case {
    seed: u64,
    hosts: usize,
    bad: usize,
    corosync: Option<usize>,
    knet: bool,
}

impl Case {
    /// Every position, on both transports.
    fn all(hosts: usize, seeds: u32) -> impl Iterator<Item = Case> {
        (0..rounds(seeds) as usize * hosts * 2).map(move |at| Case {
            seed: at as u64 + 1,
            hosts,
            bad: at / 2 % hosts,
            corosync: None,
            knet: at % 2 == 1,
        })
    }

    /// The same with corosync on the host that follows the bad one by `offset`.
    fn with_corosync(self, offset: usize) -> Case {
        Case { corosync: Some((self.bad + offset) % self.hosts), ..self }
    }

    /// With corosync on a healthy host, and the last node as the bad one. The lab tests cover the other positions.
    fn beside_corosync() -> impl Iterator<Item = Case> {
        Case::all(3, 1).filter(|case| case.bad == 2).flat_map(|case| [1, 2].map(|offset| case.with_corosync(offset)))
    }

    fn healthy(self) -> impl Iterator<Item = usize> {
        (0..self.hosts).filter(move |host| *host != self.bad)
    }

    /// The first healthy host sends ten messages per second, the bad one five larger ones, and all read.
    fn options(self) -> Options {
        let first = self.healthy().next();
        let program = |host| match host {
            _ if host == self.bad => Spec::sender(host, 2, 5, 5000),
            _ if Some(host) == first => Spec::sender(host, 1, 10, 100),
            _ => Spec::reader(host, 1),
        };
        let mut options = Options::with_programs(self.hosts, (0..self.hosts).map(program).collect());
        options.totem.seqno_unchanged_const = Some(5);
        (options.seed, options.steady, options.link.jitter) = (self.seed, false, MILLI / 10);
        options.totem.fast_membership = Some(false);
        options
    }

    fn start_with(self, mut options: Options) -> Scenario {
        options.plain_hosts = self.corosync.iter().len();
        let options = if self.knet { over_knet(options, KnetOptions::new(1)) } else { options };
        let mut scenario = Scenario { world: World::new(options, 0) };
        scenario.world.hosts.iter_mut().enumerate().for_each(|(at, host)| host.plain = Some(at) == self.corosync);
        scenario.run(2000 + self.seed * 37 % 200);
        scenario.wait_for_one_ring(0);
        scenario
    }

    fn start(self) -> Scenario {
        self.start_with(self.options())
    }

    /// Sets the loss of what the bad node receives and sends, in percent.
    fn lose(self, scenario: &mut Scenario, (inbound, outbound): (u32, u32)) {
        expect_stalls(scenario, inbound + outbound > 0);
        for host in self.healthy() {
            scenario.world.network.link_mut(host, self.bad).loss = inbound * 10_000;
            scenario.world.network.link_mut(self.bad, host).loss = outbound * 10_000;
        }
    }

    /// Runs for `ms`, in which the healthy nodes must keep each other, and the bad one must not stay quorate without
    /// them. Returns the longest time without delivery on a healthy node.
    fn watch(self, scenario: &mut Scenario, ms: u64) -> u64 {
        let (mut last, mut longest, mut overlap) = (vec![(0, 0); self.hosts], 0, 0);
        for now in (0..ms).step_by(STEP_MS as usize) {
            scenario.run(STEP_MS);
            for host in self.healthy() {
                let members = scenario.members(host);
                let together = self.healthy().all(|other| members.contains(&(other as u32 + 1)));
                assert!(together, "{self:?}: after {now} ms host {host} is with {members:?}");
                let received = scenario.program(host).stats.received;
                if received != last[host].0 {
                    last[host] = (received, now);
                }
                longest = longest.max(now - last[host].1);
            }
            let is_out = self.healthy().all(|host| scenario.members(host).len() < self.hosts);
            overlap = if is_out && scenario.members(self.bad).len() > 1 { overlap + STEP_MS } else { 0 };
            assert!(overlap <= token_ms(scenario), "{self:?}: after {now} ms the bad node is still on the old ring");
        }
        longest
    }

    fn assert_excluded(self, scenario: &Scenario) {
        assert_eq!(scenario.members(self.bad), [self.bad as u32 + 1], "{self:?}");
        self.healthy().for_each(|host| assert_eq!(scenario.members(host).len(), self.hosts - 1, "{self:?}"));
    }
}

/// The auditor of the programs excuses stalls only during a cut. This one, from a host to itself, drops nothing.
fn expect_stalls(scenario: &mut Scenario, expected: bool) {
    scenario.world.network.set_cut(0, 0, expected);
}

/// Runs all cases before it fails, and names those that failed.
fn each<T: Copy + std::fmt::Debug + UnwindSafe>(cases: impl Iterator<Item = T>, run: fn(T)) {
    let failed: Vec<T> = cases.filter(|&case| catch_unwind(move || run(case)).is_err()).collect();
    assert!(failed.is_empty(), "{} failed: {failed:?}", failed.len());
}

/// The seeds that the list of known faults has for a test.
fn known_seeds(test: &str) -> Vec<u64> {
    let list = known::read();
    let seeds = list.lines().filter_map(|line| known::entry(test, line)).flat_map(|(_, it)| it.split_whitespace());
    seeds.map(|seed| seed.parse().expect("a seed is a number")).collect()
}

fn token_ms(scenario: &Scenario) -> u64 {
    scenario.totem().token.0 / MILLI
}

/// `token` + `consensus`.
fn recovery_ms(scenario: &Scenario) -> u64 {
    token_ms(scenario) + scenario.totem().consensus.0 / MILLI
}

/// The timers of real nodes do not expire together, so every node's clock has its own rate.
fn deaf(case: Case, recoveries: u64) {
    let mut options = Options { drift: 10_000, ..case.options() };
    options.link.loss = case.seed as u32 % 3 * 10_000;
    let mut scenario = case.start_with(options);
    scenario.world.cut_where(|_, to| to == case.bad);
    let recovery = recovery_ms(&scenario);
    let gap = case.watch(&mut scenario, 3 * recovery);
    assert!(gap <= recoveries * recovery + 700, "{case:?}: no delivery for {gap} ms");
    case.assert_excluded(&scenario);
}

#[test]
fn a_node_that_receives_nothing_is_the_only_one_to_go() {
    each(Case::all(3, 8).chain(Case::all(5, 1)).chain(Case::all(16, 1).skip(2).step_by(27)), |case| deaf(case, 1));
}

#[test]
fn a_node_that_receives_nothing_is_the_only_one_to_go_beside_corosync() {
    each(Case::all(3, 8).map(|case| case.with_corosync(0)), |case| deaf(case, 2));
    let failed = Case::all(5, 1).filter(|case| catch_unwind(|| deaf(case.with_corosync(0), 2)).is_err());
    assert_eq!(Vec::from_iter(failed.map(|case| case.seed)), known_seeds("deaf-corosync-node"));
    each(Case::beside_corosync(), |case| deaf(case, 2));
}

/// Inbound and outbound loss in percent.
fn losses() -> impl Iterator<Item = (u32, u32)> {
    [30, 50, 65, 80, 90, 95, 99].into_iter().flat_map(|loss| [(loss, 0), (0, loss), (loss, loss)])
}

fn lossy(case: Case, loss: (u32, u32)) {
    let mut scenario = case.start();
    case.lose(&mut scenario, loss);
    let recovery = recovery_ms(&scenario);
    let gap = case.watch(&mut scenario, 6 * recovery);
    assert!(gap <= 2 * recovery, "{case:?}, {loss:?}: no delivery for {gap} ms");
    case.lose(&mut scenario, (0, 0));
    scenario.wait_for_one_ring(10 * recovery);
    // The final checks over knet include the path MTU, which loss lowers until the next discovery.
    if !case.knet {
        scenario.end();
    }
}

#[test]
fn case_r01_the_others_go_on_whatever_one_node_loses() {
    let cases = Case::all(3, 1).chain(Case::all(5, 1).skip(2).step_by(3).take(2));
    each(cases.flat_map(|case| losses().map(move |loss| (case, loss))), |(case, loss)| lossy(case, loss));
}

/// Above 90 % of loss, a single other evensong node and the joins of a corosync node do not suffice to measure it.
#[test]
fn case_r01_the_others_go_on_beside_corosync() {
    let cases = Case::beside_corosync().flat_map(|case| losses().map(move |loss| (case, loss)));
    each(cases.filter(|(_, (inbound, outbound))| *inbound.max(outbound) <= 90), |(case, loss)| lossy(case, loss));
}

/// With libknet the links go down, and the node is excluded as if it had crashed. Until then each token that gets
/// through restarts the token timeout, so the start of the recovery is a matter of chance.
#[test]
fn case_r01_over_knet_a_lossy_node_that_does_not_withdraw_costs_one_recovery() {
    let mut with_second_ring = Vec::new();
    for loss in [(90, 90), (95, 95), (99, 99), (95, 0), (0, 95)] {
        let cases = Case::all(3, 80).filter(|case| case.knet).map(|case| case.with_corosync(0));
        let mut delays = Vec::from_iter(cases.map(|case| {
            let mut scenario = case.start();
            let rings = |scenario: &Scenario| Vec::from_iter(case.healthy().map(|host| scenario.rings(host)));
            let expected = Vec::from_iter(rings(&scenario).iter().map(|rings| rings + 1));
            case.lose(&mut scenario, loss);
            let recovery = recovery_ms(&scenario);
            let gap = case.watch(&mut scenario, 4 * recovery);
            if rings(&scenario) != expected {
                let one_more = Vec::from_iter(expected.iter().map(|rings| rings + 1));
                assert_eq!(rings(&scenario), one_more, "{case:?}, {loss:?}");
                with_second_ring.push(case.seed);
            }
            case.assert_excluded(&scenario);
            gap.saturating_sub(recovery)
        }));
        delays.sort_unstable();
        assert!(delays[(delays.len() - 1) * 4 / 5] <= 700, "{loss:?}: delays in ms: {delays:?}");
    }
    assert_eq!(with_second_ring, known_seeds("lossy-corosync-node"));
}

#[test]
fn case_r01_a_lossy_node_stays_out_until_its_links_have_recovered() {
    for case in Case::all(3, 1) {
        let mut scenario = case.start();
        let recovery = recovery_ms(&scenario);
        case.lose(&mut scenario, (80, 80));
        case.watch(&mut scenario, 3 * recovery);
        case.assert_excluded(&scenario);
        let rings = case.healthy().map(|host| scenario.rings(host)).collect::<Vec<_>>();
        assert!(case.watch(&mut scenario, 10 * recovery) <= 200, "{case:?}");
        assert!(case.healthy().map(|host| scenario.rings(host)).eq(rings), "{case:?}");
        case.lose(&mut scenario, (0, 0));
        scenario.wait_for_one_ring(2 * recovery);
        scenario.end();
    }
}

#[test]
fn a_lossy_node_returns_when_the_others_need_it_for_a_majority() {
    let case = Case { seed: 1, hosts: 3, bad: 1, corosync: None, knet: false };
    let mut scenario = case.start();
    let recovery = recovery_ms(&scenario);
    case.lose(&mut scenario, (80, 80));
    scenario.wait_for_members(0, &[1, 3], 3 * recovery);
    case.lose(&mut scenario, (30, 30));
    scenario.run(recovery);
    case.assert_excluded(&scenario);
    scenario.stop(2);
    scenario.wait_for_members(0, &[1, 2], 2 * recovery);
}

#[test]
fn outages_and_loss_on_all_links_remove_nobody() {
    for case in Case::all(3, 4).filter(|case| !case.knet) {
        let mut scenario = case.start();
        for round in 0..6 {
            scenario.world.cut_where(|from, to| round % 2 == 0 || from == case.bad || to == case.bad);
            scenario.run(1700);
            scenario.heal();
            scenario.run(1000);
        }
        expect_stalls(&mut scenario, true);
        scenario.world.network.for_all(|link| link.loss = 500_000);
        for _ in 0..1000 {
            scenario.run(STEP_MS);
            assert!((0..3).all(|host| scenario.members(host).len() == 3), "{case:?}");
        }
        assert!((0..3).all(|host| scenario.rings(host) > 6), "{case:?}");
    }
}

#[test]
fn a_crash_during_loss_on_all_links_leaves_the_others_together() {
    for case in Case::all(3, 4).filter(|case| !case.knet) {
        let mut scenario = case.start();
        expect_stalls(&mut scenario, true);
        scenario.world.network.for_all(|link| link.loss = 400_000);
        scenario.run(token_ms(&scenario));
        scenario.world.cut_where(|from, to| from == case.bad || to == case.bad);
        let recovery = recovery_ms(&scenario);
        for _ in 0..3 * recovery / STEP_MS {
            scenario.run(STEP_MS);
            assert!(case.healthy().all(|host| scenario.members(host).len() >= 2), "{case:?}");
        }
        assert!(case.healthy().all(|host| scenario.members(host).len() == 2), "{case:?}");
    }
}

/// The port towards `slow` drops to 1 Mbit/s during a flood. With `is_cut`, nothing that they send arrives either.
fn trickle(case: Case, slow: &[usize], is_cut: bool) {
    let sender = (0..case.hosts).find(|host| !slow.contains(host)).expect("a majority is healthy");
    let port =
        |at, host, mbit| Reshape { at, host, side: Side::Port, shape: Shape { mbit, queue: 20 << 20, burst: 0 } };
    let mut options = case.options();
    options.programs = vec![Spec { start: 3000 * MILLI, count: 400, ..Spec::sender(sender, 1, FLOOD, 100_000) }];
    options.link.delay = 2 * MILLI;
    options.shapes = vec![port(0, None, 1000)];
    options.shapes.extend(slow.iter().map(|host| port(3250 * MILLI, Some(*host), 1)));
    let mut scenario = case.start_with(options);
    scenario.run(3300 - scenario.world.now / MILLI);
    scenario.world.cut_where(|from, to| is_cut && slow.contains(&from) && !slow.contains(&to));
    // The joins of the others wait in the slow port, and a conflict with them gets a grace period.
    scenario.run(recovery_ms(&scenario) + 700);
    for host in 0..case.hosts {
        let members = scenario.members(host);
        let beside_slow = members.iter().filter(|node| slow.contains(&(**node as usize - 1))).count();
        let expected = if slow.contains(&host) { (members.len(), members.len()) } else { (case.hosts - slow.len(), 0) };
        assert_eq!((members.len(), beside_slow), expected, "{case:?}: host {host} is with {members:?}");
    }
}

#[test]
fn case_r02_old_frames_do_not_keep_a_node_on_its_ring() {
    for is_cut in [true, false] {
        each(Case::all(3, 1).map(|case| (case, is_cut)), |(case, is_cut)| trickle(case, &[case.bad], is_cut));
    }
    Case::all(5, 1).step_by(3).for_each(|case| trickle(case, &[case.bad, (case.bad + 1) % 5], true));
}
