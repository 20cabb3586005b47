//! Loads and locks the program and its libraries, so that code which first runs during a failure needs no disk.

use std::ffi::{c_int, c_void};
use std::io;

/// Address and length of each loaded segment.
type Segments = Vec<(*const c_void, usize)>;

/// Locks all code and static data, or nothing.
pub fn lock_program() -> io::Result<()> {
    let mut segments = Segments::new();
    // SAFETY: `collect` receives the pointer to `segments`, which outlives the call.
    unsafe { libc::dl_iterate_phdr(Some(collect), (&raw mut segments).cast()) };
    for (done, &(address, len)) in segments.iter().enumerate() {
        // SAFETY: locking changes no memory, and the kernel validates the range.
        if unsafe { libc::mlock(address, len) } != 0 {
            let error = io::Error::last_os_error();
            for &(address, len) in &segments[..done] {
                // SAFETY: as above.
                unsafe { libc::munlock(address, len) };
            }
            return Err(error);
        }
    }
    Ok(())
}

unsafe extern "C" fn collect(object: *mut libc::dl_phdr_info, _size: usize, segments: *mut c_void) -> c_int {
    // SAFETY: the loader passes a valid description, and the pointer that `lock_program` gave it.
    let (object, segments) = unsafe { (&*object, &mut *segments.cast::<Segments>()) };
    // SAFETY: the object has that many program headers.
    let headers = unsafe { std::slice::from_raw_parts(object.dlpi_phdr, object.dlpi_phnum.into()) };
    for header in headers.iter().filter(|header| header.p_type == libc::PT_LOAD) {
        segments.push((object.dlpi_addr.wrapping_add(header.p_vaddr) as *const c_void, header.p_memsz as usize));
    }
    0
}
