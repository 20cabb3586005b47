//! The event ring buffer of an openais 0.80.6 or corosync 1 client. Events follow each other and wrap around its end;
//! the client publishes how far it has read.

use std::rc::Rc;
use std::sync::atomic::Ordering::SeqCst;

use evensong_shm::Body;

use crate::ipc::fault::Fault;
use crate::ipc::shared::intact;
use crate::sys::mapping::{Mapping, SharedWords, Words};

/// Event sizes are rounded up to a multiple of this. A client advances its read index by an event's size. Clients of
/// corosync 1.3.1 and later round that size up themselves and older ones do not, so a size that is already rounded
/// works for all releases.
const ALIGN: u32 = 8;

/// A part of a mapping.
#[derive(Debug)]
pub struct Region {
    pub memory: Rc<Mapping>,
    pub at: u32,
    pub len: u32,
}

/// The place of two shared words: the read index, and after it the write index.
#[derive(Debug)]
pub enum Indexes {
    /// In the segment of openais.
    Segment(Region),
    /// At the start of the control file of corosync 1.
    Control(SharedWords),
}

impl Indexes {
    /// Their mapping, and their offset in it.
    fn place(&self) -> (&Words, u32) {
        match self {
            Indexes::Segment(region) => (&region.memory, region.at),
            Indexes::Control(words) => (words, 0),
        }
    }
}

/// The writing side of the ring buffer. Positions count bytes since the connection began.
#[derive(Debug)]
pub struct RingBuffer {
    data: Region,
    indexes: Indexes,
    read: u64,
    published: u64,
    /// The position at which the last event ends.
    end: u64,
    /// The position up to which the last event has been written.
    filled: u64,
    /// The number of events started since the last `publish`.
    unpublished: u32,
}

impl RingBuffer {
    pub fn new(data: Region, indexes: Indexes) -> RingBuffer {
        RingBuffer { data, indexes, read: 0, published: 0, end: 0, filled: 0, unpublished: 0 }
    }

    /// The most unread bytes that it holds. That is less than its size, because a completely full ring buffer would
    /// look empty.
    pub fn capacity(&self) -> u32 {
        self.data.len - ALIGN
    }

    /// Bytes read as of the last [`RingBuffer::unread`].
    pub fn read(&self) -> u64 {
        self.read
    }

    /// Bytes that the client has yet to read.
    pub fn unread(&mut self) -> Result<u32, Fault> {
        let (words, at) = self.indexes.place();
        let (index, len) = (words.word(at).load(SeqCst), self.data.len);
        intact(words)?;
        let read = (index < len).then(|| self.read + u64::from((index + len - self.index(self.read)) % len));
        self.read = read
            .filter(|read| *read <= self.published)
            .ok_or_else(|| Fault::invalid(format!("the read index {index} of its event ring is invalid")))?;
        Ok((self.end - self.read) as u32)
    }

    /// Starts an event with `head`, whose first word is the size of the whole event. Returns false if the whole event
    /// does not fit.
    pub fn start(&mut self, head: &[u8]) -> Result<bool, Fault> {
        let (size, rest) = head.split_first_chunk().expect("an event must have a header");
        let size = u32::from_ne_bytes(*size).next_multiple_of(ALIGN);
        if self.unread()? + size > self.capacity() {
            return Ok(false);
        }
        self.filled = self.end;
        self.end += u64::from(size);
        self.unpublished += 1;
        self.append(&[Body::of_slice(&size.to_ne_bytes()), Body::of_slice(rest)]).map(|()| true)
    }

    /// Continues the last event.
    pub fn append(&mut self, parts: &[Body<'_>]) -> Result<(), Fault> {
        for mut part in parts.iter().copied() {
            while !part.is_empty() {
                let index = self.index(self.filled);
                let piece = part.split_to(part.len().min(self.data.len - index));
                self.data.memory.write(self.data.at + index, piece);
                self.filled += u64::from(piece.len());
            }
        }
        intact(&self.data.memory)
    }

    /// Advances the write index past all events, which must be complete. Returns the number of new ones.
    pub fn publish(&mut self) -> u32 {
        self.published = self.end;
        let (words, at) = self.indexes.place();
        words.word(at + 4).store(self.index(self.end), SeqCst);
        std::mem::take(&mut self.unpublished)
    }

    fn index(&self, position: u64) -> u32 {
        (position % u64::from(self.data.len)) as u32
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use proptest::prelude::*;

    use super::*;

    const LEN: u32 = 200;

    fn ring() -> (RingBuffer, Rc<Mapping>) {
        let file = tempfile::tempfile().expect("a temporary file");
        file.set_len(4096).expect("space");
        let memory = Rc::new(Mapping::new(&file, LEN + 8).expect("a mapping"));
        let region = |at, len| Region { memory: memory.clone(), at, len };
        (RingBuffer::new(region(8, LEN), Indexes::Segment(region(0, 8))), memory)
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn unread_events_are_never_overwritten(sizes in prop::collection::vec(4..=LEN - 8, 0..40)) {
            let ((mut ring, memory), mut expected) = (ring(), VecDeque::<Vec<u8>>::new());
            for (number, size) in (0..).zip(sizes) {
                while !ring.start(&size.to_ne_bytes())? {
                    let (at, mut data) = (memory.word(0).load(SeqCst), [0; LEN as usize]);
                    memory.read(8, &mut data);
                    data.rotate_left(at as usize);
                    prop_assert!(data[4..].starts_with(&expected.pop_front().expect("an empty ring has space")));
                    memory.word(0).store((at + memory.word(8 + at).load(SeqCst)) % LEN, SeqCst);
                }
                let body: Vec<u8> = (4..size).map(|at| at as u8 ^ number).collect();
                ring.append(&[Body::of_slice(&body)])?;
                expected.push_back(body);
                prop_assert_eq!(ring.publish(), 1);
            }
        }

        #[test]
        fn the_read_index_cannot_pass_the_write_index(index in prop_oneof![0..2 * LEN, any::<u32>()]) {
            let (mut ring, memory) = ring();
            ring.start(&96_u32.to_ne_bytes())?;
            ring.publish();
            memory.word(0).store(index, SeqCst);
            prop_assert_eq!(ring.unread().ok(), 96_u32.checked_sub(index));
        }
    }
}
