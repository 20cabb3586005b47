//! Service synchronization after a membership change, as in corosync's sync engine. All members synchronize their
//! services one at a time and in the same order, with a barrier after each.
//!
//! First, every member sends the list of its services that take part (the *service build* message). The members then go
//! through the union of those lists in ascending order. For each service, a member sends that service's state and then
//! a barrier. When the barriers of all members have arrived, the service is activated. For a service that only other
//! members have, a node sends just the barrier. Messages with another ring id belong to an earlier synchronization, and
//! are ignored.

use std::collections::BTreeSet;

use evensong_proto::ids::{NodeId, RingId};

use crate::wire::sync::{SyncMessage, SERVICES_MAX};

/// An action that the node must take. Steps are executed in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send this message.
    Send(SyncMessage),
    /// Send this service's state.
    Process(u32),
    /// Activate this service.
    Activate(u32),
    /// Synchronization is complete.
    Done,
}

/// One synchronization, from a regular configuration to the last barrier.
#[derive(Debug)]
struct Round {
    ring: RingId,
    members: Vec<NodeId>,
    /// The services to synchronize: at first this node's, then those of all members.
    services: BTreeSet<u32>,
    /// The service that is synchronizing; `None` while the service lists are collected.
    current: Option<u32>,
    /// The members whose service list, or whose barrier for the current service, has arrived.
    received_from: BTreeSet<NodeId>,
}

/// The sync engine.
#[derive(Debug, Default)]
pub struct Sync {
    round: Option<Round>,
}

impl Sync {
    /// Whether a synchronization is in progress.
    pub fn is_running(&self) -> bool {
        self.round.is_some()
    }

    /// Whether the last service is synchronizing.
    pub fn is_at_last_service(&self) -> bool {
        self.round
            .as_ref()
            .is_some_and(|round| round.current.is_some() && round.current.as_ref() == round.services.last())
    }

    /// The members whose service list or barrier is outstanding.
    pub fn missing(&self) -> Vec<NodeId> {
        let Some(round) = &self.round else { return Vec::new() };
        round.members.iter().copied().filter(|node| !round.received_from.contains(node)).collect()
    }

    /// Abandons the synchronization in progress, if any, because the ring is changing.
    pub fn abort(&mut self) {
        self.round = None;
    }

    /// Starts to synchronize a regular configuration. `services` are this node's services that take part.
    pub fn start(&mut self, ring: RingId, members: &[NodeId], services: &[u32]) -> Vec<Step> {
        let services: BTreeSet<u32> = services.iter().copied().collect();
        if members.len() == 1 {
            // A ring of one has no member to wait for, so it sends nothing.
            self.round = None;
            let both = services.into_iter().flat_map(|service| [Step::Process(service), Step::Activate(service)]);
            return both.chain([Step::Done]).collect();
        }
        let build = SyncMessage::Build { ring, services: services.iter().copied().collect() };
        let members = members.to_vec();
        self.round = Some(Round { ring, members, services, current: None, received_from: BTreeSet::new() });
        vec![Step::Send(build)]
    }

    /// Handles a member's message. This node's own messages also arrive here.
    pub fn take(&mut self, from: NodeId, message: &SyncMessage) -> Vec<Step> {
        let Some(round) = &mut self.round else { return Vec::new() };
        let (SyncMessage::Build { ring, .. } | SyncMessage::Barrier { ring }) = message;
        if *ring != round.ring || !round.members.contains(&from) {
            return Vec::new();
        }
        match (message, round.current) {
            (SyncMessage::Build { services, .. }, None) => {
                round.received_from.insert(from);
                round.services.extend(services.iter().copied().filter(|id| *id < SERVICES_MAX as u32));
                if round.received_from.len() < round.members.len() {
                    return Vec::new();
                }
                let first = round.services.first().copied();
                self.go_to(first)
            }
            (SyncMessage::Barrier { .. }, Some(current)) => {
                round.received_from.insert(from);
                if round.received_from.len() < round.members.len() {
                    return Vec::new();
                }
                let next = round.services.range(current + 1..).next().copied();
                let mut steps = vec![Step::Activate(current)];
                steps.extend(self.go_to(next));
                steps
            }
            _ => Vec::new(),
        }
    }

    /// Starts to synchronize `service`, or ends the synchronization if it is `None`.
    fn go_to(&mut self, service: Option<u32>) -> Vec<Step> {
        let Some(round) = &mut self.round else { return Vec::new() };
        round.received_from.clear();
        round.current = service;
        match service {
            Some(service) => vec![Step::Process(service), Step::Send(SyncMessage::Barrier { ring: round.ring })],
            None => {
                self.round = None;
                vec![Step::Done]
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RING: RingId = RingId { rep: NodeId(1), seq: 8 };

    fn build(services: &[u32]) -> SyncMessage {
        SyncMessage::Build { ring: RING, services: services.to_vec() }
    }

    const BARRIER: SyncMessage = SyncMessage::Barrier { ring: RING };

    #[test]
    fn two_nodes_with_different_services() {
        let mut sync = Sync::default();
        let members = [NodeId(1), NodeId(2)];
        assert_eq!(sync.start(RING, &members, &[0, 2]), [Step::Send(build(&[0, 2]))]);
        assert_eq!(sync.take(NodeId(1), &build(&[0, 2])), []);
        assert_eq!(sync.take(NodeId(2), &BARRIER), [], "a barrier before the service lists must be ignored");
        let old = RingId { rep: NodeId(1), seq: 4 };
        assert_eq!(sync.take(NodeId(2), &SyncMessage::Build { ring: old, services: vec![9] }), []);
        assert_eq!(sync.take(NodeId(2), &build(&[1, 2])), [Step::Process(0), Step::Send(BARRIER)]);
        for (done, next) in [(0, 1), (1, 2)] {
            assert_eq!(sync.take(NodeId(2), &BARRIER), []);
            assert_eq!(sync.take(NodeId(2), &BARRIER), [], "a duplicate barrier must be ignored");
            let steps = [Step::Activate(done), Step::Process(next), Step::Send(BARRIER)];
            assert_eq!(sync.take(NodeId(1), &BARRIER), steps);
        }
        sync.take(NodeId(1), &BARRIER);
        assert_eq!(sync.take(NodeId(2), &BARRIER), [Step::Activate(2), Step::Done]);
        assert!(!sync.is_running());
    }

    #[test]
    fn one_node_has_nobody_to_wait_for() {
        let mut sync = Sync::default();
        let steps = [Step::Process(0), Step::Activate(0), Step::Process(2), Step::Activate(2), Step::Done];
        assert_eq!(sync.start(RING, &[NodeId(1)], &[2, 0]), steps);
    }
}
