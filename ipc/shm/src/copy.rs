//! Copying bytes between memories that are larger than the processor's cache.
//!
//! What is under way between programs and daemons is touched once in a round of many megabytes: source and target
//! come from main memory, and a plain copy waits for both line by line. The processor looks ahead within a page at
//! best, and begins anew with every piece of a message. So lines are asked for some way ahead, also beyond the end:
//! the next piece lies there, as a rule. What is in the cache takes as long as without.

/// From how many bytes on that pays off.
const LEAST: usize = 512;
/// How many bytes ahead lines are asked for.
const AHEAD: usize = 2048;
/// Bytes that are copied at a time.
const STEP: usize = 256;
/// Size of a line.
const LINE: usize = 64;

/// Copies `len` bytes.
///
/// # Safety
/// As for [`std::ptr::copy_nonoverlapping`].
#[inline]
pub(crate) unsafe fn copy(from: *const u8, to: *mut u8, len: usize) {
    let mut done = 0;
    if len >= LEAST {
        while len - done >= STEP {
            // SAFETY: `STEP` more bytes are part of what the caller vouches for.
            unsafe {
                let (from, to) = (from.add(done), to.add(done));
                ask_for(from, to);
                std::ptr::copy_nonoverlapping(from, to, STEP);
            }
            done += STEP;
        }
    }
    // SAFETY: the rest of what the caller vouches for.
    unsafe { std::ptr::copy_nonoverlapping(from.add(done), to.add(done), len - done) }
}

/// Bytes by which a ring buffer's ends prefetch ahead of short records, whose lines the peer's CPU owns.
pub(crate) const RECORDS_AHEAD: u32 = 512;

/// Prefetches two lines for writing or for reading. Any address is allowed.
#[inline]
pub(crate) fn prefetch(at: *const u8, write: bool) {
    #[cfg(all(target_arch = "x86_64", not(miri)))]
    for line in [at, at.wrapping_add(LINE)] {
        // SAFETY: both instructions are hints that access no memory.
        unsafe {
            if write {
                std::arch::asm!("prefetchw [{}]", in(reg) line, options(nostack, preserves_flags, readonly));
            } else {
                std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T0 }>(line.cast());
            }
        }
    }
    #[cfg(not(all(target_arch = "x86_64", not(miri))))]
    let _not_needed = (at, write);
}

/// Asks for the lines that will be read and written soon. No address is wrong here: nothing is read.
#[inline]
fn ask_for(from: *const u8, to: *mut u8) {
    for line in (AHEAD..AHEAD + STEP).step_by(2 * LINE) {
        prefetch(from.wrapping_add(line), false);
        prefetch(to.wrapping_add(line), true);
    }
}
