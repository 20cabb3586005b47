//! libqb's ring buffer: a header file, and a data file of chunks that may wrap around its end.
//!
//! A chunk is its length, a magic word and its bytes, padded to a multiple of four bytes. A semaphore counts the
//! chunks. The daemon keeps its own positions privately, in bytes, and updates the header once per batch.

use std::io;
use std::rc::Rc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};

use evensong_shm::Body;

use super::codec::REQUEST_HEADER;
use super::files::Directory;
use super::size::Size;
use crate::ipc::fault::Fault;
use crate::ipc::shared::{intact, Semaphore};
use crate::sys::mapping::Mapping;

// Offsets in the header. The values at `WRITE`, `READ` and `WORDS` (the size of the data file) count 32-bit words.
const WRITE: u32 = 0;
const READ: u32 = 4;
const WORDS: u32 = 8;
const HEADER_PATH: u32 = 12;
const DATA_PATH: u32 = 4108;
const REFERENCES: u32 = 8204;
const CHUNKS: Semaphore = Semaphore { at: 8208, wide: cfg!(target_pointer_width = "64") };
const FLOW_CONTROL: u32 = CHUNKS.at + size_of::<libc::sem_t>() as u32;
/// Size of the header file of the request ring buffer. The daemon creates the other two headers with the same size.
pub const HEADER_SIZE: u32 = FLOW_CONTROL + 12;

const CHUNK_HEADER: u32 = 8;
/// The magic word of a completely written chunk.
const COMMITTED: u32 = 0xA1A1_A1A1;
/// The flow-control level at which libcpg refuses messages but still makes calls.
const NO_MESSAGES: u32 = 2;

fn chunk_size(len: u32) -> u32 {
    CHUNK_HEADER + len.next_multiple_of(4)
}

/// The two mappings of a ring buffer.
#[derive(Debug)]
pub struct RingBuffer {
    header: Mapping,
    data: Rc<Mapping>,
    size: Size,
}

impl RingBuffer {
    /// Creates the files `NAME-header` and `NAME-data`.
    pub fn create(directory: &mut Directory, name: &str, size: Size) -> io::Result<RingBuffer> {
        let (header_name, data_name) = (format!("{name}-header"), format!("{name}-data"));
        let header = Mapping::new(&directory.file(&header_name, HEADER_SIZE)?, HEADER_SIZE)?;
        let data = Rc::new(Mapping::circular(&directory.file(&data_name, size.bytes())?, size.bytes())?);
        header.word(WORDS).store(size.bytes() / 4, Relaxed);
        header.write(HEADER_PATH, Body::of_slice(directory.path(&header_name).as_bytes()));
        header.write(DATA_PATH, Body::of_slice(directory.path(&data_name).as_bytes()));
        header.word(REFERENCES).store(1, Relaxed);
        CHUNKS.init(&header);
        if header.is_lost() {
            return Err(nix::Error::ENOSPC.into());
        }
        Ok(RingBuffer { header, data, size })
    }

    #[inline]
    fn wrap(&self, position: u32) -> u32 {
        position.checked_sub(self.size.bytes()).unwrap_or(position)
    }

    /// Fails if a file was truncated or `valid` is false. Truncation is reported first, because it also makes the
    /// contents invalid.
    #[inline]
    fn check(&self, valid: bool) -> Result<(), Fault> {
        intact(&self.header)?;
        intact(&self.data)?;
        valid.then_some(()).ok_or_else(|| Fault::invalid("invalid data in its libqb ring buffer"))
    }
}

impl Drop for RingBuffer {
    /// Drops the daemon's reference. That stops the client, which sends only while the header counts two references.
    fn drop(&mut self) {
        self.header.word(REFERENCES).fetch_sub(1, Release);
    }
}

/// A validated range of [`Consumer::data`] that holds at least a request header.
#[derive(Clone, Copy, Debug)]
pub struct Chunk {
    pub at: u32,
    pub len: u32,
}

/// The reading end.
#[derive(Debug)]
pub struct Consumer {
    ring: RingBuffer,
    position: u32,
    /// Unread chunks as of the last [`Consumer::refresh`].
    known: u32,
    /// The number of chunks that have been read but not yet released.
    consumed: u32,
    /// The number of unread chunks that did not match in [`Consumer::any`], and the position after them.
    scanned: (u32, u32),
}

impl Consumer {
    pub fn new(ring: RingBuffer) -> Consumer {
        Consumer { ring, position: 0, known: 0, consumed: 0, scanned: (0, 0) }
    }

    pub fn data(&self) -> &Rc<Mapping> {
        &self.ring.data
    }

    /// Looks for new chunks.
    pub fn refresh(&mut self) {
        self.known = CHUNKS.count(&self.ring.header).saturating_sub(self.consumed).max(self.known);
    }

    /// True if [`Consumer::peek`] has something to return, which is a chunk or a fault.
    pub fn is_ready(&self) -> bool {
        self.known > 0 || self.ring.header.is_lost()
    }

    /// The oldest known chunk.
    #[inline]
    pub fn peek(&self) -> Result<Option<Chunk>, Fault> {
        self.is_ready().then(|| self.chunk(self.position)).transpose()
    }

    #[inline]
    fn chunk(&self, position: u32) -> Result<Chunk, Fault> {
        let [len, magic] = [0, 4].map(|at| self.ring.data.word(position + at).load(Relaxed));
        // The client controls the count of chunks, which must not exceed what the data file can hold.
        let plausible = self.known <= self.ring.size.bytes() / chunk_size(REQUEST_HEADER);
        let has_valid_len = (REQUEST_HEADER..=self.ring.size.message_max()).contains(&len);
        self.ring.check(plausible && magic == COMMITTED && has_valid_len)?;
        Ok(Chunk { at: position + CHUNK_HEADER, len })
    }

    fn after(&self, chunk: Chunk) -> u32 {
        self.ring.wrap(chunk.at + chunk.len.next_multiple_of(4))
    }

    /// Moves past the peeked chunk.
    pub fn advance(&mut self, chunk: Chunk) {
        self.position = self.after(chunk);
        self.known -= 1;
        self.consumed += 1;
        self.scanned = if self.scanned.0 > 1 { (self.scanned.0 - 1, self.scanned.1) } else { (0, self.position) };
    }

    /// Whether the first word (the request id) of any unread chunk matches. A chunk that did not match is not tested
    /// again in later calls. The daemon uses this to find a synchronous call behind a blocked request.
    pub fn any(&mut self, matches: impl Fn(u32) -> bool) -> Result<bool, Fault> {
        self.refresh();
        while self.scanned.0 < self.known {
            let chunk = self.chunk(self.scanned.1)?;
            if matches(self.ring.data.word(chunk.at).load(Relaxed)) {
                return Ok(true);
            }
            self.scanned = (self.scanned.0 + 1, self.after(chunk));
        }
        Ok(false)
    }

    /// Counts the unread chunks whose first word `matches`, up to the first invalid chunk.
    pub fn count(&mut self, matches: impl Fn(u32) -> bool) -> u64 {
        self.refresh();
        let chunks = std::iter::successors(self.chunk(self.position).ok(), |chunk| self.chunk(self.after(*chunk)).ok());
        let unread = chunks.take(self.known as usize);
        unread.filter(|chunk| matches(self.ring.data.word(chunk.at).load(Relaxed))).count() as u64
    }

    /// Frees the consumed chunks.
    pub fn release(&mut self) {
        if self.consumed > 0 {
            // Lower the count before advancing the read position, because the client takes equal read and write
            // positions with a positive count to mean "full".
            CHUNKS.take(&self.ring.header, self.consumed);
            self.ring.header.word(READ).store(self.position / 4, Release);
            self.consumed = 0;
        }
    }

    pub fn set_flow_control(&self, blocked: bool) {
        self.ring.header.word(FLOW_CONTROL).store(if blocked { NO_MESSAGES } else { 0 }, Relaxed);
    }
}

/// The writing end. It never fills the ring buffer completely, so equal positions mean "empty".
#[derive(Debug)]
pub struct Producer {
    ring: RingBuffer,
    position: u32,
    /// An upper bound of the unread bytes.
    unread: u32,
    /// Bytes ever written.
    written: u64,
    /// The number of chunks that have been written but not yet published.
    unpublished: u32,
}

impl Producer {
    pub fn new(ring: RingBuffer) -> Producer {
        Producer { ring, position: 0, unread: 0, written: 0, unpublished: 0 }
    }

    pub fn written(&self) -> u64 {
        self.written
    }

    /// Bytes that the client has not read.
    pub fn unread(&mut self) -> Result<u32, Fault> {
        let read = self.ring.header.word(READ).load(Acquire);
        self.ring.check(read < self.ring.size.bytes() / 4)?;
        let unread = self.ring.wrap(self.position + self.ring.size.bytes() - read * 4);
        self.ring.check(unread <= self.unread)?;
        self.unread = unread;
        Ok(unread)
    }

    /// Whether a chunk of `len` bytes fits.
    #[inline]
    pub fn fits(&mut self, len: u32) -> Result<bool, Fault> {
        let limit = self.ring.size.bytes().saturating_sub(chunk_size(len));
        Ok(self.unread < limit || self.unread()? < limit)
    }

    /// Writes one chunk; false if it does not fit.
    #[inline]
    pub fn push(&mut self, head: &[u8], body: &[Body<'_>]) -> Result<bool, Fault> {
        let len = head.len() as u32 + body.iter().map(|part| part.len()).sum::<u32>();
        if !self.fits(len)? {
            return Ok(false);
        }
        let (data, mut at) = (&self.ring.data, self.position + CHUNK_HEADER);
        data.word(self.position).store(len, Relaxed);
        data.word(self.position + 4).store(COMMITTED, Relaxed);
        for part in [Body::of_slice(head)].iter().chain(body) {
            data.write(at, *part);
            at += part.len();
        }
        self.position = self.ring.wrap(self.position + chunk_size(len));
        self.unread += chunk_size(len);
        self.written += u64::from(chunk_size(len));
        self.unpublished += 1;
        self.ring.check(true).map(|()| true)
    }

    /// Makes the written chunks visible and returns their number.
    pub fn publish(&mut self) -> u32 {
        if self.unpublished > 0 {
            self.ring.header.word(WRITE).store(self.position / 4, Release);
            CHUNKS.post(&self.ring.header, self.unpublished);
        }
        std::mem::take(&mut self.unpublished)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const SIZE: Size = Size::of(evensong_proto::Service::Cmap);
    const MESSAGE_MAX: u32 = SIZE.message_max();

    fn ends() -> io::Result<(Producer, Consumer)> {
        let (header, data, size) = (tempfile::tempfile()?, tempfile::tempfile()?, SIZE.bytes());
        header.set_len(HEADER_SIZE.into())?;
        data.set_len(size.into())?;
        let data = Rc::new(Mapping::circular(&data, size)?);
        let ring =
            || Mapping::new(&header, HEADER_SIZE).map(|header| RingBuffer { header, data: data.clone(), size: SIZE });
        Ok((Producer::new(ring()?), Consumer::new(ring()?)))
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn chunks_survive_wrapping(lens in vec(prop_oneof![16..99_u32, 16..MESSAGE_MAX, Just(MESSAGE_MAX)], 20)) {
            let ((mut producer, mut consumer), mut sent) = (ends()?, VecDeque::new());
            for (byte, len) in (0..).zip(lens) {
                let message = vec![byte; len as usize];
                while !producer.push(&message[..5], &[Body::of_slice(&message[5..])])? {
                    producer.publish();
                    // The predicate is arbitrary. All bytes of a message are equal, so its id and its first byte leave
                    // the same remainder when divided by 4.
                    let has_match = sent.iter().any(|message: &Vec<u8>| message[0] % 4 == 3);
                    prop_assert_eq!(consumer.any(|id| id % 4 == 3)?, has_match);
                    let (chunk, mut bytes) = (consumer.peek()?.expect("a full ring has a chunk"), Vec::new());
                    consumer.data().body(chunk.at, chunk.len).append_to(&mut bytes);
                    prop_assert!(Some(bytes) == sent.pop_front());
                    consumer.advance(chunk);
                    consumer.release();
                }
                sent.push_back(message);
            }
        }

        #[test]
        fn shared_words_are_validated(word in prop_oneof![0..32_u32, any::<u32>()]) {
            let (mut producer, mut consumer) = ends()?;
            producer.push(&[0; 16], &[])?;
            producer.publish();
            consumer.refresh();
            consumer.data().word(0).store(word, Relaxed);
            prop_assert_eq!(consumer.peek().is_ok(), (16..=MESSAGE_MAX).contains(&word));
            consumer.ring.header.word(READ).store(word, Relaxed);
            // The only chunk ends at word 6, after its 8 bytes of header and 16 of data.
            prop_assert_eq!(producer.unread().is_ok(), word <= 6);
        }
    }
}
