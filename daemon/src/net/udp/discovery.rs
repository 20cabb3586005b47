//! Learns the address of each node id from its frames, for nodes that are in no nodelist.
//!
//! A node needs its successor's address to send it the token, but frames contain only node ids. The address is known in
//! time, because every member of a ring has sent a join message from its own address before the first token. While a
//! node is a member, no other address can claim its id.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use evensong_core::wire::frame::{FrameHeader, FrameType};
use evensong_core::wire::status::is_status;
use evensong_proto::ids::{NodeId, NODES_MAX};

/// The id of the node at a frame's source address. Only join, merge-detect and status frames count, because a frame
/// that another node retransmits still carries the id of its first sender. Leave messages, which are joins from node 0,
/// do not count.
pub fn announced(frame: &[u8]) -> Option<NodeId> {
    let FrameHeader { kind, node, .. } = FrameHeader::decode(frame).ok()?;
    (node != NodeId(0) && (matches!(kind, FrameType::Join | FrameType::MergeDetect) || is_status(frame)))
        .then_some(node)
}

/// The known nodes. Each collection has at most [`NODES_MAX`] entries.
#[derive(Debug)]
pub struct Discovery {
    local: NodeId,
    addresses: BTreeMap<NodeId, IpAddr>,
    members: Vec<NodeId>,
    /// Senders whose last claim was refused.
    refused: BTreeSet<IpAddr>,
    changed: bool,
    /// The last refused claim, until it is reported.
    pub conflict: Option<(IpAddr, NodeId)>,
}

impl Discovery {
    /// Starts with no known peer.
    pub fn new(local: NodeId) -> Discovery {
        let (addresses, members, refused) = Default::default();
        Discovery { local, addresses, members, refused, changed: false, conflict: None }
    }

    /// Sets the members of the current ring.
    pub fn set_members(&mut self, members: &[NodeId]) {
        members.clone_into(&mut self.members);
    }

    /// The known peers.
    pub fn addresses(&self) -> &BTreeMap<NodeId, IpAddr> {
        &self.addresses
    }

    /// Whether the known peers have changed since the last call.
    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    /// Learns from a frame, and returns whether it may reach the ring.
    pub fn admit(&mut self, from: IpAddr, frame: &[u8]) -> bool {
        let Some(node) = announced(frame) else {
            return !self.refused.contains(&from);
        };
        if self.addresses.get(&node) == Some(&from) || self.learn(node, from) {
            self.refused.remove(&from);
            return true;
        }
        if self.refused.len() == NODES_MAX {
            self.refused.pop_first();
        }
        self.refused.insert(from);
        self.conflict = Some((from, node));
        false
    }

    fn learn(&mut self, node: NodeId, from: IpAddr) -> bool {
        if node == self.local || (self.members.contains(&node) && self.addresses.contains_key(&node)) {
            return false;
        }
        // An earlier id at this address is removed, because the host may have restarted with another id. A full table
        // also drops all non-members. That always makes room, because a ring has at most `NODES_MAX` members and one of
        // them, the local node, has no entry.
        let is_full = self.addresses.len() >= NODES_MAX;
        self.addresses.retain(|known, address| *address != from && (!is_full || self.members.contains(known)));
        self.addresses.insert(node, from);
        self.changed = true;
        true
    }
}

#[cfg(test)]
mod tests {
    use evensong_core::wire::frame::{hold_cancel, merge_detect};
    use evensong_proto::ids::RingId;

    use super::*;

    fn address(host: u32) -> IpAddr {
        (0x0a00_0000 + host).to_be_bytes().into()
    }

    fn announce(discovery: &mut Discovery, host: u32, node: u32) -> bool {
        discovery.admit(address(host), &merge_detect(NodeId(node), RingId::default()))
    }

    #[test]
    fn an_id_moves_only_after_its_node_has_left() {
        let mut discovery = Discovery::new(NodeId(1));
        assert!(announce(&mut discovery, 2, 2));
        discovery.set_members(&[NodeId(1), NodeId(2)]);
        assert!(!announce(&mut discovery, 9, 1) && !announce(&mut discovery, 9, 2));
        assert!(!discovery.admit(address(9), &hold_cancel(NodeId(2), RingId::default())));
        discovery.set_members(&[NodeId(1)]);
        assert!(announce(&mut discovery, 9, 2));
        assert_eq!(discovery.addresses(), &BTreeMap::from([(NodeId(2), address(9))]));
    }

    #[test]
    fn many_senders_neither_grow_the_tables_nor_evict_a_member() {
        let mut discovery = Discovery::new(NodeId(1));
        discovery.set_members(&[NodeId(1), NodeId(2)]);
        for host in 2..1000 {
            assert!(announce(&mut discovery, host, host) && !announce(&mut discovery, host + 1000, 1));
            assert!(discovery.addresses.len() <= NODES_MAX && discovery.refused.len() <= NODES_MAX);
        }
        assert_eq!(discovery.addresses[&NodeId(2)], address(2));
    }
}
