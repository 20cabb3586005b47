//! The reusable buffers into which one thread writes encrypted datagrams.

use std::collections::VecDeque;

use bytes::BytesMut;

use super::{Job, LOOKAHEAD};

const BUFFER_SIZE: usize = 64 << 10;

/// Buffers that are reused once their datagrams are sent. At most [`LOOKAHEAD`] of them are kept.
#[derive(Debug, Default)]
pub struct Buffers(VecDeque<BytesMut>);

impl Buffers {
    /// Runs `job` on the most recently used buffer that has room, which is the likeliest to be cached.
    pub fn run<J: Job>(&mut self, job: &J) -> J::Output {
        let free = self.0.iter_mut().position(|buffer| buffer.try_reclaim(job.size()));
        let free = free.and_then(|index| self.0.remove(index));
        let mut buffer = free.unwrap_or_else(|| BytesMut::with_capacity(job.size().max(BUFFER_SIZE)));
        let output = job.run(&mut buffer);
        self.0.push_front(buffer);
        self.0.truncate(LOOKAHEAD);
        output
    }
}
