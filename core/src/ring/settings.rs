//! What a ring is told from outside: its configuration, and what its members can do.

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
    }

    /// All members of this very ring take `window` frames in a rotation and `most` in a visit.
    pub fn set_wide(&mut self, window: u32, most: u32) {
        let bound = window.min(window::WINDOW / 4);
        self.wide = self.config.wide.map(|_| (bound, most.min(bound)));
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
