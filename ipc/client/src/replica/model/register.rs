//! A replica's register: how far it knows each node of a durable group to have come.
//!
//! The history and the epoch of a node's log never fall, and within an epoch its log keeps what it has acknowledged. So
//! a log that ends before its node's entry is not the one that has spoken for that node last.

use std::collections::{BTreeMap, BTreeSet};

use crate::replica::fields::{put_u64s, take_u64};
use crate::replica::public::Epoch;

/// A point in the life of a node's directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reached {
    pub history: u64,
    pub epoch: Epoch,
    pub index: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Register {
    /// Another lineage may have other nodes with the same ids.
    lineage: u64,
    nodes: BTreeMap<u32, Reached>,
}

impl Register {
    pub fn new(lineage: u64) -> Register {
        Register { lineage, nodes: BTreeMap::new() }
    }

    pub fn lineage(&self) -> u64 {
        self.lineage
    }

    pub fn reached(&self, node: u32) -> Reached {
        self.nodes.get(&node).copied().unwrap_or_default()
    }

    pub fn raise(&mut self, node: u32, reached: Reached) {
        let known = self.nodes.entry(node).or_default();
        *known = reached.max(*known);
    }

    /// Learns what another register of the same lineage knows.
    pub fn merge(&mut self, other: &Register) {
        if other.lineage != self.lineage {
            return;
        }
        for (node, reached) in &other.nodes {
            self.raise(*node, *reached);
        }
    }

    /// Forgets all but these nodes.
    pub fn retain(&mut self, nodes: &BTreeSet<u32>) {
        self.nodes.retain(|node, _| nodes.contains(node));
    }

    /// The lineage, the number of nodes, and five fields for each.
    pub fn put(&self, out: &mut Vec<u8>) {
        put_u64s(out, [self.lineage, self.nodes.len() as u64]);
        for (node, Reached { history, epoch, index }) in &self.nodes {
            put_u64s(out, [u64::from(*node), *history, epoch.ring, epoch.count, *index]);
        }
    }

    /// Decodes the output of `put`.
    pub fn take(bytes: &mut &[u8]) -> Option<Register> {
        let mut register = Register::new(take_u64(bytes)?);
        for _ in 0..take_u64(bytes)? {
            let node = u32::try_from(take_u64(bytes)?).ok()?;
            let reached = Reached { history: take_u64(bytes)?, epoch: Epoch::take(bytes)?, index: take_u64(bytes)? };
            register.raise(node, reached);
        }
        Some(register)
    }
}
