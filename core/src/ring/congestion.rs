//! Congestion control: how much one token rotation, and one visit, may send.
//!
//! The window is corosync's default (50 frames per rotation, 17 per visit), scaled. Each node derives it from the
//! load and duration of the last rotation. All nodes observe the same rotations, so they arrive at about the same
//! window. Only the receiver observes loss; its limit travels in the token. Every frame is charged at full size,
//! since switch queues and socket buffers charge a short packet almost as much as a long one.
//!
//! On a knet ring with corosync the window stays at its bounds, and a [`Budget`] limits the bytes instead.

mod budget;
mod load;
mod overflow;
mod path;

pub(super) use self::budget::{Budget, Sample, FRAME_MIN};
pub(super) use self::load::Load;
pub(super) use self::overflow::Loss;
use self::overflow::Overflow;
use self::path::Path;
use crate::config::{NodeConfig, MAX_MESSAGES, WINDOW_SIZE};
use crate::time::{Instant, Span};

/// Time that the load may add to a rotation.
const DELAY_TARGET: Span = Span::from_millis(5);
/// The same while a light sender shares the ring with a heavy one.
const DELAY_TARGET_SHARED: Span = Span(150_000);
/// The tighter target outlasts a light sender's message by twice the interval of its messages, within these bounds.
const SHARED_MIN: Span = Span::from_millis(20);
const SHARED_MAX: Span = Span::from_millis(500);
/// A short path forgets a window that is not used for this long. Its rotations regain it within milliseconds.
const VALID_FOR: Span = Span::from_millis(100);
/// Bytes per second (10 Mbit/s) to which a link may drop without warning before the token needs progress reports.
const FALLBACK_RATE: u64 = 1_250_000;
/// The smallest window, in frames: two per visit.
const WINDOW_MIN: u64 = 6;
/// Most bytes per rotation on a path that has not been measured: corosync's default in jumbo frames.
const UNMEASURED_MAX: u64 = WINDOW_SIZE as u64 * 9216;

/// Upper bounds that no measurement lifts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// Bytes of a full frame.
    pub frame: u64,
    /// Frames per rotation.
    pub window: u32,
    /// Frames per visit.
    pub visit: u32,
    /// Silence after which the ring counts as failed.
    pub timeout: Span,
    /// Nodes that each frame is sent to.
    pub receivers: u64,
}

/// One token rotation, as a node observed it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Rotation {
    pub took: Span,
    /// The most of that time for which the representative may have held the token.
    pub hold: Span,
    /// Counts rotations, equally on all members.
    pub number: u32,
    pub load: Load,
    /// Frames of the previous rotation that have still not arrived.
    pub loss: Loss,
}

/// The congestion window of one ring.
#[derive(Debug)]
pub(super) struct Congestion {
    bounds: Bounds,
    /// Bytes per rotation.
    window: u64,
    path: Path,
    /// The window limited the last rotation.
    exhausted: bool,
    /// The windows that would have met the delay target in the last full rotations.
    fitting: [u64; 4],
    /// When the load last came close to the window.
    validated: Instant,
    /// The last message of a light sender, and until when the next is expected.
    light_at: Option<Instant>,
    shared_until: Instant,
    overflow: Overflow,
    /// The lowest overflow limit of any member, in bytes per rotation.
    limit: u64,
    budget: Option<Budget>,
}

impl Bounds {
    /// The bounds of a ring whose members have not announced anything.
    pub fn configured(config: &NodeConfig) -> Bounds {
        let totem = &config.totem;
        Bounds {
            frame: config.frame_size.max(1).into(),
            window: totem.window_size,
            visit: totem.max_messages,
            timeout: totem.token,
            receivers: 1,
        }
    }

    /// How many frames a socket buffer holds. The kernel charges each its allocation and metadata.
    pub fn frames_in(&self, buffer: u32) -> u32 {
        (u64::from(buffer) / (self.frame + self.frame.max(1024))).max(1) as u32
    }

    fn initial(&self) -> u64 {
        u64::from(WINDOW_SIZE) * self.frame
    }

    /// The window that a burst starts with. With a very large `netmtu`, a default visit could outlast the token timeout.
    fn unmeasured(&self) -> u64 {
        self.initial().min(UNMEASURED_MAX)
    }

    /// The window whose visits have this many frames.
    fn window_for(&self, visit: u32) -> u64 {
        (u64::from(visit) * self.initial()).div_ceil(MAX_MESSAGES.into())
    }

    fn visit_of(&self, window: u64) -> u32 {
        scale(window, MAX_MESSAGES.into(), self.initial()).clamp(1, self.visit.into()) as u32
    }
}

impl Congestion {
    /// Starts at corosync's default.
    pub fn new(bounds: Bounds) -> Congestion {
        let mut congestion = Congestion {
            bounds,
            window: bounds.unmeasured(),
            path: Path::default(),
            exhausted: false,
            fitting: [u64::MAX; 4],
            validated: Instant(0),
            light_at: None,
            shared_until: Instant(0),
            overflow: Overflow::default(),
            limit: u64::MAX,
            budget: None,
        };
        congestion.set_bounds(bounds);
        congestion
    }

    pub fn bounds(&self) -> Bounds {
        self.bounds
    }

    pub fn set_bounds(&mut self, bounds: Bounds) {
        // A visit cannot be recalled once it is queued, so it must drain in time even at the fallback rate.
        // The next node sees the delay before it sends.
        let drains = scale(FALLBACK_RATE, bounds.timeout.0 / 3 * 2, 1_000_000_000) / bounds.receivers.max(1);
        let safe = (drains / bounds.frame).max(MAX_MESSAGES.into());
        let visit = safe.min(bounds.visit.min(bounds.window).into()).max(1) as u32;
        self.window = scale(self.window, bounds.frame, self.bounds.frame);
        self.bounds = Bounds { visit, window: bounds.window.max(1), ..bounds };
    }

    /// Selects whether a [`Budget`] replaces the adaptive window.
    pub fn use_budget(&mut self, used: bool) {
        if used != self.budget.is_some() {
            self.budget = used.then(Budget::default);
            (self.window, self.overflow, self.limit) = (self.bounds.initial(), Overflow::default(), u64::MAX);
        }
    }

    pub fn budget(&self) -> Option<&Budget> {
        self.budget.as_ref()
    }

    pub fn budget_mut(&mut self) -> Option<&mut Budget> {
        self.budget.as_mut()
    }

    /// Bytes that a visit may send if there is a budget, else `u64::MAX`.
    pub fn byte_limit(&self) -> u64 {
        self.budget().map_or(u64::MAX, Budget::bytes)
    }

    /// The size of new frames, for visits of `share` frames.
    pub fn frame(&self, share: u32) -> u64 {
        self.budget().map_or(u64::MAX, |budget| budget.frame(share)).min(self.bounds.frame)
    }

    /// Adjusts the budget when the token arrives. With a budget, this replaces [`Congestion::on_rotation`].
    pub fn on_sample(&mut self, rotation: Rotation, sample: Sample, now: Instant) {
        let Some(budget) = &mut self.budget else { return };
        let filled = sample.own.max(sample.other) >= budget.bytes() / 2;
        self.path.on_rotation(&rotation, sample.total * self.bounds.receivers, filled);
        budget.on_rotation(sample, &self.path, &self.bounds, now);
    }

    /// Whether this visit is limited to one frame, so that the members can measure the path.
    pub fn is_probing(&self) -> bool {
        self.path.is_probing()
    }

    fn effective_window(&self) -> u64 {
        self.budget().map_or(self.window, |_| u64::MAX)
    }

    /// Frames that all nodes together may send in a rotation.
    pub fn window(&self) -> u32 {
        (self.effective_window() / self.bounds.frame).clamp(1, self.bounds.window.into()) as u32
    }

    /// Frames that one of `senders` heavy senders may send in a visit: equal shares, and never none.
    pub fn share(&self, senders: u32) -> u32 {
        self.bounds.visit_of(self.effective_window()).min(self.window() / senders.max(1)).max(1)
    }

    /// Frames to which that visit may be extended if this empties the queue. Only the delay target yields.
    pub fn extended_share(&self, senders: u32) -> u32 {
        let bound = self.bounds.visit_of(self.limit).min(self.bounds.window / senders.max(1));
        bound.min(2 * self.share(senders)).max(1)
    }

    /// A light sender waits for a heavy one: short rotations matter more than throughput until the returned time.
    pub fn on_light_sender(&mut self, now: Instant) -> Instant {
        let twice = self.light_at.replace(now).map(|last| Span(now.since(last).0.saturating_mul(2)));
        let lasts = twice.filter(|twice| *twice <= SHARED_MAX).unwrap_or_default().max(SHARED_MIN);
        self.shared_until = self.shared_until.max(now.after(lasts));
        self.shared_until
    }

    /// Whether a light sender is expected to wait for a heavy one.
    pub fn is_shared(&self, now: Instant) -> bool {
        now < self.shared_until
    }

    /// Bytes per rotation above which this node loses frames.
    pub fn overflow_limit(&self) -> Option<u64> {
        self.overflow.limit()
    }

    /// Applies the lowest [`Congestion::overflow_limit`] of all members.
    pub fn set_limit(&mut self, limit: Option<u64>) {
        self.limit = limit.unwrap_or(u64::MAX).max(WINDOW_MIN * self.bounds.frame);
        self.window = self.window.min(self.limit);
    }

    /// On a short path, returns to the initial window if the current one has been unused for too long.
    pub fn expire(&mut self, now: Instant) {
        if let Some(budget) = &mut self.budget {
            return budget.expire(&self.path, now);
        }
        if !self.path.is_long() && now.since(self.validated) > VALID_FOR {
            self.window = self.window.min(self.bounds.unmeasured());
        }
    }

    /// Adjusts the window when the token arrives. [`Congestion::set_limit`] must follow.
    pub fn on_rotation(&mut self, rotation: Rotation, now: Instant) {
        let Rotation { took, hold, load, loss, .. } = rotation;
        let Bounds { frame, timeout, receivers, .. } = self.bounds;
        // The smallest window that allows this load.
        let used = self.bounds.window_for(load.largest).max(u64::from(load.frames) * frame);
        // On a long path the window runs further ahead of the load.
        let filled = used >= self.window / if self.path.is_long() { 4 } else { 2 };
        if filled {
            self.validated = now;
        }
        self.path.on_rotation(&rotation, u64::from(load.frames) * frame * receivers, filled);
        self.expire(now);
        self.overflow.on_rotation(used, load.frames - load.own, loss, &self.bounds);
        if self.path.is_long() {
            self.overflow.on_long_path(&self.bounds);
        }
        if load.frames == 0 {
            // Whatever pushed the window below corosync's, the next burst gets a fresh start.
            self.window = self.window.max(self.bounds.unmeasured());
        }

        let delay = took.0.saturating_sub(self.path.base().0).max(1);
        let least_delay = delay.saturating_sub(hold.0).max(1);
        let target = self.delay_target(now);
        let fits = |delay: u64| {
            // Delay takes the window below corosync's only when the token timeout is at risk.
            let floor = if filled { scale(used, timeout.0 / 4, delay) } else { self.window };
            scale(used, target, delay).max(floor.min(self.bounds.initial()))
        };
        // Time for which the token may have been held neither grows nor shrinks the window.
        let fitting = self.window.clamp(fits(delay), fits(least_delay));
        let grown = self.grown(used);
        if filled {
            self.fitting.rotate_right(1);
            self.fitting[0] = fitting;
        }
        if fitting >= self.window {
            self.window = self.window.max(fitting.min(grown));
        } else if least_delay > (8 * target.max(DELAY_TARGET.0)).min(timeout.0 / 4) {
            self.window = fitting;
        } else if filled {
            // A slow link delays every rotation; a busy CPU or a lost token only some.
            self.window = self.window.min(self.fitting.into_iter().fold(0, u64::max));
        }
        self.window = self.window.max(WINDOW_MIN * frame);
    }

    /// Nanoseconds that the load may add to a rotation. A long path needs a proportionally long burst to be used well.
    fn delay_target(&self, now: Instant) -> u64 {
        let base = self.path.base().0;
        let target = match self.is_shared(now) {
            true => DELAY_TARGET_SHARED.0.max(base / 2).max(base.saturating_mul(2).saturating_sub(DELAY_TARGET.0)),
            false => DELAY_TARGET.0.max(base.saturating_mul(4)),
        };
        target.min(self.bounds.timeout.0 / 8)
    }

    /// The most that the window may grow to after a rotation that used this much of it.
    ///
    /// On a long path that has never overflowed, it grows by all that a burst carries, the last partial visit included.
    /// The next burst of that size then takes one visit.
    fn grown(&mut self, used: u64) -> u64 {
        let exhausted = used >= self.window / 4 * 3;
        let in_burst = std::mem::replace(&mut self.exhausted, exhausted) || exhausted;
        if in_burst && self.path.is_long() && self.limit == u64::MAX {
            self.window + used
        } else {
            // Shares are whole frames: with one frame for each sender, half as much again would add none.
            (used + used / 2).max((2 * used).min(self.bounds.initial()))
        }
    }
}

/// `value * numerator / denominator`, saturating.
fn scale(value: u64, numerator: u64, denominator: u64) -> u64 {
    u64::try_from(u128::from(value) * u128::from(numerator) / u128::from(denominator.max(1))).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
