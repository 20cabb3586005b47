//! Distinguishes the overflow of a network queue from random loss, at the receiver, and derives a window limit.
//!
//! An overflow drops consecutive frames or a large fraction, and does so again whenever the load is as high.
//! Random loss does neither, and a smaller window would not reduce it.

use super::{scale, Bounds, WINDOW_MIN};

/// Consecutive lost frames that suggest an overflow.
const BURST: u32 = 3;
/// An overflow is assumed once `Overflow::score` reaches this value. A rotation whose loss suggests an overflow adds 2,
/// and a clean one under as much load subtracts 1. A massive loss reaches the value in one rotation.
const SCORE_MAX: u32 = 6;
/// Bytes that one random drop can take when packets are merged by segmentation offload.
const MERGED_MAX: u64 = 64 << 10;
/// The number of clean rotations that must use at least half of the limit before a higher limit is tried.
const ROTATIONS_BEFORE_RAISE: u32 = 384;
/// Replaces `ROTATIONS_BEFORE_RAISE` for a limit below corosync's window on a high-latency path, where 384 rotations
/// can take a minute. The limit may be obsolete much sooner: lost GSO batches look like an overflow, but that loss
/// stops when their sender switches offload off.
const ROTATIONS_BEFORE_RAISE_LONG_PATH: u32 = 16;

/// The frames that a node lost in one rotation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Loss {
    pub frames: u32,
    /// The length of the longest series of consecutive lost frames.
    pub burst: u32,
}

#[derive(Debug, Default)]
pub struct Overflow {
    /// The arguments `used` and `expected` of the previous call of `on_rotation`.
    previous: (u64, u32),
    score: u32,
    /// The bytes of the window that arrived in the last suspicious rotation.
    arrived: u64,
    limit: Option<u64>,
    /// The rotations that remain before `limit` is raised. This is unrelated to the token hold.
    hold: u32,
}

impl Overflow {
    /// The limit on the window: the bytes per rotation that the network is expected to carry without an overflow.
    /// `None` until an overflow has been seen.
    pub fn limit(&self) -> Option<u64> {
        self.limit
    }

    /// Applies [`ROTATIONS_BEFORE_RAISE_LONG_PATH`].
    pub fn on_long_path(&mut self, bounds: &Bounds) {
        if self.limit.is_some_and(|limit| limit < bounds.initial()) {
            self.hold = self.hold.min(ROTATIONS_BEFORE_RAISE_LONG_PATH);
        }
    }

    /// `used` (bytes of the window) and `expected` (frames of other nodes) describe the rotation that has just ended.
    /// `loss` describes the one before, because a frame counts as lost only after a further rotation.
    pub fn on_rotation(&mut self, used: u64, expected: u32, loss: Loss, bounds: &Bounds) {
        if used == 0 && self.previous.0 == 0 {
            // The ring has been idle for two rotations. A limit below corosync's window applies only while the load
            // lasts, so raise it to that window.
            self.limit = self.limit.map(|limit| limit.max(bounds.initial()));
        }
        let (used, expected) = std::mem::replace(&mut self.previous, (used, expected));
        let lost = loss.frames.min(expected);
        let burst = loss.burst.min(lost) >= BURST;
        // Heavy random loss has bursts too. So unless the rotation used more than corosync's default window, loss is
        // suspicious only if it forms a single gap.
        let gap = burst && loss.burst == loss.frames;
        let is_heavy = burst || lost > expected / 8;
        let is_heavy_under_load = is_heavy && used > bounds.initial();
        if gap || is_heavy_under_load {
            self.arrived = scale(used, (expected - lost).into(), expected.into());
            let massive = lost > expected / 2 && u64::from(lost) * bounds.frame > 2 * MERGED_MAX;
            self.score += if massive { SCORE_MAX } else { 2 };
            if self.score >= SCORE_MAX {
                let floor = if gap { WINDOW_MIN * bounds.frame } else { bounds.initial() };
                let limit = (self.arrived / 4 * 3).max(used / 8).max(floor);
                self.limit = Some(limit.min(self.limit.unwrap_or(u64::MAX)));
                self.score = 0;
                self.hold = ROTATIONS_BEFORE_RAISE;
            }
            return;
        }
        if used >= self.arrived {
            self.score = self.score.saturating_sub(1);
        }
        let Some(limit) = self.limit.filter(|limit| used >= limit / 2) else { return };
        match self.hold.checked_sub(1) {
            Some(hold) => self.hold = hold,
            None => self.limit = Some(limit + limit / 32),
        }
    }
}
