//! Checks that a sender's node id and address belong together.
//!
//! Tokens go to the address that the nodelist gives for a node id. If a node took part in the membership protocol under
//! an id that the nodelist does not give for its address, the other nodes would agree on a ring with it, but it would
//! never get the token. No ring would form while it runs. Such a node is therefore rejected, or admitted as a *guest*:
//! an unlisted node whose address is learned from its *announcements* (join, merge-detect and status frames, which
//! always carry the id of their actual sender).

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use evensong_core::wire::frame::FrameHeader;
use evensong_proto::ids::NodeId;

use super::discovery::{announced, Discovery};
use crate::net::peers::AddressBook;

/// What the senders have claimed. The size of the nodelist bounds `displaced` and `sources`, and the maximum size of a
/// ring bounds `guests`.
#[derive(Debug)]
pub struct Identities {
    /// Peers at whose address a node with another id runs.
    displaced: BTreeSet<NodeId>,
    /// The source of each peer's announcements. Once that is the peer's listed address, announcements of its id from
    /// other addresses are rejected.
    sources: BTreeMap<NodeId, IpAddr>,
    /// Nodes of which neither the id nor the address is listed.
    pub guests: Discovery,
    /// The last rejected announcement, until it is reported.
    pub rejected: Option<(IpAddr, NodeId)>,
}

impl Identities {
    /// Starts with no claims.
    pub fn new(local: NodeId) -> Identities {
        let (displaced, sources) = Default::default();
        Identities { displaced, sources, guests: Discovery::new(local), rejected: None }
    }

    /// Forgets the claims that concern the old nodelist. Guests stay, because they may be members.
    pub fn reload(&mut self) {
        self.displaced.clear();
        self.sources.clear();
    }

    /// Whether a frame may reach the ring. Unlisted addresses get here only with `block_unlisted_ips: no`.
    pub fn admit(&mut self, from: IpAddr, frame: &[u8], peers: &AddressBook, takes_guests: bool) -> bool {
        // The ring counts and drops invalid frames.
        let Ok(FrameHeader { node, .. }) = FrameHeader::decode(frame) else { return true };
        let announces = announced(frame).is_some();
        let claimed = peers.list().iter().find(|peer| peer.node == node);
        let admitted = if claimed.is_some_and(|peer| peer.address == Some(from)) {
            self.displaced.remove(&node);
            true
        } else if let Some(owner) = peers.list().iter().find(|peer| peer.address == Some(from)) {
            // The frame comes from a peer's address, but carries another id. That is normal for a retransmission, which
            // keeps the id of the node that first sent it. In an announcement, it shows that the wrong node runs at
            // that address.
            self.displaced.extend(announces.then_some(owner.node));
            !self.displaced.contains(&owner.node)
        } else if announces && claimed.is_none() {
            takes_guests && self.guests.admit(from, frame)
        } else {
            // The address is unlisted. It may use a peer's id until that peer has announced itself from its listed
            // address. This rule admits a peer behind address translation. Frames other than announcements may also
            // come from any address that an announcement was accepted from.
            let unheard =
                claimed.is_some_and(|peer| self.sources.get(&node).is_none_or(|at| Some(*at) != peer.address));
            unheard
                || (!announces
                    && self.sources.values().chain(self.guests.addresses().values()).any(|source| *source == from))
        };
        if announces && !admitted {
            self.rejected = Some((from, node));
        } else if announces && claimed.is_some() {
            self.sources.insert(node, from);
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
        let peers = AddressBook::new(&config("10.0.0.1", &["10.0.0.2"], 5405));
        let (listed, other, mut identities) = (peers.list()[0].node, NodeId(77), Identities::new(NodeId(1)));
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
                identities.admit(IpAddr::from([10, 0, 0, host]), &frame, &peers, false),
                admitted,
                "{case} from {host}"
            );
        }
    }

    #[test]
    fn a_guest_needs_an_id_and_an_address_of_its_own() {
        let (peers, mut identities) =
            (AddressBook::new(&config("10.0.0.1", &["10.0.0.2"], 5405)), Identities::new(NodeId(1)));
        identities.guests.set_members(&[NodeId(1), NodeId(77)]);
        for (case, host, node, announces, admitted) in [
            ("traffic before an announcement", 9, 77, false, false),
            ("a guest", 9, 77, true, true),
            ("its traffic", 9, 77, false, true),
            ("the id of a guest that is a member", 8, 77, true, false),
            ("the local id", 8, 1, true, false),
            ("their traffic", 8, 1, false, false),
            ("a wrong id at a listed address", 2, 78, true, false),
        ] {
            let frame = if announces { merge_detect } else { hold_cancel }(NodeId(node), RingId::default());
            assert_eq!(identities.admit(IpAddr::from([10, 0, 0, host]), &frame, &peers, true), admitted, "{case}");
            identities.reload();
        }
        assert_eq!(identities.guests.addresses(), &BTreeMap::from([(NodeId(77), IpAddr::from([10, 0, 0, 9]))]));
    }
}
