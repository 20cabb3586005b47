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

/// Asks for the lines that will be read and written soon. No address is wrong here: nothing is read.
#[inline]
fn ask_for(from: *const u8, to: *mut u8) {
    #[cfg(all(target_arch = "x86_64", not(miri)))]
    for line in (AHEAD..AHEAD + STEP).step_by(LINE) {
        let (from, to) = (from.wrapping_add(line), to.wrapping_add(line));
        // SAFETY: both are hints. Processors that do not know the one for writing pass over it.
        unsafe {
            std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T0 }>(from.cast());
            std::arch::asm!("prefetchw [{}]", in(reg) to, options(nostack, preserves_flags, readonly));
        }
    }
    #[cfg(not(all(target_arch = "x86_64", not(miri))))]
    let _not_needed = (from, to, AHEAD, LINE);
}
