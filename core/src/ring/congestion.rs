//! Congestion controllers: how much may be sent in one token rotation (the *window*) and in one *visit*, which is one
//! stay of the token at a node.
//!
//! | controller | used on |
//! |---|---|
//! | [`AdaptiveWindow`] | most rings; their frames usually fit into one datagram |
//! | [`Budget`] | knet rings with corosync, whose frames have up to 64 KiB |
//! | `FixedWindow` | the simulator's model of corosync |
//!
//! A path is *long* if a rotation takes a noticeable time even without load (see [`Path`]). A *heavy* sender uses all
//! that it is allowed, whereas a *light* one sends little and needs low latency.

mod adaptive;
mod budget;
#[cfg(feature = "simulated")]
pub mod fixed;
mod overflow;
mod path;
mod rotation;

use std::fmt::Debug;

pub use self::adaptive::AdaptiveWindow;
pub use self::budget::{Budget, FRAME_MIN};
pub use self::overflow::Loss;
pub use self::path::Path;
pub use self::rotation::{Rotation, RotationLoad, LARGE_VISIT};
use crate::config::{MAX_MESSAGES, WINDOW_SIZE};
use crate::seq::Seq;
use crate::time::{Instant, Span};

/// Time that the load may add to a rotation.
pub const DELAY_TARGET: Span = Span::from_millis(5);
/// A path is long if a rotation without load takes more than this.
pub const LONG_PATH: Span = Span(DELAY_TARGET.0 / 4);
/// The least delay target while a light sender shares the ring with a heavy one.
const DELAY_TARGET_SHARED: Span = Span(100_000);
/// Up to this much of a rotation is the daemons' own work, and not the network's delay.
const HOST_TIME: Span = Span(200_000);
/// On a short path, a window that is not used for this long falls back to where a transfer starts. It grows back within
/// milliseconds, because rotations are fast there.
const VALID_FOR: Span = Span::from_millis(100);
/// The rate, in bytes per second (10 Mbit/s), down to which a link may suddenly slow without causing a token timeout.
const FALLBACK_RATE: u64 = 1_250_000;
/// The smallest window, in frames. A visit gets about a third of the window, so this allows two frames per visit.
const WINDOW_MIN: u64 = 6;

/// An amount of frames and bytes: either what was sent, or a limit on what may be sent.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sent {
    pub frames: u32,
    pub bytes: u64,
}

/// A congestion controller. The default methods describe a fixed window at the upper [`Bounds`].
pub trait Controller: Debug + Send {
    /// Bytes per rotation, with every frame at full size.
    fn window(&self) -> u64 {
        u64::MAX
    }

    /// Frames that one of `senders` heavy senders may send in a visit. The shares are equal, and at least one frame.
    fn share(&self, senders: u32, bounds: &Bounds) -> u32 {
        bounds.visit_of(self.window()).min(bounds.frames(self.window()) / senders).max(1)
    }

    /// The bytes per visit and the size of new frames, if the controller counts bytes. `share` is the number of frames
    /// that this node may send per visit.
    fn budget(&self, _share: u32) -> Option<(u64, u64)> {
        None
    }

    /// Frames that this node may send per visit even if nodes without congestion control, such as corosync, have used
    /// up the window. Those nodes take only the unused part of the window, so each of n flooding members averages 1 /
    /// (n + 1) of it. This node is guaranteed the same fraction.
    fn guaranteed(&self, window_size: u32, members: u32) -> u32 {
        (window_size / (members + 1)).max(1)
    }

    /// The value to use for the token's `fcc` if the count in the token (`claimed`) differs from the count that this
    /// node has `observed`.
    fn reconcile_fcc(&self, _claimed: u32, observed: u32, _bounds: &Bounds) -> u32 {
        observed
    }

    /// Bytes per rotation above which this node loses frames.
    fn overflow_limit(&self) -> Option<u64> {
        None
    }

    /// Applies the lowest [`Controller::overflow_limit`] of all members.
    fn set_limit(&mut self, _limit: u64) {}

    /// The window with which a transfer should start on the next ring, if the load has measured the path.
    fn capacity(&self) -> Option<u64> {
        None
    }

    /// Takes over the [`Controller::capacity`] of an earlier ring.
    fn inherit(&mut self, _capacity: u64, _bounds: &Bounds) {}

    fn on_bounds(&mut self, _old: &Bounds, _new: &Bounds) {}

    /// The token has arrived.
    fn on_rotation(&mut self, _rotation: &Rotation, _path: &mut Path, _bounds: &Bounds, _now: Instant) {}

    /// Relaying has ended, so each frame needs a copy for every receiver again.
    fn on_direct(&mut self, _bounds: &Bounds) {}

    /// Resets a window that has not been used for too long.
    fn expire(&mut self, _path: &Path, _bounds: &Bounds, _now: Instant) {}

    /// This node has sent new frames from `first` on, after `earlier` bytes in the same visit.
    fn on_sent(&mut self, _first: Seq, _sent: Sent, _earlier: u64) {}

    /// Some member has lost this frame.
    fn on_lost(&mut self, _seq: Seq) {}

    /// All members have the frames up to this sequence number.
    fn on_stable(&mut self, _seq: Seq) {}
}

/// Upper bounds that no measurement can raise.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// Bytes of a full frame.
    pub frame: u64,
    /// Frames per rotation.
    pub window: u32,
    /// Frames per visit.
    pub visit: u32,
    /// Bytes per visit that the socket buffers hold.
    pub buffered: u64,
    /// Bytes of one of corosync's frames on this transport: 64 KiB over knet, and otherwise those of a full frame.
    pub corosync_frame: u64,
    /// Silence after which the ring counts as failed.
    pub timeout: Span,
    /// Nodes that each frame is sent to.
    pub receivers: u64,
    /// For the simulator's model of corosync: `totem.max_messages`, and whether its frames span many datagrams.
    #[cfg_attr(not(feature = "simulated"), allow(dead_code))]
    pub corosync: (u32, bool),
}

impl Bounds {
    /// Limits a visit to the frames of which a link transmits this number of `copies` within `time` at `FALLBACK_RATE`,
    /// since queued frames cannot be recalled. Only one visit needs to be considered, because the next node sees the
    /// delay before it sends. A visit of up to `usual` bytes is also allowed if it is transmitted within `longest`.
    /// This limit never lowers a visit below corosync's default of `MAX_MESSAGES` frames.
    pub fn draining_within(self, copies: u64, time: Span, usual: u64, longest: Span) -> Bounds {
        let bytes = |time: Span| scale(FALLBACK_RATE, time.0, 1_000_000_000) / copies.max(1);
        let drains = bytes(time).max(usual.min(bytes(longest))) / self.frame;
        let visit = drains.max(MAX_MESSAGES.into()).min(self.visit.min(self.window).into()).max(1) as u32;
        Bounds { visit, window: self.window.max(1), ..self }
    }

    /// Frames per rotation in a window of this many bytes.
    pub fn frames(&self, window: u64) -> u32 {
        (window / self.frame).clamp(1, self.window.into()) as u32
    }

    /// Frames per visit in a window of this many bytes, in the ratio of corosync's defaults: 17 of every 50.
    pub fn visit_of(&self, window: u64) -> u32 {
        scale(window, MAX_MESSAGES.into(), self.initial()).clamp(1, self.visit.into()) as u32
    }

    /// corosync's default window of this ring's frames, in bytes.
    pub fn initial(&self) -> u64 {
        u64::from(WINDOW_SIZE) * self.frame
    }

    pub fn smallest_window(&self) -> u64 {
        WINDOW_MIN * self.frame
    }
}

/// The time that the load may add to a rotation that takes `base` without load. The sender's link idles for that base,
/// so a visit of four times its length uses four fifths of the link.
pub fn delay_target(base: Span) -> Span {
    (base * 4).max(DELAY_TARGET)
}

/// The [`delay_target`] while a light sender shares the ring. A short path gets no more than those four fifths, and a
/// long one only two thirds. So does a path with almost no delay, because the CPUs and not the links limit its rate.
fn shared_delay_target(base: Span) -> Span {
    let on_network = base - HOST_TIME;
    let target = (base * 2 + on_network * 4).min(base * 4);
    target.clamp(DELAY_TARGET_SHARED, DELAY_TARGET).max(base * 2)
}

/// `value * numerator / denominator`, saturating.
fn scale(value: u64, numerator: u64, denominator: u64) -> u64 {
    u64::try_from(u128::from(value) * u128::from(numerator) / u128::from(denominator.max(1))).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
