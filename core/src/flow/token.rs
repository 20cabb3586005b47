//! Holding the token: the last resort against senders on nodes that cannot be told to wait.

use bytes::Bytes;

use crate::run::Run;
use crate::time::Instant;
use crate::wire::frame::{FrameHeader, FrameType};

/// Whether the last frame is a token, which follows the frames of its visit.
pub fn ends_with_token(run: &Run) -> bool {
    FrameHeader::decode(run.frame(run.len() - 1)).is_ok_and(|header| header.kind == FrameType::Token)
}

/// A token that has arrived and that the ring has not seen yet.
#[derive(Debug, Default)]
pub struct HeldToken(Option<(Bytes, Instant)>);

impl HeldToken {
    /// Keeps the token at the end of `run` until `until` at most, and returns the other frames.
    pub fn intercept(&mut self, run: Run, until: Instant) -> Option<Run> {
        if !ends_with_token(&run) {
            return Some(run);
        }
        let last = run.len() - 1;
        // A retransmitted token does not extend the hold.
        self.0 = Some((run.bytes().slice_ref(run.frame(last)), self.deadline().unwrap_or(until)));
        (last > 0).then(|| run.part(0..last))
    }

    /// When the hold ends at the latest; `None` if no token is held.
    pub fn deadline(&self) -> Option<Instant> {
        self.0.as_ref().map(|(_, until)| *until)
    }

    /// Ends the hold.
    pub fn release(&mut self) -> Option<Bytes> {
        self.0.take().map(|(token, _)| token)
    }
}
