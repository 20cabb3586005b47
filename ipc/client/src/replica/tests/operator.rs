//! The operator of the simulated cluster, who adds and removes nodes. Each daemon reloads at a time of its own.

use std::collections::BTreeSet;

use super::world::{Delivery, World};

/// Node ids are below this number.
const NODES_MAX: usize = 7;

pub type Nodelist = BTreeSet<u32>;

pub struct Nodelists {
    /// The list in the operator's latest file.
    latest: Nodelist,
    /// The list that each node's daemon has loaded; `None` if the daemon does not run.
    active: Vec<Option<Nodelist>>,
    /// The lists since the last change that was complete.
    in_use: Vec<Nodelist>,
    /// Every list so far.
    all: BTreeSet<Nodelist>,
    /// Whether the replicas learn only the number of nodes, as in a configuration with `quorum.expected_votes`.
    pub hides_ids: bool,
}

impl Nodelists {
    pub fn new(nodes: usize) -> Nodelists {
        let latest = Nodelist::from_iter(0..nodes as u32);
        let active = vec![Some(latest.clone()); nodes];
        let in_use = vec![latest.clone()];
        let all = [latest.clone()].into();
        Nodelists { latest, active, in_use, all, hides_ids: false }
    }

    pub fn latest(&self) -> &Nodelist {
        &self.latest
    }

    pub fn active(&self, node: u32) -> Option<&Nodelist> {
        self.active.get(node as usize)?.as_ref()
    }

    /// The nodes whose daemons run.
    pub fn running(&self) -> impl Iterator<Item = u32> + '_ {
        (0..self.active.len() as u32).filter(|node| self.active(*node).is_some())
    }

    /// Whether these nodes are a majority of each list since the last complete change.
    pub fn is_majority(&self, nodes: &Nodelist) -> bool {
        self.in_use.iter().all(|list| is_majority(nodes, list))
    }

    /// Whether other nodes than these can be a majority of some list, which their daemons may still have.
    pub fn allows_rival(&self, nodes: &Nodelist) -> bool {
        self.all.iter().any(|list| !is_majority(nodes, list))
    }

    fn edit(&mut self, change: impl FnOnce(&mut Nodelist) -> bool) {
        assert!(change(&mut self.latest), "the edit changes nothing");
        self.in_use.push(self.latest.clone());
        self.all.insert(self.latest.clone());
    }
}

fn is_majority(nodes: &Nodelist, list: &Nodelist) -> bool {
    2 * list.intersection(nodes).count() > list.len()
}

impl World {
    /// Lists a node in the operator's file, and starts its daemon and a replica in the partition of node `beside`.
    pub fn add_node(&mut self, node: u32, beside: u32) {
        self.nodelists.edit(|list| list.insert(node));
        let latest = self.nodelists.latest.clone();
        let active = &mut self.nodelists.active;
        active.resize(active.len().max(node as usize + 1), None);
        active[node as usize] = Some(latest);
        self.connect(node, beside);
        self.restart(node);
    }

    /// Ends a node's daemon and replicas.
    pub fn shut_down(&mut self, node: u32) {
        self.end(node);
        self.nodelists.active[node as usize] = None;
        self.connect(node, node);
    }

    /// Deletes a node from the operator's file. No daemon notices before it reloads.
    pub fn unlist(&mut self, node: u32) {
        self.nodelists.edit(|list| list.remove(&node));
    }

    /// Lets a node's daemon load the operator's file, if the daemon runs and the file lists it.
    pub fn reload(&mut self, node: u32) {
        let latest = self.nodelists.latest.clone();
        if self.nodelists.active(node).is_some() && latest.contains(&node) {
            self.nodelists.active[node as usize] = Some(latest.clone());
            let members = Vec::from_iter(self.processes.keys().copied().filter(|member| member.node == node));
            self.deliver(&members, &Delivery::Reload(latest));
        }
    }

    pub fn reload_all(&mut self) {
        for node in 0..self.nodes() as u32 {
            self.reload(node);
        }
    }

    /// Reloads one node, on about one call in `period`.
    pub fn reload_sometimes(&mut self, period: usize) {
        if self.dice.below(period) == 0 {
            let node = self.dice.below(self.nodes()) as u32;
            self.reload(node);
        }
    }

    /// Adds a node, or removes one if more than `least` are listed. With `may_leave_running`, the removed node
    /// sometimes goes on with its old file.
    pub fn change_one_node(&mut self, least: usize, may_leave_running: bool) {
        let (listed, unlisted): (Vec<u32>, Vec<u32>) =
            (0..NODES_MAX as u32).partition(|node| self.nodelists.latest.contains(node));
        let witness = self.any().node;
        // An operator mostly removes the nodes that cannot be reached.
        let mut removable = Vec::from_iter(listed.iter().copied().filter(|node| *node != witness));
        if removable.iter().any(|node| !self.is_beside(*node, witness)) && self.dice.below(4) > 0 {
            removable.retain(|node| !self.is_beside(*node, witness));
        }
        if listed.len() > least && (unlisted.is_empty() || self.dice.below(5) < 3) {
            let node = *self.dice.of(&removable);
            self.unlist(node);
            if !may_leave_running || self.dice.below(4) > 0 {
                self.shut_down(node);
            }
        } else {
            self.add_node(unlisted[0], witness);
        }
    }

    /// Ends all faults and all unlisted nodes. Every listed node then has the operator's file and a replica.
    pub fn complete_change(&mut self) {
        for node in 0..self.nodes() as u32 {
            if !self.nodelists.latest.contains(&node) {
                self.shut_down(node);
            } else if self.processes.keys().all(|member| member.node != node) {
                self.start(node);
            }
        }
        self.reload_all();
        for process in self.processes.values_mut() {
            process.is_stopped = false;
        }
        self.split(&vec![1; self.nodes()]);
        self.nodelists.in_use = vec![self.nodelists.latest.clone()];
    }
}
