//! The output queue of an openais client's socket: bytes that the socket has not accepted yet.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};

use evensong_shm::Body;

/// Small replies and events are collected in blocks of up to this size, so that one system call writes many of them.
const BLOCK: usize = 64 * 1024;

/// A byte queue that frees its memory as it drains.
#[derive(Debug, Default)]
pub struct Outbox {
    blocks: VecDeque<Vec<u8>>,
    /// Bytes of the first block that are already written.
    offset: usize,
    len: usize,
    written: u64,
}

impl Outbox {
    /// Queued bytes.
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Bytes written so far.
    pub fn written(&self) -> u64 {
        self.written
    }

    pub fn push(&mut self, head: &[u8], body: &[Body<'_>]) {
        let size = head.len() + body.iter().map(|part| part.len() as usize).sum::<usize>();
        if size == 0 {
            return;
        }
        if self.blocks.back().is_none_or(|block| block.len() + size > BLOCK) {
            self.blocks.back_mut().into_iter().for_each(Vec::shrink_to_fit);
            self.blocks.push_back(Vec::with_capacity(size));
        }
        let block = self.blocks.back_mut().expect("the outbox must have a block");
        block.extend_from_slice(head);
        body.iter().for_each(|part| part.append_to(block));
        self.len += size;
    }

    /// Writes until the queue is empty or `write` would block.
    pub fn drain(&mut self, mut write: impl FnMut(&[u8]) -> io::Result<usize>) -> io::Result<()> {
        while let Some(block) = self.blocks.front() {
            let count = match write(&block[self.offset..]) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                result => result?,
            };
            self.offset += count;
            self.len -= count;
            self.written += count as u64;
            if self.offset < block.len() {
                break;
            }
            self.blocks.pop_front();
            self.offset = 0;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partial_writes_keep_the_byte_order() {
        let (mut outbox, mut pushed, mut written) = (Outbox::default(), Vec::<u8>::new(), Vec::<u8>::new());
        for (round, size) in (0..60).zip([1, BLOCK, 0, 5000, 3 * BLOCK].into_iter().cycle()) {
            let body: Vec<u8> = (0..size).map(|at| (at % 251) as u8).collect();
            outbox.push(&[round], &[Body::of_slice(&body)]);
            pushed.extend([round].iter().chain(&body));
            let limit = if round == 59 { usize::MAX } else { 1 + usize::from(round) * 997 };
            outbox.drain(|bytes| io::Write::write(&mut written, &bytes[..limit.min(bytes.len())])).expect("in memory");
            assert_eq!((outbox.len(), outbox.written()), (pushed.len() - written.len(), written.len() as u64));
        }
        assert!(written == pushed && outbox.is_empty());
    }
}
