//! Memory for keys: pages of their own, which core dumps leave out and which are wiped before they are freed.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;
use std::ptr::NonNull;

use zeroize::Zeroize;

/// Anonymous pages that begin as zeros.
struct SecretPages {
    base: NonNull<u8>,
    len: usize,
}

// SAFETY: it owns its pages as a `Box<[u8]>` does.
unsafe impl Send for SecretPages {}
// SAFETY: a shared reference allows only reading.
unsafe impl Sync for SecretPages {}

impl SecretPages {
    fn new(len: usize) -> SecretPages {
        let (access, kind) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
        // SAFETY: a new mapping at an address that the kernel chooses.
        let base = unsafe { libc::mmap(std::ptr::null_mut(), len.max(1), access, kind, -1, 0) };
        assert!(base != libc::MAP_FAILED, "no memory for a key");
        // SAFETY: the advice changes no contents, and concerns only that mapping.
        unsafe { libc::madvise(base, len.max(1), libc::MADV_DONTDUMP) };
        SecretPages { base: NonNull::new(base.cast()).expect("the kernel does not choose address 0"), len }
    }

    fn bytes_mut(&mut self) -> &mut [std::mem::MaybeUninit<u8>] {
        // SAFETY: the mapping has `len` bytes, and `self` is borrowed exclusively.
        unsafe { std::slice::from_raw_parts_mut(self.base.as_ptr().cast(), self.len) }
    }
}

impl Drop for SecretPages {
    fn drop(&mut self) {
        self.bytes_mut().zeroize();
        // SAFETY: this is the mapping of `new`, and no reference into it outlives `self`.
        unsafe { libc::munmap(self.base.as_ptr().cast(), self.len.max(1)) };
    }
}

/// A value in pages that are excluded from core dumps and wiped on drop. The caller must wipe the stack on which it
/// built the value.
pub struct Secret<T>(SecretPages, PhantomData<T>);

impl<T> Secret<T> {
    /// Moves `value` into protected pages.
    pub fn new(value: T) -> Secret<T> {
        const { assert!(align_of::<T>() <= 4096) };
        let vault = SecretPages::new(size_of::<T>());
        // SAFETY: the mapping is large enough, and aligned to a page.
        unsafe { vault.base.cast::<T>().write(value) };
        Secret(vault, PhantomData)
    }
}

impl<T> Deref for Secret<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        // SAFETY: `new` has written the value, and it stays valid until `drop`.
        unsafe { self.0.base.cast().as_ref() }
    }
}

impl<T> Drop for Secret<T> {
    fn drop(&mut self) {
        // SAFETY: the value is valid, and is not used again.
        unsafe { self.0.base.cast::<T>().drop_in_place() };
    }
}

impl<T> fmt::Debug for Secret<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

/// Bytes in pages that are excluded from core dumps and wiped on drop.
pub struct SecretBytes(SecretPages);

impl SecretBytes {
    /// Copies `bytes` into protected pages.
    pub fn new(bytes: &[u8]) -> SecretBytes {
        let mut vault = SecretPages::new(bytes.len());
        // Byte by byte, because a vectorized copy would leave the key in registers, which a core dump includes.
        for (to, byte) in vault.bytes_mut().iter_mut().zip(bytes) {
            to.write(std::hint::black_box(*byte));
        }
        SecretBytes(vault)
    }
}

impl AsRef<[u8]> for SecretBytes {
    fn as_ref(&self) -> &[u8] {
        // SAFETY: `new` has written all `len` bytes, and nothing changes them while `self` is borrowed.
        unsafe { std::slice::from_raw_parts(self.0.base.as_ptr(), self.0.len) }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn is_dumped(address: usize) -> bool {
        let range = |line: &str| {
            let (start, end) = line.split_once(' ')?.0.split_once('-')?;
            Some(usize::from_str_radix(start, 16).ok()?..usize::from_str_radix(end, 16).ok()?)
        };
        let maps = std::fs::read_to_string("/proc/self/smaps").expect("procfs");
        let mut lines = maps.lines().skip_while(|line| !range(line).is_some_and(|range| range.contains(&address)));
        !lines.find(|line| line.starts_with("VmFlags:")).expect("it is mapped").contains(" dd")
    }

    #[test]
    fn a_secret_keeps_its_value_and_is_dropped_once() {
        let shared = Arc::new(5_u8);
        let (secret, bytes) = (Secret::new(Arc::clone(&shared)), SecretBytes::new(b"key"));
        assert_eq!((**secret, bytes.as_ref(), SecretBytes::new(b"").as_ref()), (5, &b"key"[..], &b""[..]));
        drop(secret);
        assert_eq!(Arc::strong_count(&shared), 1);
    }

    #[test]
    fn a_secret_is_left_out_of_core_dumps() {
        let (secret, bytes, ordinary) = (Secret::new(5_u8), SecretBytes::new(b"key"), Box::new(5_u8));
        let pointers = [std::ptr::from_ref(&*secret), bytes.as_ref().as_ptr(), std::ptr::from_ref(&*ordinary)];
        assert_eq!(pointers.map(|pointer| is_dumped(pointer.addr())), [false, false, true]);
    }
}
