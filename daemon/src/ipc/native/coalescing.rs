//! Wake-up coalescing for clients that receive a stream of messages.
//!
//! Waking a reader costs as much as hundreds of deliveries. So its wake-up is held while messages keep arriving, up to
//! a limit of time and size. Only the signal is delayed: the events are already published.

use std::time::{Duration, Instant};

/// The deliveries since the last wake-up count as a stream once there are `messages` of them, or once there are at
/// least two and they total `bytes`.
const STREAM: Volume = Volume { messages: 16, bytes: 32 * 1024 };
/// A held wake-up is sent once this many further bytes have been delivered.
const HOLD_BYTES: u64 = 400 * 1024;
/// The longest time for which a wake-up is held.
const HOLD_TIME: Duration = Duration::from_millis(1);

/// Messages and their bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Volume {
    messages: u64,
    bytes: u64,
}

impl Volume {
    fn is_stream(self) -> bool {
        self.messages >= STREAM.messages || (self.messages >= 2 && self.bytes >= STREAM.bytes)
    }
}

#[derive(Clone, Copy, Debug)]
struct Hold {
    since: Instant,
    /// The count of delivered bytes at which the hold ends.
    limit: u64,
    /// The count of delivered messages at the previous poll.
    polled: Option<u64>,
}

/// The coalescing state of one client.
#[derive(Debug, Default)]
pub struct Coalescing {
    /// Deliveries since the last wake-up.
    delivered: Volume,
    hold: Option<Hold>,
}

impl Coalescing {
    /// Counts delivered messages.
    #[inline]
    pub fn count(&mut self, messages: usize, bytes: u32) {
        self.delivered.messages += messages as u64;
        self.delivered.bytes += u64::from(bytes);
    }

    /// Whether a wake-up is being held.
    pub fn is_holding(&self) -> bool {
        self.hold.is_some()
    }

    /// Holds a due wake-up if the client receives a stream.
    pub fn try_hold(&mut self, now: impl FnOnce() -> Instant) -> bool {
        if self.delivered.is_stream() {
            self.hold = Some(Hold { since: now(), limit: self.delivered.bytes + HOLD_BYTES, polled: None });
        }
        self.is_holding()
    }

    /// Returns true if a wake-up is being held and must now be sent. That is the case if no message has been delivered
    /// since the previous poll, or if the hold has reached its byte limit or `HOLD_TIME`.
    pub fn is_due(&mut self, now: Instant) -> bool {
        let Volume { messages, bytes } = self.delivered;
        self.hold.as_mut().is_some_and(|hold| {
            hold.polled.replace(messages) == Some(messages) || bytes >= hold.limit || now - hold.since >= HOLD_TIME
        })
    }

    /// Ends any hold and resets the counts, because the client is being woken.
    pub fn release(&mut self) {
        *self = Coalescing::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_stream_is_held() {
        let mut coalescing = Coalescing::default();
        let held = [(1, 1_000_000), (10, 1000), (16, 16), (1, 1), (2, 80_000)].map(|(messages, bytes)| {
            coalescing.count(messages, bytes);
            let held = coalescing.try_hold(Instant::now);
            coalescing.release();
            held
        });
        assert_eq!(held, [false, false, true, false, true]);
    }

    #[test]
    fn a_hold_ends_with_a_pause_or_at_a_limit() {
        let polls = |(messages, bytes)| {
            let (mut coalescing, start) = (Coalescing::default(), Instant::now());
            coalescing.count(16, 0);
            assert!(coalescing.try_hold(|| start));
            (1..1000).find(|poll| {
                coalescing.count(messages, bytes);
                coalescing.is_due(start + Duration::from_micros(5 * poll))
            })
        };
        // Without messages, the second poll shows a pause. With 100 KiB per poll, the fourth reaches `HOLD_BYTES`. With
        // one byte per poll, the 200th reaches `HOLD_TIME`.
        assert_eq!([(0, 0), (1, 100 * 1024), (1, 1)].map(polls), [Some(2), Some(4), Some(200)]);
    }
}
