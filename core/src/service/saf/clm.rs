//! The SA Forum cluster membership service (CLM). It only reports the ring's members to local clients, so it sends no
//! messages over the ring.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::saf::clm::{Member, View, JOINED, LEFT, NO_CHANGE};
use evensong_proto::saf::Event;
use evensong_proto::TotemConfchg;

use crate::service::context::Context;
use crate::time::Instant;

#[derive(Debug, Default)]
pub struct Membership {
    /// The view number, which is the ring sequence number.
    number: u64,
    /// When and in which view each member joined.
    members: BTreeMap<NodeId, (Instant, u64)>,
    trackers: BTreeSet<ClientId>,
}

impl Membership {
    pub fn track(&mut self, client: ClientId, on: bool) {
        if on {
            self.trackers.insert(client);
        } else {
            self.trackers.remove(&client);
        }
    }

    pub fn view(&self, context: &Context<'_>) -> View {
        let addresses = crate::links::addresses(context.links);
        let member = |(&node, &(since, initial_view)): (&NodeId, &(Instant, u64))| Member {
            node,
            address: addresses.iter().find(|(other, _)| *other == node).map(|(_, address)| *address),
            age: context.now.since(since).0,
            initial_view,
            change: NO_CHANGE,
        };
        View { number: self.number, local: context.config.node, nodes: self.members.iter().map(member).collect() }
    }

    /// Applies a regular configuration and notifies the trackers. A node that has restarted since the last one is
    /// reported as joined again.
    pub fn on_ring(&mut self, change: &TotemConfchg, context: &mut Context<'_>) {
        let before = (!self.trackers.is_empty()).then(|| self.view(context));
        self.number = change.ring.seq;
        self.members.retain(|node, _| change.members.contains(node) && !change.joined.contains(node));
        for node in &change.members {
            self.members.entry(*node).or_insert((context.now, self.number));
        }
        let Some(before) = before else { return };
        let mut view = self.view(context);
        view.nodes.iter_mut().filter(|node| node.initial_view == self.number).for_each(|node| node.change = JOINED);
        let left = before.nodes.into_iter().filter(|old| !change.members.contains(&old.node));
        view.nodes.extend(left.map(|old| Member { change: LEFT, ..old }));
        if view.nodes.iter().any(|node| node.change != NO_CHANGE) {
            self.trackers.iter().for_each(|to| context.send_event(*to, Event::View { tag: None, view: view.clone() }));
        }
    }
}
