//! Memory for backlogs and fragments, accounted over all clients. Apart from a small cache, freed memory is returned to
//! the system.

use std::cell::{Cell, RefCell};
use std::ops::Deref;
use std::rc::Rc;

use evensong_shm::Body;

use crate::failures::Operation;
use crate::log;
use crate::sys::pages::Pages;

/// The standard chunk size, which is that of a cpg fragment. Freed chunks of this size are cached, because faulting in
/// fresh pages costs more than filling them.
pub const CHUNK: usize = 1024 * 1024;
/// Most cached chunks.
const CACHED_MAX: usize = 16;

/// Allocates and counts chunks. Clones share one pool.
#[derive(Clone, Debug, Default)]
pub struct Pool(Rc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    used: Cell<u64>,
    cache: RefCell<Vec<Pages>>,
}

impl Pool {
    /// Bytes of all live chunks.
    pub fn used(&self) -> u64 {
        self.0.used.get()
    }

    /// Returns an empty chunk for at least `size` bytes, or `None` if the allocation fails.
    pub fn allocate(&self, size: usize) -> Option<Chunk> {
        // A cached chunk is used only if less than an eighth of it would be wasted.
        let cacheable = size > CHUNK / 8 * 7 && size <= CHUNK;
        let cached = cacheable.then(|| self.0.cache.borrow_mut().pop()).flatten();
        let pages = cached.or_else(|| log::ok_or_report(Operation::Allocate, Pages::new(size.max(1))))?;
        self.0.used.set(self.used() + pages.size() as u64);
        Some(Chunk { pages, pool: self.clone() })
    }

    /// Whether [`Pool::trim`] would free memory.
    pub fn has_cache(&self) -> bool {
        !self.0.cache.borrow().is_empty()
    }

    /// Returns the cached chunks to the system.
    pub fn trim(&self) {
        self.0.cache.borrow_mut().clear();
    }
}

/// An append-only buffer of fixed capacity.
#[derive(Debug)]
pub struct Chunk {
    pages: Pages,
    pool: Pool,
}

impl Chunk {
    /// Bytes that can still be appended.
    pub fn free(&self) -> usize {
        self.pages.size() - self.pages.len()
    }

    /// Appends `parts`, which must fit.
    pub fn append(&mut self, parts: &[Body<'_>]) {
        for part in parts {
            part.copy_to(self.pages.extend(part.len() as usize).expect("the caller checked the free space"));
        }
    }
}

impl Deref for Chunk {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.pages
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        self.pool.0.used.set(self.pool.used() - self.pages.size() as u64);
        let mut cache = self.pool.0.cache.borrow_mut();
        if self.pages.size() == CHUNK && cache.len() < CACHED_MAX {
            cache.push(self.pages.take());
        }
    }
}
