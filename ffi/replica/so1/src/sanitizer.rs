//! Keeps ThreadSanitizer from reporting false races in a program that was compiled with it.
//!
//! The sanitizer sees neither Rust's locks nor its atomics, but it does see the library's calls of `malloc`, `memcpy`
//! and `free`. So it would report races on the library's own memory, and on the state that the callbacks share.
//!
//! This module therefore marks each point where a thread passes between the program and the library. Inside the
//! library, the sanitizer ignores all accesses. And it learns that what one thread did before it entered the library
//! precedes what another does after it has left it, as if the library had one mutex. Accesses that the program makes
//! without any such order are still reported.

use std::ffi::{c_void, CStr};
use std::sync::OnceLock;

type Synchronize = unsafe extern "C" fn(*const c_void);
type Switch = unsafe extern "C" fn();

/// The functions of the sanitizer's runtime.
#[derive(Clone, Copy)]
struct Sanitizer {
    acquire: Synchronize,
    release: Synchronize,
    begin_ignoring: Switch,
    end_ignoring: Switch,
}

/// The result of the search for the sanitizer. Its address also identifies the imagined mutex.
static FOUND: OnceLock<Option<Sanitizer>> = OnceLock::new();

/// Runs code of the library, on a thread that is new or comes from the program.
pub fn in_library<R>(body: impl FnOnce() -> R) -> R {
    let Some(sanitizer) = Sanitizer::get() else { return body() };
    sanitizer.enter_library();
    let result = body();
    sanitizer.leave_library();
    result
}

/// Runs a callback of the program. Only code inside [`in_library`] may call this.
pub fn in_program<R>(callback: impl FnOnce() -> R) -> R {
    let Some(sanitizer) = Sanitizer::get() else { return callback() };
    sanitizer.leave_library();
    let result = callback();
    sanitizer.enter_library();
    result
}

impl Sanitizer {
    fn get() -> Option<Sanitizer> {
        if let Some(found) = FOUND.get() {
            return *found;
        }
        // The search needs the dynamic linker's lock. It runs outside `get_or_init`, because a constructor that holds
        // that lock may call this library, and must not wait for a thread that is searching.
        let found = Sanitizer::find();
        *FOUND.get_or_init(|| found)
    }

    fn find() -> Option<Sanitizer> {
        // SAFETY: the runtimes of GCC and Clang define these functions with these types.
        unsafe {
            Some(Sanitizer {
                acquire: std::mem::transmute::<*mut c_void, Synchronize>(symbol(c"__tsan_acquire")?),
                release: std::mem::transmute::<*mut c_void, Synchronize>(symbol(c"__tsan_release")?),
                begin_ignoring: std::mem::transmute::<*mut c_void, Switch>(symbol(c"__tsan_ignore_thread_begin")?),
                end_ignoring: std::mem::transmute::<*mut c_void, Switch>(symbol(c"__tsan_ignore_thread_end")?),
            })
        }
    }

    fn enter_library(self) {
        // SAFETY: the functions change only the sanitizer's records, and the address is only a key.
        unsafe {
            (self.release)((&raw const FOUND).cast());
            (self.begin_ignoring)();
        }
    }

    fn leave_library(self) {
        // SAFETY: as in `enter_library`, which this thread has called before.
        unsafe {
            (self.end_ignoring)();
            (self.acquire)((&raw const FOUND).cast());
        }
    }
}

fn symbol(name: &CStr) -> Option<*mut c_void> {
    // SAFETY: the name is a C string.
    let address = unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr()) };
    if address.is_null() {
        // The program must not find this failure in its own next call of `dlerror`.
        // SAFETY: the call takes no argument, and its result is not used.
        unsafe { libc::dlerror() };
        return None;
    }
    Some(address)
}
