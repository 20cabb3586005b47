//! The table of cpg groups: their member processes, which are the same on all nodes, and their local clients.
//!
//! A group keeps its index in the table while it is in use, so that sending a message needs no lookup by name. All
//! processes are also kept in one index, sorted by node and pid, which determines the order in which clients iterate
//! over them. A membership change may add or remove thousands of them, so no operation on one visits the others.

use std::collections::BTreeMap;

use evensong_proto::ids::{ClientId, GroupName, NodeId};

use crate::service::GroupIndex;

/// A process group.
#[derive(Debug)]
pub struct Group {
    /// Its name.
    pub name: GroupName,
    /// Its processes (node, pid), sorted.
    pub members: Vec<(NodeId, u32)>,
    /// The local clients that have joined it, or are joining or leaving.
    pub attached: Vec<ClientId>,
    /// The attached clients whose join has completed. They receive the group's messages.
    pub listeners: Vec<ClientId>,
    /// Whether a warning has been logged that the group has more members than a member list can hold.
    pub warned_of_truncation: bool,
}

impl Group {
    /// Whether any process of the node is a member.
    #[inline]
    pub fn has_node(&self, node: NodeId) -> bool {
        let at = self.members.partition_point(|member| member.0 < node);
        self.members.get(at).is_some_and(|member| member.0 == node)
    }

    /// Whether this process is a member.
    pub fn has(&self, node: NodeId, pid: u32) -> bool {
        self.members.binary_search(&(node, pid)).is_ok()
    }
}

/// One process of one group.
#[derive(Clone, Copy, Debug)]
pub struct Process {
    /// Its node.
    pub node: NodeId,
    /// Its process id.
    pub pid: u32,
    /// Its group.
    pub group: GroupIndex,
}

/// All groups.
#[derive(Debug, Default)]
pub struct Groups {
    by_name: BTreeMap<GroupName, GroupIndex>,
    table: Vec<Group>,
    unused: Vec<GroupIndex>,
    /// The group of each membership, by node, pid and serial number of the join.
    processes: BTreeMap<(NodeId, u32, u64), GroupIndex>,
    /// The serial number under which each membership is in `processes`.
    serials: BTreeMap<(NodeId, u32, GroupIndex), u64>,
    last_serial: u64,
    /// The number of memberships of each node that has any.
    counts: BTreeMap<NodeId, usize>,
}

/// The maximum number of group memberships that are recorded for one remote node. It is far above real use, and keeps a
/// faulty node from exhausting the memory of all others.
pub const PROCESSES_MAX: usize = 1 << 16;

impl Groups {
    /// The group with this index.
    #[inline]
    pub fn get(&self, index: GroupIndex) -> &Group {
        &self.table[index.0 as usize]
    }

    /// The group with this index.
    pub fn get_mut(&mut self, index: GroupIndex) -> &mut Group {
        &mut self.table[index.0 as usize]
    }

    /// The index of the group with this name, if it is in use.
    #[inline]
    pub fn find(&self, name: &[u8]) -> Option<GroupIndex> {
        self.by_name.get(name).copied()
    }

    /// The names of all groups in use.
    pub fn names(&self) -> impl Iterator<Item = &GroupName> {
        self.by_name.keys()
    }

    /// All processes of all groups, sorted by node and pid. The entries of a process that is in several groups are in
    /// the order of joining.
    pub fn processes(&self) -> impl DoubleEndedIterator<Item = Process> + '_ {
        self.processes.iter().map(|(&(node, pid, _), &group)| Process { node, pid, group })
    }

    /// Whether a node has fewer than [`PROCESSES_MAX`] memberships.
    pub fn has_room(&self, node: NodeId) -> bool {
        self.counts.get(&node).is_none_or(|count| *count < PROCESSES_MAX)
    }

    /// The index of a group, which is created if necessary. The caller must then attach a client or insert a process.
    pub fn open(&mut self, name: &GroupName) -> GroupIndex {
        if let Some(index) = self.find(name.bytes()) {
            return index;
        }
        let group = Group {
            name: *name,
            members: Vec::new(),
            attached: Vec::new(),
            listeners: Vec::new(),
            warned_of_truncation: false,
        };
        let index = if let Some(index) = self.unused.pop() {
            self.table[index.0 as usize] = group;
            index
        } else {
            self.table.push(group);
            GroupIndex(u32::try_from(self.table.len() - 1).expect("the group index must fit a u32"))
        };
        self.by_name.insert(*name, index);
        index
    }

    /// Frees a group's index if it has neither members nor local clients.
    pub fn close_if_unused(&mut self, index: GroupIndex) {
        let group = self.get(index);
        if group.members.is_empty() && group.attached.is_empty() {
            let name = group.name;
            self.by_name.remove(&name);
            self.unused.push(index);
        }
    }

    /// Adds a process; false if it is in the group already.
    pub fn insert(&mut self, index: GroupIndex, node: NodeId, pid: u32) -> bool {
        let members = &mut self.get_mut(index).members;
        let Err(at) = members.binary_search(&(node, pid)) else { return false };
        members.insert(at, (node, pid));
        self.last_serial += 1;
        self.processes.insert((node, pid, self.last_serial), index);
        self.serials.insert((node, pid, index), self.last_serial);
        *self.counts.entry(node).or_default() += 1;
        true
    }

    /// Takes a process out of a group.
    pub fn remove(&mut self, index: GroupIndex, node: NodeId, pid: u32) {
        let members = &mut self.get_mut(index).members;
        let Ok(at) = members.binary_search(&(node, pid)) else { return };
        members.remove(at);
        let serial = self.serials.remove(&(node, pid, index)).expect("each member must have a serial number");
        self.processes.remove(&(node, pid, serial));
        let count = self.counts.get_mut(&node).expect("each member must be counted");
        *count -= 1;
        if *count == 0 {
            self.counts.remove(&node);
        }
    }

    /// Adds a local client to a group.
    pub fn attach(&mut self, index: GroupIndex, client: ClientId) {
        self.get_mut(index).attached.push(client);
    }

    /// Takes a local client out of a group, and frees the group's index if the group is then unused.
    pub fn detach(&mut self, index: GroupIndex, client: ClientId) {
        let group = self.get_mut(index);
        group.attached.retain(|other| *other != client);
        group.listeners.retain(|other| *other != client);
        self.close_if_unused(index);
    }
}
