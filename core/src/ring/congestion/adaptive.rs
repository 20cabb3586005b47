//! The adaptive window: corosync's default (50 frames per rotation, 17 per token visit), scaled up or down so that the
//! load adds no more than a target delay to each rotation.
//!
//! Each node derives the window from the load and duration of the last rotation. All nodes observe the same rotations,
//! so they arrive at about the same value. Loss is visible only to the receiver, which therefore puts its limit into
//! the token. Every frame is charged at full size, since switch queues and socket buffers charge a short packet almost
//! as much as a long one.
//!
//! A transfer starts with the window that the last load has measured, but with no more bytes than corosync sends at
//! once on the same transport. A link may have slowed down meanwhile, and should then suffer no more than with
//! corosync. Before any load, the first visit is small enough for a link of 1 Mbit/s, and its rotation is the first
//! measurement.
//!
//! In a *relayed* rotation, each member forwards frames to its successor (see `ring::relay`). The parent module defines
//! long paths and light senders.

use super::overflow::Overflow;
use super::{delay_target, scale, shared_delay_target, Bounds, Controller, Path, Rotation, DELAY_TARGET, VALID_FOR};
use crate::config::{MAX_MESSAGES, WINDOW_SIZE};
use crate::time::{Instant, Span};

/// The delay target of a relayed rotation, per receiver: the time that corosync's visit takes at 100 Mbit/s.
const RELAY_DELAY: Span = Span::from_millis(2);
/// If a member fails, recovery must send the frames of a relayed rotation to every member. The delay target of a
/// relayed rotation is limited so that this takes no longer than `RELAY_RECOVERY`.
const RELAY_RECOVERY: Span = Span::from_millis(200);
/// The limit of [`least_start`]: corosync's default window, filled with jumbo frames.
const LEAST_START_MAX: u64 = WINDOW_SIZE as u64 * 9216;

/// The rate, in bytes per second (1 Mbit/s), at which the first visit on an unmeasured path causes no token timeout.
const UNMEASURED_RATE: u64 = 125_000;
/// Below [`largest_start`], one measurement justifies a window of up to this many times its load. A traffic shaper lets
/// a short burst pass at the full rate, so a smaller load says nothing about a larger window.
const LEAP: u64 = 8;

/// The congestion window of one ring.
#[derive(Debug)]
pub struct AdaptiveWindow {
    /// Bytes per rotation.
    window: u64,
    /// Whether the last rotation used at least three quarters of the window.
    exhausted: bool,
    /// For each of the latest rotations whose load measured the path, the window that would have met the delay target.
    fitting: [u64; 4],
    /// The window after the latest of these rotations, also of an earlier ring.
    capacity: Option<u64>,
    /// When the load last came close to the window.
    validated: Instant,
    overflow: Overflow,
    /// Whether some member has reported an overflow.
    limited: bool,
}

impl AdaptiveWindow {
    pub fn new(bounds: &Bounds) -> AdaptiveWindow {
        AdaptiveWindow {
            window: start(None, bounds),
            capacity: None,
            exhausted: false,
            fitting: [u64::MAX; 4],
            validated: Instant(0),
            overflow: Overflow::default(),
            limited: false,
        }
    }

    /// The upper limit for the window after a rotation that `used` this many bytes of it.
    ///
    /// On a long path that has never overflowed, the window grows by all bytes of a burst, including its last, partial
    /// visit. The next burst of that size then fits into one visit.
    fn grown(&mut self, used: u64, path: &Path, bounds: &Bounds) -> u64 {
        let exhausted = used >= self.window / 4 * 3;
        let in_burst = self.exhausted || exhausted;
        self.exhausted = exhausted;
        if in_burst && path.is_long() && !self.limited {
            self.window + used
        } else {
            // Grow by half, or double while the result stays within corosync's window. A small window must double
            // because each sender's share is rounded down to whole frames: a share of one frame would otherwise stay 1.
            (used + used / 2).max((2 * used).min(bounds.initial()))
        }
    }
}

impl Controller for AdaptiveWindow {
    fn window(&self) -> u64 {
        self.window
    }

    fn overflow_limit(&self) -> Option<u64> {
        self.overflow.limit()
    }

    fn set_limit(&mut self, limit: u64) {
        self.window = self.window.min(limit);
        self.limited = limit != u64::MAX;
    }

    fn capacity(&self) -> Option<u64> {
        self.capacity
    }

    fn inherit(&mut self, capacity: u64, bounds: &Bounds) {
        self.capacity = Some(capacity);
        self.window = start(Some(capacity), bounds);
    }

    fn on_bounds(&mut self, old: &Bounds, new: &Bounds) {
        self.window = match self.capacity {
            Some(_) => scale(self.window, new.frame, old.frame),
            None => start(None, new),
        };
    }

    fn on_direct(&mut self, bounds: &Bounds) {
        self.window = self.window.min((self.window / bounds.receivers.max(1)).max(least_start(bounds)));
    }

    fn expire(&mut self, path: &Path, bounds: &Bounds, now: Instant) {
        if !path.is_long() && now.since(self.validated) > VALID_FOR {
            self.window = self.window.min(largest_start(bounds));
        }
    }

    fn on_rotation(&mut self, rotation: &Rotation, path: &mut Path, bounds: &Bounds, now: Instant) {
        let Rotation { took, hold, rested, load, loss, shared, relayed, .. } = *rotation;
        let Bounds { frame, timeout, receivers, .. } = *bounds;
        // The smallest window that allows this load.
        let for_visit = (u64::from(load.largest) * bounds.initial()).div_ceil(MAX_MESSAGES.into());
        let used = for_visit.max(u64::from(load.frames) * frame);
        // On a long path the window grows further ahead of the load, so a smaller load counts as filling it.
        let filled_at = if path.is_long() { self.window / 4 } else { self.window / 2 };
        let filled = used >= filled_at;
        if filled {
            self.validated = now;
        }
        path.on_rotation(rotation, u64::from(load.frames) * frame * receivers, filled);
        self.expire(path, bounds, now);
        self.overflow.on_rotation(used, load.frames - load.own, loss, bounds);
        if path.is_long() {
            self.overflow.on_long_path(bounds);
        }
        if load.frames == 0 {
            // Only a load measures the path. A slow rotation without one does not lower the start of the next transfer.
            self.window = self.window.max(start(self.capacity, bounds));
            return;
        }

        let delay = took.0.saturating_sub(path.base().0).max(1);
        // The delay that remains if the token was held for the longest possible time, and nothing drained in a rest.
        let least_delay = delay.saturating_sub(hold.0).saturating_sub(rested.0).max(1);
        // Whatever the path, no target exceeds an eighth of the timeout.
        let target = if shared { shared_delay_target(path.base()) } else { delay_target(path.base()) };
        let target = target.0.min(timeout.0 / 8);
        // The sender's link idles while its frames are relayed hop by hop. A relayed visit may therefore take as long
        // as corosync needs to send a visit directly to all receivers.
        let mut relay_target = 0;
        if relayed && !shared {
            relay_target = (RELAY_DELAY.0 * receivers).min(RELAY_RECOVERY.0 / receivers).min(timeout.0 / 8);
        }
        let fits = |delay: u64| {
            // Delay shrinks the window below corosync's default only if that default would put the token timeout at
            // risk, by adding more than a quarter of the timeout to a rotation.
            let floor = if filled { scale(used, timeout.0 / 4, delay) } else { self.window };
            let relay_floor = scale(used, relay_target, delay).min(bounds.initial() * receivers);
            scale(used, target, delay).max(floor.min(bounds.initial())).max(relay_floor)
        };
        // The token may or may not have been held, so the delay that the load caused lies between `least_delay` and
        // `delay`. The window grows only as far as `delay` allows, and shrinks only as far as `least_delay` requires.
        let fitting = self.window.clamp(fits(delay), fits(least_delay));
        let leap = if used >= bounds.initial() { (LEAP * used).min(largest_start(bounds)) } else { 0 };
        let grown = self.grown(used, path, bounds).max(leap);
        // A large window is rarely filled, so corosync's default window of frames is enough for a measurement.
        let measures = filled || used >= bounds.initial();
        if measures {
            self.fitting.rotate_right(1);
            self.fitting[0] = fitting;
        }
        if fitting >= self.window {
            self.window = self.window.max(fitting.min(grown));
        } else if least_delay > (8 * target.max(DELAY_TARGET.0)).min(timeout.0 / 4) {
            self.window = fitting;
        } else if measures {
            // Shrink only as far as all recent measurements require. A slow link delays every rotation, whereas a busy
            // CPU or a lost token delays only some.
            self.window = self.window.min(self.fitting.into_iter().fold(0, u64::max));
        }
        self.window = self.window.max(bounds.smallest_window());
        if measures {
            self.capacity = Some(self.window);
        }
    }
}

/// The window that a transfer starts with, on a path with this measured `capacity`.
fn start(capacity: Option<u64>, bounds: &Bounds) -> u64 {
    let visit = scale(UNMEASURED_RATE, bounds.timeout.0 / 3 * 2, 1_000_000_000) / bounds.receivers.max(1);
    let unmeasured = scale(visit, WINDOW_SIZE.into(), MAX_MESSAGES.into());
    capacity.unwrap_or(unmeasured).clamp(least_start(bounds), largest_start(bounds))
}

/// The smallest window that a transfer starts with: corosync's default, but capped, because with a very large `netmtu`
/// a default visit could outlast the token timeout.
fn least_start(bounds: &Bounds) -> u64 {
    bounds.initial().min(LEAST_START_MAX)
}

/// The largest window that a transfer starts with. Where corosync's frames span many datagrams, it is corosync's
/// default window of such frames.
fn largest_start(bounds: &Bounds) -> u64 {
    if bounds.corosync_frame > bounds.frame {
        u64::from(WINDOW_SIZE) * bounds.corosync_frame
    } else {
        least_start(bounds)
    }
}
