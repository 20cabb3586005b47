//! The messages that wait for the token.
//!
//! While the services synchronize, only synchronization messages are sent. They have a queue of their own, so that a
//! fragmented client message that the membership change interrupted can continue afterwards.

use super::env::Env;
use super::mutation::Mutation;
use super::queue::Queue;
use crate::run::Run;
use crate::wire::frame::{Mcast, MCAST_HEADER, SAFE};

/// The two send queues. They pack messages into *payloads*, each of which is the content of one frame.
#[derive(Debug)]
pub struct Outbox {
    /// Client messages.
    pub regular: Queue,
    pub sync: Queue,
    /// Whether the services are synchronizing, so that client messages must wait.
    pub syncing: bool,
    /// True until a new ring of one has both synchronized and delivered the messages that were queued before it formed.
    pub draining: bool,
}

impl Outbox {
    /// For payloads of at most `limit` bytes.
    pub fn new(limit: usize) -> Outbox {
        Outbox { regular: Queue::new(limit), sync: Queue::new(limit), syncing: true, draining: false }
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.regular.is_empty() && self.sync.is_empty()
    }

    /// Whether a message may be sent now.
    pub fn has_sendable(&self) -> bool {
        !self.sync.is_empty() || !self.syncing && !self.regular.is_empty()
    }

    /// The number of complete payloads in both queues.
    pub fn len(&self) -> usize {
        self.regular.len() + self.sync.len()
    }

    /// The number of complete payloads that may be sent: client messages do not count during synchronization.
    pub fn backlog(&self) -> usize {
        self.sync.len() + if self.syncing { 0 } else { self.regular.len() }
    }

    /// Bytes of a full data frame.
    pub fn full_frame(&self) -> usize {
        self.sync.limit() + MCAST_HEADER
    }

    pub fn set_limit(&mut self, limit: usize) {
        self.regular.set_limit(limit);
        self.sync.set_limit(limit);
    }

    /// Sets whether fragments may share a frame with other messages, which needs a ring of only evensong nodes. If this
    /// ring or the previous one is such a ring, a fragmented message that the membership change interrupted is sent
    /// again from its start, so that the nodes that joined receive it.
    pub fn set_fills(&mut self, all_evensong: bool) {
        if all_evensong || self.regular.fills() {
            self.regular.restart();
        }
        self.regular.set_fills(all_evensong);
    }

    /// Closes the partly filled payload of each queue, so that it can be sent. The client queue's payload stays open,
    /// and may still fill up, if at least `beyond` payloads precede it.
    pub fn flush(&mut self, beyond: usize) {
        if self.regular.len() < beyond {
            self.regular.flush();
        }
        self.sync.flush();
    }

    /// How many frames to send in a token visit of about `frames` frames and `bytes` bytes, so that the visit ends at a
    /// message boundary. `None` during synchronization, or if synchronization messages that are still queued fill the
    /// visit. See [`Queue::visit`].
    pub fn fit(&self, frames: u32, bytes: u64) -> Option<u32> {
        let sync = self.sync.len() as u32;
        (sync < frames && !self.syncing).then(|| sync + self.regular.visit(frames - sync, bytes, self.full_frame()))
    }

    /// Removes up to `most` frames, and returns them and whether they need safe delivery. `first` is the header of the
    /// first frame.
    pub fn pop(&mut self, first: Mcast, most: usize, env: &Env) -> Option<(Run, bool)> {
        let (mut waiting, regular) = match self.sync.pop(most) {
            Some(waiting) => (waiting, false),
            None if self.syncing && env.rules.on(Mutation::HoldBack) => return None,
            None => (self.regular.pop(most)?, true),
        };
        let header = Mcast { guarantee: if waiting.safe { SAFE } else { 0 }, ..first };
        header.write_run(waiting.batch.stride, &mut waiting.batch.bytes);
        let frames = Run::new(waiting.batch.bytes.freeze(), waiting.batch.stride);
        if regular {
            self.regular.sent(&frames, waiting.safe);
        }
        Some((frames, waiting.safe))
    }
}
