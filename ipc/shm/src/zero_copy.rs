//! The allocator of the zero-copy area, which holds a client's own large messages.
//!
//! On a single node, the daemon delivers such a message back to its sender by reference, and copies it only for the
//! other members of the group. The buffers of `cpg_zcb_alloc` are allocated here too.
//!
//! Only the client allocates and frees. The area consists of small and large units, with a bitmap in the control page.
//! The lowest free units are used first, so that they stay in the cache. Blocks can be freed in any order, so a slow
//! callback that still uses one block delays no other message.

use std::sync::atomic::Ordering;

use evensong_proto::{LOAN_LARGE, LOAN_LARGE_WORDS, LOAN_SMALL, LOAN_SMALL_WORDS};

use crate::control::Control;
use crate::memory::Memory;

/// Consecutive allocated units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Block {
    /// Offset of the first byte in the zero-copy area.
    pub at: u32,
    /// Length in bytes; the last unit may be partly used.
    pub len: u32,
}

/// A size class: consecutive units of one size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Class {
    unit: u32,
    /// The class's first word in the bitmap, and its number of words.
    first: u32,
    words: u32,
    /// Offset of the first unit.
    at: u32,
}

const SMALL: Class = Class { unit: LOAN_SMALL, first: 0, words: LOAN_SMALL_WORDS, at: 0 };
const LARGE: Class = Class { unit: LOAN_LARGE, first: LOAN_SMALL_WORDS, words: LOAN_LARGE_WORDS, at: SMALL.end() };
/// The number of large units that [`reserve`] uses.
pub const RESERVABLE_UNITS: u32 = 32;
/// The offset of the first of those units.
pub const RESERVABLE_AT: u32 = LARGE.end() - RESERVABLE_UNITS * LOAN_LARGE;
const RESERVABLE: Class = Class { first: LARGE.first + LARGE.words - 1, words: 1, at: RESERVABLE_AT, ..LARGE };
/// The length in bytes of the largest block that is allocated from the small units.
const SMALL_MAX: u32 = LOAN_LARGE / 2;

impl Class {
    const fn end(self) -> u32 {
        self.at + self.unit * 32 * self.words
    }

    fn words(self) -> std::ops::Range<u32> {
        self.first..self.first + self.words
    }

    /// A mask with one low bit for each unit that `len` bytes need.
    fn bits(self, len: u32) -> u32 {
        u32::MAX.checked_shr(32 - len.div_ceil(self.unit).min(32)).unwrap_or(0)
    }
}

/// Finds `count` consecutive free units in a bitmap word, and returns the index of the first.
fn find_free_units(used: u32, count: u32) -> Option<u32> {
    let mut starts = !used;
    for further in 1..count.min(33) {
        starts &= (!used).checked_shr(further).unwrap_or(0);
    }
    (starts != 0).then(|| starts.trailing_zeros())
}

/// Allocates consecutive units for `len` bytes, all within one word of the bitmap. Returns `None` if no word has
/// enough consecutive free units, or if the connection has no zero-copy area.
pub fn allocate(memory: &Memory, len: u32) -> Option<Block> {
    allocate_from(memory, if len <= SMALL_MAX { SMALL } else { LARGE }, len)
}

/// Allocates large units for a long-lived buffer. It uses only the upper half of the large units, so that such buffers
/// never take the lower half from [`allocate`], which may use both halves.
pub fn reserve(memory: &Memory, len: u32) -> Option<Block> {
    allocate_from(memory, RESERVABLE, len)
}

fn allocate_from(memory: &Memory, class: Class, len: u32) -> Option<Block> {
    if memory.zero_copy().size() < LARGE.end() {
        return None;
    }
    for word in class.words() {
        let bits = Control(memory).zero_copy_bitmap(word);
        let mut used = bits.load(Ordering::Relaxed);
        while let Some(first) = find_free_units(used, len.div_ceil(class.unit)) {
            let taken = used | class.bits(len) << first;
            match bits.compare_exchange_weak(used, taken, Ordering::Acquire, Ordering::Relaxed) {
                Ok(_) => {
                    let at = class.at + ((word - class.first) * 32 + first) * class.unit;
                    return Some(Block { at, len });
                }
                Err(now) => used = now,
            }
        }
    }
    None
}

/// Frees a block. Returns whether at least half of the units of its size class are now free. `reserved` is the number
/// of large units that long-lived buffers hold; those units are left out of the comparison.
pub fn free(memory: &Memory, block: Block, reserved: u32) -> bool {
    let class = if block.at < SMALL.end() { SMALL } else { LARGE };
    let first = (block.at - class.at) / class.unit;
    if first >= class.words * 32 {
        return false;
    }
    let bits = class.bits(block.len) << (first % 32);
    Control(memory).zero_copy_bitmap(class.first + first / 32).fetch_and(!bits, Ordering::Release);
    let used = |word| Control(memory).zero_copy_bitmap(word).load(Ordering::Relaxed).count_ones();
    class.words().map(used).sum::<u32>() <= class.words * 16 + if class == LARGE { reserved / 2 } else { 0 }
}

#[cfg(test)]
mod tests {
    use evensong_proto::Welcome;

    use super::*;

    #[test]
    fn free_units_are_found_between_used_ones() {
        assert_eq!(find_free_units(0, 1), Some(0));
        assert_eq!(find_free_units(0, 32), Some(0));
        assert_eq!(find_free_units(0, 33), None);
        assert_eq!(find_free_units(0b1011, 1), Some(2));
        assert_eq!(find_free_units(0b1011, 2), Some(4));
        assert_eq!(find_free_units(u32::MAX, 1), None);
        assert_eq!(find_free_units(u32::MAX >> 1, 1), Some(31));
        assert_eq!(find_free_units(u32::MAX >> 1, 2), None, "a block must not cross the end of a word");
    }

    #[test]
    fn blocks_do_not_overlap_and_all_are_freed() {
        let (memory, _fd) = Memory::create(Welcome::accept(8 << 20)).expect("shared memory");
        let mut blocks = Vec::new();
        let lens = [40_000, 1 << 20, 65_536, 65_537, 200_000, 5000, 8192, 8193, 30_000];
        for n in 0..900 {
            blocks.extend(allocate(&memory, lens[n % lens.len()]));
        }
        blocks.sort_by_key(|block| block.at);
        assert!(blocks.len() > 50, "{blocks:?}");
        assert!(blocks.windows(2).all(|pair| pair[0].at + pair[0].len <= pair[1].at), "{blocks:?}");
        assert!(blocks.iter().all(|block| block.at + block.len <= memory.zero_copy().size()));
        for block in blocks {
            free(&memory, block, 0);
        }
        assert!((0..6).all(|word| Control(&memory).zero_copy_bitmap(word).load(Ordering::Relaxed) == 0));
        assert_eq!(allocate(&memory, 1), Some(Block { at: 0, len: 1 }), "the lowest unit must be used first");
    }

    /// The first length is that of a message of 32 KiB with its terminating zero.
    #[test]
    fn sixty_four_messages_above_32_kib_can_be_in_flight() {
        for len in [32_769, 40_001] {
            let (memory, _fd) = Memory::create(Welcome::accept(8 << 20)).expect("shared memory");
            assert_eq!(std::iter::from_fn(|| allocate(&memory, len)).count(), 64);
        }
    }

    #[test]
    fn a_connection_with_small_ring_buffers_has_no_zero_copy_area() {
        let (memory, _fd) = Memory::create(Welcome::accept(2 << 20)).expect("shared memory");
        assert_eq!(allocate(&memory, 40_000), None);
    }
}
