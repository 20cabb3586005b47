//! A batch of frame payloads that are contiguous in memory, so that work can be done once per batch and not per frame.

use bytes::BytesMut;

/// One or more payloads of equal size; only the last may be shorter. Each is preceded by space for its frame header.
#[derive(Debug)]
pub struct Batch {
    /// All payloads, with their header space.
    pub bytes: BytesMut,
    /// The distance in bytes from the start of one payload to the start of the next.
    pub stride: usize,
}

impl Batch {
    /// A batch of one payload, including its header space.
    pub fn single(bytes: BytesMut) -> Batch {
        Batch { stride: bytes.len(), bytes }
    }

    /// The number of payloads.
    #[allow(clippy::len_without_is_empty)]
    pub fn len(&self) -> usize {
        self.bytes.len().div_ceil(self.stride)
    }

    /// Splits off the first `count` payloads; at least one must remain.
    pub fn split_to(&mut self, count: usize) -> Batch {
        debug_assert!((1..self.len()).contains(&count));
        Batch { bytes: self.bytes.split_to(count * self.stride), stride: self.stride }
    }

    /// Iterates over the payloads, each including its header space.
    pub fn each(&self) -> impl Iterator<Item = &[u8]> {
        self.bytes.chunks(self.stride)
    }
}
