//! Explains backpressure in the debug log: which reader blocks which group, and which local senders wait for it.
//!
//! Only blocking holds are reported. A pacing hold lasts for a moment, and is part of every flood.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{ClientId, GroupName, NodeId};

use super::holds::{Blocker, GroupKey};
use super::reader::Pressure;
use super::{Environment, Flow};
use crate::debug::{DebugEvent, FlowEvent, Topic};
use crate::time::Instant;

/// What the debug log has last reported.
#[derive(Debug, Default)]
pub struct Explained {
    /// The blocking holds by node, process and group, each with its start and the name of its group.
    holds: BTreeMap<(NodeId, u32, GroupKey), (Instant, Option<GroupName>)>,
    /// The blocked senders, each with the start of its wait and the hold that blocks it, unless its own backlog does.
    senders: BTreeMap<ClientId, (Instant, Option<Blocker>)>,
    is_token_throttled: bool,
}

impl Flow {
    /// Forgets what has been reported, because the debug log is switched on or off.
    pub fn reset_explained(&mut self) {
        self.explained = Explained::default();
    }

    /// Reports the changes since the last call. Call it whenever holds or backlogs may have changed.
    #[inline]
    pub fn explain(&mut self, node: &mut Environment<'_>) {
        if node.ring.debug().has(Topic::Flow) {
            self.explain_holds(node);
            self.explain_resumed_senders(node);
            self.explain_token(node);
        }
    }

    /// Reports that a sender is blocked, unless it has been so since the last report.
    pub(super) fn explain_blocked(&mut self, id: ClientId, blocker: Option<Blocker>, node: &mut Environment<'_>) {
        if !node.ring.debug().has(Topic::Flow) || self.explained.senders.contains_key(&id) {
            return;
        }
        let Some(pid) = self.clients.get(id).map(|client| client.pid) else { return };
        // The hold may be older than the debug log.
        self.explain_holds(node);
        self.explained.senders.insert(id, (node.now, blocker));
        report(node, FlowEvent::SenderBlocked { pid, reader: blocker.map(|blocker| (blocker.node, blocker.pid)) });
    }

    #[cold]
    fn explain_holds(&mut self, node: &mut Environment<'_>) {
        let current: BTreeSet<_> = self.holds.blocking().collect();
        self.explained.holds.retain(|key, (since, group)| {
            if current.contains(key) {
                return true;
            }
            let lasted = node.now.since(*since);
            report(node, FlowEvent::HoldEnded { node: key.0, pid: key.1, group: *group, lasted });
            false
        });
        if self.explained.holds.len() == current.len() {
            return;
        }

        let cpg = node.cpg;
        let names: BTreeMap<GroupKey, &GroupName> = cpg.names().map(|name| (GroupKey::cpg(name), name)).collect();
        for key in current {
            if self.explained.holds.contains_key(&key) {
                continue;
            }
            let (holder, pid, group_key) = key;
            let group = names.get(&group_key).map(|name| **name);
            let backlog = if holder == self.me { self.backlog_behind(pid, group_key) } else { None };
            self.explained.holds.insert(key, (node.now, group));
            report(node, FlowEvent::HoldStarted { node: holder, pid, group, backlog });
        }
    }

    /// The backlog of the local reader that has placed this hold.
    fn backlog_behind(&self, pid: u32, group: GroupKey) -> Option<u64> {
        let (id, _) =
            self.local.iter().find(|(_, holds)| holds.iter().any(|hold| hold.pid == pid && hold.group == group))?;
        Some(self.clients.get(*id)?.reader.foreign())
    }

    fn explain_resumed_senders(&mut self, node: &mut Environment<'_>) {
        self.explained.senders.retain(|id, (since, blocker)| {
            let Some(client) = self.clients.get(*id) else { return false };
            let is_blocked = match blocker {
                Some(blocker) => self.holds.find([blocker.group]).is_some_and(|hold| hold.pressure == Pressure::Block),
                None => client.reader.must_read(&self.limits),
            };
            if !is_blocked {
                let waited = node.now.since(*since);
                report(node, FlowEvent::SenderResumed { pid: client.pid, waited });
            }
            is_blocked
        });
    }

    fn explain_token(&mut self, node: &mut Environment<'_>) {
        let reader = self.throttling_reader.and_then(|id| self.clients.get(id));
        if reader.is_some() == self.explained.is_token_throttled {
            return;
        }
        self.explained.is_token_throttled = reader.is_some();
        match reader {
            Some(reader) => report(node, FlowEvent::TokenThrottled { pid: reader.pid }),
            None => report(node, FlowEvent::TokenReleased),
        }
    }
}

fn report(node: &mut Environment<'_>, event: FlowEvent) {
    node.outputs.push_back(DebugEvent::Flow(event).into());
}
