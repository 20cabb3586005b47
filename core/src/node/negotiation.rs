//! Computes a ring's features from its members' [capabilities](crate::service::capability).
//!
//! It also collects the members' *salts*: random bytes from which the ring's session keys are derived.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{NodeId, RingId};

use crate::features::RingFeatures;
use crate::output::{Salt, SessionStep};
use crate::service::capability::{
    Capability, ACKNOWLEDGEMENTS, BACKPRESSURE, COMPACT_CPG, CONGESTION_CONTROL, OVERLAP, RELAY, SENDER_HOLD,
};

/// Collects the members' announcements during service synchronization.
#[derive(Debug, Default)]
pub struct Negotiation {
    ring: RingId,
    members: Vec<NodeId>,
    /// Members that run the capability service.
    evensong: BTreeSet<NodeId>,
    announced: BTreeMap<NodeId, Capability>,
    features: RingFeatures,
    /// This node's salt, until it is used.
    own_salt: Option<Salt>,
    salts: BTreeMap<NodeId, Salt>,
}

impl Negotiation {
    /// Starts over for a new ring. Queued messages are encoded for the previous ring, so that ring's features remain
    /// until [`Negotiation::finish`]. Only `all_evensong` is updated earlier, because services need it while they
    /// synchronize.
    pub fn start(&mut self, ring: RingId, members: &[NodeId]) {
        *self = Negotiation { ring, members: members.to_vec(), features: self.features, ..Negotiation::default() };
        self.update_all_evensong();
    }

    /// Records that a node's service list for `ring` includes the capability service, which shows that the node runs
    /// evensong. These lists arrive before any service synchronizes.
    pub fn on_service_listed(&mut self, node: NodeId, ring: RingId) {
        if ring == self.ring && self.members.contains(&node) {
            self.evensong.insert(node);
            self.update_all_evensong();
        }
    }

    /// Records an announcement, unless it was made for another ring.
    pub fn on_announcement(&mut self, node: NodeId, capability: Capability) {
        if capability.ring == self.ring {
            self.announced.insert(node, capability);
        }
    }

    /// Stores a fresh salt from the transport, unless this node already has one.
    pub fn offer_salt(&mut self, salt: Salt) {
        self.own_salt.get_or_insert(salt);
    }

    /// The salt to send, unless the ring cannot use session keys.
    pub fn own_salt(&self) -> Option<Salt> {
        self.own_salt.filter(|_| self.features.all_evensong)
    }

    /// Records a member's salt, unless it was sent for another ring.
    pub fn on_salt(&mut self, node: NodeId, ring: RingId, salt: Salt) {
        if ring == self.ring && self.members.contains(&node) {
            self.salts.insert(node, salt);
        }
    }

    /// Ends the exchange of salts, and returns them if all members have sent one. If a ring id file was lost, the ring
    /// id may repeat an old one, and replayed salts of that old ring would pass the check in `on_salt`. So the salt
    /// that was delivered for this node must be the one that it has just generated.
    pub fn take_salts(&mut self, me: NodeId) -> Option<SessionStep> {
        let (own, salts) = (self.own_salt.take()?, std::mem::take(&mut self.salts));
        let is_complete = salts.len() == self.members.len() && salts.get(&me) == Some(&own);
        is_complete.then(|| SessionStep::Accept { ring: self.ring, salts: salts.into_iter().collect() })
    }

    /// Computes the ring's features. A member without a readable announcement counts as a corosync node.
    pub fn finish(&mut self, me: NodeId) -> RingFeatures {
        self.evensong = self.members.iter().copied().filter(|node| self.announced.contains_key(node)).collect();
        self.update_all_evensong();
        let peers = || self.members.iter().filter(|node| **node != me);
        let window = |node: &NodeId| self.supports(*node, CONGESTION_CONTROL).then(|| self.announced[node].window);
        self.features = RingFeatures {
            all_evensong: self.features.all_evensong,
            compact_cpg: self.members.iter().all(|node| self.supports(*node, COMPACT_CPG)),
            // `None` is the minimum, so one member without congestion control makes the result `None`.
            adaptive_window: self.members.iter().map(window).min().flatten(),
            relay: self.members.len() > 2 && self.members.iter().all(|node| self.supports(*node, RELAY)),
            sender_hold: self.members.iter().all(|node| self.supports(*node, SENDER_HOLD)),
            overlap: self.members.iter().all(|node| self.supports(*node, OVERLAP)),
            acknowledgements: self.members.iter().all(|node| self.supports(*node, ACKNOWLEDGEMENTS)),
            peer_obeys_backpressure: peers().any(|node| self.supports(*node, BACKPRESSURE)),
            peer_ignores_backpressure: peers().any(|node| !self.supports(*node, BACKPRESSURE)),
        };
        self.features
    }

    fn update_all_evensong(&mut self) {
        // A single node sends no announcement.
        self.features.all_evensong = self.members.len() == 1 || self.evensong.len() == self.members.len();
    }

    /// The ring of the last regular configuration.
    pub fn ring(&self) -> RingId {
        self.ring
    }

    /// The features in use.
    #[inline]
    pub fn features(&self) -> RingFeatures {
        self.features
    }

    /// Whether a member has announced a capability flag.
    pub fn supports(&self, node: NodeId, flag: u64) -> bool {
        self.announced.get(&node).is_some_and(|capability| capability.flags & flag != 0)
    }

    /// The flags of each member that has made an announcement.
    pub fn flags(&self) -> Vec<(NodeId, u64)> {
        self.announced.iter().map(|(node, capability)| (*node, capability.flags)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RING: RingId = RingId { rep: NodeId(1), seq: 8 };
    const CURRENT: Capability = Capability {
        version: 1,
        flags: BACKPRESSURE | COMPACT_CPG | CONGESTION_CONTROL,
        ring: RING,
        window: 3000,
        max_messages: 0,
    };

    /// The features of a ring of node 1 and a node with this announcement.
    fn features_with_peer(peer: Capability) -> RingFeatures {
        let mut negotiation = Negotiation::default();
        negotiation.start(RING, &[NodeId(1), NodeId(2)]);
        for (node, capability) in [(NodeId(1), CURRENT), (NodeId(2), peer)] {
            assert!(!negotiation.features().all_evensong);
            negotiation.on_service_listed(node, RING);
            negotiation.on_announcement(node, capability);
        }
        assert!(negotiation.features().all_evensong);
        negotiation.finish(NodeId(1))
    }

    #[test]
    fn session_keys_need_the_salts_of_all_members_and_a_fresh_salt_of_this_node() {
        let accepts = |salts: &[(u32, RingId, u8)]| {
            let mut negotiation = Negotiation::default();
            negotiation.start(RING, &[NodeId(1), NodeId(2)]);
            negotiation.offer_salt([1; 32]);
            salts.iter().for_each(|(node, ring, byte)| negotiation.on_salt(NodeId(*node), *ring, [*byte; 32]));
            [(); 2].map(|()| negotiation.take_salts(NodeId(1)).is_some())
        };
        assert_eq!(accepts(&[(1, RING, 1), (2, RING, 2)]), [true, false]);
        for salts in
            [[(1, RING, 9), (2, RING, 2)], [(1, RING, 1), (3, RING, 2)], [(1, RING, 1), (2, RingId::default(), 2)]]
        {
            assert_eq!(accepts(&salts), [false; 2], "{salts:?}");
        }
    }

    #[test]
    fn a_ring_uses_what_all_members_support() {
        let corosync = RingFeatures { peer_ignores_backpressure: true, ..RingFeatures::default() };
        assert_eq!(features_with_peer(Capability { ring: RingId::default(), ..CURRENT }), corosync);
        assert_eq!(
            features_with_peer(Capability { flags: 0, ..CURRENT }),
            RingFeatures { all_evensong: true, ..corosync }
        );
        let all = features_with_peer(Capability { window: 70, ..CURRENT });
        assert!(all.all_evensong && all.compact_cpg && all.peer_obeys_backpressure && !all.peer_ignores_backpressure);
        assert_eq!(all.adaptive_window, Some(70));
    }
}
