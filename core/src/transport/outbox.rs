//! The queue of outgoing frames, in the order in which the node produced them.

use evensong_proto::ids::NodeId;

use crate::run::Run;

/// Most bytes in one GSO send. This fits into both an IPv4 and an IPv6 datagram.
pub const RUN_BYTES: usize = 65_487;

/// The frames that wait to be sent, as runs (buffers of frames of one size) with their destinations. The transport
/// empties it, and its memory is reused.
#[derive(Debug, Default)]
pub struct Outbox {
    runs: Vec<(NodeId, Run)>,
    unbatched: bool,
}

impl Outbox {
    /// Appends frames. A `to` of 0 means every configured peer.
    #[inline]
    pub fn push(&mut self, to: NodeId, frames: impl Into<Run>) {
        self.runs.push((to, frames.into()));
    }

    /// Whether nothing is to be sent.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// How many frames there are.
    #[inline]
    pub fn len(&self) -> usize {
        count(self.runs.iter().map(|(_, run)| run))
    }

    /// The frames.
    #[inline]
    pub fn runs(&self) -> &[(NodeId, Run)] {
        &self.runs
    }

    /// Whether the frames may leave in GSO batches, as they may by default.
    #[inline]
    pub fn batching(&self) -> bool {
        !self.unbatched
    }

    /// Allows or forbids GSO batches.
    #[inline]
    pub fn set_batching(&mut self, batching: bool) {
        self.unbatched = !batching;
    }

    /// Removes the frames, in order.
    #[inline]
    pub fn drain(&mut self) -> impl Iterator<Item = (NodeId, Run)> + '_ {
        self.runs.drain(..)
    }

    /// Removes all frames.
    #[inline]
    pub fn clear(&mut self) {
        self.runs.clear();
    }
}

/// The total number of frames in `runs`.
#[inline]
pub fn count<'a>(runs: impl IntoIterator<Item = &'a Run>) -> usize {
    runs.into_iter().map(Run::len).sum()
}
