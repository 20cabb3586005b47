//! cpg iterations. An iteration takes a snapshot of the groups and their members, which the client then steps through.
//!
//! The order is corosync's. A group's *first* process is the one with the lowest node id and pid. The groups are listed
//! in descending order of their first processes. Each starts with that process, and the others follow in descending
//! order. The step after the last item returns `CS_ERR_NO_SECTIONS`, and the step after that starts over.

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
        let members = |index| &groups.get(index).members[..];
        let item = |index, (node, pid)| Item { group: groups.get(index).name, node, pid };
        let items_of = |index| in_order(members(index)).map(move |member| item(index, *member));
        let processes = groups.processes().map(|process| (process.group, (process.node, process.pid)));
        let all = groups_in_order(processes, members);
        let items = match kind {
            IterationKind::NameOnly => all.map(|index| item(index, (NodeId(0), 0))).collect(),
            IterationKind::OneGroup => groups.find(group.bytes()).into_iter().flat_map(items_of).collect(),
            IterationKind::All => all.flat_map(items_of).collect(),
        };
        Iteration { items, position: 0 }
    }

    /// Returns the next item, or `None` at the end. The call after that starts again at the first item.
    pub fn step(&mut self) -> Option<Item> {
        let item = self.items.get(self.position).copied();
        self.position = if item.is_some() { self.position + 1 } else { 0 };
        item
    }
}

/// The groups in the order of an iteration. `processes` are all memberships, sorted by member, and `members` returns a
/// group's sorted members. This runs in the event loop, so it makes only one comparison for each membership.
fn groups_in_order<'a, G: Copy, M: PartialEq + 'a>(
    processes: impl DoubleEndedIterator<Item = (G, M)>,
    members: impl Fn(G) -> &'a [M],
) -> impl Iterator<Item = G> {
    processes.rev().filter(move |(group, member)| members(*group).first() == Some(member)).map(|(group, _)| group)
}

/// A group's sorted members in the order of an iteration.
fn in_order<M>(members: &[M]) -> impl Iterator<Item = &M> {
    members.first().into_iter().chain(members.iter().skip(1).rev())
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// A member that counts how often it is compared.
    #[derive(Clone, Copy)]
    struct Counted<'a>(usize, &'a Cell<usize>);

    impl PartialEq for Counted<'_> {
        fn eq(&self, other: &Self) -> bool {
            self.1.set(self.1.get() + 1);
            self.0 == other.0
        }
    }

    #[test]
    fn ten_times_the_groups_take_ten_times_the_work() {
        let work = |count: usize| {
            let steps = Cell::new(0);
            let members = Vec::from_iter((0..count).map(|pid| Counted(pid, &steps)));
            let processes = members.iter().copied().enumerate().inspect(|_| steps.set(steps.get() + 1));
            let lookup = |group: usize| {
                steps.set(steps.get() + 1);
                &members[group..=group]
            };
            assert!(groups_in_order(processes, lookup).eq((0..count).rev()));
            steps.get()
        };
        assert_eq!([1200, 12_000].map(work), [3 * 1200, 3 * 12_000]);
    }

    /// The snapshot that corosync's rule yields: in order of node and pid, each process is inserted behind the first
    /// of its group, or else at the front. `joined` is in the order of joining.
    fn by_insertion(mut joined: Vec<Item>) -> Vec<Item> {
        joined.sort_by_key(|item| (item.node, item.pid));
        let mut items: Vec<Item> = Vec::new();
        for item in joined {
            items.insert(items.iter().position(|other| other.group == item.group).map_or(0, |at| at + 1), item);
        }
        items
    }

    proptest! {
        #[test]
        fn the_order_is_corosyncs_after_any_joins_and_leaves(steps in vec((0u8..5, 1u32..4, 1u32..4), 0..60)) {
            let name = |group: u8| GroupName::new(&[group]).expect("a short name");
            let (mut groups, mut joined) = (Groups::default(), Vec::new());
            for (group, node, pid) in steps {
                let item = Item { group: name(group), node: NodeId(node), pid };
                let index = groups.open(&item.group);
                if groups.insert(index, item.node, pid) {
                    joined.push(item);
                } else {
                    groups.remove(index, item.node, pid);
                    groups.close_if_unused(index);
                    joined.retain(|other| *other != item);
                }
            }
            let (all, snapshot) = (by_insertion(joined), |kind| Iteration::start(&groups, kind, &name(0)).items);
            let one = Vec::from_iter(all.iter().copied().filter(|item| item.group == name(0)));
            let mut names = Vec::from_iter(all.iter().map(|item| Item { node: NodeId(0), pid: 0, ..*item }));
            names.dedup();
            let kinds = [IterationKind::All, IterationKind::OneGroup, IterationKind::NameOnly];
            prop_assert_eq!(kinds.map(snapshot), [all, one, names]);
        }
    }
}
