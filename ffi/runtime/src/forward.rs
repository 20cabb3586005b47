//! Entry points for a symbol version that two sonames share.
//!
//! Corosync 0.91 gave the `.so.2` libraries the version names that `.so.4` has too. The loader matches versions by name
//! alone, so in a process with both libraries, calls meant for `.so.4` can bind to `.so.2`, which must pass them on.

use std::ffi::CStr;
use std::sync::OnceLock;

/// The later library, which gets all calls of the shared version if it is loaded at the time of the first.
pub struct Successor {
    soname: &'static CStr,
    handle: OnceLock<usize>,
}

impl Successor {
    /// Never loads the library.
    pub const fn new(soname: &'static CStr) -> Successor {
        Successor { soname, handle: OnceLock::new() }
    }

    /// The address of one of its functions; `name` ends with NUL.
    pub fn function(&self, name: &str) -> Option<usize> {
        let name = CStr::from_bytes_with_nul(name.as_bytes()).ok()?;
        // SAFETY: a C string; with RTLD_NOLOAD no code is loaded.
        let find = || unsafe { libc::dlopen(self.soname.as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD) } as usize;
        let handle = Some(*self.handle.get_or_init(find)).filter(|handle| *handle != 0)?;
        // SAFETY: a C string, and a handle that is never closed.
        Some(unsafe { libc::dlsym(handle as *mut _, name.as_ptr()) } as usize).filter(|address| *address != 0)
    }
}

/// Defines `NAME_compat` for each function, which calls the function of `$soname` or else this library's. Arguments
/// other than the handle are passed on as machine words, because their C types differ between the two.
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
                // SAFETY: both targets take these words, and return an enum of 32 bits.
                unsafe { std::mem::transmute::<*const (), Function>(target)($first $(, $word)*) }
            }
        };)*
    };
}
