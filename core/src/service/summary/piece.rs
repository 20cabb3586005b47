//! Sends a changed summary as small pieces that replace the end of its predecessor.
//!
//! A summary changes when the network is in trouble, and must not add to it. One large frame would stop a ring whose
//! path drops such frames, although its clients may never send one. Most of a summary also stays the same.
//!
//! A piece has a zero byte, with which no whole summary begins. Then follow its offset and the length of the summary
//! (2 bytes each, little-endian), and its data.

use super::SUMMARY_MAX;

/// With all headers and any encryption, a piece is smaller than the 576 bytes that every IP path must carry.
const DATA_MAX: usize = 256;
const MARKER: u8 = 0;

/// The copy of one member's summary that all members hold after the messages so far.
#[derive(Debug, Default)]
pub struct Shared(Vec<u8>);

impl Shared {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The next piece that turns this copy into `summary`.
    pub fn next_piece(&self, summary: &[u8]) -> Vec<u8> {
        assert!(summary.len() <= SUMMARY_MAX, "the length must fit into its field");
        let offset = self.0.iter().zip(summary).take_while(|(old, new)| old == new).count();
        let data = &summary[offset..summary.len().min(offset + DATA_MAX)];
        [&[MARKER][..], &(offset as u16).to_le_bytes(), &(summary.len() as u16).to_le_bytes(), data].concat()
    }

    /// Applies a piece or a whole summary. Returns the summary if it is complete; an invalid message changes nothing.
    pub fn apply(&mut self, message: &[u8]) -> Option<&[u8]> {
        let number = |low: u8, high: u8| usize::from(u16::from_le_bytes([low, high]));
        let (offset, length, data) = match *message {
            [MARKER, a, b, c, d, ref data @ ..] => (number(a, b), number(c, d), data),
            [MARKER, ..] => return None,
            _ => (0, message.len(), message),
        };
        if offset > self.0.len() || offset + data.len() > length || length > SUMMARY_MAX {
            return None;
        }
        self.0.truncate(offset);
        self.0.extend_from_slice(data);
        (self.0.len() == length).then_some(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_the_changed_end_is_sent() {
        let (old, new) = ([&[b'a'; 700][..], b"[]}"].concat(), [&[b'a'; 700][..], b"[1]}"].concat());
        let mut shared = Shared::default();
        assert_eq!(shared.apply(&old), Some(&old[..]));
        let piece = shared.next_piece(&new);
        assert_eq!(piece, [0, 189, 2, 192, 2, b'1', b']', b'}']);
        assert_eq!(shared.apply(&piece), Some(&new[..]));
    }

    proptest! {
        #[test]
        fn pieces_build_the_latest_summary_even_if_it_changes_meanwhile(summaries in vec(vec(1u8..3, 0..900), 1..5)) {
            let mut shared = Shared::default();
            for summary in &summaries {
                let piece = shared.next_piece(summary);
                prop_assert!(piece.len() <= 261 && shared.apply(&piece).is_none_or(|whole| whole == summary));
            }
            let last = &summaries[summaries.len() - 1];
            let is_complete = |_| {
                let piece = shared.next_piece(last);
                shared.apply(&piece) == Some(last)
            };
            prop_assert!((0..4).any(is_complete));
        }

        #[test]
        fn invalid_pieces_never_grow_the_copy_beyond_the_limit(fields in vec((0u16..20_000, 0u16..20_000), 0..20)) {
            let mut shared = Shared::default();
            shared.apply(&[b'a'; SUMMARY_MAX]);
            for (offset, length) in fields {
                let piece = [&[MARKER][..], &offset.to_le_bytes(), &length.to_le_bytes(), &[b'b'; 3000]].concat();
                (0..6).for_each(|end| _ = Shared::default().apply(&piece[..end]));
                shared.apply(&piece);
                prop_assert!(shared.0.len() <= SUMMARY_MAX);
            }
        }
    }
}
