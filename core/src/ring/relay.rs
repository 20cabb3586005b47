//! Chooses how large visits reach the members: directly, or relayed from each member to its successor.
//!
//! A *visit* is a node's turn with the token, and a *rotation* the token's trip around the ring.
//!
//! A direct sender transmits every frame once per peer, so a ring of n nodes carries 1 / (n - 1) of the sender's link
//! rate. Relaying costs each link one copy, but adds every hop to the rotation and passes one member's loss on to the
//! rest. So a heavy sender starts a *trial* of relaying when its load delays the token. The trial succeeds if relaying
//! is clearly faster, and relaying then continues until it is slower than direct sending was. The gap between these two
//! thresholds keeps a busy CPU, which limits both ways of sending alike, from ending relaying.
//!
//! The direct rate changes with the senders and the links, and cannot be measured while the ring relays. Relaying
//! therefore ends at regular intervals, and a new trial follows as soon as the direct rate is known again.
//!
//! A rotation measures the network's capacity only if the traffic has made it slower than an idle rotation. Any other
//! rotation shows how much the clients had to send, or how far the window has grown, and so decides nothing.
//!
//! A lull or a new ring only *suspends* relaying that has gained. The first visit that is large enough resumes it.
//!
//! On a long path, a first transfer would be over before a trial could begin. So its sender *estimates* the direct rate
//! from one rotation, and begins a trial with the first visit that gains by that estimate. No wait follows if it fails.
//! If the transfer lasts, a direct sample must soon confirm the gain.
//!
//! The choice is a flag in the token. It is the same for all members, because they share one window. All members
//! measure, so that each knows the direct rate if it becomes a heavy sender later.

use super::congestion::{Rotation, DELAY_TARGET, LARGE_VISIT, LONG_PATH};
use crate::time::{Instant, Span};
use crate::wire::token::RTR_MAX;

/// A rate is measured over this many consecutive delayed rotations with a large visit.
const SAMPLE_ROTATIONS: u32 = 4;
/// Relaying ends after this many such rotations. Measuring the direct rate again then costs 1 to 10 % of the rate.
const RELAY_ROTATIONS: u32 = 64 * SAMPLE_ROTATIONS;
/// An estimate serves for this many relayed rotations with a large visit, delayed or not. A busy CPU can make it far
/// too low, so even a gain against it proves nothing.
const ESTIMATED_ROTATIONS: u32 = 4 * SAMPLE_ROTATIONS;
/// After a pause of the load that is longer than this, relaying is suspended.
const IDLE: Span = Span::from_millis(1000);
/// The wait after a failed trial, which quadruples with each further one.
const BACKOFF_MIN: Span = Span::from_millis(1000);
const BACKOFF_MAX: Span = Span::from_millis(64_000);

/// The latest delayed rotations with a large visit.
#[derive(Clone, Copy, Debug, Default)]
struct Sample {
    rotations: u32,
    /// Frames per second in the fastest of these rotations, which a busy CPU has disturbed least.
    rate: u64,
    /// Whether any of these rotations lost frames.
    lossy: bool,
}

/// The state of the estimate that stands in for the first direct sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Estimate {
    #[default]
    Wanted,
    Usable,
    /// Relaying has gained against it and has ended so that a direct sample can confirm the gain.
    Unconfirmed,
    /// A direct sample has replaced it, or its trial is over. There is no second estimate.
    Spent,
}

/// One node's part in the choice.
#[derive(Debug, Default)]
pub struct Relay {
    /// The value of the relay flag when the token last left this node.
    on: bool,
    /// Whether this node has measured a clear gain since relaying began.
    has_gained: bool,
    /// The delayed rotations with a large visit since relaying began.
    relayed_rotations: u32,
    /// Whether the latest relaying has ended after a long time, and not as a failed trial.
    has_lasted: bool,
    /// While relaying is suspended, the value that `relayed_rotations` had.
    suspended: Option<u32>,
    /// The value to which this node wants to set the flag at this visit.
    wish: Option<bool>,
    sample: Sample,
    /// The rate of the last direct sample, or its estimate.
    direct_rate: u64,
    estimate: Estimate,
    /// The rotations that this ring has relayed on the estimate.
    estimated_rotations: u32,
    /// The rate of the last relayed sample.
    relayed_rate: u64,
    /// Whether visits overlapped during the last direct sample.
    direct_overlapped: bool,
    /// The times of the last rotation with a large visit of any node, and of the last change of the flag.
    loaded_at: Instant,
    changed_at: Instant,
    /// Whether that rotation was the first after a lull, for which another member may have just ended relaying.
    ends_lull: bool,
    backoff: Span,
}

impl Relay {
    pub fn is_on(&self) -> bool {
        self.on
    }

    /// What the next ring inherits.
    pub fn for_next_ring(&self) -> Relay {
        let suspended = self.suspended.or(self.gain());
        let Relay { direct_rate, relayed_rate, estimate, .. } = *self;
        Relay { suspended, direct_rate, relayed_rate, estimate, ..Relay::default() }
    }

    /// Whether the ring relays, and this node has only an estimate to compare that with.
    fn is_on_estimate(&self) -> bool {
        self.on && self.estimate == Estimate::Usable
    }

    /// If the ring relays with a gain, the rotations since the direct rate was measured.
    fn gain(&self) -> Option<u32> {
        if self.on && self.has_gained {
            return Some(self.relayed_rotations);
        }
        None
    }

    /// Resumes suspended relaying, or begins it on an estimate, for a visit of this many `frames`. Returns whether it
    /// has done so. Relaying adds almost a rotation (`base`) to the last member's latency, so sending the frames
    /// directly must take longer than that.
    pub fn resume(&mut self, frames: u32, base: Span, now: Instant) -> bool {
        let is_promising = self.suspended.is_some() || self.estimate == Estimate::Usable && base > LONG_PATH;
        if self.on || !is_promising || frames < LARGE_VISIT {
            return false;
        }
        let gains = u64::from(frames) * 1_000_000_000 >= base.0.saturating_mul(self.direct_rate);
        if !gains {
            return false;
        }
        self.switch_on(now);
        self.loaded_at = now;
        self.ends_lull = false;
        true
    }

    /// Records a completed rotation. `base` is the duration of a rotation without load.
    pub fn on_rotation(&mut self, rotation: &Rotation, base: Span, now: Instant) {
        let Rotation { took, hold, rested, load, lossless, overlapped, .. } = *rotation;
        if load.largest < LARGE_VISIT {
            // Only a rotation without load may end relaying for a lull. Beside a load, that would count as a failure.
            if self.is_idle(took, now) {
                self.sample = Sample::default();
                self.wish = Some(false);
                // The load has ended before the confirmation, so the next one is relayed on the estimate again.
                if self.estimate == Estimate::Unconfirmed {
                    self.estimate = Estimate::Usable;
                    self.estimated_rotations = 0;
                    self.suspended = Some(0);
                }
            }
            return;
        }
        self.ends_lull = now.since(self.loaded_at) > IDLE / 2 + took;
        self.loaded_at = now;
        if self.is_on_estimate() {
            self.estimated_rotations += 1;
            if self.estimated_rotations >= ESTIMATED_ROTATIONS {
                self.wish = Some(false);
                return;
            }
        }
        if hold.0 > 0 {
            return;
        }
        // If the token came back at once after a rest, it has waited for the clients and not behind their frames.
        let delay = took - base;
        if delay < DELAY_TARGET / 2 || delay - rested < delay / 4 {
            self.sample = Sample::default();
            return;
        }
        let is_lone_sender = load.own >= LARGE_VISIT && load.competitors == 0;
        if self.estimate == Estimate::Wanted && !self.on && lossless && is_lone_sender {
            self.estimate = Estimate::Usable;
            self.direct_rate = u64::from(load.frames) * 1_000_000_000 / delay.0;
        }
        self.relayed_rotations += u32::from(self.on);
        let sample = Sample {
            rotations: self.sample.rotations + 1,
            rate: self.sample.rate.max(u64::from(load.frames) * 1_000_000_000 / took.0.max(1)),
            lossy: self.sample.lossy || !lossless,
        };
        let is_far_slower = self.on && sample.rotations > 1 && 2 * sample.rate < self.direct_rate;
        if sample.rotations < SAMPLE_ROTATIONS && !is_far_slower {
            self.sample = sample;
            return;
        }
        self.sample = Sample::default();
        // Overlapping senders can fill all links without relaying, so their failed trial says nothing about a lone one.
        if !self.on && self.direct_overlapped != overlapped {
            self.direct_overlapped = overlapped;
            self.backoff = Span::ZERO;
        }
        let wish = self.evaluate(sample, now);
        // Only heavy senders act on a sample. In a large ring, some member's sample would always be an outlier.
        if load.own >= LARGE_VISIT {
            self.wish = Some(wish);
        }
    }

    /// Records a complete sample, and returns whether the ring should relay.
    fn evaluate(&mut self, sample: Sample, now: Instant) -> bool {
        if self.on {
            self.relayed_rate = sample.rate;
            self.has_gained |= self.is_clearly_faster();
            self.has_gained && sample.rate >= self.direct_rate
        } else {
            self.direct_rate = sample.rate;
            let is_confirmed = self.estimate == Estimate::Unconfirmed && self.is_clearly_faster();
            self.estimate = Estimate::Spent;
            self.suspended = is_confirmed.then_some(0);
            // Loss prevents a trial, unless relaying has just worked well. Direct sending may itself cause the loss.
            (self.has_lasted || !sample.lossy) && now.since(self.changed_at) >= self.backoff
        }
    }

    /// A gain of more than 25 % suffices: three nodes can gain a factor of two at most, and busy CPUs take a part of that.
    fn is_clearly_faster(&self) -> bool {
        4 * self.relayed_rate > 5 * self.direct_rate
    }

    fn is_idle(&self, rotation: Span, now: Instant) -> bool {
        now.since(self.loaded_at) > Span(IDLE.0.saturating_add(rotation.0))
    }

    /// Takes the token's flag, and returns the one to pass on. This node lacks `missing` frames. If those do not fit
    /// into one token's retransmit list, it ends relaying, since its successors lack them too.
    pub fn exchange(&mut self, flag: bool, missing: usize, now: Instant) -> bool {
        let wish = self.wish.take();
        // This node's wish is out of date if another member has just changed the flag.
        let was_changed = flag != self.on;
        let is_wanted = if was_changed { flag } else { wish.unwrap_or(flag) };
        let on = is_wanted && missing <= RTR_MAX && self.relayed_rotations < RELAY_ROTATIONS;
        if !was_changed && on == flag {
            return on;
        }
        if on {
            self.switch_on(now);
        } else {
            self.switch_off(now);
        }
        on
    }

    /// Starts a trial, or resumes suspended relaying with the gain and the count that it had.
    fn switch_on(&mut self, now: Instant) {
        self.end_period(now);
        self.on = true;
        self.has_gained = self.suspended.is_some();
        self.relayed_rotations = self.suspended.take().unwrap_or(0);
    }

    /// Ends relaying. An early end under load is a failed trial, and a lull only suspends relaying that has gained.
    fn switch_off(&mut self, now: Instant) {
        let earlier_backoff = if now.since(self.changed_at) < BACKOFF_MAX { self.backoff } else { Span::ZERO };
        self.end_period(now);
        let is_loaded = now.since(self.loaded_at) < IDLE / 2 && !self.ends_lull;
        let has_failed = is_loaded && !self.has_lasted && !self.is_on_estimate();
        if is_loaded && self.is_on_estimate() {
            let has_run_out = self.has_gained && self.estimated_rotations >= ESTIMATED_ROTATIONS;
            self.estimate = if has_run_out { Estimate::Unconfirmed } else { Estimate::Spent };
        }
        self.backoff = if has_failed { (earlier_backoff * 4).clamp(BACKOFF_MIN, BACKOFF_MAX) } else { Span::ZERO };
        self.suspended = if is_loaded { None } else { self.gain() };
        self.on = false;
        self.has_gained = false;
        self.relayed_rotations = 0;
    }

    /// Ends the period since the last change of the flag.
    fn end_period(&mut self, now: Instant) {
        // The members' counts differ slightly, so half of the full count already shows that relaying has lasted.
        self.has_lasted = self.relayed_rotations >= RELAY_ROTATIONS / 2;
        self.changed_at = now;
        self.sample = Sample::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ring::congestion::RotationLoad;

    /// Floods the ring for `ms`, in rotations of 10 ms. A rotation carries `frames[0]` frames if it is direct. If it is
    /// relayed, it carries `frames[1]`, and this node lacks `missing` frames. Returns the times, in ms, at which
    /// relaying starts or ends.
    fn flood(relay: &mut Relay, from_ms: u64, ms: u64, frames: [u32; 2], missing: usize) -> Vec<u64> {
        let visit = |ms: &u64| {
            let (was_on, now) = (relay.is_on(), Instant(ms * 1_000_000));
            let frames = frames[usize::from(was_on)];
            let load = RotationLoad { frames, own: frames, largest: frames, ..RotationLoad::default() };
            let rotation = Rotation { took: Span::from_millis(10), load, lossless: true, ..Rotation::default() };
            relay.on_rotation(&rotation, Span(0), now);
            relay.exchange(was_on, if was_on { missing } else { 0 }, now) != was_on
        };
        (from_ms..from_ms + ms).step_by(10).filter(visit).collect()
    }

    #[test]
    fn faster_relaying_pauses_only_to_measure_the_direct_rate_and_ends_with_the_load() {
        let mut relay = Relay::default();
        assert_eq!(flood(&mut relay, 0, 5000, [20, 40], RTR_MAX), [30, 2590, 2630]);
        assert_eq!(flood(&mut relay, 5000, 2000, [0, 0], 0), [6010]);
        assert_eq!(flood(&mut relay, 7000, 1000, [20, 40], 0), [7030]);
    }

    /// The direct rate is 2000 frames per second, so 10 frames take as long as a rotation of 5 ms.
    #[test]
    fn a_large_visit_resumes_relaying_that_has_gained_before_a_lull_or_a_new_ring() {
        let resumes = |relay: &mut Relay| [9, 10].map(|frames| relay.resume(frames, Span::from_millis(5), Instant(0)));
        for (relayed, has_gained) in [(40, true), (20, false)] {
            let mut relay = Relay::default();
            flood(&mut relay, 0, 500, [20, relayed], 0);
            assert_eq!(resumes(&mut relay.for_next_ring()), [false, has_gained]);
            flood(&mut relay, 500, 2000, [0, 0], 0);
            assert_eq!(resumes(&mut relay), [false, has_gained]);
        }
    }

    #[test]
    fn a_load_that_returns_is_relayed_whatever_the_length_of_the_lull() {
        for lull in (0..2000).step_by(10) {
            let mut relay = Relay::default();
            assert_eq!(flood(&mut relay, 0, 500, [20, 40], 0), [30]);
            flood(&mut relay, 500, lull, [0, 0], 0);
            relay.resume(40, Span(0), Instant((500 + lull) * 1_000_000));
            assert_eq!(flood(&mut relay, 500 + lull, 500, [20, 40], 0), [0; 0], "after {lull} ms");
            assert!(relay.is_on(), "after {lull} ms");
        }
    }

    #[test]
    fn relaying_that_another_member_ends_for_a_lull_has_not_failed_if_a_transfer_has_just_begun() {
        let mut relay = Relay::default();
        flood(&mut relay, 0, 500, [20, 40], 0);
        flood(&mut relay, 500, 990, [0, 0], 0);
        flood(&mut relay, 1490, 10, [20, 40], 0);
        assert!(!relay.exchange(false, 0, Instant(1_500_000_000)));
        assert!(relay.resume(40, Span(0), Instant(1_510_000_000)));
    }

    #[test]
    fn on_a_long_path_a_first_trial_begins_with_the_second_visit_and_its_failure_causes_no_wait() {
        for (relayed, changes) in [(40, vec![160, 200]), (20, vec![40, 80, 120])] {
            let mut relay = Relay::default();
            assert!(!relay.resume(40, DELAY_TARGET, Instant(0)));
            flood(&mut relay, 0, 10, [20, relayed], 0);
            assert!(!relay.resume(40, LONG_PATH, Instant(0)));
            assert!(relay.resume(40, DELAY_TARGET, Instant(0)));
            assert_eq!(flood(&mut relay, 10, 500, [20, relayed], 0), changes);
        }
    }

    /// The first rotation is slow, as when the daemons of a large ring share a few CPUs.
    #[test]
    fn a_gain_against_an_estimate_that_is_too_low_does_not_keep_the_ring_relaying() {
        let mut relay = Relay::default();
        flood(&mut relay, 0, 10, [10, 30], 0);
        assert!(relay.resume(40, DELAY_TARGET, Instant(0)));
        assert_eq!(flood(&mut relay, 10, 1000, [60, 30], 0), [160, 200, 240]);
    }

    #[test]
    fn a_load_that_ends_around_the_confirmation_of_an_estimate_is_relayed_when_it_returns() {
        for ms in (100..300).step_by(10) {
            let mut relay = Relay::default();
            flood(&mut relay, 0, 10, [20, 40], 0);
            assert!(relay.resume(40, DELAY_TARGET, Instant(0)));
            flood(&mut relay, 10, ms, [20, 40], 0);
            flood(&mut relay, 10 + ms, 2000, [0, 0], 0);
            assert!(relay.resume(40, Span(0), Instant(3_000_000_000)), "after {ms} ms");
        }
    }

    #[test]
    fn an_estimate_is_dropped_even_if_no_relayed_visit_delays_the_token() {
        let mut relay = Relay::default();
        flood(&mut relay, 0, 10, [20, 40], 0);
        let now = Instant(10_000_000);
        assert!(relay.resume(40, DELAY_TARGET, now));
        let load = RotationLoad { frames: 40, own: 40, largest: 40, ..RotationLoad::default() };
        let rotation = Rotation { took: Span(100_000), load, lossless: true, ..Rotation::default() };
        for count in 1..=ESTIMATED_ROTATIONS {
            relay.on_rotation(&rotation, Span(0), now);
            assert_eq!(relay.exchange(true, 0, now), count < ESTIMATED_ROTATIONS);
        }
        assert!(!relay.resume(40, DELAY_TARGET, now));
    }

    #[test]
    fn a_new_member_does_not_end_the_relaying_that_it_finds() {
        let mut relay = Relay::default();
        let load = RotationLoad { frames: 40, largest: 40, ..RotationLoad::default() };
        let rotation = Rotation { took: Span::from_millis(10), load, lossless: true, ..Rotation::default() };
        for ms in (0..1000).step_by(10) {
            relay.on_rotation(&rotation, Span(0), Instant(ms * 1_000_000));
            assert!(relay.exchange(true, 0, Instant(ms * 1_000_000)));
        }
    }

    #[test]
    fn rotations_that_the_load_has_not_delayed_decide_nothing() {
        let lull = |relay: &mut Relay, ms: u64| {
            let load = RotationLoad { frames: 3, own: 3, largest: 3, ..RotationLoad::default() };
            let rotation = Rotation { took: Span::from_millis(2), load, lossless: true, ..Rotation::default() };
            relay.on_rotation(&rotation, Span(0), Instant(ms * 1_000_000));
            relay.exchange(relay.is_on(), 0, Instant(ms * 1_000_000))
        };
        let mut relay = Relay::default();
        assert!((0..100).all(|ms| !lull(&mut relay, ms)));
        assert_eq!(flood(&mut relay, 100, 400, [20, 28], 0), [130]);
        assert!((500..600).all(|ms| lull(&mut relay, ms)));
    }

    #[test]
    fn relaying_that_has_gained_ends_only_if_it_becomes_slower_than_direct_sending() {
        let mut relay = Relay::default();
        assert_eq!(flood(&mut relay, 0, 400, [20, 40], 0), [30]);
        assert_eq!(flood(&mut relay, 400, 400, [20, 20], 0), [0; 0]);
        assert_eq!(flood(&mut relay, 800, 100, [20, 19], 0), [830]);
        // The next trial must show a clear gain again.
        assert_eq!(flood(&mut relay, 900, 2000, [20, 25], 0), [1830, 1870]);
    }

    #[test]
    fn a_dip_after_a_long_gain_causes_no_wait_and_clears_earlier_failures() {
        let mut relay = Relay::default();
        assert_eq!(flood(&mut relay, 0, 1000, [20, 20], 0), [30, 70]);
        assert_eq!(flood(&mut relay, 1000, 2000, [20, 40], 0), [1070]);
        assert_eq!(flood(&mut relay, 3000, 200, [20, 19], 0), [3030, 3070, 3110]);
        assert_eq!(flood(&mut relay, 3200, 2000, [20, 40], 0), [4110]);
    }

    #[test]
    fn loss_prevents_a_first_trial_but_not_the_one_after_long_relaying() {
        let lossy_sample = |relay: &mut Relay, from_ms: u64| {
            let load = RotationLoad { frames: 20, own: 20, largest: 20, ..RotationLoad::default() };
            let rotation = Rotation { took: Span::from_millis(10), load, ..Rotation::default() };
            (from_ms..from_ms + 40).step_by(10).any(|ms| {
                relay.on_rotation(&rotation, Span(0), Instant(ms * 1_000_000));
                relay.exchange(false, 0, Instant(ms * 1_000_000))
            })
        };
        let mut relay = Relay::default();
        assert!(!lossy_sample(&mut relay, 0));
        assert_eq!(flood(&mut relay, 40, 2600, [20, 40], 0), [70, 2630]);
        assert!(lossy_sample(&mut relay, 2640));
    }

    #[test]
    fn relaying_ends_if_direct_sending_has_become_faster() {
        let mut relay = Relay::default();
        assert_eq!(flood(&mut relay, 0, 1000, [20, 40], 0), [30]);
        assert_eq!(flood(&mut relay, 1000, 2000, [60, 40], 0), [2590, 2630, 2670]);
    }

    #[test]
    fn failed_trials_become_rare_even_if_each_takes_seconds() {
        let (mut relay, took) = (Relay::default(), Span::from_millis(500));
        let load = RotationLoad { frames: 20, own: 20, largest: 20, ..RotationLoad::default() };
        let starts_trial = |rotation: &u64| {
            let (was_on, now) = (relay.is_on(), Instant(rotation * took.0));
            relay.on_rotation(&Rotation { took, load, lossless: true, ..Rotation::default() }, Span(0), now);
            relay.exchange(was_on, 0, now) && !was_on
        };
        assert_eq!(Vec::from_iter((1..=160).filter(starts_trial)), [4, 12, 24, 60]);
    }

    #[test]
    fn trials_that_gain_little_or_lose_frames_become_rare() {
        assert_eq!(flood(&mut Relay::default(), 0, 6000, [20, 25], 0), [30, 70, 1070, 1110, 5110, 5150]);
        assert_eq!(flood(&mut Relay::default(), 0, 1000, [20, 9], 0), [30, 50]);
        assert_eq!(flood(&mut Relay::default(), 0, 6000, [20, 40], RTR_MAX + 1), [30, 40, 1040, 1050, 5050, 5060]);
    }
}
