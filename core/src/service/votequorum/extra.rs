//! Stores the extra information that the quorum device of each member can publish. votequorum distributes these bytes
//! to clients, and does not interpret them.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::votequorum::Event;

/// The information that members have sent, and the clients that may receive events about it.
#[derive(Clone, Debug, Default)]
pub struct ExtraInfo {
    /// The information of each node that has any.
    nodes: BTreeMap<NodeId, Vec<u8>>,
    /// The clients that have set or read extra information. Only they get its events, because older libraries fail on
    /// an unknown event.
    aware: BTreeSet<ClientId>,
}

impl ExtraInfo {
    pub fn of(&self, node: NodeId) -> &[u8] {
        self.nodes.get(&node).map_or(&[], Vec::as_slice)
    }

    /// Empty `info` removes the entry.
    pub fn set(&mut self, node: NodeId, info: &[u8]) {
        self.nodes.remove(&node);
        self.nodes.extend((!info.is_empty()).then(|| (node, info.to_vec())));
    }

    /// Records that a client sets or reads extra information, and so understands its events.
    pub fn on_request(&mut self, client: ClientId) {
        self.aware.insert(client);
    }

    pub fn disconnect(&mut self, client: ClientId) {
        self.aware.remove(&client);
    }

    pub fn is_aware(&self, client: ClientId) -> bool {
        self.aware.contains(&client)
    }

    /// The events that give a client the stored information of all nodes when it starts tracking. There are none unless
    /// the client has set or read extra information.
    pub fn events(&self, client: ClientId, context: u64) -> impl Iterator<Item = Event> + '_ {
        let nodes = self.nodes.iter().filter(move |_| self.is_aware(client));
        nodes.map(move |(node, info)| Event::ExtraInfo { context, node: *node, info: info.clone() })
    }
}
