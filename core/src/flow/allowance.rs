//! A token bucket for each sender, which separates the heavy senders that cause a backlog from the light ones.
//!
//! When a client falls behind with its events, it places a *hold* on its groups (see the parent module). A sender may
//! still send during a hold as long as its *allowance* covers the message. Every message is charged, whether or not a
//! hold exists, so a flooding sender has nothing left when one arrives.

use crate::config::ReaderLimits;
use crate::time::{Instant, Span};

/// The allowance grows by 100 kB/s.
const NS_PER_BYTE: u64 = 10_000;
/// The allowance of a new client, unless it connects during a hold. This is also the minimum capacity.
const INITIAL: u64 = 256 * 1024;
/// The most bytes that a client which connects during a hold may take from the shared allowance, which the node keeps
/// for all such clients together.
const CREDIT: u64 = 16 * 1024;
/// The capacity of an allowance is chosen so that this many senders can spend a full one before a backlog grows from
/// its soft to its hard limit.
const SENDERS: u64 = 64;
/// If a stopped sender tries again within this time, it is assumed to have been waiting in between, and its allowance
/// does not grow for that time.
const RETRY_GAP_MAX: Span = Span::from_millis(500);

/// The bytes that one sender may send in spite of blocking holds.
#[derive(Debug, Default)]
pub struct Allowance {
    bytes: u64,
    capacity: u64,
    /// The rest of this sender's [`CREDIT`]; 0 if it did not connect during a hold.
    credit: u64,
    /// When `bytes` was last computed.
    updated: Option<Instant>,
    /// Whether the allowance failed to cover the sender's latest message.
    stopped: bool,
}

impl Allowance {
    /// The allowance of a client that has just connected.
    pub fn new(limits: &ReaderLimits) -> Allowance {
        let capacity = (limits.hard.saturating_sub(limits.soft) / SENDERS).max(INITIAL);
        Allowance { bytes: INITIAL, capacity, credit: 0, updated: None, stopped: false }
    }

    /// The allowance of a client that connects during a hold. It starts empty, so that reconnecting does not renew it.
    pub fn during_hold(limits: &ReaderLimits) -> Allowance {
        Allowance { bytes: 0, credit: CREDIT, ..Allowance::new(limits) }
    }

    /// Whether the allowance covers a message of `bytes`. A shortfall is taken from `shared` if both `shared` and the
    /// credit suffice for all of it. If the message is not covered, the sender counts as stopped.
    pub fn covers(&mut self, bytes: u64, shared: &mut Allowance, now: Instant) -> bool {
        self.refill(now);
        shared.refill(now);
        let shortfall = bytes.saturating_sub(self.bytes);
        if shortfall <= self.credit.min(shared.bytes) {
            self.bytes += shortfall;
            self.credit -= shortfall;
            shared.bytes -= shortfall;
        }
        self.stopped = bytes > self.bytes;
        !self.stopped
    }

    /// Charges a request that was accepted.
    #[inline]
    pub fn charge(&mut self, bytes: u64, now: Instant) {
        self.refill(now);
        (self.bytes, self.stopped) = (self.bytes.saturating_sub(bytes), false);
    }

    /// Adds the growth since the last update. The time that a stopped sender spends waiting adds nothing, because that
    /// sender would otherwise keep filling the backlog at the rate of a light one.
    #[inline]
    fn refill(&mut self, now: Instant) {
        let elapsed = self.updated.replace(now).map_or(Span(0), |before| now.since(before));
        if !self.stopped || elapsed > RETRY_GAP_MAX {
            self.bytes = (self.bytes + elapsed.0 / NS_PER_BYTE).min(self.capacity);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Instant {
        Instant(Span::from_millis(ms).0)
    }

    /// How many of 6000 messages, one due every 10 ms, are covered.
    fn covered(bytes: u64) -> usize {
        let mut allowance = Allowance::new(&ReaderLimits::default());
        let send = |step: &u64| {
            let covered = allowance.covers(bytes, &mut Allowance::default(), at(10 * step));
            if covered {
                allowance.charge(bytes, at(10 * step));
            }
            covered
        };
        (0..6000).filter(send).count()
    }

    /// The allowance starts at 256 KiB and grows by 1000 bytes per step. Messages of 2000 bytes use it up after 261
    /// steps, and it does not grow while their sender waits.
    #[test]
    fn a_light_sender_always_passes_and_a_heavy_one_stays_stopped() {
        assert_eq!([1000, 2000, 100_000].map(covered), [6000, 261, 2]);
    }

    #[test]
    fn senders_that_reconnect_share_the_rate_of_one_light_sender() {
        let limits = ReaderLimits::default();
        let mut shared = Allowance::new(&limits);
        let mut send = |bytes, ms| u64::from(Allowance::during_hold(&limits).covers(bytes, &mut shared, at(ms)));
        let (mut large, mut small) = (0, 0);
        for ms in 0..=10_000 {
            small += if ms % 100 == 50 { send(300, ms) } else { 0 };
            large += send(16_000, ms);
        }
        assert!((95..=100).contains(&small), "{small}");
        assert_eq!(large, (INITIAL + 1_000_000 - 300 * small) / 16_000);
    }

    #[test]
    fn an_idle_client_saves_up_to_the_capacity() {
        let mut allowance = Allowance::new(&ReaderLimits::default());
        allowance.charge(0, at(0));
        assert_eq!(
            [3 << 19, (3 << 19) + 1].map(|bytes| allowance.covers(bytes, &mut Allowance::default(), at(3_600_000))),
            [true, false]
        );
    }

    #[test]
    fn a_heavy_sender_is_light_again_after_a_pause() {
        let mut allowance = Allowance::new(&ReaderLimits::default());
        allowance.charge(128 << 20, at(0));
        assert_eq!(
            [0, 400, 800, 1400].map(|ms| allowance.covers(300, &mut Allowance::default(), at(ms))),
            [false, false, false, true]
        );
    }
}
