//! The evs service (extended virtual synchrony), as corosync provided it up to version 1.4.
//!
//! Group membership is local: a node does not announce which groups its clients have joined. A message names its
//! groups, and every node delivers it once to each client that is in any of them. Every client receives every
//! transitional and regular configuration, starting with the current one when it connects.

mod index;
pub mod wire;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use evensong_proto::ids::{ClientId, EvsGroup, NodeId, RingId};
use evensong_proto::request::{EVS_JOIN_GROUPS_MAX, EVS_MCAST_GROUPS_MAX};
use evensong_proto::{Payload, ReplyBody, Request, Status, TotemConfchg};

use self::index::Index;
use super::clients::Clients;
use crate::links::{self, Link};
use crate::output::Output;

/// The maximum number of groups of one client, where a group that is joined twice counts twice. corosync has no
/// explicit limit, but a message to the joined groups lists all of them and must fit the size limit.
pub const CLIENT_GROUPS_MAX: usize = EVS_MCAST_GROUPS_MAX;

/// The service.
#[derive(Debug)]
pub struct Evs {
    me: NodeId,
    /// Groups of each client, in the order of joining.
    clients: Clients<Arc<[EvsGroup]>>,
    /// The reverse mapping, from group to clients.
    index: Index,
    /// The latest configuration, transitional or regular.
    config: Arc<TotemConfchg>,
    /// The groups of the last message, whose recipients are cached in `last_receivers`. Most messages go to the same
    /// groups as the previous one.
    last_groups: Option<Arc<[EvsGroup]>>,
    last_receivers: Vec<ClientId>,
}

impl Evs {
    /// The service on node `me`.
    pub fn new(me: NodeId) -> Evs {
        let config = TotemConfchg {
            transitional: false,
            ring: RingId::default(),
            members: Vec::new(),
            left: Vec::new(),
            joined: Vec::new(),
        };
        Evs {
            me,
            clients: Clients::default(),
            index: Index::default(),
            config: Arc::new(config),
            last_groups: None,
            last_receivers: Vec::new(),
        }
    }

    /// A client connected.
    pub fn connect(&mut self, client: ClientId, outputs: &mut VecDeque<Output>) {
        if self.clients.insert(client, Arc::from([])) {
            self.last_groups = None;
            outputs.push_back(Output::EvsConfchg { to: client, change: Arc::clone(&self.config) });
        }
    }

    /// A client disconnected.
    pub fn disconnect(&mut self, client: ClientId) {
        for group in self.clients.remove(client).iter().flat_map(|joined| joined.iter()) {
            self.index.remove(group, client);
        }
        self.last_groups = None;
    }

    /// Answers a synchronous request.
    pub fn answer(&mut self, client: ClientId, request: Request, links: &[Link]) -> Result<ReplyBody, Status> {
        Ok(match request {
            Request::EvsJoin { groups } => {
                self.join(client, &groups)?;
                ReplyBody::None
            }
            Request::EvsLeave { groups } => {
                self.leave(client, &groups)?;
                ReplyBody::None
            }
            Request::EvsMembership => {
                let (local, members) = self.membership(client)?;
                ReplyBody::EvsMembership { local, members }
            }
            Request::EvsAddresses => {
                self.groups(client)?;
                ReplyBody::EvsAddresses(links::addresses(links))
            }
            _ => return Err(Status::InvalidParam),
        })
    }

    /// evs_join.
    pub fn join(&mut self, client: ClientId, groups: &[EvsGroup]) -> Result<(), Status> {
        let joined = self.clients.get_mut(client).ok_or(Status::BadHandle)?;
        if groups.len() > EVS_JOIN_GROUPS_MAX {
            return Err(Status::TooManyGroups);
        }
        if joined.len() + groups.len() > CLIENT_GROUPS_MAX {
            return Err(Status::NoResources);
        }
        *joined = joined.iter().chain(groups).copied().collect();
        for group in groups {
            self.index.add(*group, client);
        }
        self.last_groups = None;
        Ok(())
    }

    /// evs_leave. At the first group that the client is not in, it stops with `CS_ERR_NOT_EXIST`. The client has then
    /// left the groups before that one.
    pub fn leave(&mut self, client: ClientId, groups: &[EvsGroup]) -> Result<(), Status> {
        let joined = self.clients.get_mut(client).ok_or(Status::BadHandle)?;
        let mut result = Ok(());
        let mut left: BTreeMap<EvsGroup, usize> = BTreeMap::new();
        for group in groups {
            if !self.index.remove(group, client) {
                result = Err(Status::NotExist);
                break;
            }
            *left.entry(*group).or_default() += 1;
        }
        let stays = |group: &&EvsGroup| match left.get_mut(*group) {
            Some(times) if *times > 0 => {
                *times -= 1;
                false
            }
            _ => true,
        };
        *joined = joined.iter().filter(stays).copied().collect();
        self.last_groups = None;
        result
    }

    /// Groups that a client is in.
    #[inline]
    pub fn groups(&self, client: ClientId) -> Result<&Arc<[EvsGroup]>, Status> {
        self.clients.get(client).ok_or(Status::BadHandle)
    }

    /// evs_membership_get.
    pub fn membership(&self, client: ClientId) -> Result<(NodeId, Vec<NodeId>), Status> {
        self.groups(client)?;
        Ok((self.me, self.config.members.clone()))
    }

    /// Appends to `into` the local clients that a message to `groups` reaches.
    pub fn receivers(&self, groups: &[EvsGroup], into: &mut Vec<ClientId>) {
        if self.last_groups.as_deref().is_some_and(|last| is_same(last, groups)) {
            into.extend_from_slice(&self.last_receivers);
        } else {
            self.index.members(groups, into);
        }
    }

    /// Delivers a message to the local clients in `groups`.
    pub fn on_mcast(
        &mut self,
        origin: NodeId,
        groups: &Arc<[EvsGroup]>,
        payload: Payload,
        outputs: &mut VecDeque<Output>,
    ) {
        let same = self.last_groups.as_ref().is_some_and(|last| is_same(last, groups));
        if !same {
            let mut receivers = std::mem::take(&mut self.last_receivers);
            receivers.clear();
            self.last_groups = None;
            self.receivers(groups, &mut receivers);
            self.last_receivers = receivers;
            self.last_groups = Some(Arc::clone(groups));
        }
        for to in &self.last_receivers {
            outputs.push_back(Output::EvsDeliver { to: *to, node: origin, payload });
        }
    }

    /// Delivers a configuration change to all clients.
    pub fn on_config(&mut self, change: &Arc<TotemConfchg>, outputs: &mut VecDeque<Output>) {
        self.config = Arc::clone(change);
        for (to, _) in self.clients.iter() {
            outputs.push_back(Output::EvsConfchg { to, change: Arc::clone(change) });
        }
    }
}

/// Whether two lists are equal. The contents are compared only if the pointers differ.
fn is_same(one: &[EvsGroup], other: &[EvsGroup]) -> bool {
    std::ptr::eq(one, other) || one == other
}
