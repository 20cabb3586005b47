//! Entry points for a symbol version that two sonames share.
//!
//! Corosync 0.91 gave the `.so.2` libraries the same symbol version names that `.so.4` has. The dynamic loader matches
//! versions by name alone, so in a process with both libraries, calls meant for `.so.4` can bind to `.so.2`, which must
//! forward them.

use std::ffi::CStr;
use std::sync::OnceLock;

/// The newer library (`.so.4`). If the process has already loaded it when the first call with the shared symbol version
/// arrives, all such calls are forwarded to it.
pub struct Successor {
    soname: &'static CStr,
    handle: OnceLock<usize>,
}

impl Successor {
    /// Names the library. It is only ever looked up, never loaded.
    pub const fn new(soname: &'static CStr) -> Successor {
        Successor { soname, handle: OnceLock::new() }
    }

    /// Returns the address of one of the library's functions. Returns `None` if the library was not loaded at the first
    /// lookup, or has no such function. `name` must end with NUL.
    pub fn function(&self, name: &str) -> Option<usize> {
        let name = CStr::from_bytes_with_nul(name.as_bytes()).ok()?;
        // SAFETY: a C string; with RTLD_NOLOAD no code is loaded.
        let find = || unsafe { libc::dlopen(self.soname.as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD) } as usize;
        let handle = Some(*self.handle.get_or_init(find)).filter(|handle| *handle != 0)?;
        // SAFETY: a C string, and a handle that is never closed.
        Some(unsafe { libc::dlsym(handle as *mut _, name.as_ptr()) } as usize).filter(|address| *address != 0)
    }
}

/// Defines `NAME_compat` for each listed function, which the build exports as `NAME` with the shared symbol version. It
/// calls `NAME` in `$soname` if that library is loaded, and otherwise `NAME` in this library. Arguments other than the
/// handle are forwarded as machine words, because their C types differ between the two libraries.
#[macro_export]
macro_rules! forward {
    ($soname:literal: $($name:ident($first:ident: $type:ty $(, $word:ident)*);)*) => {
        static SUCCESSOR: $crate::Successor = $crate::Successor::new($soname);
        $(const _: () = {
            #[export_name = concat!(stringify!($name), "_compat")]
            unsafe extern "C-unwind" fn compat($first: $type $(, $word: usize)*) -> u32 {
                type Function = unsafe extern "C-unwind" fn($type $(, $word: usize)*) -> u32;
                static TARGET: std::sync::OnceLock<usize> = std::sync::OnceLock::new();
                let find = || SUCCESSOR.function(concat!(stringify!($name), "\0")).unwrap_or($name as *const () as usize);
                let target = *TARGET.get_or_init(find) as *const ();
                // SAFETY: both possible targets take the handle and then these machine words, and return an enum of 32
                // bits.
                unsafe { std::mem::transmute::<*const (), Function>(target)($first $(, $word)*) }
            }
        };)*
    };
}
