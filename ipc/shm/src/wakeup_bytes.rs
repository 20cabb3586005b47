//! The account of the bytes that make a client's socket readable.
//!
//! The daemon sends a byte for the first event after the client has armed the socket (see [`crate::signal`]). It sends
//! more while events pile up, because an edge-triggered waiter is woken only by a new byte. A byte that arrived after
//! the last event was taken would make the socket readable for nothing. So the daemon counts each byte before it sends
//! it, and the client takes over the count and reads exactly that many. `tests/loom.rs` model-checks this.

#[cfg(loom)]
use loom::sync::atomic::{AtomicU32, Ordering};
#[cfg(not(loom))]
use std::sync::atomic::{AtomicU32, Ordering};

use crate::signal;

/// The most bytes that a client has to read. A socket holds about 280 single bytes, so it never fills up.
pub const BYTES_MAX: u32 = 64;

/// The shared words of the account.
#[derive(Clone, Copy, Debug)]
pub struct WakeupBytes<'a> {
    /// The bytes that the daemon has sent or will send, and that the client has not taken over.
    pub counted: &'a AtomicU32,
    /// The bytes that the kernel has refused to send.
    pub unsent: &'a AtomicU32,
}

/// Whether the daemon may send a further byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Further {
    /// The byte is counted, and must be sent.
    Counted,
    /// The client is arming the socket, so the daemon must ask again.
    Later,
    /// The client has ignored [`BYTES_MAX`] bytes.
    Ignored,
}

impl WakeupBytes<'_> {
    /// Daemon: counts the byte for which it has disarmed the socket.
    pub fn count_first(self) {
        self.counted.fetch_add(1, Ordering::AcqRel);
    }

    /// Daemon: tries to count a byte for a socket that is already readable.
    pub fn count_further(self) -> Further {
        // One attempt bounds the work, whatever the client writes.
        match self.counted.load(Ordering::Acquire) {
            0 => Further::Later,
            BYTES_MAX.. => Further::Ignored,
            count if change(self.counted, count, count + 1) => Further::Counted,
            _ => Further::Later,
        }
    }

    /// Daemon: records that a counted byte could not be sent.
    pub fn add_unsent(self) {
        self.unsent.fetch_add(1, Ordering::AcqRel);
    }

    /// Whether a counted byte could not be sent.
    pub fn has_unsent(self) -> bool {
        self.unsent.load(Ordering::Acquire) != 0
    }

    /// Tries to take a byte that could not be sent. The daemon must then send it, and the client regards it as read.
    pub fn take_unsent(self) -> bool {
        let count = self.unsent.load(Ordering::Acquire);
        count != 0 && change(self.unsent, count, count - 1)
    }

    /// Client: takes over all counted bytes. The daemon then adds none until [`WakeupBytes::arm`].
    pub fn take_all(self) -> u32 {
        self.counted.swap(0, Ordering::AcqRel)
    }

    /// Client: takes over the bytes that are not needed to keep the socket readable. While any byte is unsent, those in
    /// the socket may all be needed.
    #[inline]
    pub fn take_surplus(self) -> u32 {
        let surplus = self.counted.load(Ordering::Acquire).saturating_sub(1);
        if surplus == 0 || self.has_unsent() {
            return 0;
        }
        self.counted.fetch_sub(surplus, Ordering::AcqRel);
        surplus
    }

    /// Client: arms the socket after it has taken all events up to `head`, and all `taken` bytes. Returns how many bytes
    /// it must read. If an event has arrived that the daemon sends no byte for, the bytes stay in the socket instead.
    pub fn arm(self, taken: u32, armed: &AtomicU32, tail: &AtomicU32, head: u32) -> u32 {
        if signal::announce(armed, tail) != head && signal::withdraw(armed) {
            self.counted.fetch_add(taken, Ordering::AcqRel);
            return 0;
        }
        taken
    }
}

fn change(word: &AtomicU32, from: u32, to: u32) -> bool {
    word.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire).is_ok()
}
