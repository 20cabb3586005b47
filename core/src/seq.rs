//! Sequence numbers of frames on a ring.
//!
//! They wrap: at millions of frames a second, 32 bits last only minutes. Numbers are compared by their distance, which
//! is correct if they are less than half the range apart. That holds, because a ring's window is only 16384 frames.
//! (corosync shifts both numbers before an unsigned comparison, which gives the same results within the window.)

/// The sequence number of a frame within a ring. The first frame has the number 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Seq(pub u32);

impl Seq {
    /// The number `frames` later.
    #[must_use]
    pub const fn plus(self, frames: u32) -> Seq {
        Seq(self.0.wrapping_add(frames))
    }

    /// The next number.
    #[must_use]
    pub const fn next(self) -> Seq {
        self.plus(1)
    }

    /// The number before.
    #[must_use]
    pub const fn previous(self) -> Seq {
        Seq(self.0.wrapping_sub(1))
    }

    /// The distance from `earlier` to this number; meaningless if `earlier` comes after it.
    pub const fn distance_from(self, earlier: Seq) -> u32 {
        self.0.wrapping_sub(earlier.0)
    }

    /// Whether this number comes before `other`.
    pub const fn is_before(self, other: Seq) -> bool {
        let distance = other.distance_from(self);
        distance != 0 && distance < 1 << 31
    }

    /// The earlier of two numbers.
    #[must_use]
    pub const fn earlier(self, other: Seq) -> Seq {
        if other.is_before(self) {
            other
        } else {
            self
        }
    }

    /// The later of two numbers.
    #[must_use]
    pub const fn later(self, other: Seq) -> Seq {
        if self.is_before(other) {
            other
        } else {
            self
        }
    }

    /// Returns true if this number comes before `other` or equals it.
    pub const fn is_up_to(self, other: Seq) -> bool {
        !other.is_before(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_survives_the_wrap() {
        for start in [0, 1, 0x7fff_ffff, 0x8000_0000, 0xffff_fffe, u32::MAX] {
            let seq = Seq(start);
            for frames in [1, 2, 16384, 0x7fff_ffff] {
                assert!(seq.is_before(seq.plus(frames)), "{start} + {frames}");
                assert!(!seq.plus(frames).is_before(seq));
                assert_eq!(seq.plus(frames).distance_from(seq), frames);
            }
            assert!(seq.is_up_to(seq) && !seq.is_before(seq));
        }
    }

    #[test]
    fn the_highest_number_is_before_zero() {
        assert!(Seq(u32::MAX).is_before(Seq(0)));
    }
}
