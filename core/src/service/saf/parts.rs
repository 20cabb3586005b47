//! The encoded answer to an SA Forum call, which may be too large for one IPC reply. It shares its data with the
//! replica, and is copied only as the client fetches it part by part.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use evensong_proto::saf::msg::Message;
use evensong_proto::saf::{self, Answer};

use super::data::{Buffer, Data, Piece};

/// The bytes of an encoded count or length.
const COUNT: usize = size_of::<u32>();
/// Shorter pieces are copied, which is cheaper than sharing them.
const SHARED_MIN: usize = 128;

#[derive(Debug, Default)]
pub struct Parts {
    pieces: VecDeque<Piece>,
    /// Copied bytes that follow the pieces.
    tail: Vec<u8>,
    len: usize,
    /// Whether the call changed nothing, so that the client can repeat it.
    pub is_repeatable: bool,
}

impl Parts {
    /// Starts an answer that consists of a list. `empty` is that answer without items.
    pub fn list(empty: &Answer, count: usize) -> Parts {
        let (mut parts, encoded) = (Parts { is_repeatable: true, ..Parts::default() }, saf::encode(empty));
        parts.copy(&encoded[..encoded.len() - COUNT]);
        parts.copy(&(count as u32).to_ne_bytes());
        parts
    }

    /// Encodes an [`Answer::Message`] whose payload is `data`. `message.data` must be empty.
    pub fn message(message: Message, data: &Data, sender: u64) -> Parts {
        let (mut parts, encoded) = (Parts::default(), saf::encode(&Answer::Message { message, sender }));
        let (before, after) = encoded.split_at(encoded.len() - size_of_val(&sender));
        parts.copy(&before[..before.len() - COUNT]);
        parts.push_blob(data, 0..data.len());
        parts.copy(after);
        parts
    }

    /// The number of bytes that `take` has not returned yet.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Appends a byte string with its length.
    pub fn push_blob(&mut self, data: &Data, range: Range<usize>) {
        self.copy(&(range.len() as u32).to_ne_bytes());
        data.pieces(range).for_each(|piece| self.push(piece));
    }

    pub fn push(&mut self, piece: Piece) {
        if piece.range.len() < SHARED_MIN {
            return self.copy(piece.bytes());
        }
        self.seal();
        self.len += piece.range.len();
        self.pieces.push_back(piece);
    }

    fn copy(&mut self, bytes: &[u8]) {
        self.len += bytes.len();
        self.tail.extend_from_slice(bytes);
    }

    /// Turns `tail` into a piece.
    fn seal(&mut self) {
        if !self.tail.is_empty() {
            self.pieces.push_back(Arc::new(std::mem::take(&mut self.tail)).into());
        }
    }

    /// The distinct buffers that this answer keeps alive.
    pub fn buffers(&mut self) -> Vec<Buffer> {
        self.seal();
        let mut buffers: Vec<&Buffer> = self.pieces.iter().filter_map(|piece| piece.buffer.as_ref()).collect();
        buffers.dedup_by_key(|buffer| Arc::as_ptr(buffer));
        buffers.sort_unstable_by_key(|buffer| Arc::as_ptr(buffer));
        buffers.dedup_by_key(|buffer| Arc::as_ptr(buffer));
        buffers.into_iter().cloned().collect()
    }

    /// Takes the next bytes, at most `max`.
    pub fn take(&mut self, max: usize) -> Vec<u8> {
        self.seal();
        let mut out = Vec::with_capacity(max.min(self.len));
        while let Some(piece) = self.pieces.front_mut().filter(|_| out.len() < max) {
            let len = piece.range.len().min(max - out.len());
            out.extend_from_slice(&piece.bytes()[..len]);
            piece.range.start += len;
            if piece.range.is_empty() {
                self.pieces.pop_front();
            }
        }
        self.len -= out.len();
        out
    }
}

impl From<Answer> for Parts {
    fn from(answer: Answer) -> Parts {
        if let Answer::Message { mut message, sender } = answer {
            let data = std::mem::take(&mut message.data).0.into();
            return Parts::message(message, &data, sender);
        }
        let tail = saf::encode(&answer);
        Parts { len: tail.len(), tail, ..Parts::default() }
    }
}
