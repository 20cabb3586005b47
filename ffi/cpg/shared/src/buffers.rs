//! The zero-copy buffers of `cpg_zcb_alloc`. A buffer is memory shared with the daemon or, when that is exhausted,
//! private pages.
//!
//! Clients write the next message into a buffer as soon as `cpg_zcb_mcast_joined` returns. That call therefore returns
//! only after the daemon has read the message or the library has copied it.

use std::collections::BTreeMap;
use std::ffi::c_void;
use std::ptr::NonNull;
use std::sync::Arc;

use evensong_connection::cpg::SharedBuffer;
use evensong_connection::lock_with_timeout;
use evensong_proto::{Guarantee, Status};
use evensong_runtime::{catch_panics, guard, heap};
use parking_lot::Mutex;

use crate::calls::output;
use crate::instance::{with, Generation, Instance};

/// The largest message that `cpg_zcb_mcast_joined` accepts, as in corosync.
const ZCB_MAX: usize = 1024 * 1024;

/// An ABI version of libcpg that has the zero-copy calls.
pub trait ZeroCopy: Generation {
    /// The private buffers of a handle.
    fn buffers(instance: &Instance<Self>) -> &Buffers;
}

/// Allocates a buffer and stores its address.
pub unsafe fn zcb_alloc<G: ZeroCopy>(handle: u64, size: usize, buffer: *mut *mut c_void) -> Status {
    guard(|| {
        with(handle, |instance| {
            if buffer.is_null() {
                return Status::InvalidParam;
            }
            // Allocation needs no request, but clients expect this call to detect a dead daemon.
            if !instance.connection.check_alive() {
                return Status::Library;
            }
            let start = SharedBuffer::allocate(&instance.connection, size).map(NonNull::cast);
            let start = start.map_or_else(|| G::buffers(instance).alloc(size), Ok).map(NonNull::as_ptr);
            // SAFETY: checked for NULL above.
            unsafe { output(buffer, start) }
        })
    })
}

/// Frees a buffer.
pub fn zcb_free<G: ZeroCopy>(handle: u64, buffer: *const c_void) -> Status {
    guard(|| {
        with(handle, |instance| {
            if SharedBuffer::free(&instance.connection, buffer.cast()) {
                return Status::Ok;
            }
            G::buffers(instance).free(buffer).err().unwrap_or(Status::Ok)
        })
    })
}

/// Sends the first `len` bytes of a buffer.
pub fn zcb_mcast_joined<G: ZeroCopy>(handle: u64, guarantee: u32, start: *const c_void, len: usize) -> Status {
    catch_panics(|| with::<G>(handle, |instance| mcast(instance, guarantee, start, len)))
}

fn mcast<G: ZeroCopy>(instance: &Instance<G>, guarantee: u32, start: *const c_void, len: usize) -> Status {
    if len > ZCB_MAX {
        return Status::TooBig;
    }
    let Some(buffer) = SharedBuffer::find(&instance.connection, start.cast()) else {
        return mcast_private(instance, guarantee, start, len);
    };
    let Some(message) = buffer.prefix(len) else { return Status::InvalidParam };
    if !instance.is_joined() {
        return Status::NotExist;
    }
    let part = libc::iovec { iov_base: start.cast_mut(), iov_len: len };
    // `Ok(false)` means that the daemon does not read this message in place, so a copy must be sent.
    match message.send_in_place(Guarantee::from_c(guarantee)) {
        Ok(true) => Status::Ok,
        // SAFETY: the buffer has `len` bytes, and stays mapped as long as the connection exists.
        Ok(false) => unsafe { crate::send::mcast(&instance.connection, guarantee, &raw const part, 1) },
        Err(error) => error,
    }
}

fn mcast_private<G: ZeroCopy>(instance: &Instance<G>, guarantee: u32, start: *const c_void, len: usize) -> Status {
    let pages = match G::buffers(instance).get(start) {
        Ok(pages) => pages,
        Err(error) => return error,
    };
    let Some(part) = pages.part(len) else { return Status::InvalidParam };
    if !instance.is_joined() {
        return Status::NotExist;
    }
    // SAFETY: the pages live as long as `pages`.
    unsafe { crate::send::mcast(&instance.connection, guarantee, &raw const part, 1) }
}

/// An anonymous private mapping.
struct Pages {
    start: NonNull<c_void>,
    len: usize,
}

// SAFETY: the address and the length never change, and the client synchronizes access to the contents.
unsafe impl Send for Pages {}
// SAFETY: as above.
unsafe impl Sync for Pages {}

impl Pages {
    fn map(len: usize) -> Option<Pages> {
        let len = len.max(1);
        let protection = libc::PROT_READ | libc::PROT_WRITE;
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
        // SAFETY: the kernel chooses the address, so no existing mapping is affected.
        let start = unsafe { libc::mmap(std::ptr::null_mut(), len, protection, flags, -1, 0) };
        if start == libc::MAP_FAILED {
            return None;
        }
        Some(Pages { start: NonNull::new(start)?, len })
    }

    /// Returns the first `len` bytes as an `iovec`, or `None` if the buffer is shorter.
    fn part(&self, len: usize) -> Option<libc::iovec> {
        (len <= self.len).then_some(libc::iovec { iov_base: self.start.as_ptr(), iov_len: len })
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        // SAFETY: `map` created the mapping with this length, and no reference to it remains.
        unsafe { libc::munmap(self.start.as_ptr(), self.len) };
    }
}

/// The private buffers of one handle.
#[derive(Default)]
pub struct Buffers(Mutex<BTreeMap<usize, Arc<Pages>>>);

impl Buffers {
    /// Allocates a buffer and returns its address.
    fn alloc(&self, len: usize) -> Result<NonNull<c_void>, Status> {
        heap::may_grow()?;
        let pages = Pages::map(len).ok_or(Status::NoMemory)?;
        let start = pages.start;
        lock_with_timeout(&self.0).ok_or(Status::TryAgain)?.insert(start.as_ptr() as usize, Arc::new(pages));
        Ok(start)
    }

    /// Looks up a buffer by its start address. The `Arc` keeps it mapped during a send, even if another thread frees
    /// it.
    fn get(&self, start: *const c_void) -> Result<Arc<Pages>, Status> {
        let all = lock_with_timeout(&self.0).ok_or(Status::TryAgain)?;
        all.get(&(start as usize)).cloned().ok_or(Status::InvalidParam)
    }

    /// Frees the buffer that starts at this address.
    fn free(&self, start: *const c_void) -> Result<(), Status> {
        let pages = lock_with_timeout(&self.0).ok_or(Status::TryAgain)?.remove(&(start as usize));
        pages.map(drop).ok_or(Status::InvalidParam)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffers_are_found_only_by_their_start_address() {
        let buffers = Buffers::default();
        let start = buffers.alloc(0).expect("memory").as_ptr();
        assert_eq!(start as usize % 4096, 0);
        let pages = buffers.get(start).expect("known");
        // A request for 0 bytes gives a buffer of 1 byte.
        assert!(pages.part(1).is_some() && pages.part(2).is_none());
        assert!(buffers.get(start.wrapping_byte_add(1)).is_err() && buffers.get(std::ptr::null()).is_err());
        assert_eq!(buffers.free(start), Ok(()));
        assert_eq!(buffers.free(start), Err(Status::InvalidParam));
        assert_eq!(buffers.alloc(usize::MAX / 2), Err(Status::NoMemory));
    }
}
