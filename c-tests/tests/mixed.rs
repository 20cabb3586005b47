//! Mixed rings of Debian's corosync and evensong. Clients on either daemon cannot tell which daemon the other nodes
//! run.

use std::time::{Duration, Instant};

use c_tests::generation::{AbiSource, PLOAD};
use c_tests::lab::{Config, Engine, Group, Lab};
use Engine::{Corosync, Evensong};

/// A ring of these daemons, with a member on each node.
fn ring(transport: &str, engines: &[Engine]) -> Option<(Lab, Group)> {
    let lab = Lab::new(engines.len()).filter(|_| Corosync.is_available())?;
    lab.configure(Config::default().transport(transport).short_timeouts());
    lab.form(engines);
    let numbers: Vec<usize> = (1..=engines.len()).collect();
    let group = Group::join(&lab, "talk", &numbers);
    Some((lab, group))
}

/// Each node in turn is paused, cut off and killed while all members send, and then rejoins.
fn each_node_fails(transport: &str, engines: &[Engine]) {
    let Some((lab, mut group)) = ring(transport, engines) else { return };
    let mut present = vec![0, 1, 2];
    group.talk(&present, 300, 0);
    group.wait_for_messages(&present, 1500);
    for number in 1..=3 {
        let node = lab.node(number);
        let (own, others): (Vec<usize>, Vec<usize>) = present.iter().partition(|member| group.node(**member) == number);
        node.pause();
        group.wait_for_members(&others);
        node.resume();
        group.wait_for_members(&present);
        lab.split(&[&[number], &[number % 3 + 1, (number + 1) % 3 + 1]]);
        group.wait_for_members(&own);
        group.wait_for_members(&others);
        lab.heal();
        group.wait_for_members(&present);
        node.kill();
        group.wait_for_members(&others);
        node.restart();
        present = others;
        present.push(group.add(node));
        group.wait_for_members(&present);
        group.talk(&present, 300, 0);
    }
    group.settle(&present);
    group.check();
}

#[test]
fn one_evensong_node_over_udpu() {
    each_node_fails("udpu", &[Corosync, Evensong, Corosync]);
}

#[test]
fn two_evensong_nodes_over_udpu() {
    each_node_fails("udpu", &[Evensong, Corosync, Evensong]);
}

#[test]
fn one_evensong_node_over_udp() {
    each_node_fails("udp", &[Evensong, Corosync, Corosync]);
}

#[test]
fn two_evensong_nodes_over_udp() {
    each_node_fails("udp", &[Corosync, Evensong, Evensong]);
}

/// Replaces the daemons one by one while all members send. The members on the other nodes must miss no message.
fn replace(from: Engine, to: Engine) {
    let Some((lab, mut group)) = ring("udpu", &[from; 3]) else { return };
    let mut present = vec![0, 1, 2];
    group.talk(&present, 300, 0);
    for number in 1..=3 {
        group.wait_for_messages(&present, 300);
        let node = lab.node(number);
        assert!(node.stop().0.success());
        present.retain(|member| group.node(*member) != number);
        group.wait_for_members(&present);
        node.start(to);
        let stayed: Vec<_> = present.iter().map(|member| group.stream(*member).own).collect();
        for member in &present {
            let gone = group.stream(*member).departures();
            assert!(
                stayed.iter().all(|other| !gone.contains(other)),
                "a member that stayed was reported as gone: {gone:?}"
            );
        }
        present.push(group.add(node));
        group.wait_for_members(&present);
        group.talk(&present, 300, 0);
    }
    group.settle(&present);
    group.check();
}

#[test]
fn corosync_is_replaced_node_by_node() {
    replace(Corosync, Evensong);
}

#[test]
fn evensong_is_replaced_node_by_node() {
    replace(Evensong, Corosync);
}

/// The values of `CPG_REASON_*` in `cpg.h`.
const JOINED: u32 = 1;
const LEFT: u32 = 2;
const NODE_DOWN: u32 = 3;
const NODE_UP: u32 = 4;
const PROC_DOWN: u32 = 5;

/// Both daemons report the same reason for each join and departure.
#[test]
fn members_come_and_go_for_the_same_reasons() {
    let Some((lab, mut group)) = ring("udpu", &[Corosync, Evensong, Evensong]) else { return };
    for number in [1, 2] {
        for (ends, reason) in [("leave", LEFT), ("kill", PROC_DOWN)] {
            let guest = group.add(lab.node(number));
            group.wait_for_members(&[0, 1, 2, guest]);
            let address = group.stream(guest).own;
            match ends {
                "leave" => group.say(guest, "leave"),
                _ => group.kill(guest),
            }
            group.wait_for_members(&[0, 1, 2]);
            for reader in [0, 1] {
                assert_eq!(group.stream(reader).reasons(address), [JOINED, reason], "reader {reader}, node {number}");
            }
        }
    }
    lab.split(&[&[3], &[1, 2]]);
    group.wait_for_members(&[0, 1]);
    lab.heal();
    group.wait_for_members(&[0, 1, 2]);
    let other = group.stream(2).own;
    for reader in [0, 1] {
        let reasons = group.stream(reader).reasons(other);
        assert!(reasons.ends_with(&[NODE_DOWN, NODE_UP]), "reader {reader}: {reasons:?}");
    }
}

/// Crashes first the representative and then another node, while large messages are in flight and datagrams are lost.
/// Finally crashes the representative of an idle ring, while that node holds the token.
fn crash(engines: &[Engine]) {
    let Some((lab, mut group)) = ring("udpu", engines) else { return };
    let mut present = vec![0, 1, 2];
    lab.disable_gso();
    (1..=3).for_each(|number| lab.loss(number, 2));
    for (number, silent) in [(1, false), (3, false), (1, true)] {
        group.talk(&present, 30, 200_000);
        group.wait_for_messages(&present, 30);
        if silent {
            group.settle(&present);
            // Many times as long as an idle ring takes to start holding the token.
            std::thread::sleep(Duration::from_millis(300));
        }
        let node = lab.node(number);
        node.kill();
        present.retain(|member| group.node(*member) != number);
        group.wait_for_members(&present);
        node.restart();
        present.push(group.add(node));
        group.wait_for_members(&present);
    }
    (1..=3).for_each(|number| lab.loss(number, 0));
    group.wait_for_members(&present);
    group.settle(&present);
    group.check();
}

#[test]
fn corosync_as_representative_crashes_amid_large_messages() {
    crash(&[Corosync, Evensong, Corosync]);
}

#[test]
fn evensong_as_representative_crashes_amid_large_messages() {
    crash(&[Evensong, Corosync, Evensong]);
}

/// Counts the configurations that node 1 installs during 20 s in which it cannot reach node 3. A mixed ring must
/// recover afterwards.
fn configurations_during_a_cut(engines: &[Engine]) -> Option<usize> {
    // This uses udpu, because over udp corosync can abort when a join arrives during recovery.
    let (lab, mut group) = ring("udpu", engines)?;
    let count = || lab.node(1).log().matches("A new membership").count();
    group.talk(&[0, 1], 100, 100);
    let before = count();
    lab.cut(1, 3);
    std::thread::sleep(Duration::from_secs(20));
    let configurations = count() - before;
    if engines.contains(&Evensong) {
        lab.heal();
        group.wait_for_members(&[0, 1, 2]);
        group.settle(&[0, 1, 2]);
        group.check_evensong_members();
    }
    Some(configurations)
}

/// The mixed ring may change at most twice as often as a ring of corosync alone, or four times in total if that is
/// more. The test cannot require a stable ring: corosync's gather phase admits every node from which any member
/// receives joins, even if another member cannot reach that node. During the cut, any ring with corosync therefore
/// forms and breaks repeatedly.
#[test]
fn a_broken_path_to_corosync_changes_the_ring_no_more_often_than_among_corosync_nodes() {
    let counts = std::thread::scope(|scope| {
        let rings = [[Evensong, Evensong, Corosync], [Corosync; 3]];
        let threads = rings.map(|engines| scope.spawn(move || configurations_during_a_cut(&engines)));
        threads.map(|thread| thread.join().expect("the ring recovers"))
    });
    let [Some(evensong), Some(corosync)] = counts else { return };
    println!("{evensong} configurations, and {corosync} on corosync alone");
    assert!(evensong <= 2 * corosync.max(2), "{evensong} configurations, and {corosync} on corosync alone");
}

/// Cuts each pair of nodes in one direction and then in both. An excluded node must rejoin when the path works again.
///
/// Only the members on evensong nodes are compared. Corosync nodes sometimes deliver differing messages in this
/// situation, even in a ring without evensong.
fn one_way(transport: &str, engines: &[Engine]) {
    let Some((lab, mut group)) = ring(transport, engines) else { return };
    group.talk(&[0, 1, 2], 100, 100);
    for (from, to) in [(1, 2), (2, 3), (3, 1), (2, 1), (3, 2), (1, 3)] {
        lab.cut_one_way(from, to);
        std::thread::sleep(Duration::from_secs(3));
        lab.heal();
        group.wait_for_members(&[0, 1, 2]);
        lab.cut(from, to);
        std::thread::sleep(Duration::from_secs(2));
        lab.heal();
        group.wait_for_members(&[0, 1, 2]);
    }
    group.settle(&[0, 1, 2]);
    group.check_evensong_members();
}

#[test]
fn one_way_cuts_heal_beside_one_corosync() {
    one_way("udp", &[Evensong, Corosync, Evensong]);
}

#[test]
fn one_way_cuts_heal_beside_two_corosyncs() {
    one_way("udpu", &[Corosync, Evensong, Corosync]);
}

/// How long it takes from the start of all daemons until a client on each node sees three members.
///
/// If a corosync daemon starts while two others form their ring, they sometimes need a token timeout, even without an
/// evensong node. With several corosync nodes, node 3 therefore starts only when that ring exists.
fn formation_time(lab: &Lab, engines: [Engine; 3]) -> Duration {
    lab.nodes().iter().for_each(|node| node.kill());
    let began = Instant::now();
    if engines.iter().filter(|engine| **engine == Corosync).count() > 1 {
        lab.launch(&engines[..2]);
        lab.wait_for_ring(&[1, 2]);
        lab.node(3).launch(engines[2]);
    } else {
        lab.launch(&engines);
    }
    drop(Group::join(lab, "talk", &[1, 2, 3]));
    began.elapsed()
}

/// Asserts that a mixed ring needs no more timeouts to form than a ring of one kind of daemon.
///
/// The kinds of ring take turns, so that other load on the machine affects them alike. One extra token or consensus
/// timeout would add at least 3 s. The test allows 1.5 s, which is far more than a busy machine adds to the median.
fn forms_in_time(transport: &str) {
    const TOKEN_MS: u32 = 3000;
    const ROUNDS: usize = 5;
    let Some(lab) = Lab::new(3).filter(|_| Corosync.is_available()) else { return };
    lab.configure(Config::default().transport(transport).token(TOKEN_MS).totem("token_coefficient: 0"));
    let kinds = [
        [Corosync, Corosync, Corosync],
        [Evensong, Evensong, Evensong],
        [Corosync, Evensong, Corosync],
        [Evensong, Corosync, Evensong],
    ];
    let mut times = kinds.map(|_| Vec::new());
    for _ in 0..ROUNDS {
        times.iter_mut().zip(kinds).for_each(|(times, engines)| times.push(formation_time(&lab, engines)));
    }
    times.iter_mut().for_each(|times| times.sort_unstable());
    let [corosync, evensong, mixed @ ..] = times.each_ref().map(|times| times[ROUNDS / 2]);
    println!("{corosync:?} for corosync, {evensong:?} for evensong, {mixed:?} for mixed ones");
    let latest = corosync.max(evensong) + Duration::from_millis(TOKEN_MS.into()) / 2;
    assert!(mixed.iter().all(|median| *median < latest), "{kinds:?}: {times:?}");
}

#[test]
fn a_mixed_ring_forms_as_soon_as_a_pure_one_over_udpu() {
    forms_in_time("udpu");
}

#[test]
fn a_mixed_ring_forms_as_soon_as_a_pure_one_over_udp() {
    forms_in_time("udp");
}

/// Corosync exits after a load test of its pload service, so an evensong daemon refuses a client's request for such a
/// test while the ring includes a corosync node.
#[test]
fn a_load_test_is_refused() {
    let Some((lab, _group)) = ring("udpu", &[Corosync, Evensong]) else { return };
    let program = PLOAD.compile("legacy/pload.c", AbiSource::Header);
    let done = lab.node(2).client(&program).arg("10").run();
    assert_eq!(done.expect_success().stdout, "initialize: OK\nstart: NOT_SUPPORTED\n");
    assert!(lab.node(1).is_running());
}
