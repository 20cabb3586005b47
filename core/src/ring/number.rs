//! Which ring numbers are believed. They only grow, everyone takes over the greatest one that is heard, and
//! none comes twice: a broken file or a forged join must not bring them near their end, where nobody could
//! form a ring with anybody any more.
//!
//! Up to numbers that no cluster reaches by itself a node follows at once. From there on it follows in steps, one
//! with each join that it hears: so a forged one leads it only a little on, and others come after.

/// Numbers of successive rings are this far apart, as in corosync.
pub(super) const STEP: u64 = 4;
/// No cluster gets here by itself: it would take 2^46 rings.
const USUAL: u64 = 1 << 48;
/// How far one join leads beyond that.
const LEAP: u64 = 1 << 20;
/// Greatest number that a node takes out of its file. Others come after within a minute.
const STORED_MAX: u64 = USUAL + (LEAP << 10);
/// Greatest number of all: frames with greater ones are not looked at.
pub(super) const MAX: u64 = 1 << 56;

/// Whether a node goes on from a number that it has stored; otherwise numbers start anew.
pub fn may_be_stored(seq: u64) -> bool {
    seq <= STORED_MAX
}

/// The greatest number that a node knows after a join, having known `seen` and heard `seq`.
pub(super) fn follow(seen: u64, seq: u64) -> u64 {
    seen.max(seq.min(seen.max(USUAL) + LEAP))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_numbers_are_followed_at_once() {
        assert_eq!((follow(1, 1000), follow(1000, 1), follow(5, USUAL)), (1000, 1000, USUAL));
        assert!(may_be_stored(USUAL) && !may_be_stored(1 << 50) && !may_be_stored(u64::MAX));
    }

    #[test]
    fn a_forged_number_leads_a_little_on_and_others_come_after() {
        let led = follow(1000, MAX);
        assert_eq!(led, USUAL + LEAP);
        assert!(may_be_stored(led + 1000 * STEP), "who restarts goes on from there");
        let (mut other, next) = (9, led + STEP);
        for _ in 0..2 {
            other = follow(other, next);
        }
        assert_eq!(other, next);
    }
}
