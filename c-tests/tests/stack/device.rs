//! Tests corosync-qdevice, which casts the quorum device's votes on behalf of corosync-qnetd, an arbiter outside the
//! cluster.

use c_tests::lab::{Config, Engine, Lab};
use c_tests::observer::{Observer, View};
use c_tests::Running;

use crate::{assert_evensong_libraries, await_output, cluster, default_timers, installed, quorum, serve};

/// A quorum section with a device whose arbiter runs on the node after the last member.
fn with_device(members: usize, algorithm: &str, votes: usize) -> Config {
    let arbiter = members + 1;
    let device = format!(
        "  device {{\n    model: net\n    votes: {votes}\n    timeout: 4000\n    sync_timeout: 6000\n\
         \x20   net {{\n      host: node{arbiter}\n      tls: off\n      algorithm: {algorithm}\n    }}\n  }}"
    );
    quorum(&device)
}

/// Starts a cluster with corosync-qdevice on each member, and corosync-qnetd on one further node.
fn arbitrated(engine: Engine, members: usize, config: Config) -> Option<(Lab, Running, Vec<Running>)> {
    let arbiter = members + 1;
    let lab = cluster(engine, arbiter, members, config)?;
    let server = arbiter_on(&lab, arbiter);
    let devices = (1..=members).map(|number| device_on(&lab, number)).collect();
    Some((lab, server, devices))
}

fn arbiter_on(lab: &Lab, number: usize) -> Running {
    lab.node(number).shell("install -d -o coroqnetd -g coroqnetd /run/corosync-qnetd");
    serve(lab, number, "corosync-qnetd -f -s off")
}

fn device_on(lab: &Lab, number: usize) -> Running {
    lab.node(number).shell("mkdir -p /run/corosync-qdevice");
    serve(lab, number, "corosync-qdevice -f")
}

const STATUS: &str = "/usr/sbin/corosync-quorumtool -s";

/// Separates nodes 1 and 2, and returns the one that keeps quorum. At no time may both be quorate alone.
fn only_survivor(lab: &Lab, cut: impl FnOnce()) -> usize {
    let mut observers = [1, 2].map(|number| Observer::start(lab.node(number)));
    lab.wait_until("the clients run", || observers.iter_mut().all(|one| one.history().has_members(&[1, 2])));
    cut();
    let alone = |view: Option<&View>| view.filter(|view| view.members.len() == 1).map(|view| view.quorate);
    let mut verdicts = [None; 2];
    lab.wait_until("each node is alone and one has quorum", || {
        verdicts = observers.each_mut().map(|observer| alone(observer.history().views.last()));
        !verdicts.contains(&None) && verdicts.contains(&Some(true))
    });
    let histories = observers.each_mut().map(Observer::history);
    let views = histories.map(|history| &history.views);
    for view in views.into_iter().flatten() {
        let both = histories.iter().all(|history| alone(history.at(view.time)) == Some(true));
        assert!(!both, "both nodes have quorum: {views:?}\n{}", lab.log_tails());
    }
    1 + usize::from(verdicts[1] == Some(true))
}

/// Cuts the nodes off from each other while both still reach the arbiter. Then cuts each in turn off from the arbiter
/// too.
fn every_cut(failure_timeout_ms: Option<u32>) {
    if !installed(&["corosync-qdevice", "corosync-qnetd"]) {
        return;
    }
    let config = default_timers(with_device(2, "ffsplit", 1), failure_timeout_ms);
    let Some((lab, _arbiter, _devices)) = arbitrated(Engine::Evensong, 2, config) else { return };
    // Each entry has the partitions and the node that must keep quorum. Node 3 is the arbiter.
    let cuts: [(&[&[usize]], usize); 3] = [(&[&[1], &[2]], 1), (&[&[1], &[2, 3]], 2), (&[&[1, 3], &[2]], 1)];
    for (parts, survivor) in cuts {
        (1..=2).for_each(|number| drop(await_output(&lab, number, STATUS, &["Nodes: 2", "Total votes: 3"])));
        assert_eq!(only_survivor(&lab, || lab.split(parts)), survivor, "{parts:?}");
        lab.heal();
    }
}

#[test]
#[ignore = "takes a minute: make test-stack"]
fn two_nodes_never_both_keep_quorum() {
    every_cut(None);
}

#[test]
#[ignore = "takes a minute: make test-stack"]
fn two_nodes_never_both_keep_quorum_with_a_short_failure_timeout() {
    every_cut(Some(1000));
}

fn half_of_the_nodes(engine: Engine) {
    let Some((lab, mut arbiter, mut devices)) = arbitrated(engine, 2, with_device(2, "ffsplit", 1)) else { return };
    let whole = ["Nodes: 2", "Expected votes: 3", "Total votes: 3", "Flags: Quorate Qdevice"];
    await_output(&lab, 1, STATUS, &whole);
    // Each row has a node id, its votes, and its device's flags: alive, voting, and not master-wins.
    await_output(&lab, 2, "/usr/sbin/corosync-quorumtool -l -i", &["1 1 A,V,NMW", "2 1 A,V,NMW", "0 1 Qdevice"]);
    if engine == Engine::Evensong {
        assert_evensong_libraries(&lab, 1);
    }
    assert_eq!(only_survivor(&lab, || lab.split(&[&[1, 3], &[2]])), 1);
    await_output(&lab, 1, STATUS, &["Nodes: 1", "Quorate: Yes", "Total votes: 2"]);
    await_output(&lab, 2, STATUS, &["Nodes: 1", "Quorate: No", "Total votes: 1"]);
    lab.heal();
    await_output(&lab, 2, STATUS, &whole);

    lab.node(1).kill();
    await_output(&lab, 2, STATUS, &["Nodes: 1", "Quorate: Yes", "Total votes: 2"]);
    assert!(devices[0].wait_within(crate::TIMEOUT).is_some(), "qdevice did not exit with its daemon");
    lab.node(1).restart();
    devices[0] = device_on(&lab, 1);
    await_output(&lab, 2, STATUS, &whole);

    arbiter.kill();
    await_output(&lab, 1, STATUS, &["Nodes: 2", "Quorate: Yes", "Total votes: 2"]);
    arbiter = arbiter_on(&lab, 3);
    await_output(&lab, 1, STATUS, &whole);
    drop(arbiter);
}

#[test]
fn one_of_two_nodes_stays_quorate_by_the_arbiters_vote() {
    if installed(&["corosync-qdevice", "corosync-qnetd"]) {
        half_of_the_nodes(Engine::Evensong);
    }
}

#[test]
fn the_last_of_three_nodes_stays_quorate_by_the_arbiters_votes() {
    if !installed(&["corosync-qdevice", "corosync-qnetd"]) {
        return;
    }
    let Some((lab, _arbiter, _devices)) = arbitrated(Engine::Evensong, 3, with_device(3, "lms", 2)) else { return };
    await_output(
        &lab,
        1,
        STATUS,
        &["Nodes: 3", "Expected votes: 5", "Total votes: 5", "Quorum: 3", "Flags: Quorate Qdevice"],
    );
    lab.node(1).kill();
    await_output(&lab, 3, STATUS, &["Nodes: 2", "Quorate: Yes", "Total votes: 4"]);
    lab.node(2).kill();
    await_output(&lab, 3, STATUS, &["Nodes: 1", "Quorate: Yes", "Total votes: 3"]);
}
