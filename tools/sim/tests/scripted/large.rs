//! Rings of many nodes form, deliver messages, lose and readmit a member, split and merge. In a debug build, the tests
//! with 100 and 384 nodes use an eighth as many nodes.

use evensong_sim::failover;
use evensong_sim::growth::Costs;
use evensong_sim::options::{ClientLoad, Options};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::workload::Spec;

const MILLI: u64 = 1_000_000;

/// Forms a ring on a fault-free network, with a client on each node that sends occasionally.
fn many(hosts: usize) -> Scenario {
    let mut options = Scenario::options(hosts);
    // Use four groups, because a cpg member list holds at most 128 entries.
    options.load = ClientLoad { cpg: 1, evs: 0, groups: 4, think: 1000 * MILLI, burst: 2, ..options.load };
    let mut scenario = Scenario::with(options);
    scenario.wait_for_one_ring(scenario.settle_ms());
    delivers(&mut scenario);
    scenario
}

/// Waits for four more deliveries per host, on average.
fn delivers(scenario: &mut Scenario) {
    let enough = scenario.world.checker.delivered + 4 * scenario.world.hosts.len() as u64;
    scenario.wait_for("messages", 5000, |scenario| {
        let delivered = scenario.world.checker.delivered;
        (delivered < enough).then(|| format!("{delivered} deliveries instead of {enough}"))
    });
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_hundred_nodes_survive_a_crash_and_a_partition() {
    let hosts = rounds(100) as usize;
    let mut scenario = many(hosts);
    scenario.kill(hosts / 2);
    scenario.wait_for_one_ring(scenario.settle_ms());
    delivers(&mut scenario);
    scenario.start(hosts / 2);
    scenario.wait_for_one_ring(scenario.settle_ms());
    let odd: Vec<usize> = (0..hosts).filter(|host| host % 2 == 1).collect();
    scenario.part(&[&odd]);
    scenario.run(scenario.settle_ms());
    assert_eq!(scenario.members(1).len(), odd.len());
    scenario.heal();
    scenario.wait_for_one_ring(scenario.settle_ms());
    delivers(&mut scenario);
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_ring_of_the_maximum_size_forms_and_loses_a_member() {
    let hosts = rounds(384) as usize;
    let mut scenario = many(hosts);
    scenario.kill(hosts / 2);
    scenario.run(1000);
    scenario.run(1000);
    scenario.wait_for_one_ring(scenario.settle_ms());
    delivers(&mut scenario);
}

/// The datagrams that a ring of 64 sends in 2 s while a paused daemon blocks the token and `waiting` nodes have a
/// message to send.
fn datagrams_behind_a_late_token(waiting: usize) -> u64 {
    const NODES: usize = 64;
    const FORMED_MS: u64 = 6000;
    let sender = |host| Spec { start: (FORMED_MS + 400) * MILLI, count: 1, ..Spec::sender(host, 1, 10, 100) };
    let programs = (0..waiting).map(sender).collect();
    let totem = failover::options(NODES, None).totem;
    let mut scenario = Scenario::with(Options { totem, steady: false, ..Options::with_programs(NODES, programs) });
    // The flow-control checker tolerates stalls only during a cut, so add a cut that drops nothing.
    scenario.world.network.set_cut(0, 0, true);
    scenario.run(FORMED_MS);
    scenario.pause(NODES / 2, 2500);
    scenario.run(450);
    let before = scenario.world.network.counters.sent;
    scenario.run(2000);
    let sent = scenario.world.network.counters.sent - before;
    assert_eq!(scenario.program(0).stats.received, 0);
    scenario.run(200);
    assert_eq!(scenario.program(0).stats.received, 100 * waiting as u64);
    sent
}

/// A member that has a message to send asks for the token with hold cancels. If every such member sent them to all
/// others, that traffic would delay the token further on hosts with busy CPUs.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn members_that_wait_for_a_late_token_add_little_traffic() {
    let [one, all] = [1, 64].map(datagrams_behind_a_late_token);
    assert!(all <= 2 * one, "{one} datagrams with one waiting member, {all} with all");
}

fn assert_targets(costs: Costs) {
    assert!(costs.start.ms <= 10_000 && costs.crash.ms <= 1000 && costs.silence_ms <= 31_000, "{costs:?}");
    assert!(costs.before_sync <= 20 && costs.idle.max(costs.idle_incomplete) <= 60, "{costs:?}");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_crash_costs_each_node_a_few_datagrams() {
    assert_targets(Costs::of(32));
}

#[test]
#[ignore = "minutes of simulation: make sim-large runs it"]
fn datagrams_per_node_grow_at_most_linearly_with_the_ring_size() {
    let [small, large] = [16, 256].map(Costs::of);
    println!("{small:?}\n{large:?}");
    assert_targets(large);
    let each = |it: Costs| [it.start.datagrams, it.idle, it.idle_incomplete, it.crash.datagrams, it.restart.datagrams];
    assert!(each(small).into_iter().zip(each(large)).all(|(small, large)| large <= 16 * small), "{small:?} {large:?}");
}
