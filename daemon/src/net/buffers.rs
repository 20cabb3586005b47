//! The buffers into which the kernel receives datagrams.
//!
//! With GRO, one buffer holds many frames. Copying them out would cost a pass over the data, so the frames of a
//! well-filled buffer become slices of it, and a new buffer takes its place. The frames of any other buffer are copied,
//! because a few frames would otherwise keep 64 KiB allocated until the ring discards them.

use std::io::IoSliceMut;

use bytes::{Bytes, BytesMut};
use evensong_core::run::Run;
use quinn_udp::BATCH_SIZE;

/// The size of a buffer. A UDP socket returns nothing larger, even with GRO.
const BUFFER: usize = 65_536;
/// If a buffer has received at least this many bytes, its frames stay in it.
const IN_PLACE_FROM: usize = 20_000;
/// The size of an allocation that the copied frames share.
const ARENA: usize = 65_536;

/// The receive buffers of one transport.
#[derive(Debug)]
pub struct Buffers {
    ready: Vec<Vec<u8>>,
    arena: BytesMut,
}

impl Buffers {
    /// Creates an empty set. The buffers are allocated on first use.
    pub fn new() -> Buffers {
        Buffers { ready: Vec::with_capacity(BATCH_SIZE), arena: BytesMut::new() }
    }

    /// Returns the buffers for one `recvmmsg` call.
    pub fn batch(&mut self) -> [IoSliceMut<'_>; BATCH_SIZE] {
        self.ready.resize_with(BATCH_SIZE, || vec![0; BUFFER]);
        let mut ready = self.ready.iter_mut();
        std::array::from_fn(|_| IoSliceMut::new(ready.next().expect("there are BATCH_SIZE buffers")))
    }

    /// Returns the first `len` bytes of buffer `at` as frames of `stride` bytes. The last frame may be shorter.
    pub fn take(&mut self, at: usize, len: usize, stride: usize) -> Run {
        if len < IN_PLACE_FROM {
            return self.copy(at, len, stride);
        }
        let filled = std::mem::replace(&mut self.ready[at], vec![0; BUFFER]);
        Run::new(Bytes::from(filled).slice(..len), stride)
    }

    fn copy(&mut self, at: usize, len: usize, stride: usize) -> Run {
        if self.arena.capacity() < len {
            // `reserve` reuses the old allocation if no frame refers to it any more.
            self.arena.clear();
            self.arena.reserve(ARENA);
        }
        self.arena.extend_from_slice(&self.ready[at][..len]);
        Run::new(self.arena.split().freeze(), stride)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fills buffer `at` as the kernel would, and returns its address.
    fn fill(buffers: &mut Buffers, at: usize, byte: u8) -> *const u8 {
        let buffer = &mut buffers.batch()[at];
        buffer.fill(byte);
        buffer.as_ptr()
    }

    #[test]
    fn frames_stay_in_a_well_filled_buffer() {
        let mut buffers = Buffers::new();
        let address = fill(&mut buffers, 0, 7);
        let run = buffers.take(0, 30_000, 1455);
        assert_eq!((run.len(), run.frame(0).as_ptr()), (21, address));
        assert!(run.frames().take(20).all(|frame| frame.len() == 1455 && frame[0] == 7));
        assert_eq!(run.frame(20).len(), 30_000 - 20 * 1455);
        // The frames keep their bytes while the next batch is received.
        fill(&mut buffers, 0, 8);
        assert_eq!(run.frame(3)[9], 7);
    }

    #[test]
    fn a_small_frame_does_not_keep_its_buffer() {
        let mut buffers = Buffers::new();
        let address = fill(&mut buffers, 1, 3);
        let first = buffers.take(1, 57, 57);
        assert_eq!(buffers.take(1, 0, 0).frame(0), b"");
        assert_eq!(fill(&mut buffers, 1, 4), address);
        assert_eq!((first.len(), first.frame(0)), (1, &[3; 57][..]));
    }
}
