//! The handshake for sending a message straight from a shared buffer, such as one from `cpg_zcb_alloc`.
//!
//! The client may reuse the buffer as soon as the send call returns, so it offers the buffer and waits. Either the
//! daemon claims the offer, copies the message and completes the offer, or the client withdraws the offer first and
//! sends a copy. The client withdraws an offer that is not claimed soon, so the call never waits for flow control. Only
//! one of claim and withdrawal can succeed, so the message is sent exactly once. A connection has one offer at a time;
//! a withdrawn offer lasts until the daemon has skipped its request.

#[cfg(loom)]
use loom::sync::atomic::{AtomicU32, Ordering};
#[cfg(not(loom))]
use std::sync::atomic::{AtomicU32, Ordering};

use crate::signal;

const IDLE: u32 = 0;
const OFFERED: u32 = 1;
const CLAIMED: u32 = 2;
const COMPLETE: u32 = 3;
const WITHDRAWN: u32 = 4;

/// The state word of a connection's offer.
#[derive(Clone, Copy, Debug)]
pub struct Offer<'a>(pub &'a AtomicU32);

impl Offer<'_> {
    fn change(self, from: u32, to: u32) -> bool {
        self.0.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Client: starts an offer, before it publishes the request. False if another is in progress.
    pub fn open(self) -> bool {
        self.change(IDLE, OFFERED)
    }

    /// Client: ends an offer that is complete, or whose request was not published.
    pub fn close(self) {
        self.0.swap(IDLE, Ordering::Release);
    }

    /// Client: tries to cancel the offer. True if the daemon will never read the buffer.
    pub fn withdraw(self) -> bool {
        self.change(OFFERED, WITHDRAWN)
    }

    /// Client: whether the daemon has finished with the buffer.
    pub fn is_complete(self) -> bool {
        self.0.load(Ordering::Acquire) == COMPLETE
    }

    /// Daemon: whether [`Offer::claim`] is certain to fail.
    pub fn is_withdrawn(self) -> bool {
        self.0.load(Ordering::Relaxed) == WITHDRAWN
    }

    /// Daemon: tries to claim the offer. True if it may read the buffer. Otherwise the request must be skipped, and
    /// a withdrawn offer is cleared, so that the client can open the next one.
    pub fn claim(self) -> bool {
        let claimed = self.change(OFFERED, CLAIMED);
        if !claimed {
            self.change(WITHDRAWN, IDLE);
        }
        claimed
    }

    /// Daemon: gives a claimed buffer back to the client. True if the client has announced in `waiting` that it must be
    /// woken.
    pub fn complete(self, waiting: &AtomicU32) -> bool {
        self.change(CLAIMED, COMPLETE) && signal::must_wake(waiting)
    }
}
