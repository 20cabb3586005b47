//! Recognizes a path that limits its packet rate, as firewalls and cloud networks do.
//!
//! Under random loss, every copy of a token has the same chance, so quick retransmissions restore service. Behind a
//! limit, a packet passes only once enough time has gone by. Copies that follow each other closely then take every such
//! chance, and leave none for data and pings. The two cases differ in whether the first few copies ever help.

use crate::time::Span;

/// The retransmissions of a token that overcome most random loss.
const QUICK_COPIES: u32 = 2;
/// Behind a limit, the next copies wait this long. The time follows no timeout, because it stands for a packet rate:
/// about the one at which corosync retransmits with its default timers.
pub const PAUSE: Span = Span::from_millis(900);
/// A limit lets a copy pass after a pause. So if this many copies have failed, the path is probably cut, and further
/// pauses would only prolong the outage.
const PAUSED_COPIES: u32 = 4;
/// A *futile* copy is one beyond the quick copies. It weighs as much as this many rotations without loss, because a
/// limit lets several pass after each pause.
const FUTILE: u32 = 8;
/// No more futile copies count in one rotation, because an outage causes any number of them.
const FUTILE_MAX: u32 = 3;
/// Eight futile copies in close succession show a limit. They take three rotations, so the ring slows down before it has
/// fallen far behind. 30 % of random loss hardly ever causes so many.
const LIMITED: u32 = 8 * FUTILE;
/// The evidence outlasts a few lucky copies.
const EVIDENCE_MAX: u32 = 4 * LIMITED;

/// The evidence that the ring's path limits its packet rate.
#[derive(Clone, Copy, Debug, Default)]
pub struct RateLimit {
    evidence: u32,
}

impl RateLimit {
    /// Records a rotation in which this node has retransmitted the token this many times. An `idle` ring sends no quick
    /// copies.
    #[inline]
    pub fn on_rotation(&mut self, copies: u32, idle: bool) {
        self.evidence = match copies {
            // Without the pauses, a limit lets hardly any rotation pass.
            0 if !self.is_evident() => self.evidence / 2,
            0 => self.evidence - 1,
            _ if idle => self.evidence,
            1..=QUICK_COPIES => self.evidence * 3 / 4,
            _ => (self.evidence + FUTILE * (copies - QUICK_COPIES).min(FUTILE_MAX)).min(EVIDENCE_MAX),
        };
    }

    /// Whether the next copy of a token must wait for the [`PAUSE`], after this many `copies`.
    #[inline]
    pub fn pauses_after(self, copies: u32) -> bool {
        self.is_evident() && (QUICK_COPIES..QUICK_COPIES + PAUSED_COPIES).contains(&copies)
    }

    #[inline]
    pub fn is_evident(self) -> bool {
        self.evidence >= LIMITED
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ring::timer::Jitter;

    #[test]
    fn a_series_of_futile_rotations_shows_a_limit_until_the_loss_ends() {
        let mut limit = RateLimit::default();
        let mut after = |rotations: u32, copies: u32| {
            (0..rotations).for_each(|_| limit.on_rotation(copies, false));
            limit.is_evident()
        };
        assert_eq!(
            [after(2, 6), after(1, 6), after(100, 3), after(4, 1), after(20, 0)],
            [false, true, true, true, false]
        );
    }

    #[test]
    fn outages_with_service_between_them_show_no_limit() {
        let mut limit = RateLimit::default();
        for copies in [40, 0].repeat(100) {
            limit.on_rotation(copies, false);
            assert!(!limit.is_evident());
        }
    }

    /// A node that loses 30 % in each direction costs a rotation the copies of two hops.
    #[test]
    fn random_loss_shows_no_limit() {
        let (mut limit, mut random) = (RateLimit::default(), Jitter::new(1));
        let mut hop = || (0..).take_while(|_| random.below(Span(100)) < Span(30)).count() as u32;
        let is_evident = |_: &u32| {
            limit.on_rotation(hop() + hop(), false);
            limit.is_evident()
        };
        assert_eq!((0..100_000).filter(is_evident).count(), 0);
    }
}
