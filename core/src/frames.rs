//! Keeps the payloads of delivered messages alive, without copying them, until the daemon has handled them.
//!
//! An output refers to a payload by a key (`Payload::Frame`). Until the outputs are drained, the bytes stay in the
//! buffers in which their frames arrived. Those buffers may be shared with the retransmission window.

use std::cell::OnceCell;
use std::ops::Range;

use bytes::Bytes;
use evensong_proto::Payload;

use crate::pack::{is_same, Chain};

/// The location of a received message.
#[derive(Clone, Debug)]
pub enum Found<'a> {
    /// A range of one buffer.
    Inside(&'a Bytes, Range<usize>),
    /// Several fragments.
    Joined(&'a Chain),
}

/// A range of one buffer. `memory` is that buffer's index in `Frames::memory`.
#[derive(Clone, Copy, Debug)]
struct Part {
    memory: u32,
    start: u32,
    len: u32,
}

#[derive(Debug)]
struct Slot {
    /// The index of the message's first entry in `Frames::parts`.
    first: u32,
    /// The number of its entries there.
    count: u32,
    /// The bytes of those parts that precede the payload.
    skip: u32,
    /// The length of the payload.
    len: u32,
    /// A contiguous copy of a fragmented payload, made on first use.
    joined: OnceCell<Box<[u8]>>,
}

/// The payloads that are currently held. Keys count up and are never reused.
#[derive(Debug, Default)]
pub struct Frames {
    /// Key of `slots[0]`.
    base: u64,
    slots: Vec<Slot>,
    memory: Vec<Bytes>,
    parts: Vec<Part>,
}

impl Frames {
    /// Holds a received message, and returns the `Payload` that refers to it.
    #[inline(always)]
    pub fn hold(&mut self, found: Found<'_>) -> Payload {
        let first = self.parts.len();
        let len = match found {
            Found::Inside(memory, range) => {
                self.add_part(memory, &range);
                range.len()
            }
            Found::Joined(chain) => {
                chain.parts().for_each(|(memory, range)| self.add_part(memory, &range));
                chain.len()
            }
        };
        let count = (self.parts.len() - first) as u32;
        let (key, len) = (self.base + self.slots.len() as u64, u32::try_from(len).expect("the length must fit a u32"));
        self.slots.push(Slot { first: first as u32, count, skip: 0, len, joined: OnceCell::new() });
        Payload::Frame { key, len }
    }

    #[inline(always)]
    fn add_part(&mut self, memory: &Bytes, range: &Range<usize>) {
        if !self.memory.last().is_some_and(|last| is_same(last, memory)) {
            self.memory.push(memory.clone());
        }
        let (start, len) = (range.start as u32, range.len() as u32);
        self.parts.push(Part { memory: self.memory.len() as u32 - 1, start, len });
    }

    fn index(&self, payload: Payload) -> Option<usize> {
        let Payload::Frame { key, len } = payload else { return None };
        let index = usize::try_from(key.checked_sub(self.base)?).ok()?;
        (self.slots.get(index)?.len == len).then_some(index)
    }

    /// Restricts a payload to a `range` of it, and returns the new `Payload`. The old one no longer refers to the whole
    /// message.
    pub fn narrow(&mut self, payload: Payload, range: Range<usize>) -> Payload {
        let (Some(index), Payload::Frame { key, .. }) = (self.index(payload), payload) else { return payload };
        let slot = &mut self.slots[index];
        debug_assert!(range.end <= slot.len as usize && slot.joined.get().is_none());
        slot.skip += range.start as u32;
        slot.len = range.len() as u32;
        Payload::Frame { key, len: slot.len }
    }

    /// The fragments of a payload; none if it is a `Payload::Caller` or has been released.
    #[inline]
    pub fn pieces(&self, payload: Payload) -> impl Iterator<Item = &[u8]> {
        let slot = self.index(payload).map(|index| &self.slots[index]);
        let (first, count, mut skip, mut left) =
            slot.map_or((0, 0, 0, 0), |slot| (slot.first, slot.count, slot.skip, slot.len));
        let parts = &self.parts[first as usize..(first + count) as usize];
        parts.iter().filter_map(move |part| {
            let skipped = skip.min(part.len);
            skip -= skipped;
            let taken = left.min(part.len - skipped);
            left -= taken;
            let start = (part.start + skipped) as usize;
            (taken > 0).then(|| &self.memory[part.memory as usize][start..start + taken as usize])
        })
    }

    /// At least the first `N` bytes of a payload, or all of a shorter one. They are copied into `space` if necessary.
    pub fn head<'a, const N: usize>(&'a self, payload: Payload, space: &'a mut [u8; N]) -> &'a [u8] {
        let mut pieces = self.pieces(payload);
        let first = pieces.next().unwrap_or_default();
        if first.len() >= N || first.len() == payload.len() as usize {
            return first;
        }
        let mut at = 0;
        for piece in std::iter::once(first).chain(pieces) {
            let taken = piece.len().min(N - at);
            space[at..at + taken].copy_from_slice(&piece[..taken]);
            at += taken;
            if at == N {
                break;
            }
        }
        &space[..at]
    }

    /// The bytes of a payload. Returns `None` if it is a `Payload::Caller`, has been released, or has been replaced by
    /// a shorter payload in `narrow`.
    pub fn bytes(&self, payload: Payload) -> Option<&[u8]> {
        let slot = &self.slots[self.index(payload)?];
        if slot.count == 1 {
            let part = self.parts[slot.first as usize];
            return Some(&self.memory[part.memory as usize][(part.start + slot.skip) as usize..][..slot.len as usize]);
        }
        Some(slot.joined.get_or_init(|| self.copy(payload).into()))
    }

    fn copy(&self, payload: Payload) -> Vec<u8> {
        let mut all = Vec::with_capacity(payload.len() as usize);
        self.pieces(payload).for_each(|piece| all.extend_from_slice(piece));
        all
    }

    /// Makes a payload contiguous, copying it if it is fragmented, and returns its bytes. They are empty if it is a
    /// `Payload::Caller` or has been released.
    pub fn join(&mut self, payload: Payload) -> Bytes {
        let Some(index) = self.index(payload) else { return Bytes::new() };
        let (skip, len) = (self.slots[index].skip as usize, payload.len() as usize);
        if let Slot { first, count: 1, .. } = self.slots[index] {
            let part = self.parts[first as usize];
            let start = part.start as usize + skip;
            return self.memory[part.memory as usize].slice(start..start + len);
        }
        let all = Bytes::from(self.copy(payload));
        let first = self.parts.len() as u32;
        self.add_part(&all, &(0..len));
        let slot = &mut self.slots[index];
        (slot.first, slot.count, slot.skip, slot.joined) = (first, 1, 0, OnceCell::new());
        all
    }

    /// Releases all payloads.
    #[inline]
    pub fn release(&mut self) {
        if !self.slots.is_empty() {
            self.base += self.slots.len() as u64;
            self.slots.clear();
            self.memory.clear();
            self.parts.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_and_invalid_keys_find_nothing() {
        let (mut frames, memory) = (Frames::default(), Bytes::from_static(b"0123456789"));
        let released = frames.hold(Found::Inside(&memory, 0..3));
        frames.release();
        let held = frames.hold(Found::Inside(&memory, 2..5));
        assert_eq!([released, held].map(|payload| frames.bytes(payload)), [None, Some(&b"234"[..])]);
        let Payload::Frame { key, len } = held else { panic!("frame expected") };
        for invalid in
            [Payload::Frame { key, len: 4 }, Payload::Frame { key: key + 1, len }, Payload::Caller { key, len }]
        {
            assert_eq!((frames.bytes(invalid), frames.pieces(invalid).count()), (None, 0));
        }
    }

    #[test]
    fn a_fragmented_message_is_readable_as_fragments_or_contiguously() {
        let mut chain = Chain::default();
        let (one, two) = (Bytes::from_static(b"head01--23"), Bytes::from_static(b"456"));
        chain.push(&one, 0..6);
        chain.push(&one, 8..10);
        chain.push(&two, 0..3);
        for joined in [false, true] {
            let mut frames = Frames::default();
            let all = frames.hold(Found::Joined(&chain));
            assert_eq!(frames.head::<8>(all, &mut [0; 8]), b"head0123");
            assert_eq!(frames.head::<5>(all, &mut [0; 5]), b"head01");
            assert_eq!(frames.head::<90>(all, &mut [0; 90]), b"head0123456");
            if joined {
                assert_eq!(&frames.join(all)[..], b"head0123456");
            }
            let payload = frames.narrow(all, 4..10);
            assert_eq!(frames.bytes(payload), Some(&b"012345"[..]));
            let pieces: Vec<&[u8]> = frames.pieces(payload).collect();
            assert_eq!(pieces, if joined { vec![&b"012345"[..]] } else { vec![&b"01"[..], b"23", b"45"] });
        }
    }
}
