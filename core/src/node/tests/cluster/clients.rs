//! Tests clients that join, disconnect or make requests while messages are in flight or the membership is changing.

use super::*;
use crate::service::cpg;

/// Asks a node for the members of a group, and returns the node id and pid of each.
fn group_of(cluster: &mut Cluster, id: u32, group: &str) -> Vec<(u32, u32)> {
    let node = cluster.nodes.get_mut(&id).expect("it runs");
    node.handle(Input::Connect { client: ClientId(99), service: Service::Cpg, pid: 99 }, cluster.now);
    let request = Request::CpgMembership { group: name(group) };
    Call::Request { client: ClientId(99), request }.apply(node, &[], cluster.now);
    let mut members = Vec::new();
    while let Some(output) = node.poll_output() {
        if let Output::Reply { reply, .. } = output {
            let ReplyBody::CpgMembership(list) = reply.body else { panic!("members expected") };
            members = list.iter().map(|member| (member.node.0, member.pid)).collect();
        }
    }
    members
}

/// The client disconnects before the ring has delivered its join. The join and the resulting leave are both delivered
/// afterwards.
#[test]
fn a_client_that_disconnects_before_its_join_is_delivered_leaves_no_member() {
    for finalizes in [false, true] {
        let mut cluster = Cluster::new(&[1, 2]);
        cluster.run(500);
        let ask = |cluster: &mut Cluster, client, request| {
            cluster.feed(2, Call::Request { client: ClientId(client), request });
        };
        for client in 1..=2 {
            cluster.feed(2, Input::Connect { client: ClientId(client), service: Service::Cpg, pid: 10 + client });
        }
        ask(&mut cluster, 1, Request::CpgJoin { pid: 11, group: name("a"), flags: 0 });
        if finalizes {
            ask(&mut cluster, 1, Request::CpgFinalize);
        }
        ask(&mut cluster, 2, Request::CpgJoin { pid: 12, group: name("b"), flags: 0 });
        cluster.feed(2, Input::Disconnect { client: ClientId(1) });
        cluster.run(100);
        for id in 1..=2 {
            assert_eq!(group_of(&mut cluster, id, "a"), [], "node {id}");
            assert_eq!(group_of(&mut cluster, id, "b"), [(2, 12)], "node {id}");
        }
    }
}

/// A process closes its connection and joins through another one at once. The new connection must not be told of the
/// old one's leave.
#[test]
fn a_process_can_rejoin_only_after_its_leave_is_delivered() {
    let mut cluster = Cluster::new(&[1, 2]);
    cluster.run(500);
    for client in 1..=2 {
        cluster.feed(2, Input::Connect { client: ClientId(client), service: Service::Cpg, pid: 11 });
    }
    let join = |cluster: &mut Cluster, client| {
        let request = Request::CpgJoin { pid: 11, group: name("a"), flags: 0 };
        cluster.feed(2, Call::Request { client: ClientId(client), request });
    };
    join(&mut cluster, 1);
    cluster.feed(2, Input::Disconnect { client: ClientId(1) });
    join(&mut cluster, 2);
    cluster.run(100);
    assert_eq!(cluster.take(2), [""; 0], "the early join must be refused and cause no event");
    join(&mut cluster, 2);
    cluster.run(100);
    // The event reads "[members] -left +joined", with each process as "node/reason". Reason 1 is `CPG_REASON_JOIN`.
    assert_eq!(cluster.take(2), ["[2/0] - +2/1"]);
}

/// A service synchronization never completes, because another node dies during it. A client's request that was made
/// during that synchronization must still take effect.
#[test]
fn a_request_survives_an_aborted_synchronization() {
    let ids = [1, 2];
    let nodes = ids.map(|id| NodeVotes { node: NodeId(id), votes: 1 }).to_vec();
    let device = Some(DeviceOptions { votes: Some(1), timeout_ms: None, sync_timeout_ms: None });
    let options = QuorumOptions { votequorum: true, nodes, device, ..QuorumOptions::default() };
    for wait in [0, 1500] {
        let mut cluster = Cluster::with(&ids, options.clone());
        while cluster.members(1) != ids {
            cluster.run_for(DELAY);
        }
        cluster.nodes.remove(&2);
        cluster.run(wait);
        assert!(cluster.nodes[&1].shared.ring.is_synchronizing());
        cluster.feed(1, Input::Connect { client: ClientId(1), service: Service::Votequorum, pid: 1 });
        let request = votequorum::Request::Register { name: b"QDEV".to_vec() };
        let request = Request::Control(Box::new(request.into()));
        cluster.feed(1, Call::Request { client: ClientId(1), request });
        assert_eq!(cluster.answered, [], "the reply must wait until the request is delivered");
        cluster.run(12_000);
        assert_eq!(cluster.members(1), [1]);
        assert_eq!(cluster.answered, [(1, ClientId(1))], "after {wait} ms");
    }
}

/// A corosync node reports the death of a process even during service synchronization, possibly after a join list that
/// still includes the process. The test makes node `dying` do the same.
#[test]
fn a_process_that_dies_during_synchronization_stays_dead() {
    let ids = [1, 2, 3];
    for (dying, stays) in [(1, 2), (2, 1)] {
        let mut cluster = Cluster::new(&ids);
        cluster.nodes.remove(&3);
        cluster.run(12_000);
        (1..=2).for_each(|id| cluster.join(id));
        cluster.run(100);
        cluster.start(3, &ids);
        while cluster.members(dying) != ids {
            cluster.run_for(DELAY);
        }
        while cluster.nodes[&dying].sync.current() != Some(cpg::wire::SERVICE) {
            let (at, to, bytes) = cluster.wire.pop_front().expect("the token circulates");
            cluster.now = at;
            cluster.feed(to, Input::Packet { bytes });
        }
        let mut leave = Vec::new();
        // Reason 5 is `CPG_REASON_PROCDOWN`.
        let membership = crate::service::Membership { group: *name("g"), pid: dying, reason: 5 };
        cpg::wire::encode_membership(&membership, true, &mut leave);
        cluster.nodes.get_mut(&dying).expect("it runs").shared.send_sync(&leave);
        cluster.carry_out(dying);
        cluster.run(1000);
        for id in ids {
            assert_eq!(group_of(&mut cluster, id, "g"), [(stays, stays)], "node {id}, {:?}", cluster.take(id));
        }
    }
}
