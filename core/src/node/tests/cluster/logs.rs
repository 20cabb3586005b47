//! The log lines that operators of corosync search for.

use super::*;

/// Takes the lines of node 1 that start with `phrase`, and discards all others.
fn take(cluster: &mut Cluster, phrase: &str) -> Vec<String> {
    cluster.logs.drain(..).filter(|(id, line)| *id == 1 && line.starts_with(phrase)).map(|(_, line)| line).collect()
}

#[test]
fn each_completed_synchronization_is_logged() {
    let expected = ["Completed service synchronization, ready to provide service."];
    let mut cluster = Cluster::new(&[1, 2]);
    assert_eq!(take(&mut cluster, "Completed"), expected, "the initial ring of one must log the line too");
    cluster.run(500);
    assert_eq!(take(&mut cluster, "Completed"), expected);
}

#[test]
fn only_nodes_that_sent_no_leave_message_are_reported_failed() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    cluster.nodes.remove(&3);
    cluster.feed(2, Input::Stop);
    cluster.run(15_000);
    assert_eq!(cluster.members(1), [1]);
    assert_eq!(take(&mut cluster, "Failed"), ["Failed to receive the leave message. failed: 3"]);

    // Node 2 restarts and crashes. The leave message of its previous run must not suppress the report.
    cluster.start(2, &[1, 2, 3]);
    cluster.run(5000);
    cluster.nodes.remove(&2);
    cluster.run(15_000);
    assert_eq!(take(&mut cluster, "Failed"), ["Failed to receive the leave message. failed: 2"]);
}

#[test]
fn retransmit_lists_are_rate_limited() {
    let mut cluster = Cluster::new(&[1, 2]);
    cluster.run(500);
    cluster.join(1);
    cluster.run(50);
    assert_eq!(take(&mut cluster, "Retransmit List: "), [""; 0]);
    for _ in 0..5 {
        cluster.mcast(1, b"lost", Guarantee::Agreed);
        for _ in 0..100 {
            cluster.wire.retain(|(_, _, frame)| frame[3] != FrameType::Mcast as u8);
            cluster.run_for(Span(DELAY.0 / 2));
        }
        cluster.run(10);
    }
    assert!(cluster.nodes[&1].stats().ring.resent >= 5);
    assert_eq!(take(&mut cluster, "Retransmit List: ").len(), 1);
}

#[test]
fn wait_for_all_reports_the_votes() {
    let nodes = [1, 2].map(|id| NodeVotes { node: NodeId(id), votes: 1 }).to_vec();
    let quorum = QuorumOptions { votequorum: true, two_node: true, nodes, ..QuorumOptions::default() };
    let mut cluster = Cluster::with(&[1, 2], quorum);
    assert!(!take(&mut cluster, "Waiting for all cluster members. Current votes: 1 expected_votes: 2 ").is_empty());
}
