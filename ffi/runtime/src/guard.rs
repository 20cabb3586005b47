//! The guard at the boundary between C and Rust: no panic unwinds into C, and no thread cancellation unwinds through
//! Rust.
//!
//! A forced unwind (`pthread_cancel`) that meets `catch_unwind` or a live destructor aborts the process. So
//! cancellation is disabled while Rust code runs, unless that code has no cancellation point (see `catch_panics`). A
//! dispatch call, which may block indefinitely, waits outside the guard, in a stack frame that has no destructors.

use std::panic::{catch_unwind, AssertUnwindSafe};

use evensong_proto::Status;

use crate::sys::CancelDisabled;

/// Runs `body` with thread cancellation disabled. A panic becomes `CS_ERR_LIBRARY`.
pub fn guard(body: impl FnOnce() -> Status) -> Status {
    let _disabled = CancelDisabled::new();
    catch_panics(body)
}

/// Like [`guard`], but leaves cancellation enabled. `body` must contain no cancellation point (see pthreads(7)): only
/// memory accesses, atomics, futexes and raw system calls.
pub fn catch_panics(body: impl FnOnce() -> Status) -> Status {
    catch_unwind(AssertUnwindSafe(body)).unwrap_or(Status::Library)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_becomes_library_error() {
        assert_eq!(guard(|| panic!("inside")), Status::Library);
        assert_eq!(guard(|| Status::Ok), Status::Ok);
    }
}
