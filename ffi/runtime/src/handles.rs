//! Handle tables, which map the integer handles of C clients to Rust objects.
//!
//! A handle has a slot index in its low 32 bits and a nonzero check value in its high 32 bits. So a stale or invented
//! handle is rejected (`CS_ERR_BAD_HANDLE`), and 0 is never valid. The table is lock-free, so it works in signal
//! handlers and after a fork.
//!
//! A call pins the slot while it uses the item, which means that it increments a reference count in the slot. After the
//! handle is removed, the last call that unpins the slot frees it and drops the table's reference to the item.

use std::cell::UnsafeCell;
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::Arc;

use evensong_proto::{fallible, Status};
use once_cell::race::OnceBox;
use once_cell::sync::Lazy;

/// The next check value. It starts at random and advances by a large odd step, so it repeats only after 2^32 handles.
static NEXT_CHECK: Lazy<AtomicU32> = Lazy::new(|| AtomicU32::new(crate::sys::entropy()));

/// The maximum number of chunks in a table. Chunk `n` has 2^n slots, and is allocated when it is first needed.
const CHUNKS: usize = 24;
/// The bits of the check value, in a handle and in a slot's state.
const CHECK: u64 = !0 << 32;
/// State bit: the slot holds an item whose handle has not been removed.
const LIVE: u64 = 1 << 31;

/// Aligned so that threads with different handles share no cache line.
#[repr(align(64))]
struct Slot<T> {
    /// The check value, [`LIVE`] and the number of pins; 0 if the slot is free.
    state: AtomicU64,
    item: UnsafeCell<Option<Arc<T>>>,
}

// SAFETY: `item` is read only while the slot is pinned. It is written only while the slot is reserved (not free, not
// live and not pinned), and only by the one thread that put the slot in that state.
unsafe impl<T: Send + Sync> Sync for Slot<T> {}

/// Keeps an item alive, even if its handle is removed.
pub struct Pinned<'a, T> {
    slot: &'a Slot<T>,
}

impl<T> Pinned<'_, T> {
    /// The number of pins and other references through which the item is in use. After the handle's removal, only a
    /// holder of a reference can add to it.
    pub(crate) fn users(&self) -> usize {
        // A pin may turn into a reference, so the pins are counted first.
        let pins = (self.slot.state.load(Ordering::Acquire) & !(CHECK | LIVE)) as usize;
        let references = Arc::strong_count(self.item()) - 1;
        std::sync::atomic::fence(Ordering::Acquire);
        pins + references
    }

    #[inline]
    fn item(&self) -> &Arc<T> {
        // SAFETY: the slot was live when it was pinned, so it has an item, which does not change until it is unpinned.
        unsafe { (*self.slot.item.get()).as_ref().unwrap_unchecked() }
    }
}

impl<T> Deref for Pinned<'_, T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        self.item()
    }
}

impl<T> Drop for Pinned<'_, T> {
    #[inline]
    fn drop(&mut self) {
        if self.slot.state.fetch_sub(1, Ordering::AcqRel) & !CHECK == 1 {
            // SAFETY: this was the last pin of a removed slot, and `insert` skips the slot until its state is 0.
            let _item = unsafe { (*self.slot.item.get()).take() };
            self.slot.state.store(0, Ordering::Release);
        }
    }
}

/// One table, for one kind of handle.
pub struct Handles<T> {
    chunks: [OnceBox<Vec<Slot<T>>>; CHUNKS],
    /// Whether the fork handlers for the dispatch calls of these handles are registered.
    pub(crate) watches_forks: AtomicBool,
}

impl<T> Default for Handles<T> {
    fn default() -> Self {
        Handles::new()
    }
}

impl<T> Handles<T> {
    /// Creates an empty table. It is `const` so that the table can be a `static`.
    pub const fn new() -> Handles<T> {
        Handles { chunks: [const { OnceBox::new() }; CHUNKS], watches_forks: AtomicBool::new(false) }
    }

    /// Adds an item and returns its handle.
    pub fn insert(&self, item: T) -> Result<u64, Status> {
        crate::heap::may_grow()?;
        let check = loop {
            let next = NEXT_CHECK.fetch_add(0x9e37_79b1, Ordering::Relaxed);
            if next != 0 {
                break u64::from(next) << 32;
            }
        };
        let reserve = |state| (state == 0).then_some(check);
        for n in 0..CHUNKS {
            for (index, slot) in ((1u64 << n) - 1..).zip(self.chunk(n)?) {
                if slot.state.fetch_update(Ordering::Acquire, Ordering::Relaxed, reserve).is_ok() {
                    // SAFETY: this thread has reserved the slot, and it cannot be pinned before it is live.
                    unsafe { *slot.item.get() = Some(Arc::new(item)) };
                    slot.state.store(check | LIVE, Ordering::Release);
                    return Ok(check | index);
                }
            }
        }
        Err(Status::NoMemory)
    }

    /// The slots of chunk `n`, which the first call allocates.
    fn chunk(&self, n: usize) -> Result<&[Slot<T>], Status> {
        let free = |_| Slot { state: AtomicU64::new(0), item: UnsafeCell::new(None) };
        Ok(self.chunks[n].get_or_try_init(|| fallible::collect((0..1 << n).map(free)).map(Box::new))?)
    }

    /// Borrows the item of a handle. This takes half as many atomic read-modify-write operations as [`Handles::get`].
    #[inline]
    pub fn pin(&self, handle: u64) -> Option<Pinned<'_, T>> {
        // If the slots are numbered from 1, chunk `n` starts at number 2^n.
        let number = (handle & !CHECK) + 1;
        let chunk = number.ilog2();
        let slot = self.chunks.get(chunk as usize)?.get()?.get((number - (1 << chunk)) as usize)?;
        let pin = |state| (state & (CHECK | LIVE) == handle & CHECK | LIVE).then(|| state + 1);
        slot.state.fetch_update(Ordering::Acquire, Ordering::Relaxed, pin).ok()?;
        Some(Pinned { slot })
    }

    /// The item of a handle.
    pub fn get(&self, handle: u64) -> Option<Arc<T>> {
        self.pin(handle).map(|pinned| Arc::clone(pinned.item()))
    }

    /// Invalidates a handle and returns its item.
    pub fn remove(&self, handle: u64) -> Option<Arc<T>> {
        let pinned = self.pin(handle)?;
        (pinned.slot.state.fetch_and(!LIVE, Ordering::AcqRel) & LIVE != 0).then(|| Arc::clone(pinned.item()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stale_and_invented_handles_are_refused() {
        let table = Handles::new();
        let first = table.insert(1).expect("a free slot");
        assert_eq!(table.get(first).as_deref(), Some(&1));
        assert!(table.get(0).is_none() && table.get(first ^ (1 << 40)).is_none() && table.get(first + 1).is_none());
        assert!(table.remove(first).is_some() && table.get(first).is_none() && table.remove(first).is_none());
        let second = table.insert(2).expect("a free slot");
        assert_ne!(first, second);
        assert!(table.get(first).is_none());
    }

    #[test]
    fn the_last_pin_drops_a_removed_item_and_frees_its_slot() {
        let (table, item) = (Handles::new(), Arc::new(()));
        let insert = || table.insert(Arc::clone(&item)).expect("a free slot");
        let handle = insert();
        let pinned = table.pin(handle);
        assert!(table.remove(handle).is_some() && table.pin(handle).is_none() && table.pin(u64::MAX).is_none());
        // The pin keeps the item and slot 0 in use, so a new handle gets slot 1.
        assert_eq!((Arc::strong_count(&item), insert() & !CHECK), (2, 1));
        drop(pinned);
        // Slot 0 is free again. The count is still 2, because slot 1 now holds a reference.
        assert_eq!((Arc::strong_count(&item), insert() & !CHECK), (2, 0));
    }

    #[test]
    fn racing_threads_remove_each_handle_once() {
        let table = Handles::new();
        let handles: Vec<u64> = (0..500).map(|n| table.insert(n).expect("a free slot")).collect();
        let remove = |(n, handle): &(u32, &u64)| {
            assert!(table.pin(**handle).is_none_or(|item| *item == *n));
            table.remove(**handle).is_some() && table.insert(u32::MAX).is_ok()
        };
        let removed = std::thread::scope(|scope| {
            let threads = [(); 4].map(|()| scope.spawn(|| (0..).zip(&handles).filter(remove).count()));
            threads.map(|thread| thread.join().expect("no panic"))
        });
        assert_eq!(removed.iter().sum::<usize>(), 500);
    }
}
