//! A *run*: a batch of frames that are contiguous in memory, as one system call sends or receives them (GSO, GRO).
//!
//! A ring under load moves thousands of frames per token visit, so work is done once per run instead of once per frame
//! wherever possible.

use std::ops::Range;

use bytes::Bytes;

/// One or more frames of equal size; only the last may be shorter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    bytes: Bytes,
    stride: usize,
}

impl Run {
    /// Splits `bytes` into frames of `stride` bytes.
    pub fn new(bytes: Bytes, stride: usize) -> Run {
        Run { stride: stride.clamp(1, bytes.len().max(1)), bytes }
    }

    /// The bytes of all frames.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Size of each frame but the last.
    pub fn stride(&self) -> usize {
        self.stride
    }

    /// The number of frames.
    #[allow(clippy::len_without_is_empty)]
    #[inline]
    pub fn len(&self) -> usize {
        self.bytes.len().div_ceil(self.stride).max(1)
    }

    #[inline]
    fn range(&self, frames: Range<usize>) -> Range<usize> {
        (frames.start * self.stride).min(self.bytes.len())..(frames.end * self.stride).min(self.bytes.len())
    }

    /// The frame with the index `at`.
    #[inline]
    pub fn frame(&self, at: usize) -> &[u8] {
        &self.bytes[self.range(at..at + 1)]
    }

    /// The bytes of a range of frames.
    pub fn span(&self, frames: Range<usize>) -> &[u8] {
        &self.bytes[self.range(frames)]
    }

    /// A non-empty range of frames, as a run that shares this one's memory.
    pub fn part(&self, frames: Range<usize>) -> Run {
        debug_assert!(!frames.is_empty());
        if frames.len() == self.len() {
            return self.clone();
        }
        Run::new(self.bytes.slice(self.range(frames)), self.stride)
    }

    /// Iterates over the frames.
    pub fn frames(&self) -> impl Iterator<Item = &[u8]> {
        (0..self.len()).map(|at| self.frame(at))
    }
}

impl From<Bytes> for Run {
    fn from(frame: Bytes) -> Run {
        let stride = frame.len();
        Run::new(frame, stride)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_split_at_its_stride() {
        let run = Run::new(Bytes::from_static(b"aaabbbc"), 3);
        assert_eq!(run.frames().collect::<Vec<_>>(), [&b"aaa"[..], b"bbb", b"c"]);
        assert_eq!(run.part(1..3).frames().collect::<Vec<_>>(), [&b"bbb"[..], b"c"]);
        assert_eq!((run.part(2..3).stride(), run.part(0..3)), (1, run.clone()));
        assert_eq!((run.span(0..2), run.span(2..9)), (&b"aaabbb"[..], &b"c"[..]));
        let one = Run::from(Bytes::from_static(b"xy"));
        assert_eq!((one.len(), one.frame(0)), (1, &b"xy"[..]));
        let empty = Run::new(Bytes::new(), 0);
        assert_eq!((empty.len(), empty.frame(0)), (1, &b""[..]));
    }
}
