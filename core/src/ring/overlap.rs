//! Keeps the links of several senders busy at once, by sending the token ahead of a visit's frames.
//!
//! Normally the token follows the frames of its *visit*, its stay at a node, so only one link carries data at a time.
//! While visits *overlap*, the token goes first, and the next sender starts at once. The token then waits only behind
//! the frames of the previous rotation, so at most two rotations are in flight. The idea is that of Babay and Amir,
//! "Fast Total Ordering for Modern Data Centers" (2016).
//!
//! ```text
//! time ------------------------------------------------------------->
//!
//! taking turns   link of A   [ frames of A ]T
//!                link of B                   [ frames of B ]T
//!                link of C                                   [ frames of C ]T
//!
//! overlapping    link of A   T[ frames of A ]T[ frames of A ]
//!                link of B    T[ frames of B ]T[ frames of B ]
//!                link of C     T[ frames of C ]T[ frames of C ]
//! ```
//!
//! A visit still produces its new frames before the token (T), because the token carries their last sequence number.
//! [`send_token_first`] then changes the order in the output queue.
//!
//! An overtaken frame is not lost, so ordering waits one visit before it requests or reports it ([`TokenPosition`]). And
//! the duration of a rotation now measures the load of the rotation before it ([`RotationLog`]). All members must know
//! both, so the choice to overlap is a flag in the token ([`Overlap`]).

use std::collections::VecDeque;
use std::ops::Range;

use super::congestion::Rotation;
use super::terms::PROMPT;
use crate::seq::Seq;
use crate::time::Span;

/// Overlapping ends after this many rotations that do not gain from it. One of them may only mean that the senders were
/// waiting for the delivery of their messages.
const GRACE_ROTATIONS: u32 = 4;

/// The longest rotation with which visits overlap. A safe message then waits for up to four rotations, and that wait
/// must not look like a stall to membership.
const ROTATION_MAX: Span = Span(PROMPT.0 / 4);

/// The frames after `since`, up to `until`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Frames {
    pub since: Seq,
    pub until: Seq,
}

/// Where a token has travelled, relative to the new frames of its rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenPosition {
    BehindFrames,
    /// Visits have overlapped, so frames that the token announces may still be on their way.
    AheadOfFrames,
}

impl TokenPosition {
    /// For how many visits a frame may be missing only because the token has overtaken it on purpose.
    pub fn visits_ahead(self) -> u32 {
        match self {
            TokenPosition::BehindFrames => 0,
            TokenPosition::AheadOfFrames => 1,
        }
    }
}

/// Moves the `new_frames` of a visit to the end of the `outputs`, behind the token that the visit has just queued.
///
/// ```text
/// before   relayed frames, retransmissions | new frames | token
/// after    relayed frames, retransmissions | token | new frames
/// ```
///
/// The other frames stay ahead. A token has passed them once already, and they would seem lost if it did so again.
pub fn send_token_first<T>(outputs: &mut VecDeque<T>, new_frames: Range<usize>) {
    let from_new_frames = &mut outputs.make_contiguous()[new_frames.start..];
    from_new_frames.rotate_left(new_frames.len());
}

/// Matches the duration of a rotation with the frames that have caused it.
#[derive(Debug)]
pub struct RotationLog {
    /// The frames of the last rotation.
    frames: Frames,
    /// Where the token travelled in it.
    position: TokenPosition,
    /// How long it took, without holds and rests.
    busy: Span,
}

impl RotationLog {
    /// The state on a ring whose first frame follows `start`.
    pub fn new(start: Seq) -> RotationLog {
        let frames = Frames { since: start, until: start };
        RotationLog { frames, position: TokenPosition::BehindFrames, busy: Span::ZERO }
    }

    /// Records a token with this `seq`, and returns the frames behind which it has waited. The first token that travels
    /// ahead of its frames has waited behind none, and so measures nothing.
    pub fn on_token(&mut self, seq: Seq, position: TokenPosition) -> Option<Frames> {
        let previous_frames = self.frames;
        let previous_position = self.position;
        self.frames = Frames { since: previous_frames.until, until: seq };
        self.position = position;
        match (previous_position, position) {
            (_, TokenPosition::BehindFrames) => Some(self.frames),
            (TokenPosition::BehindFrames, TokenPosition::AheadOfFrames) => None,
            (TokenPosition::AheadOfFrames, TokenPosition::AheadOfFrames) => Some(previous_frames),
        }
    }

    /// Overlapping rotations share their queues, so short and long ones alternate, and a short one makes the links seem
    /// much faster than they are. Such a rotation therefore counts with the mean of its time and the previous one's.
    pub fn even_out(&mut self, rotation: Rotation) -> Rotation {
        let waited = rotation.hold + rotation.rested;
        let busy = rotation.took - waited;
        let mean_busy = (busy + self.busy) / 2;
        self.busy = busy;
        if !rotation.overlapped {
            return rotation;
        }
        Rotation { took: rotation.took - busy + mean_busy, ..rotation }
    }
}

/// One node's part in the choice to overlap. In each visit, [`Overlap::on_rotation`] first forms a wish from the
/// rotation, if that could be measured, and [`Overlap::exchange`] then puts the wish into the token.
#[derive(Debug, Default)]
pub struct Overlap {
    /// The flag when the token last left this node.
    on: bool,
    /// The rotations for which this node still wants visits to overlap.
    wanted_for: u32,
    /// The value to which this node wants to set the flag at this visit.
    wish: Option<bool>,
}

impl Overlap {
    /// Whether the latest visit overlaps.
    pub fn is_on(&self) -> bool {
        self.on
    }

    /// Records a measured rotation. Overlapping gains if it has several large visits.
    pub fn on_rotation(&mut self, rotation: &Rotation) {
        if rotation.took > ROTATION_MAX {
            self.wanted_for = 0;
        } else if rotation.load.large_visits > 1 {
            self.wanted_for = GRACE_ROTATIONS;
        } else {
            self.wanted_for = self.wanted_for.saturating_sub(1);
        }
        self.wish = Some(self.wanted_for > 0);
    }

    /// Takes the token's flag, and returns the one to pass on, which is set only if overlapping `is_allowed`.
    pub fn exchange(&mut self, flag: bool, is_allowed: bool) -> bool {
        let wish = self.wish.take();
        // This node's wish is out of date if another member has just changed the flag.
        let was_changed = flag != self.on;
        let is_wanted = if was_changed { flag } else { wish.unwrap_or(flag) };
        self.on = is_wanted && is_allowed;
        self.on
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ring::congestion::RotationLoad;

    fn rotation(large_visits: u32, ms: u64) -> Rotation {
        let load = RotationLoad { large_visits, ..RotationLoad::default() };
        Rotation { load, took: Span::from_millis(ms), ..Rotation::default() }
    }

    /// Plays a visit after a rotation with this number of large visits, and returns the token's new flag.
    fn visit(overlap: &mut Overlap, flag: bool, large_visits: u32) -> bool {
        overlap.on_rotation(&rotation(large_visits, 10));
        overlap.exchange(flag, true)
    }

    #[test]
    fn the_token_overtakes_only_the_new_frames_of_its_visit() {
        let mut outputs = VecDeque::from(["relayed", "retransmitted", "new 1", "new 2", "token"]);
        send_token_first(&mut outputs, 2..4);
        assert_eq!(outputs, ["relayed", "retransmitted", "token", "new 1", "new 2"]);
    }

    #[test]
    fn an_overtaking_token_measures_the_frames_of_the_rotation_before() {
        let mut log = RotationLog::new(Seq(0));
        let measured = [(10, false), (20, true), (30, true), (40, true), (50, false)].map(|(seq, overtakes)| {
            let position = if overtakes { TokenPosition::AheadOfFrames } else { TokenPosition::BehindFrames };
            let frames = log.on_token(Seq(seq), position);
            frames.map(|frames| (frames.since.0, frames.until.0))
        });
        assert_eq!(measured, [Some((0, 10)), None, Some((10, 20)), Some((20, 30)), Some((40, 50))]);
    }

    #[test]
    fn a_short_overlapping_rotation_does_not_pass_for_a_fast_link() {
        let mut log = RotationLog::new(Seq(0));
        let took = [(100, false), (10, true), (110, true), (6, true), (6, false)]
            .map(|(ms, overlapped)| log.even_out(Rotation { overlapped, ..rotation(2, ms) }).took.as_millis());
        assert_eq!(took, [100, 55, 60, 58, 6]);
    }

    #[test]
    fn overlapping_begins_with_two_large_visits_and_outlasts_a_short_lull() {
        let (mut overlap, mut flag) = (Overlap::default(), false);
        let flags = [1, 2, 0, 3, 1, 1, 1, 1].map(|large_visits| {
            flag = visit(&mut overlap, flag, large_visits);
            flag
        });
        assert_eq!(flags, [false, true, true, true, true, true, true, false]);
    }

    #[test]
    fn a_slow_rotation_ends_overlapping_at_once() {
        let mut overlap = Overlap::default();
        assert!(visit(&mut overlap, false, 3));
        overlap.on_rotation(&rotation(3, 400));
        assert!(!overlap.exchange(true, true));
        assert!(!visit(&mut overlap, false, 1));
    }

    #[test]
    fn a_member_follows_a_changed_flag_unless_it_cannot_overlap() {
        let mut overlap = Overlap::default();
        assert!(visit(&mut overlap, true, 0));
        assert!(!visit(&mut overlap, false, 3));
        assert!(!overlap.exchange(true, false));
    }
}
