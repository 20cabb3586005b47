//! Estimates the *base* rotation time: how long a token rotation takes without load. The congestion controllers treat
//! any time above it as queueing delay.
//!
//! The duration of every rotation is an upper bound of the base. Only a nearly empty rotation gives a lower bound,
//! because a slow rotation under load can mean either a longer path or a slower link. If the load never pauses, the
//! members therefore *probe*: for a few rotations, each sends only one frame per visit. They all derive these rotations
//! from the token's hop count, so they need no message to agree on them.
//!
//! Two other estimates of the rotation time serve other needs. `token_sender` follows the current duration, load
//! included, to know when a token is lost. `node::meter` computes the average that corosync's statistics define.

use super::{scale, Rotation, DELAY_TARGET, FALLBACK_RATE, LONG_PATH};
use crate::time::Span;

/// A rotation gives a lower bound only if none of its visits has more frames than this.
const LIGHT: u32 = 2;
/// The number of recent lower bounds that are kept. The base rises only to the smallest of them, because a lost token
/// or a busy CPU can delay individual rotations.
const SAMPLES: usize = 3;
/// The number of visits that a probe lasts. That is one more than `SAMPLES`, because the first rotation of a probe
/// still includes full visits of other members, and so gives no lower bound.
const PROBE_VISITS: u32 = SAMPLES as u32 + 1;
/// A probe is due once rotations have been delayed for this many base rotation times. That duration is clamped to the
/// two bounds below. It keeps the cost of probing near 6 % of a flood's rate on a long path, and far lower on a LAN.
const PROBE_AFTER: u64 = 64;
const PROBE_AFTER_MIN: Span = Span::from_millis(1000);
const PROBE_AFTER_MAX: Span = Span::from_millis(4000);
/// A probe starts in a rotation whose number is a multiple of the period. The period doubles while probes fail, as they
/// do if a sender such as corosync takes no part in them.
const PERIOD_MIN: u32 = 16;
const PERIOD_MAX: u32 = 256;

/// Estimates the duration of a rotation without load.
#[derive(Debug)]
pub struct Path {
    base: Span,
    lower_bounds: [Span; SAMPLES],
    /// The durations of the latest rotations without any frame or hold. A ring that becomes idle has only one of these,
    /// and the low bounds of the other rotations would hide it.
    empty: [Span; SAMPLES],
    /// The total duration of the latest consecutive rotations that carried load and took much longer than `base`. Their
    /// delay may mean that the path has become longer.
    delayed_for: Span,
    period: u32,
    /// Visits that remain of a probe, including the current one.
    probe: u32,
}

impl Default for Path {
    fn default() -> Path {
        let lower_bounds = [Span(u64::MAX); SAMPLES];
        Path { base: Span(0), lower_bounds, empty: lower_bounds, delayed_for: Span(0), period: PERIOD_MIN, probe: 0 }
    }
}

impl Path {
    /// The estimate with which the next ring starts. If that ring is faster, its first rotation corrects it.
    pub fn for_next_ring(&self) -> Path {
        Path { base: self.base, ..Path::default() }
    }

    /// The duration of a rotation without load; zero until it is known.
    pub fn base(&self) -> Span {
        self.base
    }

    /// Whether the path is long: its latency, and not the fixed delay target, determines how much a rotation should
    /// carry.
    pub fn is_long(&self) -> bool {
        self.base > LONG_PATH
    }

    /// Whether this visit is limited to one frame.
    pub fn is_probing(&self) -> bool {
        self.probe > 0
    }

    /// Records a rotation that put `bytes` on the links, all copies counted. `filled` is true if the load came close to
    /// the window.
    pub(super) fn on_rotation(&mut self, rotation: &Rotation, bytes: u64, filled: bool) {
        let Rotation { hold, rested, number, load, overlapped, .. } = *rotation;
        // While visits overlap, the token can also wait behind the frames of other rotations.
        let took = rotation.took - rested;
        let light = load.largest <= LIGHT && !overlapped;
        let mut record = |samples: &mut [Span; SAMPLES], sample: Span| {
            samples.rotate_right(1);
            samples[0] = sample;
            self.base = self.base.max(samples.iter().copied().fold(took, Span::min));
        };
        if light {
            let sending = scale(bytes, 1_000_000_000, FALLBACK_RATE);
            record(&mut self.lower_bounds, took - hold - Span(sending));
        }
        if light && load.frames == 0 && hold == Span::ZERO {
            record(&mut self.empty, took);
        }
        self.base = self.base.min(took);

        if light || took.0 - self.base.0 <= self.base.0.max(DELAY_TARGET.0 / 2) {
            self.delayed_for = Span(0);
            self.period = PERIOD_MIN;
        } else {
            self.delayed_for = Span(self.delayed_for.0.saturating_add(took.0));
        }
        self.probe = self.probe.saturating_sub(1);
        let due = Span(self.base.0.saturating_mul(PROBE_AFTER)).clamp(PROBE_AFTER_MIN, PROBE_AFTER_MAX);
        if filled && self.delayed_for >= due && number.is_multiple_of(self.period) {
            self.probe = PROBE_VISITS;
            self.period = PERIOD_MAX.min(2 * self.period);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotation_without_new_frames_measures_the_path_only_if_visits_do_not_overlap() {
        for (overlapped, expected_ms) in [(false, 4), (true, 1)] {
            let mut path = Path::default();
            let empty = |ms, overlapped| Rotation { took: Span::from_millis(ms), overlapped, ..Rotation::default() };
            (0..SAMPLES).for_each(|_| path.on_rotation(&empty(1, false), 0, false));
            (0..SAMPLES).for_each(|_| path.on_rotation(&empty(4, overlapped), 0, false));
            assert_eq!(path.base().as_millis(), expected_ms);
        }
    }
}
