//! Counts frames by type and times the token as they pass through the node.

use crate::stats::{FrameCounts, RingCounters, Stats};
use crate::time::{Instant, Span};
use crate::wire::bundle;
use crate::wire::status::is_status;

/// The number of frame types.
const TYPES: usize = 6;
/// The frame type of the regular token.
const TOKEN: usize = 0;
/// Roughly the number of token visits that the moving averages cover.
const VISITS: u64 = 64;

/// The frame counts and token times of one node.
#[derive(Debug, Default)]
pub struct Meter {
    sent: [u64; TYPES],
    received: [u64; TYPES],
    /// When the token last arrived, and whether it is still here.
    arrived: Option<(Instant, bool)>,
    /// The moving average of the token's rotation time.
    rotation: Span,
    /// The moving average of the time that the token stays at this node.
    hold: Span,
    /// The moving average of the number of payloads that are queued when the token arrives, multiplied by [`VISITS`].
    waiting: u64,
}

/// Updates the moving average `before` with the new sample `now`.
fn mean(before: u64, now: u64) -> u64 {
    before - before / VISITS + now / VISITS
}

/// The type under which a frame is counted. Status frames have the type of a hold cancel, but are not counted.
#[inline]
fn counted_type(frame: &[u8]) -> Option<usize> {
    bundle::counted_type(frame).map(usize::from).filter(|kind| *kind < TYPES && !is_status(frame))
}

impl Meter {
    /// Counts a received frame. `waiting` is the number of payloads in the send queue.
    pub fn received(&mut self, frame: &[u8], waiting: usize, now: Instant) {
        let Some(kind) = counted_type(frame) else { return };
        self.received[kind] += 1;
        if kind == TOKEN {
            if let Some((before, _)) = self.arrived.replace((now, true)) {
                self.rotation = Span(mean(self.rotation.0, now.since(before).0));
            }
            self.waiting = self.waiting - self.waiting / VISITS + waiting as u64;
        }
    }

    /// Counts a sent frame.
    #[inline]
    pub fn sent(&mut self, frame: &[u8], now: Instant) {
        let Some(kind) = counted_type(frame) else { return };
        self.sent[kind] += 1;
        if kind == TOKEN {
            if let Some((arrived, here @ true)) = &mut self.arrived {
                *here = false;
                self.hold = Span(mean(self.hold.0, now.since(*arrived).0));
            }
        }
    }

    /// Forgets the last token, so that a period without a token counts neither as a wait nor as a rotation.
    pub fn forget_token(&mut self) {
        self.arrived = None;
    }

    /// Restarts the moving averages.
    pub fn restart_averages(&mut self) {
        (self.rotation, self.hold, self.waiting) = (Span(0), Span(0), 0);
    }

    /// Combines these measurements with the ring's own.
    pub fn stats(&self, ring: RingCounters, queue_free: usize, now: Instant) -> Stats {
        let by_type = |[token, mcast, merge_detect, join, commit_token, hold_cancel]: [u64; TYPES]| FrameCounts {
            token,
            mcast,
            merge_detect,
            join,
            commit_token,
            hold_cancel,
        };
        Stats {
            ring,
            sent: by_type(self.sent),
            received: by_type(self.received),
            token_rotation: self.rotation,
            token_hold: self.hold,
            since_token: self.arrived.map_or(Span(0), |(arrived, _)| now.since(arrived)),
            backlog: (self.waiting / VISITS) as u32,
            queue_free: queue_free as u32,
            ..Stats::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::cursor::Order;
    use evensong_proto::ids::{NodeId, RingId};
    use evensong_proto::Value;

    use super::*;
    use crate::stats::RingStatsKeys;
    use crate::wire::frame::hold_cancel;
    use crate::wire::status::{Body, Incarnation, StatusFrame};

    #[test]
    fn status_frames_are_not_counted_as_hold_cancels() {
        let (mut meter, from, ring) = (Meter::default(), NodeId(1), RingId::default());
        let status = StatusFrame { from, to: NodeId(0), incarnation: Incarnation(1), ring, body: Body::Stalled };
        for frame in [status.encode(Order::Little), hold_cancel(from, ring).to_vec()] {
            meter.received(&frame, 0, Instant(0));
            meter.sent(&frame, Instant(0));
        }
        let stats = meter.stats(RingCounters::default(), 0, Instant(0));
        assert_eq!((stats.received.hold_cancel, stats.sent.hold_cancel), (1, 1));
    }

    #[test]
    fn token_times_appear_in_the_statistics() {
        let (mut meter, mut now) = (Meter::default(), Instant(0));
        for _ in 0..1000 {
            // These four bytes are the start of a token.
            meter.received(&[0xc0, 0x70, 3, 0], 7, now);
            meter.sent(&[0xc0, 0x70, 3, 0], now.after(Span::from_millis(10)));
            now = now.after(Span::from_millis(50));
        }
        let (mut keys, stats) = (RingStatsKeys::default(), meter.stats(RingCounters::default(), 0, now));
        assert_eq!((stats.received.token, stats.sent.token, stats.sent.mcast), (1000, 1000, 0));
        let value = |key: &str| keys.value(key, &stats).and_then(|value| value.as_u64());
        assert_eq!(value("stats.srp.orf_token_rx"), Some(1000));
        assert!(value("stats.srp.mtt_rx_token").is_some_and(|ms| (45..=50).contains(&ms)));
        assert!(value("stats.srp.avg_token_workload").is_some_and(|ms| (8..=10).contains(&ms)));
        assert_eq!(value("stats.srp.avg_backlog_calc"), Some(7));
        assert_eq!(value("stats.srp.time_since_token_last_received"), Some(50));
        keys.clear(stats);
        assert_eq!(keys.value("stats.srp.orf_token_rx", &stats), Some(Value::U64(0)));
    }
}
