//! Scenario tests of votequorum: the examples of votequorum(5), the quorum device, and client requests.

use super::*;

const DEVICE: &[u8] = b"QDEV";

/// The expected votes, the votes present, and the votes needed for quorum.
fn votes(cluster: &mut Cluster, node: u32) -> (u32, u32, u32) {
    let info = cluster.info(node, 0);
    (info.highest_expected, info.total, info.quorum)
}

/// The `VOTEQUORUM_INFO_*` bits: 1 `two_node`, 2 quorate, 4 `wait_for_all`, 8 `last_man_standing`; for the device, 64
/// registered, 128 alive, 256 casts its vote, 512 `master_wins`.
fn flags(cluster: &mut Cluster, node: u32) -> u32 {
    cluster.info(node, 0).flags
}

fn runtime(cluster: &Cluster, node: u32, key: &str) -> Option<Value> {
    cluster.nodes[&node].maps.config.get(&format!("runtime.votequorum.{key}")).cloned()
}

/// Users of corosync reported that a partition while a node rejoined left both nodes active.
#[test]
fn a_node_that_has_not_seen_the_other_since_its_start_has_no_quorum() {
    let options = QuorumOptions { two_node: true, ..listed(1..=2) };
    let mut cluster = Cluster::new(&options);
    assert_eq!((cluster.quorate(1), cluster.quorate(2)), (false, false));
    assert_eq!(runtime(&cluster, 1, "wait_for_all_status"), Some(Value::U8(1)));
    cluster.ring(&[1, 2]);
    assert_eq!((cluster.quorate(1), cluster.quorate(2)), (true, true));
    assert_eq!(flags(&mut cluster, 1), 1 | 2 | 4);
    assert_eq!(runtime(&cluster, 1, "wait_for_all_status"), Some(Value::U8(0)));
    cluster.start(2, &options);
    cluster.ring(&[1]);
    assert_eq!((cluster.quorate(1), cluster.quorate(2)), (true, false));
    // Node 2 joins node 1, but is alone again before their ring has completed its synchronization.
    cluster.begin(&[1, 2]);
    cluster.ring(&[2]);
    assert!(!cluster.quorate(2));
    cluster.ring(&[1, 2]);
    assert!(cluster.quorate(2));
}

/// A running cluster is reconfigured from three nodes to `two_node`, and both nodes then restart separately.
#[test]
fn two_nodes_wait_for_each_other_also_when_they_were_three() {
    let mut cluster = Cluster::new(&listed(1..=3));
    cluster.ring(&[1, 2, 3]);
    cluster.ring(&[1, 2]);
    let two = QuorumOptions { two_node: true, ..listed(1..=2) };
    for node in [1, 2] {
        let one = cluster.nodes.get_mut(&node).expect("a started node");
        one.config.quorum = two.clone();
        one.with(cluster.now, |service, context| service.on_reconfigure(context));
        cluster.settle();
    }
    for node in [1, 2] {
        assert_eq!(flags(&mut cluster, node), 1 | 2 | 4, "the flags must be 2Node, Quorate and WaitForAll");
        assert_eq!(votes(&mut cluster, node), (2, 2, 1));
    }
    [1, 2].into_iter().for_each(|node| cluster.start(node, &two));
    assert_eq!((cluster.quorate(1), cluster.quorate(2)), (false, false));
    cluster.ring(&[1, 2]);
    assert!(cluster.quorate(1) && cluster.quorate(2));
}

#[test]
fn an_operator_can_cancel_wait_for_all() {
    let mut cluster = Cluster::new(&QuorumOptions { wait_for_all: Some(true), ..listed(1..=3) });
    cluster.ring(&[1, 2]);
    assert!(!cluster.quorate(1));
    let one = cluster.nodes.get_mut(&2).expect("a started node");
    one.with(cluster.now, |_, context| context.maps.config.set(CANCEL_WAIT, Value::U8(1))).expect("a valid key");
    cluster.settle();
    assert_eq!((cluster.quorate(1), cluster.quorate(2)), (true, true));
    assert_eq!(cluster.nodes[&2].maps.config.get(CANCEL_WAIT), Some(&Value::U8(0)));
}

/// The example of votequorum(5): from eight nodes down to two, and, with a tie-breaker, to one.
#[test]
fn last_man_standing_lowers_the_expected_votes() {
    let options = QuorumOptions { last_man_standing: true, ..listed(1..=8) };
    for tie_breaker in [false, true] {
        let mut cluster = Cluster::new(&QuorumOptions { auto_tie_breaker: tie_breaker, ..options.clone() });
        cluster.ring(&[1, 2, 3, 4, 5, 6, 7, 8]);
        assert_eq!(votes(&mut cluster, 1), (8, 8, 5));
        for (members, needed) in [(5, 3), (3, 2), (2, 2)] {
            cluster.ring(&(1..=members).collect::<Vec<_>>());
            assert!(cluster.quorate(1));
            cluster.pass(9_999);
            assert_ne!(votes(&mut cluster, 1).0, members, "the expected votes fell before the window expired");
            cluster.pass(1);
            assert_eq!(votes(&mut cluster, members), (members, members, needed));
        }
        cluster.ring(&[1]);
        assert_eq!(cluster.quorate(1), tie_breaker);
    }
}

/// The `last_man_standing_window` that an earlier failure has started expires while the cluster splits further. The
/// expected votes must not be lowered until synchronization has shown which partition is still quorate.
#[test]
fn last_man_standing_waits_for_synchronization() {
    let mut cluster = Cluster::new(&QuorumOptions { last_man_standing: true, ..listed(1..=8) });
    cluster.ring(&[1, 2, 3, 4, 5, 6, 7, 8]);
    cluster.ring(&[1, 2, 3, 4, 5]);
    cluster.pass(9_999);
    let parts = [&[1, 2][..], &[3, 4, 5]];
    parts.iter().for_each(|part| cluster.begin(part));
    cluster.pass(1);
    parts.iter().for_each(|part| cluster.finish(part));
    cluster.pass(1);
    assert_eq!((cluster.quorate(1), cluster.quorate(3)), (false, false));
}

#[test]
fn last_man_standing_needs_one_vote_per_node() {
    let mut options = QuorumOptions { last_man_standing: true, ..listed(1..=3) };
    options.nodes[2].votes = 2;
    let mut cluster = Cluster::new(&options);
    cluster.ring(&[1, 2, 3]);
    assert_eq!(flags(&mut cluster, 1) & 8, 0);
    cluster.ring(&[1, 3]);
    cluster.pass(20_000);
    assert_eq!(votes(&mut cluster, 1), (4, 3, 3));
}

/// The example of votequorum(5) for `allow_downscale`: nodes that were added shut down cleanly again.
#[test]
fn nodes_that_shut_down_cleanly_are_no_longer_expected() {
    let options = QuorumOptions { allow_downscale: true, ..listed(1..=3) };
    let mut cluster = Cluster::new(&options);
    (4..=6).for_each(|node| cluster.start(node, &options));
    cluster.ring(&[1, 2, 3, 4, 5, 6]);
    assert_eq!(votes(&mut cluster, 1), (6, 6, 4));
    for (leaves, expected, needed) in [(6, 5, 3), (5, 4, 3), (4, 3, 2), (3, 2, 2)] {
        let one = cluster.nodes.get_mut(&leaves).expect("a started node");
        one.with(cluster.now, |service, context| service.leave(context));
        cluster.settle();
        cluster.events(1);
        let here: Vec<u32> = (1..leaves).collect();
        assert_eq!(cluster.info(1, leaves).state, 3, "the node must be in state 3 (leaving)");
        cluster.ring(&here);
        assert_eq!(cluster.info(1, leaves).state, 2, "the node must be in state 2 (dead)");
        assert_eq!(votes(&mut cluster, 1), (expected, leaves - 1, needed), "after node {leaves} has left");
    }
    // The highest expected votes are stored, and apply after a restart.
    cluster.start(1, &options);
    assert_eq!((votes(&mut cluster, 1).0, cluster.quorate(1)), (6, false));
}

/// A restarted node uses the expected votes that it has stored only while it is not quorate. They must not make the
/// ring that it joins lose quorum.
#[test]
fn a_node_that_remembers_more_votes_comes_back_to_a_cluster_with_quorum() {
    let options = QuorumOptions { allow_downscale: true, ..listed(1..=3) };
    for returning in [1, 3] {
        let mut cluster = Cluster::new(&options);
        (4..=6).for_each(|node| cluster.start(node, &options));
        cluster.ring(&[1, 2, 3, 4, 5, 6]);
        for leaves in [6, 5, 4] {
            let one = cluster.nodes.get_mut(&leaves).expect("a started node");
            one.with(cluster.now, |service, context| service.leave(context));
            cluster.settle();
            cluster.ring(&(1..leaves).collect::<Vec<_>>());
        }
        let stay: Vec<u32> = (1..=3).filter(|node| *node != returning).collect();
        cluster.ring(&stay);
        assert!(cluster.quorate(2));
        cluster.start(returning, &options);
        assert_eq!((votes(&mut cluster, returning).0, cluster.quorate(returning)), (6, false));
        cluster.ring(&[1, 2, 3]);
        for node in 1..=3 {
            assert_eq!((votes(&mut cluster, node), cluster.quorate(node)), ((3, 3, 2), true), "node {node}");
        }
    }
}

/// Invalid expected votes are rejected, and change nothing.
#[test]
fn expected_votes_are_checked() {
    let mut cluster = Cluster::new(&listed(1..=3));
    cluster.ring(&[1, 2, 3]);
    let set = |cluster: &mut Cluster, node, votes| cluster.ask(node, Request::SetExpected { votes });
    for refused in [0, 1, 2, 6, 100, u32::MAX] {
        assert_eq!(set(&mut cluster, 2, refused), Err(Status::InvalidParam), "{refused} must be rejected");
        assert!((1..=3).all(|node| votes(&mut cluster, node) == (3, 3, 2)));
    }
    for (good, needed) in [(5, 3), (4, 3), (3, 2)] {
        assert_eq!(set(&mut cluster, 2, good), Ok(None));
        assert!((1..=3).all(|node| votes(&mut cluster, node) == (good, 3, needed)));
    }
    cluster.ring(&[1]);
    assert!(!cluster.quorate(1));
    assert_eq!(set(&mut cluster, 1, 0), Err(Status::InvalidParam));
    assert_eq!(set(&mut cluster, 1, 1), Ok(None), "an inquorate node may lower its expected votes");
    assert!(cluster.quorate(1));
    assert_eq!(votes(&mut cluster, 1), (1, 1, 1));
}

#[test]
fn a_client_can_set_the_votes_of_a_node() {
    let mut cluster = Cluster::new(&listed(1..=3));
    cluster.ring(&[1, 2, 3]);
    let set = |cluster: &mut Cluster, node, votes| cluster.ask(1, Request::SetVotes { node: NodeId(node), votes });
    assert_eq!(set(&mut cluster, 9, 1), Err(Status::NameNotFound));
    assert_eq!(set(&mut cluster, 3, 3), Ok(None));
    assert!((1..=3).all(|node| votes(&mut cluster, node) == (5, 5, 3)));
    cluster.ring(&[1, 2]);
    assert!(!cluster.quorate(1));
    assert_eq!(set(&mut cluster, 2, 1), Err(Status::InvalidParam), "votes that give no quorum must be rejected");
    assert_eq!(set(&mut cluster, 2, 3), Ok(None));
    assert_eq!((cluster.quorate(1), votes(&mut cluster, 1)), (true, (5, 4, 3)));
}

/// If members differ in their expected votes, the value of the quorate members overrides a higher one.
#[test]
fn quorate_members_set_the_expected_votes() {
    let mut cluster = Cluster::new(&listed(1..=3));
    cluster.start(3, &QuorumOptions { expected_votes: Some(9), ..listed(1..=3) });
    cluster.ring(&[1, 2]);
    assert!(cluster.quorate(1));
    cluster.ring(&[1, 2, 3]);
    assert!((1..=3).all(|node| cluster.quorate(node) && votes(&mut cluster, node) == (3, 3, 2)));
}

#[test]
fn tracking_clients_receive_events() {
    let mut cluster = Cluster::new(&listed(1..=3));
    cluster.events(1);
    cluster.begin(&[1, 2]);
    let ring = RingId { rep: NodeId(1), seq: cluster.seq };
    let members = vec![NodeId(1), NodeId(2)];
    assert_eq!(cluster.events(1), [Event::Nodes { context: 7, ring, members }], "the node list event comes first");
    cluster.finish(&[1, 2]);
    // State 1 is a member, and state 2 a dead node.
    let state = |node, state| NodeState { node: NodeId(node), state };
    // Node 2 comes first as on corosync, which inserts a node with a new highest id before the last entry of its list.
    let nodes = vec![state(2, 1), state(1, 1)];
    assert_eq!(cluster.events(1), [Event::Quorum { context: 7, quorate: true, ring, nodes }]);
    cluster.ask(1, Request::SetExpected { votes: 2 }).expect("the votes present are a valid value");
    assert!(cluster.events(1).contains(&Event::Expected { context: 7, votes: 2 }));
    assert_eq!(cluster.ask(1, Request::TrackStart { context: 8, flags: 4, lists: true }), Err(Status::Exist));
    assert_eq!(cluster.ask(1, Request::TrackStop), Ok(None));
    assert_eq!(cluster.ask(1, Request::TrackStop), Err(Status::NotExist));
    cluster.ring(&[1]);
    assert_eq!(cluster.events(1), []);
    assert_eq!(cluster.ask(1, Request::Info { node: NodeId(5) }), Err(Status::NotExist));
    assert_eq!((cluster.info(1, 2).state, cluster.info(1, 0).node), (2, NodeId(1)));
    // Flag 2 is `CS_TRACK_CHANGES`, which also reports the current state at once. The client therefore gets two events:
    // one for that state and one for the new ring.
    cluster.ask(1, Request::TrackStart { context: 9, flags: 2, lists: false }).expect("the client is not tracking");
    cluster.ring(&[1, 2]);
    let events_received = cluster.events(1);
    assert!(
        events_received.len() == 2
            && events_received.iter().all(|event| matches!(event, Event::Quorum { context: 9, .. })),
        "{events_received:?}"
    );
}

fn with_device() -> QuorumOptions {
    QuorumOptions { device: Some(DeviceOptions { votes: Some(1), ..DeviceOptions::default() }), ..listed(1..=2) }
}

fn poll(cluster: &mut Cluster, node: u32, votes: bool) -> Result<Option<Answer>, Status> {
    let ring = Some(cluster.nodes[&node].service.state.view.ring);
    cluster.ask(node, Request::Poll { name: DEVICE.to_vec(), votes, ring })
}

/// Two nodes, each with a registered quorum device that votes.
fn two_with_device() -> Cluster {
    let mut cluster = Cluster::new(&with_device());
    cluster.ring(&[1, 2]);
    for node in [1, 2] {
        assert_eq!(cluster.ask(node, Request::Register { name: DEVICE.to_vec() }), Ok(None));
        assert_eq!(poll(&mut cluster, node, true), Ok(None));
    }
    cluster
}

#[test]
fn the_device_decides_between_halves() {
    let mut cluster = two_with_device();
    assert!([1, 2].into_iter().all(|node| votes(&mut cluster, node) == (3, 3, 2)));
    assert_eq!(flags(&mut cluster, 1), 2 | 64 | 128 | 256);
    for node in [1, 2] {
        cluster.begin(&[node]);
        assert!(!cluster.nodes[&node].service.is_sync_complete(), "synchronization must wait for the device");
        assert_eq!(poll(&mut cluster, node, node == 2), Ok(None));
        cluster.finish(&[node]);
    }
    assert_eq!((cluster.quorate(1), cluster.quorate(2)), (false, true));
    assert_eq!(poll(&mut cluster, 2, false), Ok(None));
    assert!(!cluster.quorate(2), "node 2 must lose quorum when the device withdraws its vote");
}

#[test]
fn a_device_that_stops_polling_loses_its_vote() {
    let mut cluster = two_with_device();
    cluster.pass(9_999);
    assert_eq!(votes(&mut cluster, 1).1, 3);
    cluster.pass(1);
    assert_eq!((votes(&mut cluster, 1).1, flags(&mut cluster, 1)), (2, 2 | 64));
    poll(&mut cluster, 1, true).expect("the device is still registered");
    assert_eq!(votes(&mut cluster, 1).1, 3);
    cluster.begin(&[1]);
    // During synchronization, the device has 30 s (`sync_timeout`) to poll instead of 10 s.
    cluster.pass(29_999);
    assert!(!cluster.nodes[&1].service.is_sync_complete());
    cluster.pass(1);
    cluster.finish(&[1]);
    assert!(!cluster.quorate(1));
}

#[test]
fn device_requests_need_the_registered_name() {
    let mut cluster = Cluster::new(&with_device());
    cluster.ring(&[1, 2]);
    let (own, other) = (DEVICE.to_vec(), b"other".to_vec());
    assert_eq!(poll(&mut cluster, 1, true), Err(Status::NotExist));
    for bad in [vec![], vec![b'x'; 255], b"a\0b".to_vec()] {
        assert_eq!(cluster.ask(1, Request::Register { name: bad }), Err(Status::InvalidParam));
    }
    assert_eq!(cluster.ask(1, Request::Register { name: own.clone() }), Ok(None));
    assert_eq!(cluster.ask(1, Request::Register { name: own.clone() }), Ok(None), "a registration may be repeated");
    assert_eq!(cluster.ask(1, Request::Register { name: other.clone() }), Err(Status::Exist));
    assert_eq!(cluster.ask(2, Request::Register { name: other.clone() }), Err(Status::Exist), "one name per cluster");
    assert_eq!(cluster.ask(1, Request::Unregister { name: other.clone() }), Err(Status::InvalidParam));
    let ring = Some(RingId::default());
    assert_eq!(cluster.ask(1, Request::Poll { name: own.clone(), votes: true, ring }), Err(Status::MessageError));
    let old = Request::Poll { name: own.clone(), votes: true, ring: None };
    assert_eq!(cluster.ask(1, old), Ok(None), "a poll without a ring id is accepted");
    let rename = Request::Rename { old: own.clone(), new: other.clone() };
    assert_eq!(cluster.ask(2, rename.clone()), Err(Status::NotExist));
    assert_eq!(cluster.ask(1, rename), Ok(None));
    assert_eq!((cluster.info(1, 0).device, cluster.info(2, 0).device), (other.clone(), other.clone()));
    assert_eq!(cluster.ask(1, Request::Unregister { name: other }), Ok(None));
    assert_eq!(cluster.info(2, 0).device, b"");
    assert_eq!(cluster.ask(2, Request::Register { name: own }), Ok(None));
}

/// With `master_wins`, the device's vote alone makes a node quorate.
#[test]
fn master_wins_grants_quorum() {
    let mut cluster = Cluster::new(&QuorumOptions { expected_votes: Some(5), ..with_device() });
    cluster.ring(&[1, 2]);
    cluster.ask(1, Request::Register { name: DEVICE.to_vec() }).expect("a device is allowed");
    poll(&mut cluster, 1, true).expect("the device is registered");
    cluster.begin(&[1]);
    poll(&mut cluster, 1, true).expect("the device is registered");
    cluster.finish(&[1]);
    assert!(!cluster.quorate(1), "2 of 5 votes must not give quorum");
    let wins = |wins| Request::MasterWins { name: DEVICE.to_vec(), wins };
    cluster.ask(1, wins(true)).expect("the device is registered");
    poll(&mut cluster, 1, false).expect("the device is registered");
    poll(&mut cluster, 1, true).expect("the device is registered");
    assert!(cluster.quorate(1));
    assert_eq!(runtime(&cluster, 1, "qdevice_master_wins"), Some(Value::U8(1)));
    cluster.ask(1, wins(false)).expect("the device is registered");
    assert_eq!(flags(&mut cluster, 1) & 512, 0);
}

#[test]
fn conflicting_options_stop_the_node() {
    let options = QuorumOptions { two_node: true, ..with_device() };
    let mut cluster = Cluster::new(&listed(1..=1));
    cluster.start(1, &options);
    let shutdown = |output: &Output| matches!(output, Output::Shutdown { .. });
    assert!(cluster.nodes[&1].outputs.iter().any(shutdown));
}
