//! The numbering of dispatch flags in `libevs.so.2` and `libcpg.so.2`.
//!
//! Corosync 0.93 began to number the flags from 1 instead of 0, but kept the sonames and symbol versions. The library
//! cannot detect which numbering a program uses, so the user names the release in an environment variable.

use std::ffi::CStr;
use std::sync::atomic::{AtomicU32, Ordering};

use evensong_connection::secure_env;
use evensong_proto::Status;

/// The numbering that this process uses with one library.
pub struct DispatchNumbering {
    variable: &'static CStr,
    /// The value of the first flag: 0 or 1.
    first: AtomicU32,
}

impl DispatchNumbering {
    /// `variable` is the environment variable that names the release that the program was built for.
    pub const fn new(variable: &'static CStr) -> DispatchNumbering {
        DispatchNumbering { variable, first: AtomicU32::new(0) }
    }

    /// Selects the numbering by the environment variable. If it is unset or empty, the flags start at 0. Any other
    /// value must name a release with this soname, or the call fails.
    pub fn select(&self) -> Result<(), Status> {
        let first = match secure_env(self.variable).unwrap_or_default().as_slice() {
            b"" | b"0.79" | b"0.80" | b"0.81" | b"0.82" | b"0.83" | b"0.84" | b"0.90" | b"0.91" | b"0.92" => 0,
            release if release.starts_with(b"0.80.") => 0,
            b"0.93" | b"0.94" => 1,
            _ => return Err(Status::NotSupported),
        };
        self.first.store(first, Ordering::Relaxed);
        Ok(())
    }

    /// Converts the program's flag to the numbering of openais, which starts at 0.
    #[inline]
    pub fn zero_based(&self, flag: u32) -> u32 {
        flag.wrapping_sub(self.first.load(Ordering::Relaxed))
    }
}
