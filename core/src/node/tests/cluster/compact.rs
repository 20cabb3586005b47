//! Tests that cpg messages with evensong's compact header never reach a member that cannot read them.

use evensong_proto::cursor::Order;

use super::*;
use crate::pack::Assembler;
use crate::service::capability;
use crate::service::cpg::compact;
use crate::wire::frame::{Mcast, MCAST_HEADER, ORDINARY};

/// Runs for 2 s while node 3 announces no capability flags, like release 0.1.0. Returns the number of compact messages
/// that node 1 has sent on each ring.
fn run_with_old_member(cluster: &mut Cluster) -> Vec<usize> {
    let id = (capability::SERVICE << 16 | capability::ANNOUNCE).to_ne_bytes();
    let mut rings: BTreeMap<u64, (Assembler, usize)> = BTreeMap::new();
    for _ in 0..20_000 {
        for (_, to, bytes) in cluster.wire.iter_mut().filter(|(.., bytes)| bytes[3] == FrameType::Mcast as u8) {
            let header = Mcast::decode(bytes, Order::NATIVE).expect("a data frame");
            if header.from == NodeId(3) {
                if let Some(at) = bytes.windows(5).position(|window| window[0] == b'a' && window[1..] == id) {
                    let mut patched = bytes.to_vec();
                    // Clear the flags, which are at offset 24 of the announcement that follows the group name `a`.
                    patched[at + 25..at + 33].fill(0);
                    *bytes = patched.into();
                }
            } else if (header.from.0, *to, header.encapsulated) == (1, 2, ORDINARY) {
                let (assembler, count) = rings.entry(header.ring.seq).or_default();
                let messages = assembler.take(&bytes.slice(MCAST_HEADER..), Order::NATIVE).expect("a payload");
                *count += messages.iter().filter(|message| compact::decode(message).is_some()).count();
            }
        }
        cluster.run_for(DELAY);
    }
    rings.into_values().map(|(_, count)| count).collect()
}

#[test]
fn queued_messages_are_converted_when_an_older_node_joins() {
    let mut cluster = Cluster::new(&[]);
    [1, 2].into_iter().for_each(|id| cluster.start(id, &[1, 2, 3]));
    cluster.run(500);
    [1, 2].into_iter().for_each(|id| cluster.join(id));
    cluster.run(2);
    cluster.take(2);
    let sizes = || (0..4000).map(|number| 61 + number * 37 % 3000);
    sizes().for_each(|size| cluster.mcast(1, &vec![7; size], Guarantee::Agreed));
    cluster.run(1);
    cluster.start(3, &[1, 2, 3]);
    let compact = run_with_old_member(&mut cluster);
    assert_eq!(cluster.members(1), [1, 2, 3]);
    // Some of the 4000 messages leave in compact form on the ring of two, and none on the ring with node 3.
    assert!(matches!(compact[..], [1..3000, 0]), "{compact:?}");
    assert_eq!(cluster.take(2), sizes().map(|size| format!("1:{size} bytes")).collect::<Vec<_>>());
}
