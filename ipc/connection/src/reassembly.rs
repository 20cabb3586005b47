//! Reassembly of a large cpg message.
//!
//! The daemon sends the fragments of a message consecutively, once it has all of them. So there is one message at a
//! time, and its memory can be allocated at the first fragment.

use evensong_proto::{Part, Status};

use crate::claim::TERMINATOR;

/// The result of adding a fragment.
#[derive(Debug, PartialEq, Eq)]
pub enum Progress {
    Incomplete,
    Complete(Vec<u8>),
    /// The fragment does not continue the current message; both are dropped.
    Stray,
}

/// The message that a connection is receiving.
#[derive(Default)]
pub struct PartialMessage {
    bytes: Vec<u8>,
    /// The length of the whole message, or 0 if no message is being received.
    total: usize,
}

impl PartialMessage {
    /// Allocates a message of `total` bytes. Call this before its first fragment is consumed, so that a lack of memory
    /// leaves no gap in the client's messages.
    pub fn begin(&mut self, total: u32) -> Result<(), Status> {
        *self = PartialMessage::default();
        self.bytes
            .try_reserve_exact((total as usize).saturating_add(TERMINATOR as usize))
            .map_err(|_| Status::NoMemory)?;
        self.total = total as usize;
        Ok(())
    }

    /// Adds a fragment of a message of `total` bytes.
    pub fn add(&mut self, part: Part, total: u32, fragment: &[u8]) -> Progress {
        let len = self.bytes.len() + fragment.len();
        if self.total != total as usize || len > self.total || (part == Part::Last && len != self.total) {
            *self = PartialMessage::default();
            return Progress::Stray;
        }
        self.bytes.extend_from_slice(fragment);
        match part {
            Part::Last => Progress::Complete(std::mem::take(self).bytes),
            _ => Progress::Incomplete,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(message: &mut PartialMessage, total: u32, fragment: &[u8]) -> Progress {
        message.begin(total).expect("memory");
        message.add(Part::First, total, fragment)
    }

    #[test]
    fn fragments_are_reassembled() {
        let mut message = PartialMessage::default();
        assert_eq!(start(&mut message, 5, b"ab"), Progress::Incomplete);
        assert_eq!(message.add(Part::Continued, 5, b"cd"), Progress::Incomplete);
        assert_eq!(message.add(Part::Last, 5, b"e"), Progress::Complete(b"abcde".to_vec()));
        assert_eq!(message.add(Part::Last, 5, b"e"), Progress::Stray, "a repeated last fragment must be dropped");
    }

    #[test]
    fn inconsistent_fragments_are_dropped() {
        let mut message = PartialMessage::default();
        assert_eq!(message.add(Part::Last, 2, b"ab"), Progress::Stray);
        start(&mut message, 3, b"ab");
        assert_eq!(message.add(Part::Continued, 3, b"cd"), Progress::Stray);
        assert_eq!(message.add(Part::Last, 3, b"c"), Progress::Stray);
        start(&mut message, 3, b"ab");
        assert_eq!(message.add(Part::Last, 4, b"cd"), Progress::Stray);
        start(&mut message, 9, b"ab");
        start(&mut message, 2, b"x");
        assert_eq!(message.add(Part::Last, 2, b"y"), Progress::Complete(b"xy".to_vec()));
    }
}
