//! The messages that wait for the token.
//!
//! While the services synchronize, only synchronization messages are sent. They have a queue of their own, so that a
//! fragmented client message that the membership change interrupted can continue afterwards.

use super::congestion::Sent;
use super::env::Env;
use super::mutation::Mutation;
use super::queue::{Queue, Waiting};
use crate::run::Run;
use crate::wire::frame::{Mcast, MCAST_HEADER, SAFE, SAFE_MARKED};

/// How the members learn that all of them have a safe frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    Token,
    /// The last safe frame of the queue, or one that ends the visit, asks for acknowledgements.
    Acknowledgements,
}

/// The two send queues. They pack messages into *payloads*, each of which is the content of one frame.
#[derive(Debug)]
pub struct Outbox {
    /// Client messages.
    pub regular: Queue,
    pub sync: Queue,
    /// Whether the services are synchronizing, so that client messages must wait.
    syncing: bool,
    /// True until a new ring of one has both synchronized and delivered the messages that were queued before it formed.
    draining: bool,
}

impl Outbox {
    /// For payloads of at most `limit` bytes.
    pub fn new(limit: usize) -> Outbox {
        Outbox { regular: Queue::new(limit), sync: Queue::new(limit), syncing: true, draining: false }
    }

    /// A ring has been installed. Client messages wait until [`Outbox::end_sync`].
    pub fn start_sync(&mut self) {
        self.syncing = true;
    }

    pub fn end_sync(&mut self) {
        self.syncing = false;
    }

    #[inline]
    pub fn is_syncing(&self) -> bool {
        self.syncing
    }

    /// A ring of one has been installed. The messages that are already queued are in frames, so later ones must be
    /// queued behind them, and cannot be delivered straight from their sender's memory.
    pub fn start_draining(&mut self) {
        self.draining = true;
    }

    /// The ring has delivered all messages that have left the queues.
    #[inline]
    pub fn on_all_delivered(&mut self) {
        if self.draining && !self.syncing && self.is_empty() {
            self.draining = false;
        }
    }

    #[inline]
    pub fn is_draining(&self) -> bool {
        self.draining
    }

    /// Queues a message of service synchronization. Such messages never ask for safe delivery.
    pub fn push_sync(&mut self, parts: &[&[u8]]) {
        let safe = false;
        self.sync.push(parts, safe);
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.regular.is_empty() && self.sync.is_empty()
    }

    /// Whether a message may be sent now.
    pub fn has_sendable(&self) -> bool {
        let has_client_message = !self.syncing && !self.regular.is_empty();
        has_client_message || !self.sync.is_empty()
    }

    /// The number of complete payloads in both queues.
    pub fn len(&self) -> usize {
        self.regular.len() + self.sync.len()
    }

    /// The number of complete payloads that may be sent: client messages do not count during synchronization.
    pub fn backlog(&self) -> usize {
        if self.syncing {
            return self.sync.len();
        }
        self.len()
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

    /// Turns a `limit` in bytes into a number of frames that ends the visit at a message boundary (see
    /// [`Queue::visit`]). The limit stays as it is if it counts only frames, or if the visit sends no client message.
    pub fn end_at_message(&self, limit: Sent) -> Sent {
        let sync_frames = self.sync.len() as u32;
        if limit.bytes == u64::MAX || self.syncing || sync_frames >= limit.frames {
            return limit;
        }
        let client_frames = self.regular.visit(limit.frames - sync_frames, limit.bytes, self.full_frame());
        Sent { frames: sync_frames + client_frames, bytes: u64::MAX }
    }

    /// Removes up to `most` frames, and returns them and the header of the first, which is `first` with its guarantee.
    pub fn pop(&mut self, first: Mcast, most: usize, proof: Proof, env: &Env) -> Option<(Run, Mcast)> {
        if let Some(waiting) = self.sync.pop(most) {
            return Some((into_frames(waiting, first), first));
        }
        if self.syncing && env.rules.on(Mutation::HoldBack) {
            return None;
        }
        let waiting = self.regular.pop(most)?;
        let safe = waiting.safe;
        let mut header = first;
        if safe {
            let is_last = most == 1 || !self.regular.has_safe();
            let is_marked = is_last && proof == Proof::Acknowledgements;
            header.guarantee = if is_marked { SAFE_MARKED } else { SAFE };
        }
        let frames = into_frames(waiting, header);
        self.regular.sent(&frames, safe);
        Some((frames, header))
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        assert!(self.syncing || self.sync.is_empty(), "sync messages must not follow the last barrier");
    }
}

/// Writes the headers in front of the payloads.
#[inline]
fn into_frames(mut waiting: Waiting, first: Mcast) -> Run {
    first.write_run(waiting.batch.stride, &mut waiting.batch.bytes);
    Run::new(waiting.batch.bytes.freeze(), waiting.batch.stride)
}
