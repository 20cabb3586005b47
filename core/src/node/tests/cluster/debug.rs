//! The events of the debug log: what they say about each kind of incident, and that they change nothing else.

use super::*;
use crate::debug::{ContactEvent, Topic, Topics};
use crate::input::ReaderLevel;
use crate::wire::status::StatusFrame;

const ALL: [u32; 3] = [1, 2, 3];

/// A ring of these nodes with votequorum, whose debug log has these `topics` from the start.
fn formed(ids: &[u32], topics: &[Topic], device: Option<DeviceOptions>) -> Cluster {
    let nodes = ids.iter().map(|id| NodeVotes { node: NodeId(*id), votes: 1 }).collect();
    let mut cluster = Cluster::with(&[], QuorumOptions { votequorum: true, nodes, device, ..QuorumOptions::default() });
    cluster.topics = topics.iter().copied().collect();
    cluster.transcript = Some(Vec::new());
    for id in ids {
        cluster.start(*id, ids);
    }
    cluster.run(1000);
    assert_eq!(cluster.members(ids[0]), ids);
    cluster
}

/// A ring of three with all topics, whose log is empty.
fn settled() -> Cluster {
    let mut cluster = formed(&ALL, &Topic::ALL, None);
    cluster.explained.clear();
    cluster
}

/// Asserts that a node's debug log has lines that match these patterns, in this order. A `*` stands for any text.
#[track_caller]
fn assert_explains(cluster: &Cluster, id: u32, patterns: &[&str]) {
    let events = cluster.explained.iter().filter(|(node, _)| *node == id);
    let lines = Vec::from_iter(events.map(|(_, event)| event.to_string()));
    let mut rest = lines.iter();
    for pattern in patterns {
        let is_found = rest.any(|line| matches_pattern(line, pattern));
        assert!(is_found, "node {id} lacks {pattern:?} at its place:\n{}", lines.join("\n"));
    }
}

fn matches_pattern(mut line: &str, pattern: &str) -> bool {
    for part in pattern.split('*') {
        let Some((_, rest)) = line.split_once(part) else { return false };
        line = rest;
    }
    true
}

/// Delivers a report of the sentinel of node 3 to the other nodes.
fn report_of_sentinel(cluster: &mut Cluster, frame: &Bytes) {
    assert_eq!(StatusFrame::decode(frame).expect("a valid frame").from, NodeId(3));
    for id in [1, 2] {
        cluster.feed(id, Input::Packet { bytes: frame.clone() });
    }
}

#[test]
fn a_start_shows_each_state_service_and_vote() {
    let cluster = formed(&ALL, &Topic::ALL, None);
    let patterns = [
        "Entering GATHER state from the start*because the daemon has started",
        "Entering OPERATIONAL state as node 1 on ring 1.5 of node 1. The change began 0 ms ago, because the daemon",
        "Votes on ring 1.5: 1 present, 3 expected, 2 needed: not quorate",
        "Node 2 is outside this ring, and has two-way contact with this node; its ring has node 2",
        "Entering GATHER state from OPERATIONAL (ring 1.9), because this ring merges with node 3",
        "Proposing a ring of nodes 1 2 3",
        "Entering COMMIT state, because nodes 1 2 3 agree on ring 1.d",
        "Entering RECOVERY state*previous ring: nodes 1 2; fast membership with a failure timeout of 6600 ms",
        "Entering OPERATIONAL state*of nodes 1 2 3*because this ring merges with node 3",
        "Synchronizing the services on ring 1.d",
        "Synchronized the list of services in",
        "Synchronized cmap in",
        "Synchronized cpg in",
        "Synchronized quorum in",
        "Votes of node 3: 1, of 3 expected",
        "Votes on ring 1.d: 3 present, 3 expected, 2 needed: quorate",
        "Synchronized votequorum in",
        "Synchronized the members' capabilities in",
    ];
    assert_explains(&cluster, 1, &patterns);
    assert_explains(&cluster, 3, &["OPERATIONAL state as node 3*because this ring merges with nodes 1 2"]);
}

#[test]
fn neither_an_idle_ring_nor_messages_have_events() {
    let mut cluster = settled();
    ALL.iter().for_each(|id| cluster.join(*id));
    cluster.run(100);
    cluster.explained.clear();
    cluster.run(20_000);
    for _ in 0..100 {
        ALL.iter().for_each(|id| cluster.mcast(*id, b"payload", Guarantee::Agreed));
        cluster.run(1);
    }
    cluster.run(100);
    assert_eq!(cluster.take(1).iter().filter(|seen| seen.ends_with("payload")).count(), 300);
    assert_eq!(cluster.explained, []);
}

#[test]
fn a_cut_shows_the_silence_the_promises_and_the_rejection_on_both_sides() {
    let mut cluster = settled();
    cluster.cut = vec![(1, 3), (2, 3)];
    cluster.run(10_000);
    let patterns = [
        "Node 3 has not answered for*no status of it arrives; unless*it is due for removal in",
        "The promise of node 3 has expired",
        "Rejected node 3: ",
        "OPERATIONAL state*of nodes 1 2. *because this node has rejected node 3",
        "Votes on ring*2 present, 3 expected, 2 needed: quorate",
    ];
    assert_explains(&cluster, 1, &patterns);
    assert_explains(&cluster, 1, &["The promise to node 3 has expired"]);
    let patterns = [
        "The promise of node 1 has expired",
        "Rejected node 1: no promise for*so this node steps down",
        "OPERATIONAL state*of node 3. *because this node has rejected",
        "1 present, 3 expected, 2 needed: not quorate",
    ];
    assert_explains(&cluster, 3, &patterns);
}

#[test]
fn a_one_way_cut_shows_its_direction() {
    let mut cluster = settled();
    cluster.cut_one_way = vec![(1, 3), (2, 3)];
    cluster.run(10_000);
    assert_explains(&cluster, 1, &["Node 3 has not answered*although its own statuses arrive", "Rejected node 3"]);
    assert_explains(&cluster, 1, &["OPERATIONAL state*of nodes 1 2. *this node has rejected node 3"]);
    assert_explains(&cluster, 3, &["Node 1 has not answered*no status of it arrives", "Rejected node 1"]);
    let blames_wrong_direction =
        |(id, event): &(u32, DebugEvent)| *id == 3 && event.to_string().contains("own statuses arrive");
    assert!(!cluster.explained.iter().any(blames_wrong_direction));
}

#[test]
fn a_hung_daemon_is_removed_when_the_log_has_said() {
    let mut cluster = settled();
    for id in ALL {
        let mut config = cluster.nodes[&id].config().clone();
        config.totem.failure.as_mut().expect("fast membership").timeout = Span::from_millis(3000);
        cluster.feed(id, Input::Reconfigure(Box::new(config)));
    }
    cluster.run(10_000);
    assert_eq!(cluster.nodes[&1].failure_timeout(), Some(Span::from_millis(3000)));
    cluster.explained.clear();

    cluster.nodes.remove(&3);
    let stalled = cluster.sentinels[&3].stalled.clone();
    // The silence is noticed before the sentinel's first report.
    let mut hung_ms = 1500;
    cluster.run(hung_ms);
    while cluster.members(1).contains(&3) {
        report_of_sentinel(&mut cluster, &stalled);
        cluster.run(200);
        hung_ms += 200;
        assert!(hung_ms < 60_000, "node 3 is never removed");
    }
    let patterns = [
        "Node 3 has not answered*unless its sentinel reports a hang, it is due for removal in",
        "Node 3 has not answered*the daemon hangs*not removed for its silence, but once it has stalled the ring for",
        "Rejected node 3",
    ];
    assert_explains(&cluster, 1, &patterns);
    let announced = cluster.explained.iter().find_map(|(_, event)| match event {
        DebugEvent::Contact(_, ContactEvent::Hangs { stall_limit, .. }) => Some(stall_limit.as_millis()),
        _ => None,
    });
    let announced = announced.expect("the hang is logged");
    assert!((announced - 500..announced + 1500).contains(&hung_ms), "{hung_ms} ms instead of {announced} ms");
}

#[test]
fn a_crash_a_hang_and_a_stop_are_told_apart() {
    let mut crashed = settled();
    crashed.nodes.remove(&3);
    let ended = crashed.sentinels[&3].ended.clone();
    report_of_sentinel(&mut crashed, &ended);
    crashed.run(100);
    assert_explains(&crashed, 1, &["Rejected node 3: its daemon has exited*no promise to it remains"]);

    let mut hung = settled();
    let node = hung.nodes.remove(&3).expect("it runs");
    let stalled = hung.sentinels[&3].stalled.clone();
    for _ in 0..10 {
        hung.run(200);
        report_of_sentinel(&mut hung, &stalled);
    }
    hung.nodes.insert(3, node);
    hung.run(2000);
    assert_explains(&hung, 1, &["Node 3 has not answered*the daemon hangs", "Node 3 answers again"]);

    let mut stopped = settled();
    stopped.feed(3, Input::Stop);
    stopped.nodes.remove(&3);
    stopped.run(100);
    assert_explains(&stopped, 1, &["Rejected node 3: it has sent its leave message"]);
}

#[test]
fn a_slow_synchronization_names_its_service_and_the_node_with_the_device() {
    let device = DeviceOptions { votes: Some(1), timeout_ms: Some(60_000), sync_timeout_ms: Some(3000) };
    let mut cluster = formed(&ALL, &Topic::ALL, Some(device));
    let name = b"QDEV".to_vec();
    cluster.feed(2, Input::Connect { client: ClientId(1), service: Service::Votequorum, pid: 2 });
    let poll = votequorum::Request::Poll { name: name.clone(), votes: true, ring: None };
    for request in [votequorum::Request::Register { name }, poll] {
        cluster.feed(2, Call::Request { client: ClientId(1), request: Request::Control(Box::new(request.into())) });
        cluster.run(100);
    }
    assert_explains(&cluster, 1, &["node 2*its quorum device casts its vote", "4 present (1 from the quorum device)"]);

    cluster.explained.clear();
    cluster.feed(3, Input::Stop);
    cluster.nodes.remove(&3);
    cluster.run(4000);
    let patterns = [
        "Synchronization of votequorum waits for a poll of this node's quorum device",
        "Synchronization of votequorum continues after*of waiting for the quorum device",
    ];
    assert_explains(&cluster, 2, &patterns);
    let patterns = [
        "Synchronization of votequorum has lasted*and waits for node 2",
        "Votes of node 2*its quorum device is registered, but does not poll",
        "Synchronized votequorum in*node 2 finished last",
    ];
    assert_explains(&cluster, 1, &patterns);
}

#[test]
fn joins_and_leaves_name_the_process_the_group_and_the_reason() {
    let mut cluster = settled();
    let request = Request::CpgJoin { pid: 2, group: name("a\nb"), flags: 0 };
    cluster.feed(2, Call::Request { client: ClientId(0), request });
    cluster.run(50);
    cluster.join(3);
    cluster.run(50);
    cluster.feed(2, Input::Disconnect { client: ClientId(0) });
    cluster.run(50);
    cluster.feed(3, Input::Stop);
    cluster.nodes.remove(&3);
    cluster.run(100);
    let patterns = [
        r#"Process 2 on node 2 joined group "a\x0Ab": it has called cpg_join"#,
        r#"Process 2 on node 2 left group "a\x0Ab": it has exited or closed its connection"#,
        r#"Process 3 on node 3 left group "g": its node has left the ring"#,
    ];
    assert_explains(&cluster, 1, &patterns);
}

#[test]
fn flow_control_names_the_reader_on_all_nodes_when_it_starts_and_ends() {
    let mut cluster = settled();
    ALL.iter().for_each(|id| cluster.join(*id));
    cluster.run(100);
    for backlog in [200_000_000, 0] {
        let level = ReaderLevel { behind: backlog > 0, backlog, free: 1 << 40, ..ReaderLevel::default() };
        cluster.feed(2, Input::ReaderLevel { client: ClientId(0), level });
        cluster.run(500);
    }
    let starts = r#"Flow control starts for group "g": process 2 on node 2 reads too slowly"#;
    let ends = r#"Flow control ends for group "g" after*process 2 on node 2 no longer blocks it"#;
    assert_explains(&cluster, 1, &[starts, ends]);
    assert_explains(&cluster, 2, &[&format!("{starts}, and has a backlog of 200000000 bytes"), ends]);
}

/// Plays joins, messages, a cut, a merge and a stop.
fn eventful(topics: &[Topic]) -> Cluster {
    let mut cluster = formed(&ALL, topics, None);
    ALL.iter().for_each(|id| cluster.join(*id));
    cluster.run(100);
    cluster.cut = vec![(1, 2)];
    ALL.iter().for_each(|id| cluster.mcast(*id, b"during", Guarantee::Safe));
    cluster.run(9000);
    cluster.cut.clear();
    cluster.run(5000);
    cluster.feed(2, Input::Stop);
    cluster.nodes.remove(&2);
    cluster.run(100);
    cluster
}

#[test]
fn topics_select_their_events_and_change_no_frame_and_no_delivery() {
    let off = eventful(&[]);
    assert_eq!(off.explained, []);
    let on = eventful(&Topic::ALL);
    assert!(on.transcript == off.transcript, "the same frames must leave at the same times");
    assert_eq!((&on.seen, &on.logs), (&off.seen, &off.logs));

    for topic in [Topic::Membership, Topic::Contact, Topic::Sync, Topic::Votes, Topic::Groups] {
        let expected = Vec::from_iter(on.explained.iter().filter(|(_, event)| event.topic() == topic).cloned());
        assert!(!expected.is_empty(), "{topic:?}");
        assert_eq!(eventful(&[topic]).explained, expected);
    }
}

#[test]
fn topics_outlast_a_new_configuration_and_can_be_switched_off() {
    let mut cluster = settled();
    let config = cluster.nodes[&1].config().clone();
    cluster.feed(1, Input::Reconfigure(Box::new(config)));
    cluster.feed(2, Input::Debug(Topics::default()));
    cluster.feed(3, Input::Stop);
    cluster.nodes.remove(&3);
    cluster.run(100);
    assert_explains(&cluster, 1, &["Rejected node 3"]);
    assert!(cluster.explained.iter().all(|(id, _)| *id != 2));
}
