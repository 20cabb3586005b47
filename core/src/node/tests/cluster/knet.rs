//! The node's part in the knet transport: frame sizes and key rotation.

use super::*;
use crate::output::CryptoPhase;

#[test]
fn new_frames_follow_the_datagram_size() {
    let mut cluster = Cluster::new(&[1, 2]);
    for id in [1, 2] {
        let config = NodeConfig { frame_size: 65_536, ..cluster.nodes[&id].shared.config.clone() };
        cluster.feed(id, Input::Reconfigure(Box::new(config)));
        cluster.feed(id, Input::SocketBuffers { receive: 16 << 20, send: 16 << 20 });
        cluster.feed(id, Input::DatagramPayload(1409));
        assert_eq!(cluster.nodes[&id].shared.ring.receive_window(), 3000);
        cluster.join(id);
    }
    cluster.run(500);
    // Each round queues a message while the datagram size is `size`, and then changes the size to `next`. The queued
    // message must keep its frame size; `next` applies from the following message on.
    for (size, next) in [(1409, 600), (600, 9000), (9000, 1409)] {
        cluster.mcast(1, &vec![7; 300_000], Guarantee::Agreed);
        cluster.feed(1, Input::DatagramPayload(next));
        let sizes = (0..200).filter_map(|_| {
            cluster.run_for(DELAY);
            cluster.wire.iter().map(|(.., frame)| frame.len()).max()
        });
        assert_eq!(sizes.max(), Some(size));
    }
    assert_eq!(cluster.seen[&2].iter().filter(|seen| *seen == "1:300000 bytes").count(), 3);
}

/// Announces a key rotation phase on node `id`. Checks that all three nodes report the `expected` phase to their
/// transports, or report nothing if it is `None`.
#[track_caller]
fn announce(cluster: &mut Cluster, id: u32, phase: CryptoPhase, expected: Option<CryptoPhase>) {
    cluster.feed(id, Input::Crypto(phase));
    cluster.run(50);
    let seen: Vec<String> = cluster.seen.values_mut().flat_map(std::mem::take).collect();
    assert_eq!(seen, expected.map_or(Vec::new(), |phase| vec![format!("{phase:?}"); 3]));
}

#[test]
fn a_crypto_phase_is_confirmed_once_all_members_announce_it() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    for phase in [CryptoPhase::Loaded, CryptoPhase::Activated, CryptoPhase::Loaded] {
        let progress = (phase == CryptoPhase::Loaded).then_some(CryptoPhase::Loading);
        for (id, expected) in [(1, progress), (1, None), (3, progress), (2, Some(phase))] {
            announce(&mut cluster, id, phase, expected);
        }
    }
}

/// Node 1's announcement of `Activated` cancels its earlier `Loaded`. After nodes 2 and 3 have announced `Loaded`, that
/// phase is therefore confirmed only when node 1 announces it again.
#[test]
fn an_announcement_does_not_count_for_the_next_key() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    announce(&mut cluster, 1, CryptoPhase::Loaded, Some(CryptoPhase::Loading));
    announce(&mut cluster, 1, CryptoPhase::Activated, None);
    for (id, expected) in [(2, CryptoPhase::Loading), (3, CryptoPhase::Loading), (1, CryptoPhase::Loaded)] {
        announce(&mut cluster, id, CryptoPhase::Loaded, Some(expected));
    }
}
