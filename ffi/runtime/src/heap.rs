//! The allocator of every C library, which keeps a failure of `malloc` from aborting the client.
//!
//! Rust aborts when an allocation fails, and `Box`, `Arc` and the maps cannot report the failure instead. Corosync's
//! libraries need no heap for most calls and events, so a client also does not expect those to fail. Three rules
//! therefore apply:
//!
//! - An allocation of up to [`SMALL_MAX`] bytes that ends with its call or callback needs no check. If `malloc` fails,
//!   a static reserve supplies it.
//! - An allocation that can be larger uses `evensong_proto::fallible`.
//! - Code that accumulates memory, such as handles or the entries of a list, first calls [`may_grow`], so that it does
//!   not use up the reserve.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

use evensong_proto::{fallible, Status};

use crate::reserve::Reserve;
pub use crate::reserve::SMALL_MAX;

static RESERVE: Reserve = Reserve::new();

#[global_allocator]
static HEAP: Heap = Heap;

struct Heap;

// SAFETY: both sources return unused memory of the requested layout, and each block returns to the source that holds
// its address.
unsafe impl GlobalAlloc for Heap {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller guarantees that the size is not zero.
        let block = unsafe { System.alloc(layout) };
        if block.is_null() {
            return RESERVE.take(layout);
        }
        block
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if RESERVE.contains(block) {
            RESERVE.release(block);
        } else {
            // SAFETY: the block is not from the reserve, so `System` allocated it with this layout.
            unsafe { System.dealloc(block, layout) };
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        if !RESERVE.contains(block) {
            // SAFETY: `System` allocated the block with this layout, and the caller guarantees a valid size.
            let resized = unsafe { System.realloc(block, layout, size) };
            if !resized.is_null() {
                return resized;
            }
        }
        // SAFETY: the caller guarantees that the new layout is valid. The old block is still allocated, so the two do
        // not overlap, and both have the copied length.
        unsafe {
            let moved = self.alloc(Layout::from_size_align_unchecked(size, layout.align()));
            if !moved.is_null() {
                moved.copy_from_nonoverlapping(block, size.min(layout.size()));
                self.dealloc(block, layout);
            }
            moved
        }
    }
}

/// Fails with `CS_ERR_NO_MEMORY` if the library already depends on its reserve and `malloc` is still failing.
#[inline]
pub fn may_grow() -> Result<(), Status> {
    if RESERVE.is_in_use() {
        probe()?;
    }
    Ok(())
}

/// Appends any number of items, each of which may own small allocations.
pub fn extend<T>(list: &mut Vec<T>, items: impl IntoIterator<Item = T>) -> Result<(), Status> {
    items.into_iter().try_for_each(|item| may_grow().and_then(|()| fallible::push(list, item)))
}

/// As [`extend`], into a new list.
pub fn collect<T>(items: impl IntoIterator<Item = T>) -> Result<Vec<T>, Status> {
    let mut list = Vec::new();
    extend(&mut list, items)?;
    Ok(list)
}

thread_local! {
    static IS_PREPARED: Cell<bool> = const { Cell::new(false) };
}

/// Must precede the use of the library's thread-local variable that has a destructor. glibc allocates a record for the
/// destructor at a thread's first use, and aborts if it cannot.
#[inline]
pub fn prepare_thread() -> Result<(), Status> {
    if !IS_PREPARED.get() {
        probe()?;
        IS_PREPARED.set(true);
    }
    Ok(())
}

/// Checks that `malloc` can supply any small allocation.
#[cold]
fn probe() -> Result<(), Status> {
    // Without `black_box`, the compiler would remove the unused allocation and assume that it succeeded.
    // SAFETY: `malloc` has no preconditions.
    let block = std::hint::black_box(unsafe { libc::malloc(SMALL_MAX) });
    if block.is_null() {
        return Err(Status::NoMemory);
    }
    // SAFETY: the block was just allocated.
    unsafe { libc::free(block) };
    Ok(())
}
