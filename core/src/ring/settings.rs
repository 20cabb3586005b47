//! What a ring is told from outside: its configuration, and what its members can do.

use super::congestion::{Bounds, Congestion};
use super::timers::Timer;
use super::{window, Ring};
use crate::config::payload_limit;
use crate::config::NodeConfig;
use crate::time::Instant;

impl<M> Ring<M> {
    /// Takes over what may change at run time; ids may not. A lone node that gets others begins to look
    /// for them.
    pub fn reconfigure(&mut self, config: &NodeConfig, now: Instant) {
        self.config = config.totem;
        self.has_peers = config.nodes.iter().any(|node| *node != config.node);
        if self.has_peers && self.is_alone() && !self.timers.runs(Timer::MergeDetect) {
            self.timers.set(Timer::MergeDetect, now.after(self.config.merge));
        }
        // The token may not come again: who has it might be gone by now.
        self.timers.hasten(Timer::Token, now.after(self.config.token));
        self.timers.hasten(Timer::Hold, now.after(self.config.hold));
        self.honour_safe = config.honour_safe;
        self.always_frame = config.always_frame;
        let limit = payload_limit(config);
        self.regular.set_limit(limit);
        self.change.set_limit(limit);
        self.apply_bounds(Bounds { receivers: self.congestion.bounds().receivers, ..Bounds::configured(config) });
    }

    /// Sets the sizes that the kernel granted, in bytes. Other nodes learn of them with the next ring.
    pub fn set_socket_buffers(&mut self, receive: u32, send: u32) {
        self.socket_buffers = (receive, send);
        self.apply_bounds(self.congestion.bounds());
    }

    /// The most frames per rotation that this node accepts.
    pub fn receive_window(&self) -> u32 {
        let buffered = self.congestion.bounds().frames_in(self.socket_buffers.0);
        self.config.adaptive_max.0.min(buffered).min(window::WINDOW / 4)
    }

    /// All members of this ring have congestion control; `window` is their lowest [`Ring::receive_window`].
    pub fn set_adaptive(&mut self, window: u32) {
        self.adaptive = Some(window);
        self.apply_bounds(self.congestion.bounds());
    }

    /// A new ring has other paths and members, so nothing that was measured or announced applies.
    pub(super) fn reset_congestion(&mut self, members: usize) {
        self.adaptive = None;
        let bounds = Bounds { receivers: members.saturating_sub(1) as u64, ..self.congestion.bounds() };
        self.congestion = Congestion::new(bounds);
        self.apply_bounds(bounds);
    }

    /// Derives the bounds for the frame size and receivers of `path`.
    fn apply_bounds(&mut self, path: Bounds) {
        let (window, visit) = match self.adaptive {
            Some(window) => (window, self.config.adaptive_max.1),
            None => (self.config.window_size, self.config.max_messages),
        };
        self.congestion.set_bounds(Bounds {
            window: window.min(self.receive_window()),
            visit: visit.min(path.frames_in(self.socket_buffers.1)),
            timeout: self.config.heartbeat.unwrap_or(self.config.token),
            ..path
        });
        self.regular.set_target(self.share());
    }

    /// Whether all members of this very ring are ours. Then frames are filled across messages, and
    /// a message that the change cut in two is begun anew, so that those who have joined get it too.
    /// That is possible as well if all were ours before: nobody else has its beginning.
    pub fn set_all_ours(&mut self, all: bool) {
        if all || self.regular.fills() {
            self.regular.restart();
        }
        self.regular.set_fills(all);
        self.all_ours = all;
    }
}
