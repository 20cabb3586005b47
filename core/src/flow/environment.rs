//! The parts of a node that flow control consults, and the groups that clients read from and send to.

use std::collections::VecDeque;

use evensong_proto::ids::{ClientId, EvsGroup};
use evensong_proto::Request;

use super::holds::{Blocker, GroupKey, Holds, EVS_GROUPS_MAX};
use crate::output::{LogEvent, LogLevel, Output};
use crate::ring::Ring;
use crate::service::cpg::Cpg;
use crate::service::evs::Evs;
use crate::service::Message;
use crate::time::Instant;

/// The rest of the node during one call.
#[derive(Debug)]
pub(crate) struct Environment<'a> {
    pub cpg: &'a Cpg,
    pub evs: &'a Evs,
    pub ring: &'a mut Ring<Message>,
    pub outputs: &'a mut VecDeque<Output>,
    pub now: Instant,
}

impl Environment<'_> {
    /// The groups whose messages a client receives. `GroupKey::ALL_EVS` replaces a list of more than `EVS_GROUPS_MAX`
    /// evs groups.
    pub fn groups_of(&self, client: ClientId) -> Vec<GroupKey> {
        match self.evs.groups(client) {
            Ok(groups) if groups.len() > EVS_GROUPS_MAX => vec![GroupKey::ALL_EVS],
            Ok(groups) => groups.iter().map(GroupKey::evs).collect(),
            Err(_) => self.cpg_group(client).into_iter().collect(),
        }
    }

    /// The strongest hold on any group to which a message is addressed. A hold is a slow client's request that the
    /// senders of a group wait.
    pub fn blocker(&self, client: ClientId, request: &Request, holds: &Holds) -> Option<Blocker> {
        let evs = |groups: &[EvsGroup]| holds.find(groups.iter().map(GroupKey::evs).chain([GroupKey::ALL_EVS]));
        match request {
            Request::EvsMcastGroups { groups, .. } => evs(groups),
            Request::EvsMcastJoined { .. } => evs(self.evs.groups(client).ok()?),
            _ => holds.find(self.cpg_group(client)),
        }
    }

    /// Roughly the bytes that a request takes on the wire.
    #[inline]
    pub fn cost(&self, client: ClientId, request: &Request) -> u64 {
        /// The headers of a cpg message.
        const OVERHEAD: u64 = 200;
        let groups = match request {
            Request::EvsMcastGroups { groups, .. } => groups.len(),
            Request::EvsMcastJoined { .. } => self.evs.groups(client).map_or(0, |groups| groups.len()),
            _ => 0,
        };
        OVERHEAD + (groups * size_of::<EvsGroup>()) as u64 + request.payload().map_or(0, |data| u64::from(data.len()))
    }

    /// Logs a warning.
    #[track_caller]
    pub fn warn(&mut self, text: String) {
        self.outputs.push_back(Output::Log(Box::new(LogEvent::new(LogLevel::Warning, "IPC", text))));
    }

    fn cpg_group(&self, client: ClientId) -> Option<GroupKey> {
        self.cpg.sender(client).ok().map(|(group, _)| GroupKey::cpg(self.cpg.name(group)))
    }
}
