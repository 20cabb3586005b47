//! Converts the arguments of SA Forum calls. NULL pointers and invalid lengths give `SA_AIS_ERR_INVALID_PARAM`.

use std::ffi::{c_char, c_void};

use evensong_connection::Mode;
use evensong_proto::Status;
use evensong_types::saais::*;

use crate::Result;

/// The newest version of an API that a library implements: release letter, major and minor number.
pub type Version = (u8, u8, u8);

/// Runs the body of an entry point with panics caught and thread cancellation disabled. It is not generic, so that it
/// is compiled once instead of for each entry point of each soname.
#[inline(never)]
pub fn call(body: &dyn Fn() -> Result) -> SaAisErrorT {
    SaAisErrorT::from_status(evensong_runtime::arguments::status(body))
}

/// Fails with `error` unless the condition holds.
pub(crate) fn ensure(condition: bool, error: Status) -> Result {
    condition.then_some(()).ok_or(error)
}

/// A required input.
///
/// # Safety
/// `pointer` is NULL or valid for `'a`.
pub unsafe fn input<'a, T>(pointer: *const T) -> Result<&'a T> {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { pointer.as_ref() }.ok_or(Status::InvalidParam)
}

/// Borrows a C array. `pointer` may be NULL if `count` is 0.
///
/// # Safety
/// `pointer` is NULL or points to `count` elements that are valid for `'a`.
pub(crate) unsafe fn array<'a, T>(pointer: *const T, count: u64) -> Result<&'a [T]> {
    if count == 0 {
        return Ok(&[]);
    }
    ensure(!pointer.is_null() && count <= (isize::MAX as usize / size_of::<T>()) as u64, Status::InvalidParam)?;
    // SAFETY: the caller guarantees that the pointers are valid.
    Ok(unsafe { std::slice::from_raw_parts(pointer, count as usize) })
}

/// Borrows a C buffer. `pointer` may be NULL if `size` is 0.
///
/// # Safety
/// `pointer` is NULL or points to `size` bytes that are valid for `'a`.
pub unsafe fn bytes<'a>(pointer: *const c_void, size: SaSizeT) -> Result<&'a [u8]> {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { array(pointer.cast(), size) }
}

/// A required name.
///
/// # Safety
/// As [`input`].
#[inline(never)]
pub unsafe fn name<'a>(pointer: *const SaNameT) -> Result<&'a [u8]> {
    // SAFETY: the caller guarantees that the pointers are valid.
    let name = unsafe { input(pointer) }?;
    name.value.get(..name.length.into()).ok_or(Status::InvalidParam)
}

/// Copies bytes into a fixed-size array padded with NULs. Returns the number of bytes copied, and the array.
pub(crate) fn padded<const N: usize>(bytes: &[u8]) -> (u16, [u8; N]) {
    let (length, mut value) = (bytes.len().min(N), [0; N]);
    value[..length].copy_from_slice(&bytes[..length]);
    (length as u16, value)
}

pub(crate) fn c_name(bytes: &[u8]) -> SaNameT {
    let (length, value) = padded(bytes);
    SaNameT { length, value }
}

/// Returns a copy of `items` that the client releases with `free`. One zeroed element follows the copy, because clients
/// use a returned byte array as a C string.
pub(crate) fn allocate<T: Copy>(items: &[T]) -> Result<*mut T> {
    // SAFETY: calloc has no preconditions.
    let copy = unsafe { libc::calloc(items.len() + 1, size_of::<T>()) }.cast::<T>();
    ensure(!copy.is_null(), Status::NoMemory)?;
    // SAFETY: just allocated, and large enough.
    unsafe { copy.copy_from_nonoverlapping(items.as_ptr(), items.len()) };
    Ok(copy)
}

/// Copies `items` to the client's buffer, or allocates one if that is NULL. Returns the buffer. If the client's buffer
/// is too small, nothing is copied and the error is `SA_AIS_ERR_NO_SPACE`.
///
/// # Safety
/// `buffer` is NULL or has room for `capacity` elements.
pub(crate) unsafe fn fill<T: Copy>(buffer: *mut T, capacity: u64, items: &[T]) -> Result<*mut T> {
    if buffer.is_null() {
        return allocate(items);
    }
    ensure(items.len() as u64 <= capacity, Status::NoSpace)?;
    // SAFETY: the caller guarantees the capacity, and the check above shows that the items fit.
    unsafe { buffer.copy_from_nonoverlapping(items.as_ptr(), items.len()) };
    Ok(buffer)
}

/// Checks the requested version, and replaces it with the supported one even if the check fails.
pub(crate) fn negotiate(version: Option<&mut SaVersionT>, (release, major, minor): Version) -> Result {
    let version = version.ok_or(Status::InvalidParam)?;
    let supported = SaVersionT { releaseCode: release as c_char, majorVersion: major, minorVersion: minor };
    let requested = std::mem::replace(version, supported);
    let is_known = (1..=major).contains(&requested.majorVersion);
    ensure(requested.releaseCode == supported.releaseCode && is_known, Status::Version)
}

/// The meaning of a `SaDispatchFlagsT`.
pub(crate) fn mode(flags: u32) -> Option<Mode> {
    match flags {
        1 => Some(Mode::One),
        2 => Some(Mode::All),
        3 => Some(Mode::Blocking),
        _ => None,
    }
}
