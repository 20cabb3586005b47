//! This node's entry in the commit token, which describes its old ring, and the entries that it reads for recovery.
//!
//! For each old ring, recovery needs only the lowest aru, the highest delivered frame, and whether any member lacks
//! frames. So in evensong's compact form of the token, the entries of all members of an old ring hold the same summary
//! of those values. A node that is the only one from its old ring leaves its entry empty, because no other node
//! recovers frames of that ring.

use evensong_proto::ids::NodeId;

use crate::seq::Seq;
use crate::wire::commit::{CommitEntry, CommitToken};

/// The ring that this node comes from.
#[derive(Clone, Copy, Debug)]
pub struct Origin<'a> {
    pub me: NodeId,
    /// Sorted.
    pub members: &'a [NodeId],
    /// That ring's id, and this node's state on it.
    pub entry: CommitEntry,
}

impl Origin<'_> {
    fn needs_no_entry(&self, token: &CommitToken) -> bool {
        let is_companion = |node: &NodeId| *node != self.me && token.addrs.binary_search(node).is_ok();
        token.compact && !self.members.iter().any(is_companion)
    }

    /// Fills in this node's entry during the token's first rotation, and advances the index to the successor.
    pub fn sign(&self, token: &mut CommitToken) {
        let at = token.memb_index as usize;
        token.memb_index += 1;
        if self.needs_no_entry(token) {
            return;
        }
        token.entries[at] = self.entry;
        let signed = &mut token.entries[..=at];
        let mut same_ring = Vec::from_iter(signed.iter_mut().filter(|entry| entry.ring == self.entry.ring));

        // Members whose aru is below the highest one need recovery, which a `received` of 0 signals.
        let highest = same_ring.iter().map(|entry| entry.aru).fold(self.entry.aru, Seq::later);
        for entry in &mut same_ring {
            if entry.aru.is_before(highest) {
                entry.received = 0;
            }
        }

        if token.compact {
            let mut summary = self.entry;
            for entry in &same_ring {
                summary.aru = summary.aru.earlier(entry.aru);
                summary.high_delivered = summary.high_delivered.later(entry.high_delivered);
                summary.received = summary.received.min(entry.received);
            }
            for entry in same_ring {
                *entry = summary;
            }
        }
    }

    /// Whether every member has signed the token, and this node's entry, at index `at`, has the ring id that `sign`
    /// would write. An entry with another id was not written by this run of the daemon.
    pub fn is_complete(&self, token: &CommitToken, at: usize) -> bool {
        let ring = if self.needs_no_entry(token) { Default::default() } else { self.entry.ring };
        token.memb_index as usize == token.addrs.len() && token.entries[at].ring == ring
    }

    /// The members that come from the same old ring as this node, and their entries. A member that has restarted, or
    /// was on another ring meanwhile, reports a different ring id.
    pub fn transitional(&self, token: &CommitToken) -> (Vec<NodeId>, Vec<CommitEntry>) {
        let is_own_entry_empty = self.needs_no_entry(token);
        let mut nodes = Vec::new();
        let mut entries = Vec::new();
        for (&node, &entry) in token.addrs.iter().zip(&token.entries) {
            let entry = if node == self.me && is_own_entry_empty { self.entry } else { entry };
            if entry.ring == self.entry.ring && self.members.contains(&node) {
                nodes.push(node);
                entries.push(entry);
            }
        }
        (nodes, entries)
    }
}
