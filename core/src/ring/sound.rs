//! Whether a token can be true.
//!
//! Each member carries on what the token says, and only adds what is new with itself. So what a damaged or forged frame
//! has put into it once would go around for as long as the ring does, and most of it keeps everybody from sending,
//! while the token comes in time and nobody sees a reason for a new ring. Here it is compared with what this node knows.

use evensong_proto::ids::NodeId;

use super::window::{live, WINDOW};
use super::{Ring, State};
use crate::wire::token::{Token, RTR_MAX};

/// Visits without a new frame after which nobody can have copies of old frames left.
const QUIET: u32 = 10;

impl<M> Ring<M> {
    /// Whether a token fits what this node has. Who sent one that does not sends it again, as it was meant. If it is this
    /// node that has a frame which nobody sent, the ring ends for want of a token, and all come to the same frames.
    pub(super) fn is_sound(&self, token: &Token) -> bool {
        let window = live!(self);
        let lowered = token.aru_addr == NodeId(0) || self.ring_members().contains(&token.aru_addr);
        let bounded = token.seq.distance_from(window.stable()) <= 2 * WINDOW;
        // Only who has the token gives numbers to frames.
        lowered && bounded && token.aru.is_up_to(token.seq) && window.high().is_up_to(token.seq)
    }

    /// Puts sums right that cannot be true. Comes before the visit is noted.
    pub(super) fn correct(&self, token: &mut Token) {
        let new = token.seq.distance_from(self.flow.last_seq);
        let sent = new.saturating_add(self.flow.sent);
        // corosync believes the count, which backpressure relies on.
        let believes =
            self.rules.has_fixed_window() && self.frame_size.is_large(false) && token.fcc < self.config.window_size;
        // Besides, others may have sent again what the token asked for.
        if !believes && (token.rtr.is_empty() || token.fcc > sent.saturating_add(RTR_MAX as u32)) {
            token.fcc = sent;
        }
        if new == 0 && self.flow.unchanged > 0 {
            token.backlog = self.flow.waited;
        }
        if let State::Recovery(recovery) = &self.state {
            // Whoever has copies left sends some in each rotation.
            if new == 0 && self.flow.unchanged > QUIET && token.rtr.is_empty() && recovery.copies.is_empty() {
                token.retrans = 0;
            }
        }
    }
}
