//! The receiving half: one assembler for each originating node.
//!
//! A receiver that comes into the middle of a chain, or misses a frame of it, loses that one
//! message; it is in step again at the next piece that starts in its frame. (The original
//! discards whole frames until a chain ends at the end of one.) What is held is bounded: a
//! message longer than [`ASSEMBLY_MAX`] is discarded.

use std::ops::Range;

use bytes::Bytes;
use evensong_proto::cursor::{DecodeError, Order};

use super::{Packed, PACK_HEADER, PIECE_COST};

/// Largest message put together: 1 MiB and room for headers, as in the original.
pub const ASSEMBLY_MAX: usize = (1 << 20) + (64 << 10);
/// Most memories that a message may lie in; one that came in more of them is copied together, for
/// each is held as long as the message, however little of it that is.
const MEMORIES_MAX: usize = 1024;

/// Where a message lies that came in several frames: parts of the memory that they came in, which
/// may be the same for many.
#[derive(Clone, Debug, Default)]
pub struct Chain {
    memory: Vec<Bytes>,
    parts: Vec<Part>,
    len: usize,
}

/// Bytes of one of the memories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Part {
    memory: u32,
    start: u32,
    len: u32,
}

/// A message that is complete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Piece {
    /// It lies within its frame, here in the memory of that.
    Inside(Range<usize>),
    /// It came in several frames: [`Assembler::joined`].
    Joined,
}

/// What is left of the frame that is being read.
#[derive(Debug)]
struct Rest {
    order: Order,
    /// Where the next length stands, how many there are, where the next piece lies.
    lengths: usize,
    count: usize,
    at: usize,
    /// The next piece goes on with a message.
    continues: bool,
    /// The last piece does not end its message.
    fragmented: bool,
}

/// Puts together what one node packed.
#[derive(Debug, Default)]
pub struct Assembler {
    /// Beginning of a message that is not complete, if it `holds` one of which no part is missing.
    held: Chain,
    holds: bool,
    /// The message that was completed last.
    joined: Chain,
    /// `fragmented` of the frame before.
    last: u8,
    rest: Option<Rest>,
    discarded: bool,
}

impl Assembler {
    /// Begins with the next frame, of which the payload lies at this place. After an error nothing
    /// has changed.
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

    /// The next message that is complete, until `None`: then the frame is through. `memory` is what
    /// the frame was opened in.
    #[inline(always)]
    pub fn next(&mut self, memory: &Bytes) -> Option<Piece> {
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
                    return Some(Piece::Joined);
                }
            } else if is_complete {
                return Some(Piece::Inside(range));
            } else {
                self.held.clear();
                self.held.push(memory, range);
                self.holds = true;
            }
        }
        self.rest = None;
        None
    }

    /// Offers the next messages to `take` while they lie wholly in this frame. One that it declines stays the next.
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

    /// All of that at once: the messages that a payload completes, for whoever is in no hurry.
    pub fn take(&mut self, payload: &Bytes, order: Order) -> Result<Vec<Bytes>, DecodeError> {
        self.open(payload, 0..payload.len(), order)?;
        let mut messages = Vec::new();
        while let Some(piece) = self.next(payload) {
            messages.push(match piece {
                Piece::Inside(range) => payload.slice(range),
                Piece::Joined => self.joined.join().into(),
            });
        }
        Ok(messages)
    }

    /// The message that [`Assembler::next`] has just joined.
    pub fn joined(&self) -> &Chain {
        &self.joined
    }

    /// Whether pieces of the frame that was read last were thrown away.
    pub fn take_discarded(&mut self) -> bool {
        std::mem::take(&mut self.discarded)
    }

    fn drop_held(&mut self) {
        self.holds = false;
        self.held.clear();
    }
}

/// Whether both are the very same bytes.
pub(crate) fn is_same(one: &Bytes, other: &Bytes) -> bool {
    one.as_ptr() == other.as_ptr() && one.len() == other.len()
}

impl Chain {
    fn clear(&mut self) {
        self.memory.clear();
        self.parts.clear();
        self.len = 0;
    }

    /// Adds a part of `memory`.
    pub fn push(&mut self, memory: &Bytes, range: Range<usize>) {
        if !self.memory.last().is_some_and(|last| is_same(last, memory)) {
            if self.memory.len() == MEMORIES_MAX {
                let joined = Bytes::from(self.join());
                self.clear();
                self.push(&joined, 0..joined.len());
            }
            self.memory.push(memory.clone());
        }
        let number = |value: usize| u32::try_from(value).expect("memories and messages are bounded");
        let (start, len) = (number(range.start), number(range.len()));
        self.parts.push(Part { memory: number(self.memory.len() - 1), start, len });
        self.len += range.len();
    }

    /// Bytes of all parts.
    #[allow(clippy::len_without_is_empty)]
    pub fn len(&self) -> usize {
        self.len
    }

    /// The parts in order: which memory, and where in it.
    pub fn parts(&self) -> impl Iterator<Item = (&Bytes, Range<usize>)> {
        let range = |part: &Part| part.start as usize..(part.start + part.len) as usize;
        self.parts.iter().map(move |part| (&self.memory[part.memory as usize], range(part)))
    }

    /// All of it in one piece.
    pub fn join(&self) -> Vec<u8> {
        let mut all = Vec::with_capacity(self.len);
        self.parts().for_each(|(memory, range)| all.extend_from_slice(&memory[range]));
        all
    }
}
