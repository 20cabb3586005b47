//! Congestion control for a knet ring with corosync: a budget of bytes per token visit.
//!
//! On such a ring the window counts frames of up to 64 KiB, so it says little about the load, and the token carries no
//! feedback. Each evensong node therefore limits the bytes that it sends, based on the duration of rotations and on the
//! retransmissions of its frames. It spreads those bytes over as many frames as the window allows, because one lost
//! datagram loses a whole frame. On a *long* path, a rotation takes a noticeable time even without load.

use std::collections::VecDeque;

use super::{scale, Bounds, Controller, Path, Rotation, RotationLoad, Sent, FALLBACK_RATE, VALID_FOR};
use crate::seq::Seq;
use crate::time::{Instant, Span};

/// Time that the load may add to a rotation. corosync needs several milliseconds to process a large visit.
const DELAY_TARGET: Span = Span::from_millis(25);
/// The smallest frame size: three datagrams on Ethernet. A default visit of 17 such frames carries about as much as one
/// 64 KiB frame of corosync.
pub const FRAME_MIN: u64 = 4096;
/// The budget is split into at least this many frames (before rounding). If a queue on the path is too small for the
/// whole visit, some frames then still pass it intact.
const PARTS_MIN: u32 = 4;
/// The smallest budget.
const BYTES_MIN: u64 = PARTS_MIN as u64 * FRAME_MIN;
/// The budget of the first visit of a burst.
const BYTES_INITIAL: u64 = 17 * FRAME_MIN;
/// Visits whose losses are tracked.
const HISTORY: usize = 32;

/// What this node sent in one visit.
#[derive(Debug)]
struct Visit {
    first: Seq,
    frames: u32,
    /// Bytes of the retransmissions, which preceded the new frames.
    retransmitted: u64,
    /// Bytes of the new frames.
    bytes: u64,
    /// One bit for each of the first 128 frames, set if it was lost.
    lost: u128,
}

impl Visit {
    /// The number of lost frames, and the number of frames from the first lost one to the end of the visit.
    fn losses(&self) -> (u32, u32) {
        (self.lost.count_ones(), self.frames.min(u128::BITS).saturating_sub(self.lost.trailing_zeros()))
    }

    /// The bytes that passed before a queue overflowed, but at least half of `bytes`. Returns `None` if the losses show
    /// no overflow. An overflow is recognized by its lost tail: a full queue damages nearly every frame that follows.
    fn before_overflow(&self) -> Option<u64> {
        let (lost, tail) = self.losses();
        let passed = self.retransmitted + scale(self.bytes, self.lost.trailing_zeros().into(), self.frames.into());
        let has_lost_tail = lost >= 3 && 4 * lost >= 3 * tail;
        if !has_lost_tail {
            return None;
        }
        Some(passed.max(self.bytes / 2))
    }

    fn has_random_loss(&self) -> bool {
        let (lost, tail) = self.losses();
        2 * lost < tail
    }
}

#[derive(Debug)]
pub struct Budget {
    /// Bytes per visit that meet the delay target.
    bytes: u64,
    /// Bytes per visit that keep this node's share of the bandwidth against a sender that does not back off, such as
    /// corosync. Matching such a sender delays light senders: in the simulator it raises their median latency from 6 to
    /// 11 ms.
    matching: u64,
    /// Bytes per visit that the queues on the path hold.
    limit: u64,
    /// Bytes per visit that the socket buffers hold.
    buffered: u64,
    /// The budgets that would have met the delay target in the last loaded rotations.
    fitting: [u64; 3],
    /// When the budget last counted as used, which it does if the largest visit of a rotation reaches an eighth of it.
    validated: Instant,
    visits: VecDeque<Visit>,
}

impl Budget {
    pub fn new(bounds: &Bounds) -> Budget {
        Budget {
            bytes: BYTES_INITIAL,
            matching: 0,
            limit: u64::MAX,
            buffered: bounds.buffered,
            fitting: [u64::MAX; 3],
            validated: Instant(0),
            visits: VecDeque::new(),
        }
    }

    /// Bytes per visit, retransmissions included.
    fn bytes(&self) -> u64 {
        self.bytes.max(self.matching).min(self.limit).min(self.buffered).max(BYTES_MIN)
    }
}

impl Controller for Budget {
    /// The frame size is a power of two so that it rarely changes, because each change repacks the send queue.
    fn budget(&self, share: u32) -> Option<(u64, u64)> {
        Some((self.bytes(), (self.bytes() / u64::from(share.max(PARTS_MIN))).next_power_of_two().max(FRAME_MIN)))
    }

    fn on_bounds(&mut self, _old: &Bounds, new: &Bounds) {
        self.buffered = new.buffered;
    }

    fn on_sent(&mut self, first: Seq, Sent { frames, bytes }: Sent, retransmitted: u64) {
        if bytes > BYTES_MIN {
            self.visits.truncate(HISTORY - 1);
            self.visits.push_front(Visit { first, frames, retransmitted, bytes, lost: 0 });
        }
    }

    fn on_lost(&mut self, seq: Seq) {
        if let Some(visit) = self.visits.iter_mut().find(|visit| seq.distance_from(visit.first) < visit.frames) {
            visit.lost |= 1u128.checked_shl(seq.distance_from(visit.first)).unwrap_or(0);
        }
    }

    fn on_stable(&mut self, stable: Seq) {
        self.visits.retain(|visit| {
            if let Some(passed) = visit.before_overflow() {
                self.limit = self.limit.min(passed / 4 * 3).max(2 * BYTES_MIN);
                return false;
            }
            let complete = visit.first.plus(visit.frames - 1).is_up_to(stable);
            if complete && visit.bytes >= self.limit / 4 {
                // Raise the limit faster under random loss, which may have been mistaken for an overflow.
                self.limit += self.limit / if visit.has_random_loss() { 8 } else { 256 };
            }
            !complete
        });
    }

    /// Resets a budget that has not been used for a while. A long path keeps its measured `bytes`.
    fn expire(&mut self, path: &Path, _bounds: &Bounds, now: Instant) {
        if now.since(self.validated) > VALID_FOR.max(Span(path.base().0.saturating_mul(8))) {
            self.matching = 0;
            if !path.is_long() {
                self.bytes = self.bytes.min(BYTES_INITIAL);
            }
        }
    }

    fn on_rotation(&mut self, rotation: &Rotation, path: &mut Path, bounds: &Bounds, now: Instant) {
        let Rotation { took, hold, load, lossless, .. } = *rotation;
        let RotationLoad { own_bytes: own, other_bytes: other, .. } = load;
        path.on_rotation(rotation, load.bytes * bounds.receivers, own.max(other) >= self.bytes() / 2);
        let largest = own.max(other);
        let timeout = bounds.timeout.0;
        let base = path.base();
        let delay = took.0.saturating_sub(base.0).max(1);
        let least_delay = delay.saturating_sub(hold.0).max(1);
        // The budget grows by 1 / `step` of its size. It grows slowly while frames are missing: the retransmit requests
        // that would reveal an overflow come several rotations after the loss.
        let step = if !lossless {
            16
        } else if path.is_long() && self.limit == u64::MAX {
            1
        } else {
            2
        };
        let grown = |bytes: u64| bytes + bytes / step;
        // Match only three quarters of the largest visit among the other nodes, so that two evensong nodes do not keep
        // each other's budget up. Also keep the delay of a rotation within a third of the timeout.
        let matching = (other / 4 * 3).min(scale(largest, (timeout / 3).saturating_sub(delay), delay));
        self.matching = matching.min(grown(self.bytes()));
        if largest == 0 {
            self.bytes = self.bytes.max(BYTES_INITIAL);
        }
        if largest < self.bytes.min(self.bytes()) / 8 {
            return self.expire(path, bounds, now);
        }
        self.validated = now;

        // Queued frames cannot be recalled, so a visit must drain quickly at `FALLBACK_RATE`, unless a long path needs
        // more.
        let drains = scale(FALLBACK_RATE, (timeout / 2).min(500_000_000), 1_000_000_000) / bounds.receivers.max(1);
        let fits = |delay: u64| {
            let within = |target: u64| scale(largest, target.min(timeout / 8), delay);
            let long_path = if base > Span(DELAY_TARGET.0 / 4) { within(base.0.saturating_mul(4)) } else { 0 };
            within(DELAY_TARGET.0).min(drains.max(BYTES_INITIAL)).max(long_path)
        };
        // The representative may have held the token for up to `hold`, so the load caused a delay between `least_delay`
        // and `delay`. The budget grows only if even `delay` allows that, and shrinks only if even `least_delay`
        // requires it.
        let fitting = self.bytes.clamp(fits(delay), fits(least_delay));
        self.fitting.rotate_right(1);
        self.fitting[0] = fitting;
        let bytes = if fitting >= self.bytes {
            fitting.min(grown(self.bytes))
        } else if least_delay > (timeout / 4).min(8 * DELAY_TARGET.0.max(base.0)) {
            // The delay is far above the target, or puts the token timeout at risk, so shrink at once.
            fitting
        } else {
            // Shrink only if all recent rotations agree: a slow link delays every rotation, a busy CPU only some.
            self.bytes.min(self.fitting.into_iter().fold(0, u64::max))
        };
        self.bytes = bytes.min(u64::from(bounds.visit.max(PARTS_MIN)) * bounds.frame).max(BYTES_MIN);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUNDS: Bounds = Bounds { frame: 65_536, window: 50, visit: 17, ..crate::ring::congestion::tests::BOUNDS };

    fn load(own_bytes: u64, other_bytes: u64) -> RotationLoad {
        RotationLoad { largest: 17, own_bytes, other_bytes, ..RotationLoad::default() }
    }

    fn path(base: Span) -> Path {
        let mut path = Path::default();
        path.on_rotation(&Rotation { took: base, ..Rotation::default() }, 0, false);
        path
    }

    /// The budget after this node has flooded the ring alongside a node that sends `other` bytes per visit.
    fn flooded(mbit: u64, base: Span, other: u64) -> Budget {
        let mut budget = Budget::new(&BOUNDS);
        for _ in 0..30 {
            let own = budget.bytes();
            let took = Span(base.0 + (own + other) * BOUNDS.receivers * 8000 / mbit);
            let rotation = Rotation { took, load: load(own, other), lossless: true, ..Rotation::default() };
            budget.on_rotation(&rotation, &mut path(base), &BOUNDS, Instant(0));
        }
        budget
    }

    /// Each frame goes to two receivers. At 10 Mbit/s the budget is `BYTES_MIN`, and at 100 Mbit/s it is what the link
    /// carries in `DELAY_TARGET`. At 1000 Mbit/s it is what drains in 0.5 s at `FALLBACK_RATE`, unless the path is
    /// long.
    #[test]
    fn budget_and_frame_size_follow_the_path_and_only_a_long_path_keeps_an_unused_budget() {
        for (mbit, ms, bytes, frame) in
            [(10, 1, 16_384, 4096), (100, 1, 156_250, 16_384), (1000, 1, 312_500, 32_768), (1000, 30, 17 << 16, 65_536)]
        {
            let mut budget = flooded(mbit, Span::from_millis(ms), 0);
            assert_eq!(budget.budget(17), Some((bytes, frame)), "{mbit} Mbit/s, {ms} ms");
            let idle = Rotation { took: Span::from_millis(ms), ..Rotation::default() };
            budget.on_rotation(&idle, &mut path(Span::from_millis(ms)), &BOUNDS, Instant(1_000_000_000));
            assert_eq!(budget.bytes(), if ms == 1 { BYTES_INITIAL } else { bytes });
        }
    }

    #[test]
    fn a_corosync_flood_is_matched_unless_the_token_timeout_is_at_risk() {
        assert_eq!([100, 10].map(|mbit| flooded(mbit, Span(0), 1_000_000).bytes()), [750_000, BYTES_MIN]);
    }

    #[test]
    fn a_flood_that_loses_frames_is_matched_gradually() {
        let mut budget = Budget::new(&BOUNDS);
        let rotation =
            Rotation { took: Span::from_millis(20), load: load(BYTES_INITIAL, 1_000_000), ..Rotation::default() };
        budget.on_rotation(&rotation, &mut Path::default(), &BOUNDS, Instant(0));
        assert_eq!(budget.bytes(), BYTES_INITIAL + BYTES_INITIAL / 16);
    }

    /// If the last four of ten frames are lost, 180,000 bytes have passed, and the limit becomes three quarters of
    /// that. The second case is random loss, and in the third only frame 9 belongs to the visit.
    #[test]
    fn only_a_lost_tail_is_an_overflow() {
        for (lost, bytes) in [(&[6, 7, 8, 9][..], 135_000), (&[1, 2, 3, 8], 312_500), (&[9, 10, 11], 312_500)] {
            let (mut budget, first) = (flooded(1000, Span(0), 0), Seq(u32::MAX - 3));
            budget.on_sent(first, Sent { frames: 10, bytes: 300_000 }, 0);
            lost.iter().for_each(|offset| budget.on_lost(first.plus(*offset)));
            budget.on_stable(first.plus(9));
            assert_eq!((budget.bytes(), budget.visits.len()), (bytes, 0), "{lost:?}");
        }
    }
}
