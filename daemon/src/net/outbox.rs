//! The queue of outgoing frames, in the order in which the node produced them.

use evensong_core::run::Run;
use evensong_proto::ids::NodeId;

/// The frames that wait to be sent, as runs (buffers of frames of one size) with their destinations. The transport
/// empties it, and its memory is reused.
#[derive(Debug, Default)]
pub struct Outbox {
    runs: Vec<(NodeId, Run)>,
    unbatched: bool,
}

impl Outbox {
    /// Appends frames. A `to` of 0 means every configured peer.
    pub fn push(&mut self, to: NodeId, frames: impl Into<Run>) {
        self.runs.push((to, frames.into()));
    }

    /// Whether nothing is to be sent.
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// How many frames there are.
    pub fn len(&self) -> usize {
        count(self.runs.iter().map(|(_, run)| run))
    }

    /// The frames.
    pub fn runs(&self) -> &[(NodeId, Run)] {
        &self.runs
    }

    /// Whether the frames may leave in GSO batches, as they may by default.
    pub fn batching(&self) -> bool {
        !self.unbatched
    }

    /// Allows or forbids GSO batches.
    pub fn set_batching(&mut self, batching: bool) {
        self.unbatched = !batching;
    }

    /// Removes the frames, in order.
    pub fn drain(&mut self) -> impl Iterator<Item = (NodeId, Run)> + '_ {
        self.runs.drain(..)
    }

    /// Removes all frames.
    pub fn clear(&mut self) {
        self.runs.clear();
    }
}

/// The total number of frames in `runs`.
pub fn count<'a>(runs: impl IntoIterator<Item = &'a Run>) -> usize {
    runs.into_iter().map(Run::len).sum()
}
