//! Recognizes a *long visit*: a token visit whose frames take so long to transmit that the token is late although no
//! node has failed. The frames then keep arriving while the token does not.

use evensong_proto::ids::NodeId;

use crate::ring::membership::contact::stall::STALL;
use crate::ring::membership::lease::Leases;
use crate::ring::terms::Terms;
use crate::seq::Seq;
use crate::time::Instant;

/// The ring's newest frame, as of the last check.
#[derive(Clone, Copy, Debug, Default)]
struct Newest {
    seq: Seq,
    sender: NodeId,
    /// The check that first saw this frame.
    seen: Instant,
}

/// The growth of the ring's sequence number between two visits of the token.
#[derive(Debug, Default)]
pub struct LongVisit {
    newest: Newest,
    /// When the sequence number was last seen to grow in consecutive checks without a token visit in between.
    streamed: Instant,
    /// Whether frames of a long visit are still arriving here.
    receiving: bool,
}

impl LongVisit {
    /// Records whether the frames of a long visit are arriving, and renews the promise to their sender if they are.
    /// `high` is the sequence number of the ring's newest frame, and that frame's sender.
    pub fn observe(&mut self, high: (Seq, NodeId), leases: &mut Leases, terms: Terms, now: Instant) {
        let (seq, sender) = high;
        let known = self.newest;
        if known.seq != seq {
            self.newest = Newest { seq, sender, seen: now };
            // Only growth in two consecutive checks indicates a long visit. The frames of a short visit arrive
            // together, however late its token was. Frames that the last token has counted belong to no later visit.
            let was_seen_after_token = known.seen > leases.watched().visit();
            let is_uncounted = leases.watched().seq().is_none_or(|counted| counted.is_before(known.seq));
            let is_consecutive = now.since(known.seen) <= STALL;
            if was_seen_after_token && is_uncounted && is_consecutive {
                self.streamed = now;
                if known.sender == sender {
                    leases.on_frames(sender, now);
                }
            }
        }

        // Frames that came with the last token do not count.
        let usual_delay = (terms.late() + terms.ticks(1)).max(STALL);
        let came_long_after_token = self.streamed.since(leases.watched().visit()) > usual_delay;
        let are_still_arriving = now.since(self.streamed) <= STALL;
        self.receiving = came_long_after_token && are_still_arriving;
    }

    /// The token has arrived.
    #[inline]
    pub fn end(&mut self) {
        self.receiving = false;
    }

    pub fn is_receiving(&self) -> bool {
        self.receiving
    }

    /// When the ring's newest frame was first seen.
    pub fn newest_frame_seen(&self) -> Instant {
        self.newest.seen
    }
}
