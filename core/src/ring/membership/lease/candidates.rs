//! The promises that this node holds from *candidates*: foreign nodes that want to join its ring.
//!
//! They keep up this node's lease while a candidate replaces a lost member. This node must never rely on a promise that
//! the candidate may have dropped.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::wire::status::Status;

/// The promises of candidates that count for this node's lease.
#[derive(Debug, Default)]
pub struct CandidatePromises {
    /// Until when this node relies on each candidate's promise.
    held: BTreeMap<NodeId, Instant>,
    /// A promise counts only if it echoes a later stamp than this.
    renounced: u64,
}

impl CandidatePromises {
    /// Records the promise in a candidate's answer to the frame that this node sent at `sent`. The promise counts
    /// from that time.
    pub fn on_status(&mut self, node: NodeId, sent: Instant, status: &Status, terms: Terms) {
        // A sender that lists no members still counts this node as one. Its promise is an ordinary one, which it drops
        // as soon as it learns of its removal.
        let is_ordinary = status.members.is_empty();
        let is_renounced = status.echo <= self.renounced;
        if is_ordinary || is_renounced {
            return;
        }

        self.held.retain(|_, until| *until > sent);
        let promise = Span::from_millis(status.promise_ms.into()).min(terms.longest_promise());
        let until = self.held.entry(node).or_default();
        *until = (*until).max(terms.lease_end(sent, promise));
    }

    /// Gives up the candidates' promises for all stamps up to this one, including those that are still in flight. This
    /// must precede a status that shows neither quorum nor a majority, because a candidate then drops its promise.
    pub fn renounce(&mut self, stamp: u64) {
        self.held.clear();
        self.renounced = stamp;
    }

    pub fn held(&self) -> &BTreeMap<NodeId, Instant> {
        &self.held
    }
}
