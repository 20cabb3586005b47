//! Several frames that lie one behind the other, as they arrive and leave in one system call.
//!
//! A ring under load moves thousands of frames for one visit of the token. Whatever is done once for
//! a run of them instead of once for each is nearly free.

use std::ops::Range;

use bytes::Bytes;

/// Frames of one size; only the last may be shorter. There is at least one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    bytes: Bytes,
    stride: usize,
}

impl Run {
    /// Cuts `bytes` every `stride` bytes.
    pub fn new(bytes: Bytes, stride: usize) -> Run {
        Run { stride: stride.clamp(1, bytes.len().max(1)), bytes }
    }

    /// All of it.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Size of each frame but the last.
    pub fn stride(&self) -> usize {
        self.stride
    }

    /// How many frames there are.
    #[allow(clippy::len_without_is_empty)]
    #[inline]
    pub fn len(&self) -> usize {
        self.bytes.len().div_ceil(self.stride).max(1)
    }

    #[inline]
    fn range(&self, frames: Range<usize>) -> Range<usize> {
        (frames.start * self.stride).min(self.bytes.len())..(frames.end * self.stride).min(self.bytes.len())
    }

    /// One of them.
    #[inline]
    pub fn frame(&self, at: usize) -> &[u8] {
        &self.bytes[self.range(at..at + 1)]
    }

    /// Some of them, as they lie.
    pub fn span(&self, frames: Range<usize>) -> &[u8] {
        &self.bytes[self.range(frames)]
    }

    /// Some of them; not none.
    pub fn part(&self, frames: Range<usize>) -> Run {
        debug_assert!(!frames.is_empty());
        if frames.len() == self.len() {
            return self.clone();
        }
        Run::new(self.bytes.slice(self.range(frames)), self.stride)
    }

    /// Each by itself.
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
    fn frames_come_out_as_they_lie() {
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
