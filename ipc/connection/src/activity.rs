//! Hints that the sending and the dispatching threads of a connection leave for each other.
//!
//! They only decide whether waiting or a system call is worthwhile, so a lost update is harmless.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize};

use crate::sys;

#[derive(Default)]
pub struct Activity {
    /// Whether a request was sent since the last `take_sent`. Sending checks that the daemon is alive, so a dispatch
    /// call can skip that check.
    sent: AtomicBool,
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

    /// Returns whether a request was sent since the previous `take_sent`.
    #[inline]
    pub fn take_sent(&self) -> bool {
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
