//! Static memory for the small allocations that `malloc` refuses; see `heap.rs`.
//!
//! The reserve is lock-free, so it works in signal handlers and after a fork. Its pages are not touched until they are
//! needed.

use std::alloc::Layout;
use std::cell::UnsafeCell;
use std::iter::repeat_n;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// The largest allocation that the reserve supplies. It holds the largest cmap value with its key, or any node list.
pub const SMALL_MAX: usize = evensong_proto::VALUE_MAX + 1024;

/// The size and number of the blocks, in ascending order of size. A cmap event needs up to five of the largest.
const CLASSES: [(usize, usize); 4] = [(64, 256), (512, 64), (4096, 16), (SMALL_MAX, 8)];
const BLOCKS: usize = totals().0;
const BYTES: usize = totals().1;

/// The number of all blocks, and the sum of their sizes.
const fn totals() -> (usize, usize) {
    let (mut blocks, mut bytes, mut class) = (0, 0, 0);
    while class < CLASSES.len() {
        let (size, count) = CLASSES[class];
        blocks += count;
        bytes += size * count;
        class += 1;
    }
    (blocks, bytes)
}

/// The offsets of each block.
fn blocks() -> impl Iterator<Item = Range<usize>> {
    let sizes = CLASSES.into_iter().flat_map(|(size, count)| repeat_n(size, count));
    sizes.scan(0, |end, size| {
        *end += size;
        Some(*end - size..*end)
    })
}

/// Aligned for the types that are padded to a cache line.
#[repr(C, align(256))]
pub struct Reserve {
    memory: UnsafeCell<[u8; BYTES]>,
    is_taken: [AtomicBool; BLOCKS],
    taken: AtomicUsize,
}

// SAFETY: the reserve never accesses `memory` itself, and `is_taken` gives each block one owner at a time.
unsafe impl Sync for Reserve {}

impl Reserve {
    pub const fn new() -> Reserve {
        Reserve {
            memory: UnsafeCell::new([0; BYTES]),
            is_taken: [const { AtomicBool::new(false) }; BLOCKS],
            taken: AtomicUsize::new(0),
        }
    }

    #[inline]
    fn offset(&self, block: *mut u8) -> usize {
        block.addr().wrapping_sub(self.memory.get().addr())
    }

    #[inline]
    pub fn contains(&self, block: *mut u8) -> bool {
        self.offset(block) < BYTES
    }

    #[inline]
    pub fn is_in_use(&self) -> bool {
        self.taken.load(Ordering::Relaxed) != 0
    }

    /// Returns the smallest free block that suits `layout`, or NULL if there is none.
    #[cold]
    pub fn take(&self, layout: Layout) -> *mut u8 {
        for (range, is_taken) in blocks().zip(&self.is_taken) {
            let block = self.memory.get().cast::<u8>().wrapping_add(range.start);
            let suits = range.len() >= layout.size() && block.addr().is_multiple_of(layout.align());
            if suits && !is_taken.swap(true, Ordering::Acquire) {
                self.taken.fetch_add(1, Ordering::Relaxed);
                return block;
            }
        }
        std::ptr::null_mut()
    }

    /// Frees a block that [`Reserve::take`] returned.
    #[cold]
    pub fn release(&self, block: *mut u8) {
        if let Some(index) = blocks().position(|range| range.start == self.offset(block)) {
            self.taken.fetch_sub(1, Ordering::Relaxed);
            self.is_taken[index].store(false, Ordering::Release);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_disjoint_aligned_and_reusable() {
        static RESERVE: Reserve = Reserve::new();
        for (size, align, count) in
            [(1, 1, BLOCKS), (65, 128, 88), (SMALL_MAX, 8, 8), (SMALL_MAX + 1, 1, 0), (64, 64, BLOCKS)]
        {
            let layout = Layout::from_size_align(size, align).expect("a valid layout");
            let all = Vec::from_iter(std::iter::repeat_with(|| RESERVE.take(layout)).take_while(|at| !at.is_null()));
            assert_eq!((all.len(), RESERVE.is_in_use()), (count, count > 0));
            assert!(all.windows(2).all(|pair| pair[0].addr() + size <= pair[1].addr()));
            for block in all {
                assert!(block.addr().is_multiple_of(align) && RESERVE.contains(block.wrapping_add(size - 1)));
                RESERVE.release(block);
            }
            assert!(!RESERVE.is_in_use());
        }
    }
}
