//! cpg iterations. An iteration takes a snapshot of the groups and their members, which the client then steps through.
//!
//! The order is corosync's. To build the snapshot, the processes are taken in order of node id and pid. The first
//! process of a group goes to the front of the snapshot, and each further process is inserted directly after its
//! group's first. The step after the last item returns `CS_ERR_NO_SECTIONS`, and the step after that starts over.

use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::IterationKind;

use super::groups::Groups;

/// One result of an iteration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Item {
    /// Group.
    pub group: GroupName,
    /// Node, 0 when only names are wanted.
    pub node: NodeId,
    /// Process, 0 when only names are wanted.
    pub pid: u32,
}

/// An iteration under way.
#[derive(Debug)]
pub struct Iteration {
    items: Vec<Item>,
    /// The index of the next item.
    position: usize,
}

impl Iteration {
    /// Takes a snapshot of the items that `kind` selects.
    pub fn start(groups: &Groups, kind: IterationKind, group: &GroupName) -> Iteration {
        let only = groups.find(group.bytes());
        let mut items: Vec<Item> = Vec::new();
        for process in groups.processes() {
            let name = groups.get(process.group).name;
            let first = items.iter().position(|item| item.group == name);
            let item = match kind {
                IterationKind::NameOnly if first.is_some() => continue,
                IterationKind::NameOnly => Item { group: name, node: NodeId(0), pid: 0 },
                IterationKind::OneGroup if only != Some(process.group) => continue,
                IterationKind::OneGroup | IterationKind::All => {
                    Item { group: name, node: process.node, pid: process.pid }
                }
            };
            items.insert(first.map_or(0, |at| at + 1), item);
        }
        Iteration { items, position: 0 }
    }

    /// Returns the next item, or `None` at the end. The call after that starts again at the first item.
    pub fn step(&mut self) -> Option<Item> {
        let item = self.items.get(self.position).copied();
        self.position = if item.is_some() { self.position + 1 } else { 0 };
        item
    }
}
