//! The replay window of one sender's [session](super::session) packets.

use super::session::Serial;

/// The size of the bitmap in words. It covers more than twice Totem's flow control window, so that packets from a
/// slower link are still accepted.
const WORDS: u64 = 128;
const WORD: u64 = u64::BITS as u64;

/// Records which recent packet counters have arrived. A packet that is older than the window is dropped as a replay,
/// which is safe because Totem retransmits its frame.
#[derive(Debug)]
pub(super) struct ReplayWindow {
    session: u32,
    /// The highest counter so far, divided by [`WORD`].
    newest: u64,
    seen: [u64; WORDS as usize],
}

impl ReplayWindow {
    pub fn new() -> ReplayWindow {
        ReplayWindow { session: 0, newest: 0, seen: [0; WORDS as usize] }
    }

    /// Records an authentic packet. Returns false if it is a replay or too old.
    #[inline]
    pub fn admit(&mut self, serial: Serial) -> bool {
        if serial.session != self.session {
            *self = ReplayWindow { session: serial.session, ..ReplayWindow::new() };
        }
        let (word, bit) = (serial.counter / WORD, 1 << (serial.counter % WORD));
        if word + WORDS <= self.newest {
            return false;
        }
        (self.newest + 1..=word.min(self.newest + WORDS)).for_each(|fresh| self.seen[(fresh % WORDS) as usize] = 0);
        self.newest = self.newest.max(word);
        let seen = &mut self.seen[(word % WORDS) as usize];
        std::mem::replace(seen, *seen | bit) & bit == 0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use evensong_proto::ids::NodeId;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn no_counter_passes_twice_and_every_recent_one_passes_once(
            steps in prop::collection::vec(prop_oneof![-3..4_i64, -200..200_i64, -9000..9000_i64], 1..2000),
        ) {
            let (mut window, mut passed, mut counter) = (ReplayWindow::new(), BTreeSet::new(), 0_u64);
            for step in steps {
                counter = counter.saturating_add_signed(step);
                let is_recent = passed.last().is_none_or(|highest| counter + (WORDS - 1) * WORD >= *highest);
                match window.admit(Serial { session: 1, sender: NodeId(1), counter }) {
                    true => prop_assert!(passed.insert(counter)),
                    false => prop_assert!(passed.contains(&counter) || !is_recent),
                }
            }
            let first_of_next_session = Serial { session: 2, sender: NodeId(1), counter: 0 };
            prop_assert!(window.admit(first_of_next_session));
        }
    }
}
