//! What a replica's daemon has told it about the group, the ring and the configuration.

use std::collections::BTreeSet;

use crate::replica::model::report::Reports;
use crate::Member;

/// The group and the cluster, as this replica sees them.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The group, sorted.
    pub members: Vec<Member>,
    /// The ring sequence number.
    pub ring: u64,
    /// How many nodes the cluster has; 0 until the first ring event.
    pub nodes: u64,
    /// The ids of the configured nodes; empty if they are unknown.
    pub listed: BTreeSet<u32>,
    /// Whether the ring has ended, so that a message may follow a gap. It is set only with a directory.
    pub is_transitional: bool,
}

impl Cluster {
    /// Makes it a cluster of only the `chosen` nodes, unless there are none. A node that the nodelist lacks drops out.
    pub fn restrict(&mut self, chosen: &BTreeSet<u32>) {
        if chosen.is_empty() {
            return;
        }
        self.listed.retain(|node| chosen.contains(node));
        if self.listed.is_empty() {
            self.listed.clone_from(chosen);
        }
        if self.nodes > 0 {
            self.nodes = self.listed.len() as u64;
        }
    }

    /// The members that have not reported.
    pub fn silent(&self, reports: &Reports) -> Vec<Member> {
        self.members.iter().copied().filter(|member| !reports.contains_key(member)).collect()
    }
}
