//! Updates the cpg groups after a change of the ring's membership.
//!
//! During service synchronization, every node multicasts a *joinlist* of its own processes and their groups. Once all
//! joinlists are delivered, every node applies the same steps and notifies the affected groups:
//!
//! 1. The processes of nodes that left the ring, even briefly, leave with `CPG_REASON_NODEDOWN`.
//! 2. Listed processes that are not yet members join with `CPG_REASON_NODEUP`.
//! 3. Members on other nodes that are missing from the joinlists leave with `CPG_REASON_PROCDOWN`.
//!
//! Finally, the clients get the new totem configuration.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::{CpgMember, TotemConfchg};

use super::groups::PROCESSES_MAX;
use super::wire::{self, Downlist};
use super::{listed, Cpg, REASON_NODEDOWN, REASON_NODEUP, REASON_PROCDOWN};
use crate::output::Output;
use crate::service::{GroupIndex, Membership};

/// A membership change that is being synchronized.
#[derive(Debug)]
pub(super) struct Change {
    /// The nodes that were in every transitional configuration since the last completed synchronization; `None` if no
    /// transitional configuration has been delivered since then.
    survivors: Option<Vec<NodeId>>,
    /// The latest regular configuration.
    config: Arc<TotemConfchg>,
    /// The processes in the joinlists that other nodes have sent so far.
    pub(super) reported: Vec<(NodeId, u32, GroupName)>,
    /// Processes that left during synchronization. A corosync node sends such a leave at once, but its joinlist may
    /// still name the process, whether that list arrives before or after the leave. Joinlist entries for these
    /// processes are ignored.
    gone: BTreeSet<(NodeId, u32, GroupName)>,
}

impl Change {
    pub fn new(config: Arc<TotemConfchg>) -> Change {
        Change { survivors: None, config, reported: Vec::new(), gone: BTreeSet::new() }
    }
}

/// The maximum number of entries in one joinlist message, which keeps it below the message size limit.
const JOINLIST_MAX: usize = 4096;

impl Cpg {
    /// Records a configuration change. It takes effect in [`Cpg::activate`], but the clients that have asked for
    /// transitional configurations get those at once, ahead of the messages that are delivered in them.
    pub fn on_config(&mut self, change: &Arc<TotemConfchg>, outputs: &mut VecDeque<Output>) {
        self.change.reported.clear();
        self.change.gone.clear();
        if change.transitional {
            let stays = |node: &NodeId| change.members.contains(node);
            self.change.survivors = Some(match self.change.survivors.take() {
                Some(survivors) => survivors.into_iter().filter(stays).collect(),
                None => change.members.clone(),
            });
            for (client, state) in self.clients.iter() {
                if state.wants_transitional && !state.finalized {
                    outputs.push_back(Output::CpgTotemConfchg { to: client, change: Arc::clone(change) });
                }
            }
        } else {
            self.change.config = Arc::clone(change);
        }
    }

    /// The members of the last synchronized configuration that have left since, including those that have come back.
    fn lost(&self) -> Vec<NodeId> {
        let Some(survivors) = &self.change.survivors else { return Vec::new() };
        self.config.members.iter().copied().filter(|node| !survivors.contains(node)).collect()
    }

    /// Encodes the downlist message, which names the nodes that left.
    pub fn downlist(&self) -> Vec<u8> {
        let old_members = u32::try_from(self.config.members.len()).unwrap_or(u32::MAX);
        let mut downlist = Vec::new();
        wire::encode_downlist(&Downlist { old_members, left: self.lost() }, &mut downlist);
        downlist
    }

    /// The messages that together list this node's processes; none if it has no process in a group.
    pub fn joinlists(&self) -> Vec<Vec<u8>> {
        let own: Vec<(u32, GroupName)> = self
            .groups
            .processes()
            .filter(|process| process.node == self.me)
            .map(|process| (process.pid, self.groups.get(process.group).name))
            .collect();
        let joinlists = own.chunks(JOINLIST_MAX).map(|chunk| {
            let mut out = Vec::new();
            wire::encode_joinlist(chunk, &mut out);
            out
        });
        joinlists.collect()
    }

    /// Records a joinlist of node `origin`, up to `PROCESSES_MAX` entries per node. This node's own list is ignored.
    pub fn on_joinlist(&mut self, origin: NodeId, list: Vec<(u32, GroupName)>) {
        if origin != self.me {
            let reported = self.change.reported.iter().filter(|(node, ..)| *node == origin).count();
            let list = list.into_iter().take(PROCESSES_MAX.saturating_sub(reported));
            self.change.reported.extend(list.map(|(pid, group)| (origin, pid, group)));
        }
    }

    /// Records a leave if it arrives during synchronization.
    pub(super) fn note_leave(&mut self, origin: NodeId, leave: &Membership) {
        if self.change.survivors.is_some() && self.change.gone.len() < PROCESSES_MAX {
            self.change.gone.insert((origin, leave.pid, leave.group));
        }
    }

    /// All joinlists have been delivered, so the membership change takes effect.
    pub fn activate(&mut self, outputs: &mut VecDeque<Output>) {
        let lost = self.lost();
        self.change.survivors = None;
        self.config = Arc::clone(&self.change.config);
        let gone = std::mem::take(&mut self.change.gone);
        let mut reported = std::mem::take(&mut self.change.reported);
        reported.retain(|process| !gone.contains(process));
        self.remove_nodes(&lost, outputs);
        self.insert_reported(&reported, outputs);
        self.remove_unreported(&reported, outputs);
        for (client, state) in self.clients.iter() {
            if !state.finalized {
                outputs.push_back(Output::CpgTotemConfchg { to: client, change: Arc::clone(&self.config) });
            }
        }
    }

    fn remove_nodes(&mut self, down: &[NodeId], outputs: &mut VecDeque<Output>) {
        if down.is_empty() {
            return;
        }
        let mut lost: BTreeMap<_, (GroupIndex, Vec<CpgMember>)> = BTreeMap::new();
        for process in self.groups.processes().filter(|process| down.contains(&process.node)) {
            let name = self.groups.get(process.group).name;
            let left = &mut lost.entry(name).or_insert((process.group, Vec::new())).1;
            left.push(listed((process.node, process.pid), REASON_NODEDOWN));
        }
        for (index, left) in lost.into_values() {
            self.remove_members(index, &left, outputs);
        }
    }

    fn remove_members(&mut self, index: GroupIndex, left: &[CpgMember], outputs: &mut VecDeque<Output>) {
        for member in left {
            self.groups.remove(index, member.node, member.pid);
        }
        self.notify(index, &[], left, outputs);
        self.groups.close_if_unused(index);
    }

    fn insert_reported(&mut self, reported: &[(NodeId, u32, GroupName)], outputs: &mut VecDeque<Output>) {
        let mut fresh: BTreeMap<GroupName, (GroupIndex, Vec<CpgMember>)> = BTreeMap::new();
        for (node, pid, group) in reported {
            let index = self.groups.open(group);
            if self.groups.insert(index, *node, *pid) {
                let joined = &mut fresh.entry(*group).or_insert((index, Vec::new())).1;
                joined.push(listed((*node, *pid), REASON_NODEUP));
            }
        }
        for (index, joined) in fresh.into_values() {
            self.notify(index, &joined, &[], outputs);
        }
    }

    fn remove_unreported(&mut self, reported: &[(NodeId, u32, GroupName)], outputs: &mut VecDeque<Output>) {
        // With many thousands of processes, a linear search for each one would stall the node.
        let reported: BTreeSet<_> = reported.iter().copied().collect();
        let mut gone = Vec::new();
        for process in self.groups.processes().filter(|process| process.node != self.me) {
            let group = self.groups.get(process.group).name;
            if !reported.contains(&(process.node, process.pid, group)) {
                gone.push((process.group, listed((process.node, process.pid), REASON_PROCDOWN)));
            }
        }
        for (index, member) in gone {
            self.remove_members(index, &[member], outputs);
        }
    }
}
