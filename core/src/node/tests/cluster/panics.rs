//! Tests that a panic in an optional service stops only that service.

mod faulty;

use evensong_proto::saf::{self, lck, Blob, FOREVER};

use self::faulty::{Faulty, CALLBACKS};
use super::*;
use crate::containment::contain_panic;
use crate::health::{Fault, Refusal};
use crate::service::optional::Optional;
use crate::service::pload::Pload;
use crate::service::saf::Saf;
use crate::service::summary::Summaries;

const ALL: [u32; 3] = [1, 2, 3];
const CLIENT: ClientId = ClientId(5);
const OTHER: ClientId = ClientId(6);

fn node(cluster: &mut Cluster, id: u32) -> &mut Node {
    cluster.nodes.get_mut(&id).expect("a running node")
}

fn connect(cluster: &mut Cluster, id: u32, client: ClientId) {
    cluster.feed(id, Input::Connect { client, service: Service::Saf, pid: 9 });
}

fn ask(cluster: &mut Cluster, id: u32, client: ClientId, request: saf::Request) {
    cluster.feed(id, Call::Request { client, request: Request::Control(Box::new(request.into())) });
    cluster.run(100);
}

fn replies(cluster: &Cluster, id: u32) -> usize {
    cluster.answered.iter().filter(|reply| **reply == (id, CLIENT)).count()
}

fn refusals(cluster: &mut Cluster, id: u32) -> Vec<Fault> {
    node(cluster, id).report().services.into_iter().map(|diagnosis| diagnosis.fault).collect()
}

fn stopped(service: &'static str, message: &str) -> Fault {
    Fault::Refusal(Refusal::Stopped { service, message: message.to_owned() })
}

/// A quorate ring whose SA Forum services have traps. The client of node 1 holds a lock, and the others wait for it.
fn contending() -> Cluster {
    let quorum = QuorumOptions { votequorum: true, expected_votes: Some(3), ..QuorumOptions::default() };
    let mut cluster = Cluster::with(&ALL, quorum);
    cluster.injects_panics = true;
    for node in cluster.nodes.values_mut() {
        let faulty = Optional::new("SA Forum services", || Faulty::new(node.config()));
        node.control.registry.replace(Service::Saf, Box::new(faulty));
    }
    cluster.run(1000);
    for id in ALL {
        cluster.join(id);
        connect(&mut cluster, id, CLIENT);
        let open = lck::Op::Open { handle: 1, name: Blob(b"r".into()), create: true };
        let (exclusive, no_queue, orphan) = (true, false, false);
        let lock = lck::Op::Lock { handle: 1, lock: 1, exclusive, no_queue, orphan, signal: 0, timeout: FOREVER };
        for op in [open, lock] {
            ask(&mut cluster, id, CLIENT, saf::Request::Call { op: op.into() });
        }
    }
    assert_eq!(ALL.map(|id| replies(&cluster, id)), [2, 1, 1]);
    cluster
}

/// Sets the trap on `ids`, and then causes every callback until it has gone off on node 1.
fn spring(cluster: &mut Cluster, ids: &[u32], callback: &'static str) {
    for id in ids {
        node(cluster, *id).control.registry.instance_mut::<Optional<Faulty>>().call(|it| it.armed = callback);
    }
    let steps: [fn(&mut Cluster); 7] = [
        |cluster| connect(cluster, 1, OTHER),
        |cluster| ask(cluster, 1, OTHER, saf::Request::Call { op: saf::Op::Close { handle: 9 } }),
        |cluster| ask(cluster, 1, OTHER, saf::Request::Publish { handle: 9, event: Blob(vec![0]) }),
        |cluster| cluster.feed(1, Input::Disconnect { client: OTHER }),
        |cluster| cluster.feed(1, Input::Reconfigure(Box::new(cluster.nodes[&1].config().clone()))),
        |cluster| cluster.feed(1, Input::CheckHealth),
        |cluster| {
            let Shared { ring, outputs, now, .. } = &mut node(cluster, 1).shared;
            ring.form_planned_ring(*now, outputs);
            cluster.feed(1, Input::Tick);
        },
    ];
    for step in steps {
        if !cluster.closed.contains(&(1, CLIENT)) {
            step(cluster);
            cluster.run(500);
        }
    }
}

#[track_caller]
fn assert_that_the_cluster_works(cluster: &mut Cluster) {
    for id in ALL {
        assert!(cluster.members(id) == ALL && cluster.nodes[&id].has_room(), "node {id} must have synchronized");
        assert_eq!(node(cluster, id).report().membership, None);
        cluster.take(id);
    }
    cluster.mcast(1, b"still here", Guarantee::Safe);
    cluster.run(500);
    assert_eq!(ALL.map(|id| cluster.take(id)), [["1:still here"]; 3]);
}

#[test]
fn a_panic_in_any_callback_stops_the_sa_forum_services_of_that_node_only() {
    for callback in CALLBACKS {
        let mut cluster = contending();
        spring(&mut cluster, &[1], callback);
        assert!(cluster.closed.contains(&(1, CLIENT)) && cluster.closed.iter().all(|(id, _)| *id == 1), "{callback}");
        assert_eq!([2, 3].map(|id| replies(&cluster, id)), [2, 1], "{callback}: node 2 must get the lock");
        assert_eq!(cluster.last_error[&2], Status::Ok as u32);
        let message = format!("trap in {callback}");
        assert_eq!(
            ALL.map(|id| refusals(&mut cluster, id)),
            [vec![stopped("SA Forum services", &message)], vec![], vec![]]
        );
        assert_eq!(cluster.logs.iter().filter(|(_, line)| line.contains(&message)).count(), 1);
        assert_that_the_cluster_works(&mut cluster);
        let flags = cluster.nodes[&2].shared.negotiation.flags();
        assert_eq!(Vec::from_iter(flags.iter().map(|(_, flags)| flags & capability::SAF != 0)), [false, true, true]);
    }
}

#[test]
fn a_message_that_makes_all_nodes_panic_leaves_the_ring_and_its_quorum() {
    let mut cluster = contending();
    spring(&mut cluster, &ALL, "deliver");
    assert_that_the_cluster_works(&mut cluster);
    for id in ALL {
        assert!(cluster.closed.contains(&(id, CLIENT)), "a waiting client must be disconnected");
        assert_eq!(refusals(&mut cluster, id), [stopped("SA Forum services", "trap in deliver")]);
        let votes = cluster.nodes[&id].votes_of(NodeId(id)).expect("votequorum runs");
        assert!(votes.total >= votes.quorum && !cluster.nodes[&id].is_suspended);
    }
    // A new client gets an error, except for a request that has no reply.
    cluster.answered.clear();
    connect(&mut cluster, 1, CLIENT);
    ask(&mut cluster, 1, CLIENT, saf::Request::Publish { handle: 1, event: Blob(vec![0]) });
    ask(&mut cluster, 1, CLIENT, saf::Request::Session);
    assert_eq!((replies(&cluster, 1), cluster.last_error[&1]), (1, Status::Library as u32));
}

#[test]
fn the_advised_restart_brings_a_stopped_service_back() {
    let mut cluster = contending();
    spring(&mut cluster, &[1], "deliver");
    let advice = node(&mut cluster, 1).report().services[0].advice;
    assert!(advice.contains("Report this bug with the output of evensong report, and restart the daemon"), "{advice}");

    cluster.feed(1, Input::Stop);
    cluster.run(1000);
    cluster.start(1, &ALL);
    cluster.run(5000);
    assert_eq!(refusals(&mut cluster, 1), []);
    cluster.answered.clear();
    connect(&mut cluster, 1, CLIENT);
    // The resource is not created, so the call succeeds only if the node has got the replica of the others.
    let open = lck::Op::Open { handle: 1, name: Blob(b"r".into()), create: false };
    ask(&mut cluster, 1, CLIENT, saf::Request::Call { op: open.into() });
    assert_eq!((replies(&cluster, 1), cluster.last_error[&1]), (1, Status::Ok as u32));
}

/// Lets the registered service `S` of node 1 panic. Returns the number of rings that this causes.
fn rings_after_a_panic_of<S: ControlService>(title: &'static str) -> u64 {
    let mut cluster = Cluster::new(&ALL);
    cluster.injects_panics = true;
    cluster.run(1000);
    ALL.into_iter().for_each(|id| cluster.join(id));
    let Node { control, shared, .. } = node(&mut cluster, 1);
    let before = shared.ring.counters().rings;
    control.call(shared, |registry, _| registry.instance_mut::<Optional<S>>().call(|_| panic!("trap")));
    cluster.run(1000);
    cluster.feed(1, Input::Summary(b"summary".into()));
    assert_eq!(refusals(&mut cluster, 1), [stopped(title, "trap")]);
    assert_that_the_cluster_works(&mut cluster);
    assert!(contain_panic(|| cluster.nodes[&1].check()).is_err(), "the simulator must notice a contained panic");
    cluster.nodes[&1].ring_counters().rings - before
}

#[test]
fn a_stop_forms_a_new_ring_only_if_other_members_rely_on_the_service() {
    assert_eq!(rings_after_a_panic_of::<Saf>("SA Forum services"), 1);
    assert_eq!(rings_after_a_panic_of::<Summaries>("exchange of health summaries"), 1);
    assert_eq!(rings_after_a_panic_of::<Pload>("load test service"), 0);
}
