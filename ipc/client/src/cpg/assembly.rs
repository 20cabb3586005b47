//! A large message, put together again from its pieces.
//!
//! The daemon hands out the pieces of a message one behind the other, once it has all of them and they add up.
//! So there is one message at a time, and memory for all of it can be had at its beginning.

use evensong_proto::Part;

/// What a piece led to.
#[derive(Debug, PartialEq, Eq)]
pub enum Piece {
    /// More comes at once.
    Begun,
    /// The message is whole.
    Whole(Vec<u8>),
    /// There is no memory for it.
    NoMemory,
    /// It belongs to nothing.
    Stray,
}

/// The message under way to one handle.
#[derive(Default)]
pub struct Assembly {
    bytes: Vec<u8>,
    /// Length of the whole message; 0: there is none.
    total: usize,
}

impl Assembly {
    /// Takes a piece of a message of `total` bytes.
    pub fn piece(&mut self, part: Part, total: u32, piece: &[u8]) -> Piece {
        if part == Part::First {
            *self = Assembly::default();
            if self.bytes.try_reserve_exact(total as usize).is_err() {
                return Piece::NoMemory;
            }
            self.total = total as usize;
        }
        let len = self.bytes.len() + piece.len();
        if self.total != total as usize || len > self.total || (part == Part::Last && len != self.total) {
            *self = Assembly::default();
            return Piece::Stray;
        }
        self.bytes.extend_from_slice(piece);
        match part {
            Part::Last => Piece::Whole(std::mem::take(self).bytes),
            _ => Piece::Begun,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_add_up() {
        let mut message = Assembly::default();
        assert_eq!(message.piece(Part::First, 5, b"ab"), Piece::Begun);
        assert_eq!(message.piece(Part::Continued, 5, b"cd"), Piece::Begun);
        assert_eq!(message.piece(Part::Last, 5, b"e"), Piece::Whole(b"abcde".to_vec()));
        assert_eq!(message.piece(Part::Last, 5, b"e"), Piece::Stray, "it was handed out");
    }

    #[test]
    fn what_does_not_fit_is_dropped() {
        let mut message = Assembly::default();
        assert_eq!(message.piece(Part::Last, 2, b"ab"), Piece::Stray);
        message.piece(Part::First, 3, b"ab");
        assert_eq!(message.piece(Part::Continued, 3, b"cd"), Piece::Stray);
        assert_eq!(message.piece(Part::Last, 3, b"c"), Piece::Stray);
        message.piece(Part::First, 3, b"ab");
        assert_eq!(message.piece(Part::Last, 4, b"cd"), Piece::Stray);
        message.piece(Part::First, 9, b"ab");
        message.piece(Part::First, 2, b"x");
        assert_eq!(message.piece(Part::Last, 2, b"y"), Piece::Whole(b"xy".to_vec()));
    }
}
