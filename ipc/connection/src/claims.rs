//! Tracks the events that dispatch calls are still using.
//!
//! A callback reads its event in place, so a dispatch call holds a claim on the event's record until the callback
//! returns. Several threads may dispatch and finish in any order, but the ring buffer is freed in order.

use std::collections::VecDeque;

use evensong_shm::zero_copy::Block;

/// Identifies a claim. Not `Copy`, so a claim is released once.
#[derive(Debug)]
pub struct ClaimId(u64);

struct Claim {
    /// The position after the event's record.
    end: u32,
    /// Whether the claim has ended. Its record is freed only once all older claims have ended too.
    released: bool,
    /// The zero-copy block that holds the message, if the record does not.
    block: Option<Block>,
}

#[derive(Default)]
pub struct Claims {
    queue: VecDeque<Claim>,
    /// The id of the oldest claim.
    first: u64,
    /// The position up to which no record is claimed.
    freed: u32,
}

impl Claims {
    #[inline]
    pub fn freed(&self) -> u32 {
        self.freed
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Moves the freed position to `position`, up to which another process has read the ring buffer after a fork.
    pub fn restart_at(&mut self, position: u32) {
        debug_assert!(self.is_empty());
        self.freed = position;
    }

    /// Claims the next record, which ends at `end`.
    #[inline]
    pub fn claim(&mut self, end: u32, block: Option<Block>) -> ClaimId {
        self.queue.push_back(Claim { end, released: false, block });
        ClaimId(self.first + self.queue.len() as u64 - 1)
    }

    /// The fast path for one dispatching thread: if `id` is the only claim and has no block, frees its record and moves
    /// the claim to the next one. `next` finds that record, and returns its end and a value to pass on.
    #[inline(always)]
    pub fn move_only<T>(&mut self, id: &ClaimId, next: impl FnOnce() -> Option<(u32, T)>) -> Option<T> {
        if self.queue.len() != 1 {
            return None;
        }
        debug_assert_eq!(id.0, self.first, "the id must belong to an outstanding claim");
        let claim = self.queue.front_mut().filter(|claim| claim.block.is_none())?;
        let (end, result) = next()?;
        self.freed = std::mem::replace(&mut claim.end, end);
        Some(result)
    }

    /// Ends a claim, and returns its block for freeing.
    #[inline(always)]
    pub fn release(&mut self, id: ClaimId) -> Option<Block> {
        if id.0 != self.first {
            let claim = &mut self.queue[(id.0 - self.first) as usize];
            claim.released = true;
            return claim.block.take();
        }
        let block = self.pop()?.block;
        while self.queue.front().is_some_and(|claim| claim.released) {
            self.pop();
        }
        block
    }

    #[inline]
    fn pop(&mut self) -> Option<Claim> {
        let claim = self.queue.pop_front()?;
        self.freed = claim.end;
        self.first += 1;
        Some(claim)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_freed_in_order_and_blocks_at_once() {
        let (mut claims, block) = (Claims::default(), Some(Block { at: 0, len: 1 }));
        let (first, second, third) = (claims.claim(16, None), claims.claim(32, block), claims.claim(48, None));
        assert_eq!((claims.release(second), claims.freed()), (block, 0));
        assert_eq!(claims.move_only(&third, || Some((64, ()))), None);
        assert_eq!((claims.release(first), claims.freed()), (None, 32));
        assert_eq!((claims.move_only(&third, || Some((64, ()))), claims.freed()), (Some(()), 48));
        assert_eq!((claims.release(third), claims.freed(), claims.is_empty()), (None, 64, true));
    }
}
