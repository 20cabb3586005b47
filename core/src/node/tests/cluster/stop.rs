//! Tests what a clean stop waits for.

use super::*;

/// The node's join is as unconfirmed as a message would be, but no client has been told that it was sent.
#[test]
fn only_an_unconfirmed_message_of_a_client_delays_a_stop() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    cluster.join(1);
    cluster.run(50);
    cluster.mcast(1, b"early", Guarantee::Agreed);
    assert!(!cluster.nodes[&1].is_flushed());
    cluster.run(50);
    assert!(cluster.nodes[&1].is_flushed());

    cluster.cut.extend([(1, 2), (1, 3)]);
    cluster.feed(1, Input::Connect { client: ClientId(1), service: Service::Cpg, pid: 9 });
    let request = Request::CpgJoin { pid: 9, group: name("g"), flags: 0 };
    cluster.feed(1, Call::Request { client: ClientId(1), request });
    cluster.run(50);
    assert!(cluster.nodes[&1].is_flushed());
    cluster.mcast(1, b"late", Guarantee::Agreed);
    cluster.run(50);
    assert!(!cluster.nodes[&1].is_flushed());
}
