//! Keeps the links of several senders busy at once, by sending the token ahead of a visit's frames.
//!
//! Normally the token follows the frames of its *visit*, its stay at a node, so only one link carries data at a time.
//! While visits *overlap*, the token goes first, and the next sender starts at once. The token then waits only behind
//! the frames of the previous rotation, so at most two rotations are in flight. The idea is that of Babay and Amir,
//! "Fast Total Ordering for Modern Data Centers" (2016).
//!
//! Ordering needs no rule for this, since a frame counts as lost only when a second token has passed it. But the
//! duration of a rotation now measures the load of the rotation before it. All members must know that, so the choice is
//! a flag in the token.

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

/// One node's part in the choice.
#[derive(Debug)]
pub struct Overlap {
    /// The flag when the token last left this node.
    on: bool,
    /// The frames of the last rotation.
    frames: Frames,
    /// Whether any of its visits overlapped.
    has_overlapped: bool,
    /// How long it took, without holds and rests.
    busy: Span,
    /// The rotations for which this node still wants visits to overlap.
    wanted_for: u32,
    /// The value to which this node wants to set the flag at this visit.
    wish: Option<bool>,
}

impl Overlap {
    /// The state on a ring whose first frame follows `start`.
    pub fn new(start: Seq) -> Overlap {
        let frames = Frames { since: start, until: start };
        Overlap { on: false, frames, has_overlapped: false, busy: Span::ZERO, wanted_for: 0, wish: None }
    }

    /// Whether the latest visit overlaps.
    pub fn is_on(&self) -> bool {
        self.on
    }

    /// Records a token with this `seq`, and returns the frames behind which it has waited. The first token that
    /// `overtakes` frames has waited behind none, and so measures nothing.
    pub fn on_token(&mut self, seq: Seq, overtakes: bool) -> Option<Frames> {
        let (previous, had_overlapped) = (self.frames, self.has_overlapped);
        (self.frames, self.has_overlapped) = (Frames { since: previous.until, until: seq }, overtakes);
        match self.has_overlapped {
            true => had_overlapped.then_some(previous),
            false => Some(self.frames),
        }
    }

    /// Overlapping rotations share their queues, so short and long ones alternate, and a short one makes the links seem
    /// much faster than they are. Such a rotation therefore counts with the mean of its time and the previous one's.
    pub fn even_out(&mut self, rotation: Rotation) -> Rotation {
        let busy = rotation.took - rotation.hold - rotation.rested;
        let previous = std::mem::replace(&mut self.busy, busy);
        let took = if rotation.overlapped { rotation.took - busy + (busy + previous) / 2 } else { rotation.took };
        Rotation { took, ..rotation }
    }

    /// Records a measured rotation. Overlapping gains if it has several large visits.
    pub fn on_rotation(&mut self, rotation: &Rotation) {
        self.wanted_for = match rotation.load.large_visits {
            _ if rotation.took > ROTATION_MAX => 0,
            0 | 1 => self.wanted_for.saturating_sub(1),
            _ => GRACE_ROTATIONS,
        };
        self.wish = Some(self.wanted_for > 0);
    }

    /// Takes the token's flag, and returns the one to pass on, which is set only if overlapping `is_allowed`.
    pub fn exchange(&mut self, flag: bool, is_allowed: bool) -> bool {
        // This node's wish is out of date if another member has just changed the flag.
        self.on = self.wish.take().filter(|_| flag == self.on).unwrap_or(flag) && is_allowed;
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
    fn an_overtaking_token_measures_the_frames_of_the_rotation_before() {
        let mut overlap = Overlap::new(Seq(0));
        let measured = [(10, false), (20, true), (30, true), (40, true), (50, false)].map(|(seq, overtakes)| {
            let frames = overlap.on_token(Seq(seq), overtakes);
            frames.map(|frames| (frames.since.0, frames.until.0))
        });
        assert_eq!(measured, [Some((0, 10)), None, Some((10, 20)), Some((20, 30)), Some((40, 50))]);
    }

    #[test]
    fn a_short_overlapping_rotation_does_not_pass_for_a_fast_link() {
        let mut overlap = Overlap::new(Seq(0));
        let took = [(100, false), (10, true), (110, true), (6, true), (6, false)]
            .map(|(ms, overlapped)| overlap.even_out(Rotation { overlapped, ..rotation(2, ms) }).took.as_millis());
        assert_eq!(took, [100, 55, 60, 58, 6]);
    }

    #[test]
    fn overlapping_begins_with_two_large_visits_and_outlasts_a_short_lull() {
        let (mut overlap, mut flag) = (Overlap::new(Seq(0)), false);
        let flags = [1, 2, 0, 3, 1, 1, 1, 1].map(|large_visits| {
            flag = visit(&mut overlap, flag, large_visits);
            flag
        });
        assert_eq!(flags, [false, true, true, true, true, true, true, false]);
    }

    #[test]
    fn a_slow_rotation_ends_overlapping_at_once() {
        let mut overlap = Overlap::new(Seq(0));
        assert!(visit(&mut overlap, false, 3));
        overlap.on_rotation(&rotation(3, 400));
        assert!(!overlap.exchange(true, true));
        assert!(!visit(&mut overlap, false, 1));
    }

    #[test]
    fn a_member_follows_a_changed_flag_unless_it_cannot_overlap() {
        let mut overlap = Overlap::new(Seq(0));
        assert!(visit(&mut overlap, true, 0));
        assert!(!visit(&mut overlap, false, 3));
        assert!(!overlap.exchange(true, false));
    }
}
