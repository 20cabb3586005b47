//! Keeps the socket readable exactly while an event is pending.
//!
//! The daemon sends one byte for the first event after the client has armed the socket. The client reads that byte only
//! when it has drained the ring buffer; it then arms the socket again and rechecks.
//!
//! "Armed" means that the client has set the `event_armed` flag in the control page. The daemon clears that flag before
//! it sends the byte.

use std::io::ErrorKind;
use std::sync::atomic::Ordering;
use std::time::Duration;

use evensong_shm::{signal, Consumer};

use crate::channel::{Channel, Wakeup};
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
    /// Whether the socket is neither armed nor readable, because an event arrived while it was being armed.
    byte_missing: bool,
    /// Consecutive times that the client sent exactly one message, waited for the socket and drained the queue. The
    /// count stops at `PING_PONG_ROUNDS`.
    round_trips: u32,
    /// Whether the client dispatches without waiting for the socket, as last reported to the daemon.
    polling: bool,
}

/// The result of reading the daemon's byte.
enum Drained {
    Byte,
    /// The daemon found no event to notify of, and has armed the socket again.
    Rearmed,
    /// The daemon is stalled. Its byte will make the socket readable when it continues.
    Late,
    /// An event has arrived, or the connection has ended.
    Interrupted,
}

impl Readiness {
    pub fn new() -> Readiness {
        Readiness { byte_missing: false, round_trips: 0, polling: false }
    }

    #[inline]
    pub fn is_byte_missing(&self) -> bool {
        self.byte_missing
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

    /// Reads the daemon's byte and arms the socket. Returns false if an event has arrived, or if the read shows that
    /// the connection has ended.
    pub fn arm(&mut self, channel: &Channel, consumer: &mut Consumer) -> bool {
        let (armed, tail) = (channel.control().event_armed(), channel.control().event_tail());
        if armed.load(Ordering::Acquire) != 0 {
            // The daemon will send a byte for any event after this check.
            return consumer.is_empty(tail);
        }
        if !self.byte_missing {
            match drain(channel, consumer) {
                Drained::Byte => {}
                // Do not arm the socket here. The daemon may have disarmed it in order to send a byte, and arming it
                // again could cause a second byte.
                Drained::Rearmed | Drained::Late => return consumer.is_empty(tail),
                Drained::Interrupted => return false,
            }
        }
        signal::announce(armed, tail);
        let empty = consumer.is_empty(tail);
        self.byte_missing = !empty && signal::withdraw(armed);
        empty
    }

    /// Ends the `byte_missing` state, in which a poll of the socket would miss events. Call this before an event is
    /// delivered, because the callback or another thread may poll for the next event. Arms the socket if no further
    /// event is pending, and otherwise asks the daemon for a byte.
    #[cold]
    pub fn restore(&mut self, channel: &Channel, consumer: &mut Consumer) {
        self.byte_missing = false;
        let (armed, tail) = (channel.control().event_armed(), channel.control().event_tail());
        if consumer.is_empty(tail) {
            signal::announce(armed, tail);
            if consumer.is_empty(tail) || !signal::withdraw(armed) {
                return;
            }
        }
        self.request_byte(channel);
    }

    /// Asks the daemon to make the socket readable.
    pub fn request_byte(&mut self, channel: &Channel) {
        channel.wake_daemon(Wakeup::Renotify);
        self.byte_missing = false;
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
        && channel.activity.take_sent()
        && !channel.is_disconnected()
}

/// Reads the byte that is in the socket or about to be sent.
fn drain(channel: &Channel, consumer: &mut Consumer) -> Drained {
    let mut attempts = 0;
    loop {
        match sys::receive_byte(channel.fd()) {
            Ok(0) => channel.set_disconnected(),
            Ok(_) => return Drained::Byte,
            // The daemon has disarmed the socket and not yet sent the byte. Spin at first, because sleeping would take
            // longer.
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                if channel.control().event_armed().load(Ordering::Acquire) != 0 {
                    return Drained::Rearmed;
                }
                // A busy daemon can take long to send a byte that the client has asked for with `request_byte`, so stop
                // waiting when a new event is in the ring buffer.
                if !consumer.is_empty(channel.control().event_tail()) {
                    return Drained::Interrupted;
                }
                attempts += 1;
                // Only a connection with a timeout gives up. A C client has no timeout and must keep waiting: a late
                // byte would make its socket readable without an event, and its next dispatch call could then block.
                if attempts > BYTE_ATTEMPTS + 1 && channel.timeout.is_some() {
                    return Drained::Late;
                } else if attempts > BYTE_ATTEMPTS {
                    // The daemon may rearm the socket instead of sending the byte, so this poll needs a timeout.
                    sys::poll_in(channel.fd(), BYTE_TIMEOUT);
                } else {
                    (0..BYTE_SPINS).for_each(|_| std::hint::spin_loop());
                }
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(_) => channel.set_disconnected(),
        }
        if channel.is_disconnected() {
            return Drained::Interrupted;
        }
    }
}
