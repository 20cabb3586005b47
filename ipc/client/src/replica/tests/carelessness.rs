//! What a careless operator does to the directories of the simulated nodes, and what one does who follows the advice of
//! an error.

use std::sync::Arc;

use super::disk::Disk;
use super::history::History;
use super::hosts::{Directories, LIMITS};
use super::world::World;
use crate::replica::disk::{self, Owner};
use crate::replica::model::current::Current;
use crate::replica::public::{Position, Version};
use crate::{Error, Member, Wait};

impl World {
    /// A copy of a node's directory, as a backup of the running node has it.
    pub fn back_up(&self, node: u32) -> Option<Disk> {
        Some(self.hosts.disks.get(&node)?.copy(""))
    }

    /// Restarts a node with another disk, and returns the one that it had.
    pub fn swap_disk(&mut self, node: u32, disk: Option<Disk>) -> Option<Disk> {
        self.end(node);
        self.saved.remove(&node);
        let previous = self.hosts.disks.remove(&node);
        self.hosts.disks.extend(disk.map(|disk| (node, disk)));
        // The copy may be of a disk that was damaged, and is not known to be current.
        self.hosts.damaged.insert(node);
        self.hosts.empty.insert(node);
        self.start(node);
        previous
    }

    /// Restarts a node with its directory from a trial cluster of this size, in which it has made updates.
    pub fn put_foreign_directory(&mut self, node: u32, size: usize) {
        let mut trial = World::vacant(self.dice.below(1 << 30) as u64, node as usize + size, Directories::All);
        for other in 0..node {
            trial.unlist(other);
        }
        for other in 0..node {
            trial.shut_down(other);
        }
        trial.reload_all();
        // The clocks, ids and values of the trial are later than any here, so its history is the more recent one.
        self.counter += 200;
        trial.counter = self.counter + 1_000_000;
        trial.start_for_the_first_time();
        assert!(trial.update(node));
        self.hosts.foreign.insert(node);
        self.swap_disk(node, trial.back_up(node));
    }

    /// Ends a replica that has refused its directory. An attentive operator starts it again without that directory.
    pub fn on_refusal(&mut self, member: Member, reason: String) {
        let node = member.node;
        assert!(self.allows_loss || self.hosts.foreign.contains(&node), "{member} was refused: {reason}");
        self.refusals.push((node, reason));
        let process = self.processes.remove(&member).expect("a process");
        self.announce(self.part(member));
        assert!(process.current.state.bytes.starts_with(&process.held) || process.is_warned);
        if self.hosts.is_attended {
            self.saved.remove(&node);
            self.hosts.disks.remove(&node);
            self.restart(node);
        }
    }

    /// Ends a replica whose program is too old, or whose state has diverged. An attentive operator upgrades the former.
    pub fn on_stop(&mut self, member: Member, error: Error) {
        let node = member.node;
        if let Some(mut process) = self.processes.remove(&member) {
            if let Some(disk) = process.disk.take() {
                disk.close(&mut process.protocol, self.now);
            }
            self.announce(self.part(member));
        }
        self.stops.push((node, error.clone()));
        match error {
            Error::TooOld { group, own } => {
                assert!(own < group);
                if self.hosts.is_attended {
                    self.programs.insert(node, group);
                    self.restart(node);
                }
            }
            Error::Diverged(_) => assert!(self.hosts.damaged.contains(&node), "{member} has diverged by itself"),
            error => panic!("{member} cannot load its verified files: {error}"),
        }
    }

    /// Ends the waits that only an operator can end.
    pub fn follow_advice(&mut self) {
        if !self.hosts.is_attended {
            return;
        }
        let mut waits = self.processes.values().map(|process| process.protocol.obstacle());
        match waits.find(|wait| matches!(wait, Wait::Lineages(_) | Wait::SetAside(_))) {
            Some(Wait::Lineages(lineages)) => {
                assert!(self.allows_loss, "{lineages:?}");
                for node in lineages[1..].iter().flat_map(|(_, nodes)| nodes) {
                    self.swap_disk(*node, None);
                }
            }
            Some(Wait::SetAside(nodes)) => {
                assert!(self.allows_loss, "{nodes:?}");
                for node in nodes {
                    self.remove_copies(node);
                    self.restart(node);
                }
            }
            _ => return,
        }
        self.pump();
    }

    /// Whether a copy that a node has set aside has all of these updates.
    pub fn has_set_aside(&self, node: u32, updates: &[u8]) -> bool {
        let disk = &self.hosts.disks[&node];
        disk.subdirectories().iter().any(|name| updates_in(&disk.copy(name), node).starts_with(updates))
    }
}

/// All updates in a directory, whether or not they are known to be committed.
pub fn updates_in(disk: &Disk, node: u32) -> Vec<u8> {
    let opened = disk::open(Arc::new(disk.clone()), Owner { group: "test", node }, 7, LIMITS).expect("a directory");
    let mut current = Current::new(History::default(), Version::at(Position::default()));
    current.program = u32::MAX;
    let recovered = opened.contents.replay(&mut current).expect("verified files");
    if let Some((_, mut log)) = recovered.state {
        while let Some(entry) = log.pop_until(u64::MAX) {
            current.apply(&entry, log.start());
        }
    }
    current.state.bytes
}
