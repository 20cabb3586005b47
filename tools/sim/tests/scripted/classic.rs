//! One bad node in a ring that runs the classic Totem membership protocol instead of fast membership. Such a ring
//! should behave like corosync, so each fault is also applied to a ring whose nodes all emulate corosync.

use evensong_contract::Transport;
use evensong_sim::knet::{over_knet, KnetOptions};
use evensong_sim::options::{Options, Reshape};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::shaper::{Shape, Side};
use evensong_sim::workload::{Spec, FLOOD};
use evensong_sim::world::World;

const MILLI: u64 = 1_000_000;
const STEP_MS: u64 = 20;

/// The hosts that emulate corosync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Corosync {
    /// No host does. All have `fast_membership: no` instead.
    Nowhere,
    /// Only one host does: the one this many positions after the bad host. `After(0)` is the bad host itself.
    After(usize),
    Everywhere,
}

const MIXTURES: [Corosync; 4] = [Corosync::Nowhere, Corosync::After(0), Corosync::After(1), Corosync::After(2)];

/// A cluster and its bad node. Hosts count from 0.
#[derive(Clone, Copy, Debug)]
struct Case {
    seed: u64,
    hosts: usize,
    bad: usize,
    corosync: Corosync,
    knet: bool,
}

/// What a fault has cost the healthy nodes, summed over runs.
#[derive(Clone, Copy, Debug, Default)]
struct Cost {
    runs: u64,
    /// The runs in which the healthy nodes did not stay in one ring.
    separations: u64,
    /// The time during which the fault was applied.
    total_ms: u64,
    /// The part of `total_ms` in which some healthy node had delivered nothing for more than half a second.
    stalled_ms: u64,
}

impl Case {
    /// `seeds` cases for every position of the bad node (fewer in a debug build). Each case has its own seed.
    fn all(hosts: usize, seeds: u32, corosync: Corosync, knet: bool) -> impl Iterator<Item = Case> {
        (0..rounds(seeds) as usize * hosts).map(move |at| Case {
            seed: at as u64 + 1,
            hosts,
            bad: at % hosts,
            corosync,
            knet,
        })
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
        options.totem.fast_membership = Some(self.corosync != Corosync::Nowhere);
        options
    }

    fn start_with(self, mut options: Options) -> Scenario {
        let runs_corosync = |host: usize| match self.corosync {
            Corosync::After(offset) => host == (self.bad + offset) % self.hosts,
            everywhere => everywhere == Corosync::Everywhere,
        };
        options.plain_hosts = (0..self.hosts).filter(|host| runs_corosync(*host)).count();
        let options = match (self.corosync, self.knet) {
            (Corosync::Everywhere, true) => Options { reference: Some(Transport::Knet), ..options },
            (Corosync::Everywhere, false) => Options { reference: Some(Transport::Udpu), ..options },
            (_, true) => over_knet(options, KnetOptions::new(1)),
            (_, false) => options,
        };
        let mut scenario = Scenario { world: World::new(options, 0) };
        scenario.world.hosts.iter_mut().enumerate().for_each(|(at, host)| host.plain = runs_corosync(at));
        scenario.run(2000 + self.seed * 37 % 200);
        // A ring of only corosync nodes gets extra time, because libknet's links need seconds to come up.
        scenario.wait_for_one_ring(if self.corosync == Corosync::Everywhere { 10_000 } else { 0 });
        scenario
    }

    /// Applies a fault for 6 × (`token` + `consensus`), adds what it costs to `cost`, and checks that the ring
    /// recovers.
    fn measure_fault(self, fault: &impl Fn(Case, &mut Scenario), cost: &mut Cost) {
        // The timers of real nodes do not expire together, so every node's clock has its own rate.
        let mut scenario = self.start_with(Options { drift: 10_000, ..self.options() });
        fault(self, &mut scenario);
        // The flow-control checker tolerates stalls only during a cut, so cut host 0 from itself, which drops nothing.
        scenario.world.network.set_cut(0, 0, true);
        // `last` has, for each host, the bytes that it has received and the time at which that number last rose.
        let (mut last, mut together) = (vec![(0, 0); self.hosts], true);
        for now in (0..6 * recovery_ms(&scenario)).step_by(STEP_MS as usize) {
            scenario.run(STEP_MS);
            for host in self.healthy() {
                let (members, received) = (scenario.members(host), scenario.program(host).stats.received);
                together &= self.healthy().all(|other| members.contains(&(other as u32 + 1)));
                last[host] = if received == last[host].0 { last[host] } else { (received, now) };
            }
            cost.total_ms += STEP_MS;
            cost.stalled_ms += STEP_MS * u64::from(self.healthy().any(|host| now - last[host].1 > 500));
        }
        (cost.runs, cost.separations) = (cost.runs + 1, cost.separations + u64::from(!together));
        scenario.world.network.for_all(|link| link.loss = 0);
        scenario.heal();
        scenario.world.network.set_cut(0, 0, true);
        scenario.wait_for_one_ring(4 * recovery_ms(&scenario));
    }

    /// Sets the loss of what the bad node receives and sends, in percent.
    fn lose(self, scenario: &mut Scenario, (inbound, outbound): (u32, u32)) {
        for host in self.healthy() {
            scenario.world.network.link_mut(host, self.bad).loss = inbound * 10_000;
            scenario.world.network.link_mut(self.bad, host).loss = outbound * 10_000;
        }
    }
}

/// `token` + `consensus`.
fn recovery_ms(scenario: &Scenario) -> u64 {
    (scenario.totem().token.0 + scenario.totem().consensus.0) / MILLI
}

/// Asserts that a fault costs each of the `MIXTURES` no more than it costs a ring of only corosync nodes. Runs vary at
/// random, so the healthy nodes may be separated in an additional 20 % of the runs, and stall for an additional 10 % of
/// the time.
fn assert_like_corosync(hosts: usize, seeds: u32, fault: impl Fn(Case, &mut Scenario)) {
    let mut worse = Vec::new();
    for knet in [false, true] {
        let cost_of = |corosync: Corosync| {
            let mut cost = Cost::default();
            Case::all(hosts, seeds, corosync, knet).for_each(|case| case.measure_fault(&fault, &mut cost));
            cost
        };
        let baseline = cost_of(Corosync::Everywhere);
        for (mixture, mixed) in MIXTURES.map(|mixture| (mixture, cost_of(mixture))) {
            let text = format!("knet: {knet}, corosync {mixture:?}: {mixed:?}, and on corosync alone {baseline:?}");
            let separates_more = mixed.separations > baseline.separations + mixed.runs / 5;
            worse.extend(
                (separates_more || mixed.stalled_ms > baseline.stalled_ms + mixed.total_ms / 10).then_some(text),
            );
        }
    }
    assert!(worse.is_empty(), "{worse:#?}");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_receives_nothing_costs_no_more_than_on_corosync() {
    for hosts in [3, 5] {
        assert_like_corosync(hosts, 32, |case, scenario| scenario.world.cut_where(|_, to| to == case.bad));
    }
}

/// Guards against one node with heavy packet loss stopping all delivery.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_lossy_node_costs_no_more_than_on_corosync() {
    assert_like_corosync(3, 120, |case, scenario| {
        let loss = [30, 50, 80, 90, 95][case.seed as usize % 5];
        case.lose(scenario, [(loss, 0), (0, loss), (loss, loss)][case.seed as usize / 15 % 3]);
    });
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_broken_path_costs_no_more_than_on_corosync() {
    assert_like_corosync(4, 32, |case, scenario| {
        let other = (case.bad + 1) % case.hosts;
        scenario.cut_one_way(other, case.bad);
        scenario.world.network.set_cut(case.bad, other, case.seed % 8 < 4);
    });
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_cut_during_loss_on_all_links_costs_no_more_than_on_corosync() {
    assert_like_corosync(3, 32, |case, scenario| {
        scenario.world.network.for_all(|link| link.loss = 400_000);
        scenario.world.cut_where(|from, to| from == case.bad || to == case.bad);
    });
}

/// This scenario, unlike those above, enables fast membership. During a flood, the switch ports of the `slow` hosts
/// drop to 1 Mbit/s, and then their packets to the other hosts are cut off. The slow hosts keep receiving old frames
/// from the ports' queues, but must still leave the ring in time.
fn trickle(case: Case, slow: &[usize]) {
    let sender = (0..case.hosts).find(|host| !slow.contains(host)).expect("a majority is healthy");
    let port =
        |at, host, mbit| Reshape { at, host, side: Side::Port, shape: Shape { mbit, queue: 20 << 20, burst: 0 } };
    let mut options = case.options();
    options.totem.fast_membership = Some(true);
    options.programs = vec![Spec { start: 3000 * MILLI, count: 400, ..Spec::sender(sender, 1, FLOOD, 100_000) }];
    options.link.delay = 2 * MILLI;
    options.shapes = vec![port(0, None, 1000)];
    options.shapes.extend(slow.iter().map(|host| port(3250 * MILLI, Some(*host), 1)));
    let mut scenario = case.start_with(options);
    scenario.run(3300 - scenario.world.now / MILLI);
    scenario.world.cut_where(|from, to| slow.contains(&from) && !slow.contains(&to));
    scenario.run(recovery_ms(&scenario) + 700);
    for host in 0..case.hosts {
        let members = scenario.members(host);
        // `beside_slow` counts the slow hosts in this host's ring. A slow host's ring must have only slow hosts, and a
        // healthy host's ring must have exactly the healthy ones.
        let beside_slow = members.iter().filter(|node| slow.contains(&(**node as usize - 1))).count();
        let expected = if slow.contains(&host) { (members.len(), members.len()) } else { (case.hosts - slow.len(), 0) };
        assert_eq!((members.len(), beside_slow), expected, "{case:?}: host {host} has the members {members:?}");
    }
}

/// Guards against a cut-off node keeping quorum while old frames arrive.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn old_frames_do_not_keep_a_node_on_its_ring() {
    for knet in [false, true] {
        Case::all(3, 1, Corosync::Nowhere, knet).for_each(|case| trickle(case, &[case.bad]));
        let five = Case::all(5, 1, Corosync::Nowhere, knet).step_by(3);
        five.for_each(|case| trickle(case, &[case.bad, (case.bad + 1) % 5]));
    }
}

/// A migration from corosync restarts one node after the other. Here host 2 still emulates corosync. Hosts 0 and 1 have
/// restarted after a crash, and so assume that their previous daemons promised not to remove host 2 yet. Forming a ring
/// of all nodes must end those promises, so that hosts 0 and 1 keep quorum when host 2 stops.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_classic_ring_of_all_nodes_ends_the_promises_that_a_restarted_daemon_has_inherited() {
    let options = Options { plain_hosts: 1, ..evensong_sim::failover::options(3, None) };
    let mut scenario = Scenario { world: World::new(options, 0) };
    scenario.world.hosts.iter_mut().enumerate().for_each(|(at, host)| host.plain = at == 2);
    scenario.run(1);
    scenario.wait_for_one_ring(3000);
    for host in [0, 1] {
        scenario.stop(host);
        scenario.wait_for_one_ring(1000);
        scenario.start(host);
        scenario.kill(host);
        scenario.start(host);
        scenario.wait_for_one_ring(1000);
    }
    scenario.stop(2);
    for _ in 0..100 {
        scenario.run(STEP_MS);
        assert!((0..2).all(|host| scenario.world.checker.is_quorate(host)));
    }
    assert_eq!(scenario.members(0), [1, 2]);
}
