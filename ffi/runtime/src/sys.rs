//! Wrappers for libc: thread cancellation state and randomness. None of these calls is a cancellation point.

extern "C" {
    fn pthread_setcancelstate(state: libc::c_int, old: *mut libc::c_int) -> libc::c_int;
}

const CANCEL_DISABLE: libc::c_int = 1;

/// Keeps thread cancellation disabled until it is dropped.
pub struct CancelDisabled(libc::c_int);

impl CancelDisabled {
    /// Disables cancellation and saves the previous state.
    #[inline]
    pub fn new() -> CancelDisabled {
        let mut old = 0;
        // SAFETY: sets a flag of this thread and writes the old one to our stack.
        unsafe { pthread_setcancelstate(CANCEL_DISABLE, &raw mut old) };
        CancelDisabled(old)
    }
}

impl Drop for CancelDisabled {
    #[inline]
    fn drop(&mut self) {
        let mut old = 0;
        // SAFETY: restores the flag of this thread.
        unsafe { pthread_setcancelstate(self.0, &raw mut old) };
    }
}

/// Returns random bits, or bits derived from the process id if getrandom(2) fails.
pub fn entropy() -> u32 {
    let mut bits = 0u32;
    // SAFETY: at most four bytes of our stack are written.
    let got = unsafe { libc::syscall(libc::SYS_getrandom, &raw mut bits, 4usize, libc::GRND_NONBLOCK) };
    if got == 4 {
        bits
    } else {
        std::process::id().wrapping_mul(0x9e37_79b1) | 1
    }
}
