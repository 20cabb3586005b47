//! The duplicate filter for one peer's frames. A frame can arrive once on each link.

use super::wire::Data;

/// The number of sequence numbers that the filter remembers.
const WINDOW: u16 = 4096;

/// The sequence number of [`Data::DETACHED`]. The sentinel process sends the same packets with that header repeatedly,
/// so the filter ignores this number.
const EXEMPT: u16 = Data::DETACHED.seq;

/// A sliding window of delivered sequence numbers. A frame outside the window counts as new, which is safe because
/// Totem drops duplicates too.
#[derive(Debug)]
pub(super) struct Dedup {
    newest: u16,
    delivered: [u64; WINDOW as usize / 64],
}

impl Dedup {
    pub fn new() -> Dedup {
        Dedup { newest: 0, delivered: [0; WINDOW as usize / 64] }
    }

    pub fn covers(&self, seq: u16) -> bool {
        self.newest.wrapping_sub(seq) < WINDOW
    }

    /// Moves the window so that it covers `seq`.
    pub fn slide(&mut self, seq: u16) {
        if self.covers(seq) || seq == EXEMPT {
            return;
        }
        match seq.wrapping_sub(self.newest) {
            WINDOW.. => self.delivered.fill(0),
            ahead => self.unmark(seq, ahead),
        }
        self.newest = seq;
    }

    /// Clears the marks of the numbers after `seq`, when the peer has reported that `seq` is the last one it sent.
    /// Replayed packets may have set those marks, which would make the peer's next frames look like duplicates.
    pub fn forget_after(&mut self, seq: u16) {
        if self.covers(seq) {
            self.unmark(self.newest, self.newest.wrapping_sub(seq));
        }
    }

    fn unmark(&mut self, last: u16, count: u16) {
        (0..count).map(|back| bit(last.wrapping_sub(back))).for_each(|(at, mask)| self.delivered[at] &= !mask);
    }

    /// Whether frame `seq` has been delivered. The window must cover `seq`.
    pub fn is_delivered(&self, seq: u16) -> bool {
        let (at, mask) = bit(seq);
        self.delivered[at] & mask != 0 && seq != EXEMPT
    }

    pub fn mark(&mut self, seq: u16) {
        if seq != EXEMPT {
            let (at, mask) = bit(seq);
            self.delivered[at] |= mask;
        }
    }
}

fn bit(seq: u16) -> (usize, u64) {
    (usize::from(seq % WINDOW / 64), 1 << (seq % 64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exempt_sequence_number_always_passes_and_is_not_recorded() {
        // `seq` maps to the same bit as `EXEMPT`.
        let (mut window, seq) = (Dedup::new(), 8 * WINDOW);
        window.slide(seq);
        for is_marked in [false, true] {
            window.slide(EXEMPT);
            assert!(!window.is_delivered(EXEMPT));
            window.mark(EXEMPT);
            assert!(window.covers(seq) && window.is_delivered(seq) == is_marked);
            window.mark(seq);
        }
    }

    #[test]
    fn new_frames_pass_and_recent_ones_do_not() {
        for step in [1, 7, 4095, 4096, 30_000] {
            let (mut window, mut seq) = (Dedup::new(), 60_000u16);
            for _ in 0..(200_000 / u32::from(step)) {
                let previous = seq;
                window.slide(previous);
                window.mark(previous);
                seq = seq.wrapping_add(step);
                window.slide(seq);
                assert!(!window.is_delivered(seq));
                if ![previous, seq].contains(&EXEMPT) {
                    assert_eq!(window.covers(previous) && window.is_delivered(previous), step < WINDOW);
                }
            }
        }
    }
}
