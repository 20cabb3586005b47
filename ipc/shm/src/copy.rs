//! Copies messages, with a routine that depends on the size of the message and on the CPU's features.
//!
//! The `copy` section of the benchmark (`tools/bench/src/copy.rs`) compares the candidates. Only AVX2 with prefetching
//! beats libc's memcpy, and only at medium sizes.

/// Size of a cache line.
#[cfg(all(target_arch = "x86_64", not(miri)))]
const LINE: usize = 64;

/// Selects the routines for this process. Until then, and with `EVENSONG_COPY=libc`, all copies use memcpy.
pub(crate) fn select() {
    #[cfg(all(target_arch = "x86_64", not(miri)))]
    avx2::enable_if_supported(std::env::var_os("EVENSONG_COPY").is_none_or(|name| name != "libc"));
}

/// Copies `len` bytes. If the ranges overlap, the resulting bytes are unspecified.
///
/// # Safety
/// As for [`std::ptr::copy`].
#[inline]
pub(crate) unsafe fn copy(from: *const u8, to: *mut u8, len: usize) {
    #[cfg(all(target_arch = "x86_64", not(miri)))]
    if avx2::handles(len) {
        // SAFETY: this function's contract, and the check above.
        return unsafe { avx2::copy(from, to, len) };
    }
    // SAFETY: this function's contract.
    unsafe { std::ptr::copy(from, to, len) }
}

#[cfg(all(target_arch = "x86_64", not(miri)))]
mod avx2 {
    use std::arch::x86_64::{_mm256_loadu_si256, _mm256_store_si256};
    use std::ops::Range;
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::{prefetch, LINE};

    const SIZES: Range<usize> = 512..256 * 1024;
    /// The prefetch distance in bytes. Prefetching goes past the end of the message, where the next one usually is.
    const AHEAD: usize = 2048;
    const STEP: usize = 2 * LINE;

    static ENABLED: AtomicBool = AtomicBool::new(false);

    pub fn enable_if_supported(wanted: bool) {
        ENABLED.store(wanted && is_x86_feature_detected!("avx2"), Ordering::Relaxed);
    }

    #[inline]
    pub fn handles(len: usize) -> bool {
        SIZES.contains(&len) && ENABLED.load(Ordering::Relaxed)
    }

    /// # Safety
    /// As for [`std::ptr::copy`], and [`handles`] is true for `len`.
    #[target_feature(enable = "avx2")]
    pub unsafe fn copy(from: *const u8, to: *mut u8, len: usize) {
        // The loop starts at the first cache line boundary of `to`. The two plain copies cover the bytes before and
        // after the loop's range.
        let mut done = to.addr().wrapping_neg() % LINE;
        // SAFETY: `len` exceeds `STEP`, every access ends at or before `len`, and `to + done` is aligned.
        unsafe {
            std::ptr::copy(from, to, LINE);
            while len - done > STEP {
                prefetch(from.wrapping_add(done + AHEAD), false);
                prefetch(to.wrapping_add(done + AHEAD), true);
                for at in [0, 32, 64, 96] {
                    _mm256_store_si256(to.add(done + at).cast(), _mm256_loadu_si256(from.add(done + at).cast()));
                }
                done += STEP;
            }
            std::ptr::copy(from.add(len - STEP), to.add(len - STEP), STEP);
        }
    }
}

/// Prefetches two cache lines for writing or for reading. Any address is allowed.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_size_class_copies_exactly_its_bytes_at_any_alignment() {
        select();
        let from: Vec<u8> = (0..300_000).map(|at| (1 + at % 251) as u8).collect();
        for len in (510..650).chain([0, 1, 40_000, 262_143, 262_144]) {
            let mut to = vec![0; len + 128];
            for at in 0..64 {
                to.fill(0);
                // SAFETY: both vectors are long enough.
                unsafe { copy(from[3..].as_ptr(), to[at..].as_mut_ptr(), len) };
                assert!(to[at..][..len] == from[3..][..len], "the copy of {len} bytes to offset {at} is wrong");
                assert!(to[..at].iter().chain(&to[at + len..]).all(|byte| *byte == 0), "{len} bytes at {at} overran");
            }
        }
    }
}
