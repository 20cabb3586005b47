//! Memory for outgoing frames.
//!
//! An allocation per frame costs a sender about a fifth of its time. Frames are therefore written one after another
//! into large blocks, and a block is reused once the ring has discarded every frame in it.

use std::collections::VecDeque;

use bytes::BytesMut;

/// The size of a block, unless a single frame is larger.
const BLOCK: usize = 128 << 10;
/// The most full blocks that are kept for reuse, enough for the frames in flight on a busy ring. Any other block is
/// freed with its last frame.
const SPENT_MAX: usize = 96;
/// How many of the oldest full blocks are checked for one that has become free.
const LOOK_AT: usize = 2;

/// The block that is being filled, and the full blocks whose frames may still be in use.
#[derive(Debug, Default)]
pub struct Blocks {
    current: BytesMut,
    spent: VecDeque<BytesMut>,
}

impl Blocks {
    /// Whether the current block has space for `len` more bytes.
    #[inline]
    pub fn has_room(&self, len: usize) -> bool {
        self.current.capacity() - self.current.len() >= len
    }

    /// Returns the frames that are being written (all since the last `take`), with space for `len` more bytes. If the
    /// current block lacks that space, they are first copied to another block.
    #[inline]
    pub fn with_room(&mut self, len: usize) -> &mut BytesMut {
        if !self.has_room(len) {
            self.next_block(len);
        }
        &mut self.current
    }

    /// Removes and returns the frames that are being written.
    pub fn take(&mut self) -> BytesMut {
        self.current.split()
    }

    /// Discards the frames that are being written.
    pub fn clear(&mut self) {
        self.current.clear();
    }

    fn next_block(&mut self, len: usize) {
        let written = self.current.split();
        let full = std::mem::take(&mut self.current);
        if full.capacity() > 0 || !self.spent.is_empty() || !written.is_empty() {
            if self.spent.len() == SPENT_MAX {
                self.spent.pop_front();
            }
            self.spent.push_back(full);
        }
        let size = (written.len() + len).max(BLOCK);
        let free = self.spent.iter_mut().take(LOOK_AT).position(|block| block.try_reclaim(size));
        self.current = free.and_then(|at| self.spent.remove(at)).unwrap_or_else(|| BytesMut::with_capacity(size));
        self.current.extend_from_slice(&written);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_reused_once_their_frames_are_dropped() {
        let mut blocks = Blocks::default();
        let mut frames = VecDeque::new();
        let mut places = std::collections::BTreeSet::new();
        for number in 0..20_000u32 {
            blocks.with_room(1500).resize(1455, number as u8);
            let frame = blocks.take().freeze();
            places.insert(frame.as_ptr() as usize / BLOCK);
            frames.push_back((number as u8, frame));
            if frames.len() > 400 {
                let (number, frame) = frames.pop_front().expect("the queue is not empty");
                assert!(frame.len() == 1455 && frame.iter().all(|byte| *byte == number));
            }
        }
        assert!(places.len() < 30, "{} blocks for 400 frames", places.len());
    }

    #[test]
    fn a_frame_may_be_larger_than_a_block() {
        let mut blocks = Blocks::default();
        blocks.with_room(10).extend_from_slice(b"0123456789");
        blocks.with_room(2 * BLOCK).resize(2 * BLOCK, 7);
        let frame = blocks.take();
        assert!(frame.len() == 2 * BLOCK && frame.starts_with(b"0123456789\x07"));
    }
}
