//! Limits the extra pings on a link that has no good alternative, while the ring is in trouble.
//!
//! Such a link may be slow or lossy because it is narrow, or because a firewall limits its packet rate. Extra pings
//! would then crowd out the token, and break a path that carries corosync. So they take a token bucket, which fills
//! slowly with time, and faster with the data that the link is seen to carry.

use crate::time::{Instant, Span};

/// The cost of one extra ping. It adds a quarter to what libknet sends with its default timers.
const PING: Span = Span::from_millis(4000);
/// The ration ends when the token has been on time for this long.
const CALM: Span = Span::from_millis(12_000);
/// The size of the bucket. It lets moderate loss be bridged by repeated pings.
const BURST: Span = Span(8 * PING.0);
/// A ping that only measures the link's quality costs this much, and needs a full bucket.
const MEASUREMENT: Span = Span(2 * PING.0);
/// What a received data packet adds.
const PACKET: Span = Span(PING.0 / 8);

#[derive(Debug, Default)]
pub(super) struct Ration {
    /// When the bucket will be full.
    full_at: Instant,
    /// When the token was last late; `None` once the trouble is over.
    strained: Option<Instant>,
    /// What the data has added since `take_earned`.
    earned: Span,
}

impl Ration {
    pub fn on_late_token(&mut self, now: Instant) {
        self.strained = Some(now);
    }

    /// Whether the ration applies. It ends only on a link that is up, because the pings could keep one down.
    pub fn applies(&mut self, is_up: bool, now: Instant) -> bool {
        self.strained.take_if(|at| is_up && now.since(*at) > CALM);
        self.strained.is_some()
    }

    /// The earliest time for an extra ping.
    pub fn next(&self, is_measurement: bool) -> Instant {
        self.full_at - if is_measurement { Span::ZERO } else { BURST - PING }
    }

    pub fn spend(&mut self, is_measurement: bool, now: Instant) {
        self.full_at = (self.full_at.max(now) + if is_measurement { MEASUREMENT } else { PING }).min(now + BURST);
    }

    /// Returns the cost of a ping.
    pub fn refund(&mut self) {
        self.full_at = self.full_at - PING;
    }

    #[inline]
    pub fn on_data(&mut self) {
        (self.full_at, self.earned) = (self.full_at - PACKET, self.earned + PACKET);
    }

    /// The number of pings that the data has paid for since the last call.
    pub fn take_earned(&mut self) -> u64 {
        std::mem::take(&mut self.earned).0 / PING.0
    }
}
