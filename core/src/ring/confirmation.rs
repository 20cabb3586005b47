//! Tracks whether all members have the messages that this node has accepted, so that a clean stop can wait for that.

use super::env::Env;
use super::ordering::Ordering;
use super::outbox::Outbox;

/// The wait for the messages that were queued at the last [`Confirmation::request`].
#[derive(Debug, Default)]
pub struct Confirmation {
    is_pending: bool,
}

impl Confirmation {
    #[inline]
    pub fn request(&mut self) {
        self.is_pending = true;
    }

    /// Whether those messages have left the queue, and all members are known to have them.
    pub fn is_complete<M>(&self, outbox: &Outbox, ordering: &Ordering<M>, env: &Env) -> bool {
        if !self.is_pending {
            return true;
        }
        outbox.regular.is_empty() && !ordering.has_unstable_from(env.me)
    }

    /// Ends a wait that is complete, so that this node's later traffic cannot prolong it.
    pub fn update<M>(&mut self, outbox: &Outbox, ordering: &Ordering<M>, env: &Env) {
        self.is_pending = !self.is_complete(outbox, ordering, env);
    }
}
