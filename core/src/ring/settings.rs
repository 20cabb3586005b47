//! What a ring is told from outside: its configuration, and what its members can do.

use super::congestion::{Bounds, Congestion, FRAME_MIN};
use super::timers::Timer;
use super::{window, Ring};
use crate::config::{NodeConfig, ADAPTIVE_MAX};
use crate::features::RingFeatures;
use crate::time::Instant;
use crate::wire::frame::MCAST_HEADER;

impl<M> Ring<M> {
    /// Takes over what may change at run time; ids may not. A lone node that gets others begins to look
    /// for them.
    pub fn reconfigure(&mut self, config: &NodeConfig, now: Instant) {
        self.config = config.totem;
        self.has_peers = config.has_peers();
        if self.has_peers && self.is_alone() && !self.timers.runs(Timer::MergeDetect) {
            self.timers.set(Timer::MergeDetect, now.after(self.config.merge));
        }
        // The token may not come again: who has it might be gone by now.
        self.timers.hasten(Timer::Token, now.after(self.config.token));
        self.timers.hasten(Timer::Hold, now.after(self.config.hold));
        self.honour_safe = config.honour_safe;
        self.always_frame = config.always_frame;
        self.frame_size.configured = config.frame_size;
        self.resize_frames();
    }

    /// Sets the largest frame that the transport sends in one datagram.
    pub fn set_datagram_payload(&mut self, bytes: u32) {
        self.frame_size.datagram = Some(bytes);
        self.resize_frames();
    }

    fn resize_frames(&mut self) {
        let size = self.frame_size.on_ring(self.features.all_evensong);
        let limit = (size as usize).saturating_sub(2 * MCAST_HEADER);
        self.regular.set_limit(limit);
        self.change.set_limit(limit);
        self.apply_bounds(Bounds { frame: size.into(), ..self.congestion.bounds() });
    }

    /// Sets the sizes that the kernel granted, in bytes. Other nodes learn of them with the next ring.
    pub fn set_socket_buffers(&mut self, receive: u32, send: u32) {
        self.socket_buffers = (receive, send);
        self.apply_bounds(self.congestion.bounds());
    }

    /// The most frames per rotation that this node accepts on a ring of evensong nodes.
    pub fn receive_window(&self) -> u32 {
        let bounds = Bounds { frame: self.frame_size.on_ring(true).into(), ..self.congestion.bounds() };
        let configured = self.frame_size.convert(self.config.adaptive_max.0, ADAPTIVE_MAX.0);
        configured.min(bounds.frames_in(self.socket_buffers.0)).min(window::WINDOW / 4)
    }

    /// A new ring has other paths and members, so nothing that was measured or announced applies.
    pub(super) fn reset_congestion(&mut self, members: usize) {
        self.features.adaptive_window = None;
        let bounds = Bounds { receivers: members.saturating_sub(1) as u64, ..self.congestion.bounds() };
        self.congestion = Congestion::new(bounds);
        self.apply_bounds(bounds);
    }

    /// Derives the bounds for the frame size and receivers of `path`.
    fn apply_bounds(&mut self, path: Bounds) {
        let (window, visit) = match self.features.adaptive_window {
            Some(window) => (window, self.frame_size.convert(self.config.adaptive_max.1, ADAPTIVE_MAX.1)),
            None => (self.config.window_size, self.config.max_messages),
        };
        self.congestion
            .use_budget(self.frame_size.is_large(self.features.all_evensong) && !self.rules.has_fixed_window());
        let mut smallest = path;
        if let Some(budget) = self.congestion.budget_mut() {
            budget.set_socket_buffers(self.socket_buffers);
            smallest.frame = FRAME_MIN;
        }
        self.congestion.set_bounds(Bounds {
            window: window.min(self.receive_window()).min(smallest.frames_in(self.socket_buffers.0)),
            visit: visit.min(smallest.frames_in(self.socket_buffers.1)),
            timeout: self.config.heartbeat.unwrap_or(self.config.token),
            ..path
        });
        self.regular.set_target(self.queued_share());
    }

    /// Whether a reader on any node is blocking its senders.
    pub fn set_backpressure(&mut self, active: bool) {
        self.backpressure = active;
    }

    /// Applies the negotiated features. On a ring of evensong nodes, frames are filled across messages, and a message
    /// that the membership change interrupted is restarted for the nodes that joined. That is also possible if the
    /// previous ring had only evensong nodes.
    pub fn set_features(&mut self, features: RingFeatures) {
        let all = features.all_evensong;
        let before = std::mem::replace(&mut self.features, features);
        if before.all_evensong != all && self.frame_size.datagram.is_some() {
            self.resize_frames();
        } else if features.adaptive_window.is_some() {
            self.apply_bounds(self.congestion.bounds());
        }
        if all || self.regular.fills() {
            self.regular.restart();
        }
        self.regular.set_fills(all);
    }

    /// Converts the queued messages for members that cannot read them. If the previous ring had only evensong nodes,
    /// [`Ring::set_features`] has requeued a partly sent message, so that is converted too.
    pub fn rewrite_queued(&mut self, rewrite: impl Fn(&mut Vec<u8>)) {
        self.regular.repack(rewrite);
    }
}
