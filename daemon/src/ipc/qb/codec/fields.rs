//! Reads and writes the fields of C structures by offset.

use std::ops::Deref;

use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::Status;

use super::Malformed;

/// The bytes of a request.
#[derive(Clone, Copy, Debug)]
pub struct Fields<'a>(pub &'a [u8]);

impl<'a> Fields<'a> {
    pub fn bytes(self, at: usize, len: usize) -> Result<&'a [u8], Malformed> {
        self.0.get(at..).and_then(|rest| rest.get(..len)).ok_or(Malformed::Short(at))
    }

    fn array<const N: usize>(self, at: usize) -> Result<[u8; N], Malformed> {
        self.0.get(at..).and_then(<[u8]>::first_chunk).copied().ok_or(Malformed::Short(at))
    }

    pub fn u16(self, at: usize) -> Result<u16, Malformed> {
        self.array(at).map(u16::from_ne_bytes)
    }

    #[inline]
    pub fn u32(self, at: usize) -> Result<u32, Malformed> {
        self.array(at).map(u32::from_ne_bytes)
    }

    pub fn u64(self, at: usize) -> Result<u64, Malformed> {
        self.array(at).map(u64::from_ne_bytes)
    }

    /// A `size_t`.
    pub fn size(self, at: usize) -> Result<usize, Malformed> {
        self.array(at).map(usize::from_ne_bytes)
    }

    pub fn node(self, at: usize) -> Result<NodeId, Malformed> {
        self.u32(at).map(NodeId)
    }

    /// A string that ends at a NUL or after `max` bytes.
    pub fn text(self, at: usize, max: usize) -> Result<&'a [u8], Malformed> {
        Ok(self.bytes(at, max)?.split(|byte| *byte == 0).next().unwrap_or_default())
    }
}

/// A response or event. It grows to hold each field, and unwritten bytes are zero.
#[derive(Debug, Default)]
pub struct Message(Vec<u8>);

impl Message {
    /// Replaces the contents with a message of `size` bytes whose status is `CS_OK`.
    #[inline]
    pub fn start(&mut self, id: u32, size: usize) -> &mut Message {
        self.0.clear();
        self.0.resize(size, 0);
        self.u32(0, id).count(8, size).status(Status::Ok.code())
    }

    #[inline]
    pub fn status(&mut self, code: u32) -> &mut Message {
        self.u32(16, code)
    }

    /// Adds `len` to the size in the header, for a payload that is sent after these bytes.
    #[inline]
    pub fn followed_by(&mut self, len: u32) -> &mut Message {
        self.u32(8, self.0.len() as u32 + len)
    }

    #[inline]
    pub fn bytes(&mut self, at: usize, bytes: &[u8]) -> &mut Message {
        let end = at + bytes.len();
        if end > self.0.len() {
            self.grow(end);
        }
        self.0[at..end].copy_from_slice(bytes);
        self
    }

    #[cold]
    fn grow(&mut self, size: usize) {
        self.0.resize(size, 0);
        self.count(8, size);
    }

    #[inline]
    pub fn u32(&mut self, at: usize, value: u32) -> &mut Message {
        self.bytes(at, &value.to_ne_bytes())
    }

    pub fn u64(&mut self, at: usize, value: u64) -> &mut Message {
        self.bytes(at, &value.to_ne_bytes())
    }

    /// Writes a count or size as a 32-bit field.
    #[inline]
    pub fn count(&mut self, at: usize, count: usize) -> &mut Message {
        self.u32(at, count as u32)
    }

    /// Writes a string into an array of `size` bytes. A long string is truncated, so that the last byte stays NUL.
    pub fn text(&mut self, at: usize, size: usize, text: &[u8]) -> &mut Message {
        self.bytes(at, &text[..text.len().min(size - 1)])
    }

    pub fn ring(&mut self, at: usize, ring: RingId) -> &mut Message {
        self.u32(at, ring.rep.0).u64(at + 8, ring.seq)
    }

    pub fn words(&mut self, at: usize, words: impl IntoIterator<Item = u32>) -> &mut Message {
        (at..).step_by(4).zip(words).fold(self, |out, (at, word)| out.u32(at, word))
    }

    pub fn nodes(&mut self, at: usize, nodes: &[NodeId]) -> &mut Message {
        self.words(at, nodes.iter().map(|node| node.0))
    }
}

impl Deref for Message {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}
