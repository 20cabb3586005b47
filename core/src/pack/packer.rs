//! Packs outgoing messages into frame payloads. Messages are *staged* in an unfinished payload, which is closed when it
//! is full or the token arrives. The parent module describes the payload and its *pieces*.
//!
//! If all receivers run evensong, frames are *filled*: a fragment may share a frame with other messages. Throughput
//! then does not drop for messages that are slightly larger than a frame. On any other ring, a frame holds either
//! complete messages or one fragment. The reason is that a corosync node that joins in the middle of a fragmented
//! message discards frames until one ends at a message boundary. With filled frames, it would also lose the other
//! messages in the discarded frames.

use bytes::BytesMut;
use evensong_proto::cursor::{Order, Writer};

use super::batch::Batch;
use super::blocks::Blocks;
use super::{PACK_HEADER, PAYLOAD_MAX, PAYLOAD_MIN, PIECE_COST};

/// The most bytes of a batch: the kernel's limit for one send call with segmentation offload.
const BATCH_BYTES: usize = 65_487;
/// The most frames of a batch: the kernel's limit on the segments of such a call.
const BATCH_FRAMES: usize = 64;

/// How many frames a message of `len` bytes takes with payloads of `limit` bytes, if nothing else is staged. The result
/// equals the number that [`Packer::push`] and a flush would build.
#[inline]
pub fn frames_for(len: u64, limit: usize) -> u32 {
    let room = (limit - PACK_HEADER - PIECE_COST) as u64;
    if len <= room {
        return 1;
    }
    u32::try_from(len.div_ceil(room)).expect("the frame count must fit a u32")
}

/// The fragment number after `step`. These numbers count from 1, and skip 0 when they wrap.
pub fn next_fragment_number(step: u8) -> u8 {
    step.checked_add(1).unwrap_or(1)
}

/// Builds a payload with a single piece and the given header fields, preceded by `head` zero bytes.
pub fn chain_payload(head: usize, fragmented: u8, continuation: u8, piece: &[u8]) -> BytesMut {
    let mut out = Vec::with_capacity(head + PACK_HEADER + PIECE_COST + piece.len());
    let mut writer = Writer::new(&mut out, Order::NATIVE);
    writer.zeros(head);
    writer.u32(0);
    writer.u8(fragmented);
    writer.u8(continuation);
    writer.u16(1);
    writer.u16(u16::try_from(piece.len()).expect("a piece must fit into a payload"));
    writer.bytes(piece);
    BytesMut::from(&out[..])
}

/// Packs messages into payloads of one size.
#[derive(Debug)]
pub struct Packer {
    /// Largest payload.
    limit: usize,
    /// Bytes left free in front of each payload, for the header of its frame.
    head: usize,
    /// The lengths of the staged pieces.
    lengths: Vec<u16>,
    /// The memory for the payloads.
    blocks: Blocks,
    /// The number of length fields for which space is reserved between the headers and the staged pieces. It is a
    /// guess, which `fit_space` corrects when the payload is closed.
    ahead: usize,
    /// The number of closed payloads of the current batch, which precede the staged one in `blocks`.
    full: usize,
    /// The total bytes of the staged pieces.
    staged: usize,
    /// `continuation` of the frame that is staged.
    continuation: u8,
    /// Whether a fragment may share a frame with other messages.
    fills: bool,
}

impl Packer {
    /// A packer for payloads of at most `limit` bytes, clamped to the valid range. Each payload is preceded by `head`
    /// zero bytes.
    pub fn new(limit: usize, head: usize) -> Packer {
        let limit = limit.clamp(PAYLOAD_MIN, PAYLOAD_MAX);
        Packer {
            limit,
            head,
            lengths: Vec::new(),
            blocks: Blocks::default(),
            ahead: 1,
            full: 0,
            staged: 0,
            continuation: 0,
            fills: false,
        }
    }

    /// Whether a fragment may share a frame with other messages.
    pub fn fills(&self) -> bool {
        self.fills
    }

    /// Sets whether a fragment may share a frame with other messages. The packer must be empty.
    pub fn set_fills(&mut self, fills: bool) {
        debug_assert!(self.is_empty());
        self.fills = fills;
    }

    /// Changes the payload size. The packer must be empty.
    pub fn set_limit(&mut self, limit: usize) {
        debug_assert!(self.is_empty());
        self.limit = limit.clamp(PAYLOAD_MIN, PAYLOAD_MAX);
    }

    /// Drops all data that was not emitted, and resets the fragment number.
    pub fn clear(&mut self) {
        self.lengths.clear();
        self.blocks.clear();
        self.full = 0;
        self.staged = 0;
        self.continuation = 0;
    }

    /// The largest payload.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// The number of closed payloads that have not been emitted yet.
    pub fn complete(&self) -> usize {
        self.full
    }

    /// Whether all messages have been emitted.
    pub fn is_empty(&self) -> bool {
        self.lengths.is_empty() && self.full == 0
    }

    /// Adds a message that is the concatenation of `parts`, and must not be empty. Finished batches are passed to
    /// `emit`.
    pub fn push(&mut self, parts: &[&[u8]], emit: impl FnMut(Batch)) {
        let mut left = parts.iter().copied();
        let mut part: &[u8] = &[];
        let write = |memory: &mut BytesMut, mut wanted: usize| {
            while wanted > 0 {
                if part.is_empty() {
                    part = left.next().expect("the parts must add up to the length");
                    continue;
                }
                let (now, later) = part.split_at(wanted.min(part.len()));
                memory.extend_from_slice(now);
                wanted -= now.len();
                part = later;
            }
        };
        self.add(parts.iter().map(|part| part.len()).sum(), write, emit);
    }

    /// Adds a message that consists of `head` and `len` further bytes. `fill` is called for each fragment to write the
    /// next of those bytes directly into the frame. The "filled" in this method's name refers to that callback, and not
    /// to filled frames.
    pub fn push_filled(
        &mut self,
        mut head: &[u8],
        len: usize,
        fill: &mut dyn FnMut(&mut [u8]),
        emit: impl FnMut(Batch),
    ) {
        let all = head.len() + len;
        let write = |memory: &mut BytesMut, wanted: usize| {
            let (now, later) = head.split_at(wanted.min(head.len()));
            memory.extend_from_slice(now);
            head = later;
            let start = memory.len();
            if wanted > now.len() {
                memory.resize(start + wanted - now.len(), 0);
                fill(&mut memory[start..]);
            }
        };
        self.add(all, write, emit);
    }

    /// Adds a message of `left` bytes. `write` appends the requested number of its next bytes.
    fn add(&mut self, mut left: usize, mut write: impl FnMut(&mut BytesMut, usize), mut emit: impl FnMut(Batch)) {
        debug_assert!(left > 0, "a message must have at least a header");
        if !self.fills && left > self.room() && !self.lengths.is_empty() {
            self.close(0, &mut emit);
        }
        while left > 0 {
            let room = self.room();
            if room == 0 {
                self.close(0, &mut emit);
                continue;
            }
            if self.lengths.is_empty() {
                self.begin(&mut emit);
            }
            let wanted = left.min(room);
            self.lengths.push(u16::try_from(wanted).expect("a piece must fit into a payload"));
            left -= wanted;
            self.staged += wanted;
            write(self.blocks.with_room(wanted), wanted);
            if left > 0 {
                self.close(next_fragment_number(self.continuation), &mut emit);
            }
        }
        // Unless frames are filled, the last fragment must not share its frame with the next message.
        if !self.fills && self.continuation != 0 {
            self.close(0, &mut emit);
        }
    }

    /// Closes the staged payload, and emits all payloads.
    pub fn flush(&mut self, mut emit: impl FnMut(Batch)) {
        if !self.lengths.is_empty() {
            self.close(0, &mut emit);
        }
        self.emit(&mut emit);
    }

    /// The size of the largest piece that still fits into the staged payload.
    fn room(&self) -> usize {
        let used = PACK_HEADER + PIECE_COST * (self.lengths.len() + 1) + self.staged;
        self.limit.saturating_sub(used)
    }

    /// Reserves space for the headers of the next payload. If the whole payload would not fit into the current block,
    /// the closed payloads are emitted first, because they would otherwise be copied to the next block.
    fn begin(&mut self, emit: &mut impl FnMut(Batch)) {
        let space = self.head + PACK_HEADER + PIECE_COST * self.ahead;
        if !self.blocks.has_room(space + self.limit) {
            self.emit(emit);
        }
        let memory = self.blocks.with_room(space + self.limit);
        memory.resize(memory.len() + space, 0);
    }

    /// Closes the staged payload and writes its header. `fragmented` is its fragment number, or 0 if its last message
    /// ends in it. If one fragmented message ends and another starts in the same frame, the numbering continues.
    fn close(&mut self, fragmented: u8, emit: &mut impl FnMut(Batch)) {
        let count = self.lengths.len();
        let stride = self.head + self.limit;
        let start = self.full * stride + self.head;
        self.fit_space(start + PACK_HEADER, count);
        let payload = &mut self.blocks.with_room(0)[start..];
        let is_full = payload.len() == self.limit;
        payload[..4].fill(0);
        payload[4] = fragmented;
        payload[5] = self.continuation;
        let number = u16::try_from(count).expect("the piece count of a payload must fit a u16");
        let numbers = std::iter::once(&number).chain(&self.lengths);
        for (field, number) in payload[6..].chunks_exact_mut(PIECE_COST).zip(numbers) {
            field.copy_from_slice(&number.to_ne_bytes());
        }
        self.lengths.clear();
        self.staged = 0;
        self.continuation = fragmented;
        self.full += 1;
        if !is_full || self.full == BATCH_FRAMES || (self.full + 1) * stride > BATCH_BYTES {
            self.emit(emit);
        }
    }

    /// Moves the staged pieces so that exactly `count` length fields fit between the offset `at` and the first piece.
    fn fit_space(&mut self, at: usize, count: usize) {
        let (from, to) = (at + PIECE_COST * self.ahead, at + PIECE_COST * count);
        // The next payload will probably have as many pieces.
        self.ahead = count;
        if from == to {
            return;
        }
        let memory = self.blocks.with_room(to.saturating_sub(from));
        let end = memory.len();
        if to > from {
            memory.resize(end + to - from, 0);
        }
        memory.copy_within(from..end, to);
        memory.truncate(end + to - from);
    }

    /// Emits the closed payloads.
    fn emit(&mut self, emit: &mut impl FnMut(Batch)) {
        if std::mem::take(&mut self.full) > 0 {
            let bytes = self.blocks.take();
            emit(Batch { stride: bytes.len().min(self.head + self.limit), bytes });
        }
    }
}
