//! Tests the service registry with the counter service, which the node knows only through its registry entry.

use evensong_proto::control::ControlAnswer;
use evensong_proto::{counter, Value};

use super::*;
use crate::service::context::Outgoing;
use crate::wire::service::{begin, SERVICE_HEADER};

fn request(request: counter::Request) -> Call {
    Call::Request { client: ClientId(1), request: Request::Control(Box::new(request.into())) }
}

fn total(cluster: &mut Cluster, id: u32) -> u64 {
    let node = cluster.nodes.get_mut(&id).expect("a running node");
    request(counter::Request::Get).apply(node, &[], cluster.now);
    let Some(Output::Reply { reply, .. }) = node.poll_output() else { panic!("expected a reply") };
    let ReplyBody::Control(answer) = reply.body else { panic!("expected an answer") };
    let ControlAnswer::Counter(counter::Answer::Total { total }) = *answer else { panic!("expected a total") };
    total
}

#[test]
fn a_registered_service_replicates_and_transfers_its_state() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    assert!(cluster.nodes[&1].offers(Service::Counter));
    // The statistics keys below start with a function id: function 0 adds to the counter, and function 1 transfers the
    // counter's state.
    let count =
        |cluster: &Cluster, key| cluster.nodes[&1].shared.traffic.value(&format!("runtime.services.counter.{key}"));
    assert_eq!(count(&cluster, "1.rx"), Some(Value::U64(0)), "an unused service must not transfer its state");
    cluster.feed(1, request(counter::Request::Add { amount: 5 }));
    cluster.feed(2, request(counter::Request::Add { amount: 7 }));
    cluster.run(500);
    assert_eq!([1, 2, 3].map(|id| total(&mut cluster, id)), [12; 3]);
    assert_eq!([count(&cluster, "0.tx"), count(&cluster, "0.rx")], [1, 2].map(|n| Some(Value::U64(n))));

    cluster.start(3, &[1, 2, 3]);
    assert_eq!(total(&mut cluster, 3), 0);
    cluster.run(10_000);
    assert_eq!([1, 2, 3].map(|id| total(&mut cluster, id)), [12; 3]);
}

#[test]
fn malformed_messages_are_counted_and_unknown_functions_ignored() {
    for ids in [&[1][..], &[1, 2]] {
        let mut cluster = Cluster::new(ids);
        cluster.run(500);
        let node = cluster.nodes.get_mut(&1).expect("a running node");
        // Function 0 needs a body, so its empty message is malformed. Function 2 is unknown.
        for function in [0, 2] {
            let empty = Outgoing::new(|out| begin(out, Service::Counter as u32, function, SERVICE_HEADER));
            node.control.call(&mut node.shared, |_, context| context.sends.push(empty));
        }
        cluster.feed(1, request(counter::Request::Add { amount: 1 }));
        cluster.run(500);
        for id in ids {
            assert_eq!((cluster.nodes[id].counters().bad_messages, total(&mut cluster, *id)), (1, 1));
        }
    }
}
