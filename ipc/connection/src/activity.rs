//! Hints that the sending and the dispatching threads of a connection leave for each other.
//!
//! They only decide whether waiting or a system call is worthwhile, so a lost update is harmless.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize};

use crate::sys;

#[derive(Default)]
pub struct Activity {
    /// Whether a request was sent since the last `may_skip_liveness_check`.
    sent: AtomicBool,
    /// Whether the program has asked for the descriptor. This flag is never cleared, so no update of it can be lost.
    is_descriptor_shared: AtomicBool,
    /// The thread that dispatched last ([`sys::thread_id`]), or 0 if no thread has dispatched yet.
    dispatcher: AtomicUsize,
    /// Messages sent since the event queue was last drained, up to 2.
    messages: AtomicU32,
    /// Whether the client has been waiting for an event after each message that it sends.
    ping_pong: AtomicBool,
}

impl Activity {
    #[inline]
    pub fn note_request(&self) {
        if !self.sent.load(Relaxed) {
            self.sent.store(true, Relaxed);
        }
    }

    #[inline]
    pub fn note_shared_descriptor(&self) {
        self.is_descriptor_shared.store(true, Relaxed);
    }

    /// Whether a dispatch call that finds no event can save the system call that checks whether the daemon is alive.
    ///
    /// Sending makes that check at intervals, so a program that has sent since its previous dispatch call will notice
    /// the daemon's end soon enough. That does not hold for a program that has the descriptor. The hangup wakes an
    /// edge-triggered waiter only once, so the dispatch call that follows must report it.
    #[inline]
    pub fn may_skip_liveness_check(&self) -> bool {
        if self.is_descriptor_shared.load(Relaxed) {
            return false;
        }
        let sent = self.sent.load(Relaxed);
        if sent {
            self.sent.store(false, Relaxed);
        }
        sent
    }

    /// Counts a message. True if the client will probably wait for an event next.
    #[inline]
    pub fn note_message(&self) -> bool {
        let before = self.messages.load(Relaxed);
        // Stop counting at 2, to avoid further writes to a cache line that the dispatching thread reads.
        if before < 2 {
            self.messages.store(before + 1, Relaxed);
        }
        before == 0 && self.ping_pong.load(Relaxed)
    }

    /// Returns the count of messages and resets it.
    #[inline]
    pub fn take_messages(&self) -> u32 {
        let messages = self.messages.load(Relaxed);
        if messages != 0 {
            self.messages.store(0, Relaxed);
        }
        messages
    }

    #[inline]
    pub fn set_ping_pong(&self, detected: bool) {
        self.ping_pong.store(detected, Relaxed);
    }

    #[inline]
    pub fn note_dispatcher(&self) {
        let thread = sys::thread_id();
        if self.dispatcher.load(Relaxed) != thread {
            self.dispatcher.store(thread, Relaxed);
        }
    }

    pub fn this_thread_dispatches(&self) -> bool {
        self.dispatcher.load(Relaxed) == sys::thread_id()
    }

    pub fn another_thread_dispatches(&self) -> bool {
        ![0, sys::thread_id()].contains(&self.dispatcher.load(Relaxed))
    }
}
