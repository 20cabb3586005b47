//! The messages that wait for the token.
//!
//! During service synchronization only its own messages are sent. They have a queue of their own, so that a fragmented
//! client message that the membership change interrupted can continue afterwards.

use super::env::Env;
use super::mutation::Mutation;
use super::queue::Queue;
use crate::run::Run;
use crate::wire::frame::{Mcast, MCAST_HEADER, SAFE};

/// The two send queues.
#[derive(Debug)]
pub struct Outbox {
    /// Client messages.
    pub regular: Queue,
    pub sync: Queue,
    pub syncing: bool,
    /// A ring of one has yet to synchronize, or to deliver what was queued before.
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

    /// Complete payloads in both queues.
    pub fn len(&self) -> usize {
        self.regular.len() + self.sync.len()
    }

    /// Those of them that may be sent now.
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

    /// On a ring of evensong nodes, frames are filled across messages, and a message that the membership change
    /// interrupted is restarted for the nodes that joined. That is also possible if the previous ring was one.
    pub fn set_fills(&mut self, all_evensong: bool) {
        if all_evensong || self.regular.fills() {
            self.regular.restart();
        }
        self.regular.set_fills(all_evensong);
    }

    /// Completes the partly filled payloads, unless `beyond` others precede them and they may still fill up.
    pub fn flush(&mut self, beyond: usize) {
        if self.regular.len() < beyond {
            self.regular.flush();
        }
        self.sync.flush();
    }

    /// The frames for a visit of about `frames` frames and `bytes` bytes that ends at a message boundary, unless
    /// synchronization messages fill it. See [`Queue::visit`].
    pub fn fit(&self, frames: u32, bytes: u64) -> Option<u32> {
        let sync = self.sync.len() as u32;
        (sync < frames && !self.syncing).then(|| sync + self.regular.visit(frames - sync, bytes, self.full_frame()))
    }

    /// Takes up to `most` frames, and whether they are safe. `first` is the header of the first.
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
