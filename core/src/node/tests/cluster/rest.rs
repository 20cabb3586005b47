//! Tests the resting token: the only sender of a ring keeps the token for its next messages (`ring/hold/rest.rs`).

use super::*;

#[test]
fn a_lone_sender_needs_no_rotation_between_bursts_and_yields_on_request() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    (1..=3).for_each(|id| cluster.join(id));
    cluster.run(3);
    cluster.take(2);
    let burst = |cluster: &mut Cluster| (0..4).for_each(|_| cluster.mcast(2, &[7; 500], Guarantee::Agreed));
    burst(&mut cluster);
    while cluster.take(2).is_empty() {
        cluster.run_for(Span(10_000));
    }
    for _ in 0..3 {
        burst(&mut cluster);
        cluster.run_for(Span(50_000));
        assert_eq!(cluster.take(2).len(), 4);
    }
    cluster.mcast(3, b"mine", Guarantee::Agreed);
    for _ in 0..3 {
        burst(&mut cluster);
        cluster.run_for(DELAY);
    }
    // Node 3 needs only two hops: one for its hold cancel, and one for the token.
    assert!(cluster.take(3).contains(&"3:mine".to_owned()), "node 3 did not get the token in time");
}
