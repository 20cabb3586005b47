//! Keeps the socket readable exactly while an event is pending; `docs/programming/DISPATCH.md` has the contract.
//!
//! The daemon sends a byte for the first event after the client has armed the socket. The client leaves the byte in the
//! socket until it takes the last event. It then arms the socket again and empties it, before the callback runs.
//!
//! "Armed" means that the client has set the `event_armed` flag in the control page. The daemon clears that flag before
//! it sends the byte. [`evensong_shm::wakeup_bytes`] tells the client how many bytes to read.

use std::io::ErrorKind;
use std::sync::atomic::Ordering;
use std::time::Duration;

use evensong_shm::wakeup_bytes::BYTES_MAX;

use crate::channel::Channel;
use crate::sys;

/// When the daemon is about to send its byte, the client tries this many times to read it, and then sleeps.
const BYTE_ATTEMPTS: u32 = 40;
/// The number of spins between two of those attempts.
const BYTE_SPINS: u32 = 8;
/// Longest sleep for that byte before a recheck.
const BYTE_TIMEOUT: Duration = Duration::from_millis(2);
/// Consecutive round trips after which the client counts as a ping-pong client: one that waits for an event after each
/// message that it sends.
const PING_PONG_ROUNDS: u32 = 4;

pub struct Readiness {
    /// The bytes that the client has taken over from the daemon's count, and has yet to read.
    unread: u32,
    /// Consecutive times that the client sent exactly one message, waited for the socket and drained the queue. The
    /// count stops at `PING_PONG_ROUNDS`.
    round_trips: u32,
    /// Whether the client dispatches without waiting for the socket, as last reported to the daemon.
    polling: bool,
}

impl Readiness {
    pub fn new() -> Readiness {
        Readiness { unread: 0, round_trips: 0, polling: false }
    }

    /// An armed socket is not readable, so a client that dispatches while the socket is armed has not waited for it.
    #[inline]
    pub fn detect_polling(&mut self, channel: &Channel) {
        self.set_polling(channel, channel.control().event_armed().load(Ordering::Relaxed) != 0);
    }

    /// Tells the daemon whether the client dispatches without waiting for the socket. If so, the daemon may defer
    /// wake-ups.
    #[inline]
    pub fn set_polling(&mut self, channel: &Channel, polling: bool) {
        if self.polling != polling {
            self.polling = polling;
            channel.control().event_polling().store(u32::from(polling), Ordering::Relaxed);
        }
    }

    /// Called when the queue is drained: detects a client that sends one message, waits for the socket, dispatches, and
    /// repeats.
    #[inline]
    pub fn detect_ping_pong(&mut self, channel: &Channel) {
        self.round_trips = match channel.activity.take_messages() {
            0 => return,
            1 if !self.polling => (self.round_trips + 1).min(PING_PONG_ROUNDS),
            _ => 0,
        };
        channel.activity.set_ping_pong(self.round_trips == PING_PONG_ROUNDS);
    }

    /// Called when the client has taken and published all events up to `head`. Arms and empties the socket, unless
    /// another event arrives meanwhile.
    #[inline]
    pub fn arm(&mut self, channel: &Channel, head: u32) {
        if self.unread != 0 || channel.control().event_armed().load(Ordering::Acquire) == 0 {
            self.arm_and_empty(channel, head);
        }
    }

    fn arm_and_empty(&mut self, channel: &Channel, head: u32) {
        self.read_bytes(channel);
        if self.unread != 0 {
            return;
        }
        if let Some(taken) = take_bytes(channel, head) {
            let control = channel.control();
            self.unread = control.wakeup_bytes().arm(taken, control.event_armed(), control.event_tail(), head);
            self.read_bytes(channel);
        }
    }

    /// Called when a dispatch call leaves events pending. Reads all bytes but one, so that the daemon can keep waking a
    /// client that never catches up.
    #[inline]
    pub fn trim(&mut self, channel: &Channel) {
        self.unread += channel.control().wakeup_bytes().take_surplus();
        self.read_bytes(channel);
    }

    /// Reads the `unread` bytes, which are in the socket or about to be sent.
    fn read_bytes(&mut self, channel: &Channel) {
        let mut wait = ByteWait::default();
        while self.unread != 0 {
            match receive(channel, self.unread) {
                0 if channel.control().wakeup_bytes().take_unsent() => self.unread -= 1,
                0 if !wait.pause(channel) => return,
                count => self.unread -= count,
            }
        }
    }
}

/// Whether a dispatch of all events can return without taking the lock: the queue is drained, the client does not wait
/// for the socket, the socket is armed, and a send has checked the daemon's liveness since the last call. This is the
/// usual case for a client that alternates between sending and dispatching.
#[inline]
pub fn is_idle(channel: &Channel) -> bool {
    let control = channel.control();
    control.event_tail().load(Ordering::Relaxed) == control.event_head().load(Ordering::Relaxed)
        && control.event_polling().load(Ordering::Relaxed) != 0
        && control.event_armed().load(Ordering::Relaxed) != 0
        && channel.activity.may_skip_liveness_check()
        && !channel.is_disconnected()
}

/// Takes over the bytes of a socket that the daemon has disarmed. Returns `None` if the socket must be left alone: the
/// daemon has armed it again because it found no event to notify of, an event has arrived, or the wait has ended.
fn take_bytes(channel: &Channel, head: u32) -> Option<u32> {
    let (control, mut wait) = (channel.control(), ByteWait::default());
    while control.event_armed().load(Ordering::Acquire) == 0 && control.event_tail().load(Ordering::Relaxed) == head {
        let taken = control.wakeup_bytes().take_all();
        if taken != 0 {
            return Some(taken);
        }
        // The daemon may have died after it disarmed the socket, and before it counted its byte.
        if !channel.check_alive() {
            break;
        }
        if !wait.pause(channel) {
            break;
        }
    }
    None
}

/// Receives up to `most` bytes, and returns their number.
fn receive(channel: &Channel, most: u32) -> u32 {
    match sys::receive(channel.fd(), &mut [0; BYTES_MAX as usize][..most.min(BYTES_MAX) as usize], 0) {
        Ok(count @ 1..) => return count as u32,
        Err(error) if error.kind() == ErrorKind::WouldBlock => {}
        // The socket may stay readable, so the caller's poll would not wait.
        Err(error) if sys::is_transient(&error) => sys::pause(sys::RETRY_PAUSE),
        Ok(0) | Err(_) => channel.set_disconnected(),
    }
    0
}

/// The wait for a byte that the daemon is about to send. It spins at first, because sleeping would take longer.
#[derive(Default)]
struct ByteWait {
    attempts: u32,
}

impl ByteWait {
    /// Pauses before the next attempt. Returns false if there must be none.
    fn pause(&mut self, channel: &Channel) -> bool {
        self.attempts = self.attempts.saturating_add(1);
        // Only a connection with a timeout gives up on a stalled daemon. A C client must keep waiting: a late byte
        // would make its socket readable without an event, and its next dispatch call could then block.
        if channel.is_disconnected() || (self.attempts > BYTE_ATTEMPTS + 1 && channel.timeout.is_some()) {
            return false;
        }
        if self.attempts > BYTE_ATTEMPTS {
            // The daemon may answer in the shared memory instead of sending the byte, so this poll needs a timeout.
            sys::poll_in(channel.fd(), BYTE_TIMEOUT);
        } else {
            for _ in 0..BYTE_SPINS {
                std::hint::spin_loop();
            }
        }
        true
    }
}
