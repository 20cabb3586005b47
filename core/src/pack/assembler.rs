//! Unpacks payloads and reassembles fragmented messages. There is one assembler for each sending node.
//!
//! A receiver that joins in the middle of a fragmented message, or misses one of its frames, loses only that message,
//! and resumes at the next message that starts. (corosync discards whole frames until one ends at a message boundary.)
//! Memory is bounded: a message longer than [`ASSEMBLY_MAX`] is discarded. The parent module describes the payload and
//! its *pieces*.

use std::ops::Range;

use bytes::Bytes;
use evensong_proto::cursor::{DecodeError, Order};

use super::{Packed, PACK_HEADER, PIECE_COST};

/// The largest message that is reassembled: 1 MiB plus room for headers, as in corosync.
pub const ASSEMBLY_MAX: usize = (1 << 20) + (64 << 10);
/// The most receive buffers that one message may refer to. Beyond that, its fragments are copied into one buffer,
/// because even a small fragment keeps its whole buffer allocated.
const MEMORIES_MAX: usize = 1024;

/// A fragmented message, stored without copying as ranges of the buffers in which its frames arrived. One buffer may
/// hold many frames.
#[derive(Clone, Debug, Default)]
pub struct Chain {
    memory: Vec<Bytes>,
    parts: Vec<Part>,
    len: usize,
}

/// One fragment: a range of the buffer with the index `memory`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Part {
    memory: u32,
    start: u32,
    len: u32,
}

/// The location of a complete message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MessageLocation {
    /// The message is within one frame, at this range of the frame's buffer.
    Inside(Range<usize>),
    /// The message was reassembled from several frames; see [`Assembler::joined`].
    Joined,
}

/// The unread part of the current frame.
#[derive(Debug)]
struct Rest {
    order: Order,
    /// The offset of the next length field.
    lengths: usize,
    /// The number of pieces left.
    count: usize,
    /// The offset of the next piece.
    at: usize,
    /// Whether the next piece continues a message from the previous frame.
    continues: bool,
    /// Whether the message of the last piece continues in the next frame.
    fragmented: bool,
}

/// Reassembles the messages of one sender.
#[derive(Debug, Default)]
pub struct Assembler {
    /// The fragments of an incomplete message.
    held: Chain,
    /// Whether `held` contains a message, with none of its fragments missing so far.
    holds: bool,
    /// The message that was completed last.
    joined: Chain,
    /// The `fragmented` byte in the previous frame's payload. A frame that continues its last message repeats this
    /// number as `continuation`.
    last: u8,
    rest: Option<Rest>,
    discarded: bool,
}

impl Assembler {
    /// Starts on the next frame, whose payload is this range of `memory`. An error leaves the state unchanged.
    #[inline]
    pub fn open(&mut self, memory: &[u8], payload: Range<usize>, order: Order) -> Result<(), DecodeError> {
        let start = payload.start;
        let packed = Packed::decode(&memory[payload], order)?;
        let continues = packed.continuation != 0;
        if !continues || packed.continuation != self.last {
            self.drop_held();
        }
        self.last = packed.fragmented;
        let (lengths, count) = (start + PACK_HEADER, packed.count());
        let at = lengths + PIECE_COST * count;
        self.rest = Some(Rest { order, lengths, count, at, continues, fragmented: packed.fragmented != 0 });
        self.discarded = false;
        Ok(())
    }

    /// The next complete message, or `None` at the end of the frame. `memory` must be the buffer passed to `open`.
    #[inline(always)]
    pub fn next(&mut self, memory: &Bytes) -> Option<MessageLocation> {
        if self.joined.len > 0 {
            self.joined.clear();
        }
        let rest = self.rest.as_mut()?;
        while rest.count > 0 {
            let length = rest.order.u16([memory[rest.lengths], memory[rest.lengths + 1]]);
            let range = rest.at..rest.at + usize::from(length);
            (rest.at, rest.lengths, rest.count) = (range.end, rest.lengths + PIECE_COST, rest.count - 1);
            let is_complete = rest.count > 0 || !rest.fragmented;
            if std::mem::take(&mut rest.continues) {
                if self.holds && self.held.len + range.len() > ASSEMBLY_MAX {
                    self.holds = false;
                    self.held.clear();
                }
                if self.holds {
                    self.held.push(memory, range);
                } else {
                    self.discarded = true;
                }
                if is_complete && std::mem::take(&mut self.holds) {
                    std::mem::swap(&mut self.held, &mut self.joined);
                    return Some(MessageLocation::Joined);
                }
            } else if is_complete {
                return Some(MessageLocation::Inside(range));
            } else {
                self.held.clear();
                self.held.push(memory, range);
                self.holds = true;
            }
        }
        self.rest = None;
        None
    }

    /// Passes the next messages to `take` as long as they are entirely in this frame. If `take` returns false, that
    /// message is not consumed.
    #[inline]
    pub fn take_whole(&mut self, memory: &[u8], mut take: impl FnMut(Range<usize>) -> bool) {
        let Some(rest) = self.rest.as_mut().filter(|rest| !rest.continues) else { return };
        while rest.count > usize::from(rest.fragmented) {
            let end = rest.at + usize::from(rest.order.u16([memory[rest.lengths], memory[rest.lengths + 1]]));
            if !take(rest.at..end) {
                return;
            }
            (rest.at, rest.lengths, rest.count) = (end, rest.lengths + PIECE_COST, rest.count - 1);
        }
    }

    /// Returns all messages that a payload completes. This is simpler than `open` and `next`, but allocates and copies.
    pub fn take(&mut self, payload: &Bytes, order: Order) -> Result<Vec<Bytes>, DecodeError> {
        self.open(payload, 0..payload.len(), order)?;
        let mut messages = Vec::new();
        while let Some(piece) = self.next(payload) {
            messages.push(match piece {
                MessageLocation::Inside(range) => payload.slice(range),
                MessageLocation::Joined => self.joined.join().into(),
            });
        }
        Ok(messages)
    }

    /// The message that [`Assembler::next`] has just reassembled.
    pub fn joined(&self) -> &Chain {
        &self.joined
    }

    /// Whether a fragment in the latest frame was discarded, because its message is too long or lacks an earlier
    /// fragment. The call resets this flag.
    pub fn take_discarded(&mut self) -> bool {
        std::mem::take(&mut self.discarded)
    }

    fn drop_held(&mut self) {
        self.holds = false;
        self.held.clear();
    }
}

/// Whether both refer to the same range of memory.
pub(crate) fn is_same(one: &Bytes, other: &Bytes) -> bool {
    one.as_ptr() == other.as_ptr() && one.len() == other.len()
}

impl Chain {
    fn clear(&mut self) {
        self.memory.clear();
        self.parts.clear();
        self.len = 0;
    }

    /// Appends a range of `memory` as the next fragment.
    pub fn push(&mut self, memory: &Bytes, range: Range<usize>) {
        if !self.memory.last().is_some_and(|last| is_same(last, memory)) {
            if self.memory.len() == MEMORIES_MAX {
                let joined = Bytes::from(self.join());
                self.clear();
                self.push(&joined, 0..joined.len());
            }
            self.memory.push(memory.clone());
        }
        let number = |value: usize| u32::try_from(value).expect("a part's index, start and length must fit a u32");
        let (start, len) = (number(range.start), number(range.len()));
        self.parts.push(Part { memory: number(self.memory.len() - 1), start, len });
        self.len += range.len();
    }

    /// The total length in bytes.
    #[allow(clippy::len_without_is_empty)]
    pub fn len(&self) -> usize {
        self.len
    }

    /// The fragments in order, each as a buffer and a range in it.
    pub fn parts(&self) -> impl Iterator<Item = (&Bytes, Range<usize>)> {
        let range = |part: &Part| part.start as usize..(part.start + part.len) as usize;
        self.parts.iter().map(move |part| (&self.memory[part.memory as usize], range(part)))
    }

    /// Copies the message into one contiguous buffer.
    pub fn join(&self) -> Vec<u8> {
        let mut all = Vec::with_capacity(self.len);
        self.parts().for_each(|(memory, range)| all.extend_from_slice(&memory[range]));
        all
    }
}
