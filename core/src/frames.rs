//! Memory for the bytes of messages.
//!
//! A pure core cannot borrow the shared memory of its clients, so it hands out memory that
//! the caller fills before the request. Once the request is in, the bytes are immutable.
//! Messages that arrived in frames are held as parts of the memory that the frames came in, which may
//! be shared with the retransmission window. Everything is held until the outputs that name it are
//! drained: what one input brought is let go when the next one comes.

use std::cell::OnceCell;
use std::ops::Range;

use bytes::Bytes;
use evensong_proto::Payload;

use crate::pack::{is_same, Chain};

/// Where a message lies that came in frames.
#[derive(Clone, Debug)]
pub enum Found<'a> {
    /// In one place.
    Inside(&'a Bytes, Range<usize>),
    /// In several.
    Joined(&'a Chain),
}

/// Bytes of one of the memories that are held.
#[derive(Clone, Copy, Debug)]
struct Part {
    memory: u32,
    start: u32,
    len: u32,
}

#[derive(Debug)]
enum Place {
    /// Handed out to the caller.
    Own(Vec<u8>),
    /// These of the parts.
    Parts { first: u32, count: u32 },
}

#[derive(Debug)]
struct Slot {
    place: Place,
    /// Which bytes of it are the message.
    skip: u32,
    len: u32,
    /// A message in several parts in one piece, once somebody asked for it.
    joined: OnceCell<Box<[u8]>>,
}

/// What is held now. Keys count up and are never given twice.
#[derive(Debug, Default)]
pub struct Frames {
    /// Key of `slots[0]`.
    base: u64,
    slots: Vec<Slot>,
    /// Slots of inputs that have been handled: let go with the next input.
    handled: usize,
    /// What came in frames, all of it with the input that is being handled.
    memory: Vec<Bytes>,
    parts: Vec<Part>,
    /// One buffer kept for the next reservation.
    spare: Vec<u8>,
}

/// Largest buffer worth keeping for the next reservation, in bytes.
const SPARE_MAX: usize = 2 << 20;

impl Frames {
    /// Hands out `len` zeroed or formerly used bytes for the caller to fill.
    pub fn reserve(&mut self, len: u32) -> (Payload, &mut [u8]) {
        let mut bytes = std::mem::take(&mut self.spare);
        bytes.resize(len as usize, 0);
        let payload = self.add(Place::Own(bytes), len);
        let Some(Slot { place: Place::Own(bytes), .. }) = self.slots.last_mut() else {
            unreachable!("it was pushed just now")
        };
        (payload, bytes)
    }

    #[inline(always)]
    fn add(&mut self, place: Place, len: u32) -> Payload {
        let key = self.base + self.slots.len() as u64;
        self.slots.push(Slot { place, skip: 0, len, joined: OnceCell::new() });
        Payload::Frame { key, len }
    }

    /// Holds a message that came in frames.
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
        self.add(Place::Parts { first: first as u32, count }, u32::try_from(len).expect("messages are bounded"))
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

    /// A part of a payload from now on; what was held before is no longer found by its old name.
    pub fn narrow(&mut self, payload: Payload, range: Range<usize>) -> Payload {
        let (Some(index), Payload::Frame { key, .. }) = (self.index(payload), payload) else { return payload };
        let slot = &mut self.slots[index];
        debug_assert!(range.end <= slot.len as usize && slot.joined.get().is_none());
        slot.skip += range.start as u32;
        slot.len = range.len() as u32;
        Payload::Frame { key, len: slot.len }
    }

    /// The pieces of a slot that is in parts.
    #[inline]
    fn slices(&self, first: u32, count: u32, skip: u32, len: u32) -> impl Iterator<Item = &[u8]> {
        let parts = &self.parts[first as usize..(first + count) as usize];
        let (mut skip, mut left) = (skip, len);
        parts.iter().filter_map(move |part| {
            let over = skip.min(part.len);
            skip -= over;
            let taken = left.min(part.len - over);
            left -= taken;
            let start = (part.start + over) as usize;
            (taken > 0).then(|| &self.memory[part.memory as usize][start..start + taken as usize])
        })
    }

    /// The pieces in which a payload lies; none for one with the caller, or that is no longer held.
    #[inline]
    pub fn pieces(&self, payload: Payload) -> impl Iterator<Item = &[u8]> {
        let slot = self.index(payload).map(|index| &self.slots[index]);
        let (own, parts) = match slot {
            Some(Slot { place: Place::Own(bytes), skip, len, .. }) => {
                (Some(&bytes[*skip as usize..(*skip + *len) as usize]), (0, 0, 0, 0))
            }
            Some(Slot { place: Place::Parts { first, count }, skip, len, .. }) => (None, (*first, *count, *skip, *len)),
            None => (None, (0, 0, 0, 0)),
        };
        own.into_iter().chain(self.slices(parts.0, parts.1, parts.2, parts.3))
    }

    /// The beginning of a payload, `N` bytes if it has so many.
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

    /// The bytes of a payload; `None` for one with the caller, or that is no longer held.
    pub fn bytes(&self, payload: Payload) -> Option<&[u8]> {
        let slot = &self.slots[self.index(payload)?];
        let (skip, len) = (slot.skip, slot.len);
        Some(match slot.place {
            Place::Own(ref bytes) => &bytes[skip as usize..(skip + len) as usize],
            Place::Parts { first, count: 1 } => {
                let part = self.parts[first as usize];
                let start = (part.start + skip) as usize;
                &self.memory[part.memory as usize][start..start + len as usize]
            }
            Place::Parts { first, count } => slot.joined.get_or_init(|| {
                let mut all = Vec::with_capacity(len as usize);
                self.slices(first, count, skip, len).for_each(|piece| all.extend_from_slice(piece));
                all.into_boxed_slice()
            }),
        })
    }

    /// The bytes of a payload that came in frames, in one piece from now on.
    pub fn join(&mut self, payload: Payload) -> Bytes {
        let Some(index) = self.index(payload) else { return Bytes::new() };
        let (skip, len) = (self.slots[index].skip as usize, payload.len() as usize);
        if let Place::Parts { first, count: 1 } = self.slots[index].place {
            let part = self.parts[first as usize];
            let start = part.start as usize + skip;
            return self.memory[part.memory as usize].slice(start..start + len);
        }
        let mut all = Vec::with_capacity(len);
        self.pieces(payload).for_each(|piece| all.extend_from_slice(piece));
        let all = Bytes::from(all);
        let first = self.parts.len() as u32;
        self.add_part(&all, &(0..len));
        let slot = &mut self.slots[index];
        (slot.place, slot.skip, slot.joined) = (Place::Parts { first, count: 1 }, 0, OnceCell::new());
        all
    }

    /// A new input begins: lets go what earlier inputs brought.
    pub fn begin_input(&mut self) {
        if self.handled == 0 {
            return;
        }
        self.base += self.handled as u64;
        for slot in self.slots.drain(..self.handled) {
            match slot.place {
                Place::Own(bytes) if bytes.capacity() > self.spare.capacity() && bytes.capacity() <= SPARE_MAX => {
                    self.spare = bytes;
                }
                _ => {}
            }
        }
        self.memory.clear();
        self.parts.clear();
        self.handled = 0;
    }

    /// The input has been handled: its memory stays until the next one begins.
    pub fn end_input(&mut self) {
        self.handled = self.slots.len();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_lives_until_the_next_input() {
        let mut frames = Frames::default();
        let (first, bytes) = frames.reserve(3);
        bytes.copy_from_slice(b"abc");
        frames.begin_input();
        let second = frames.hold(Found::Inside(&Bytes::from_static(b"0123456789"), 2..5));
        frames.end_input();
        assert_eq!(frames.bytes(first), Some(&b"abc"[..]));
        assert_eq!(frames.bytes(second), Some(&b"234"[..]));
        let (third, _) = frames.reserve(0);
        assert_eq!(frames.bytes(first), Some(&b"abc"[..]), "a reservation alone lets nothing go");
        frames.begin_input();
        frames.end_input();
        assert_eq!(frames.bytes(first), None);
        assert_eq!(frames.bytes(second), None);
        assert_eq!(frames.bytes(third), Some(&b""[..]));
    }

    #[test]
    fn keys_that_lie_are_refused() {
        let mut frames = Frames::default();
        let (payload, _) = frames.reserve(4);
        let Payload::Frame { key, .. } = payload else { panic!("frame expected") };
        assert_eq!(frames.bytes(Payload::Frame { key, len: 5 }), None);
        assert_eq!(frames.bytes(Payload::Frame { key: key + 1, len: 4 }), None);
        assert_eq!(frames.bytes(Payload::Caller { key, len: 4 }), None);
        assert_eq!(frames.pieces(Payload::Frame { key: key + 1, len: 4 }).count(), 0);
    }

    #[test]
    fn a_message_in_pieces_can_be_had_either_way() {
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
        let mut frames = Frames::default();
        let (own, bytes) = frames.reserve(4);
        bytes.copy_from_slice(b"mine");
        assert_eq!(frames.pieces(own).collect::<Vec<_>>(), [b"mine"]);
    }
}
