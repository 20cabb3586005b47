//! Checks that a sender's node id and address belong together.
//!
//! Tokens go to the address that the nodelist gives for a node id. A node that takes part in the membership protocol
//! under any other id would be agreed on but never get the token, and no ring would form while it runs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use evensong_core::wire::frame::{FrameHeader, FrameType};
use evensong_proto::ids::NodeId;

use crate::net::peers::Peers;

/// What the senders have claimed since the nodelist was loaded. Both collections are bounded by the nodelist.
#[derive(Debug, Default)]
pub struct Identities {
    /// Peers at whose address a node with another id runs.
    displaced: BTreeSet<NodeId>,
    /// The source of each peer's announcements. Its listed address takes precedence over any other.
    sources: BTreeMap<NodeId, IpAddr>,
    /// The last rejected announcement, until it is reported.
    pub rejected: Option<(IpAddr, NodeId)>,
}

impl Identities {
    /// Whether a frame may reach the ring. Unlisted addresses get here only with `block_unlisted_ips: no`.
    pub fn admit(&mut self, from: IpAddr, frame: &[u8], peers: &Peers) -> bool {
        // The ring counts and drops invalid frames.
        let Ok(FrameHeader { kind, node, .. }) = FrameHeader::decode(frame) else { return true };
        // Retransmissions carry the id of their first sender, and leave messages carry 0.
        let announces = matches!(kind, FrameType::Join | FrameType::MergeDetect) && node != NodeId(0);
        let claimed = peers.list().iter().find(|peer| peer.node == node);
        let admitted = if claimed.is_some_and(|peer| peer.address == Some(from)) {
            self.displaced.remove(&node);
            true
        } else if let Some(owner) = peers.list().iter().find(|peer| peer.address == Some(from)) {
            self.displaced.extend(announces.then_some(owner.node));
            !self.displaced.contains(&owner.node)
        } else {
            let unheard =
                claimed.is_some_and(|peer| self.sources.get(&node).is_none_or(|at| Some(*at) != peer.address));
            unheard || (!announces && self.sources.values().any(|source| *source == from))
        };
        if announces && admitted {
            self.sources.insert(node, from);
        } else if announces {
            self.rejected = Some((from, node));
        }
        admitted
    }
}

#[cfg(test)]
mod tests {
    use evensong_core::wire::frame::{hold_cancel, merge_detect};
    use evensong_proto::ids::RingId;

    use super::*;
    use crate::net::udp::tests::config;

    #[test]
    fn ids_and_addresses_must_match() {
        let peers = Peers::new(&config("10.0.0.1", &["10.0.0.2"], 5405));
        let (listed, other, mut identities) = (peers.list()[0].node, NodeId(77), Identities::default());
        for (case, host, node, announces, admitted) in [
            ("an unknown node", 9, other, true, false),
            ("its traffic", 9, other, false, false),
            ("a peer behind address translation", 8, listed, true, true),
            ("its retransmissions", 8, other, false, true),
            ("the peer at its listed address", 2, listed, true, true),
            ("a second node with that id", 8, listed, true, false),
            ("its traffic", 8, listed, false, false),
            ("a wrong id at the listed address", 2, other, true, false),
            ("its traffic", 2, other, false, false),
            ("the corrected peer", 2, listed, false, true),
            ("its retransmissions", 2, other, false, true),
        ] {
            let frame = if announces { merge_detect } else { hold_cancel }(node, RingId::default());
            assert_eq!(
                identities.admit(IpAddr::from([10, 0, 0, host]), &frame, &peers),
                admitted,
                "{case} from {host}"
            );
        }
    }
}
