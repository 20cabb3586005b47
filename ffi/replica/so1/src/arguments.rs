//! Validates the arguments of C callers, and converts their options.

use std::ffi::{c_char, c_int, c_void, CStr};
use std::time::Duration;

use evensong_client::{ElectionOptions, Replica, ReplicaOptions};
use evensong_runtime::arguments::array;
use evensong_types::cs_error_t;

use crate::failure::{Failure, Result};
use crate::machine::{loss_handler, Machine, Pointer};
use crate::types::*;

/// No structure will grow beyond this, so a greater `size` is uninitialized.
const STRUCTURE_MAX: usize = 65536;
/// What the prefix `replica:` leaves of a group's name.
const NAME_MAX: usize = 120;

const _: () = assert!(EVENSONG_REPLICA_UPDATE_MAX == Replica::<Machine>::MAX_UPDATE_SIZE);
// These are the sizes of the first release, without padding. When a structure grows, `size` must still accept them, and
// `options` must then zero the fields that the caller lacks.
const _: () = assert!(size_of::<evensong_replica_options_t>() == 9 * size_of::<usize>() + 8);
const _: () = assert!(size_of::<evensong_election_options_t>() == 4 * size_of::<usize>() + 8);

pub fn required<T>(pointer: *mut T, name: &str) -> Result<*mut T> {
    Some(pointer).filter(|pointer| !pointer.is_null()).ok_or_else(|| Failure::null(name))
}

/// # Safety
/// `data` is NULL, or has `len` bytes that do not change during `'a`.
pub unsafe fn bytes<'a>(data: *const c_void, len: usize) -> Result<&'a [u8]> {
    // SAFETY: the caller guarantees what `array` needs.
    unsafe { array(data.cast(), len) }.map_err(|_| Failure::invalid(format!("data is NULL or cannot have {len} bytes")))
}

/// As `bytes`, but rejects an excessive length before it makes a slice of it.
///
/// # Safety
/// As for `bytes`.
pub unsafe fn update<'a>(data: *const c_void, len: usize) -> Result<&'a [u8]> {
    if len > EVENSONG_REPLICA_UPDATE_MAX {
        return Err(evensong_client::Error::TooBig { len, max: EVENSONG_REPLICA_UPDATE_MAX }.into());
    }
    // SAFETY: the caller guarantees what `bytes` needs.
    unsafe { bytes(data, len) }
}

/// # Safety
/// `name` is NULL, or a C string that does not change during `'a`.
pub unsafe fn name<'a>(name: *const c_char) -> Result<&'a str> {
    // SAFETY: the pointer is not NULL, so the caller guarantees that it is a string.
    let name = unsafe { CStr::from_ptr(required(name.cast_mut(), "name")?) };
    let name = name.to_str().map_err(|_| Failure::invalid("name is not valid UTF-8"))?;
    if name.len() > NAME_MAX {
        let text = format!("name has {} bytes: shorten it to {NAME_MAX}", name.len());
        return Err(Failure::new(cs_error_t::CS_ERR_NAME_TOO_LONG, text));
    }
    Ok(name)
}

/// A timeout as for poll(2).
pub fn timeout(milliseconds: c_int) -> Duration {
    u64::try_from(milliseconds).map_or(Duration::MAX, Duration::from_millis)
}

/// The validated `size` of a structure that begins with that field.
///
/// # Safety
/// `structure` is NULL or readable.
pub unsafe fn size<T>(structure: *const T, name: &str) -> Result<usize> {
    // SAFETY: the pointer is not NULL, so the caller guarantees that its first field is readable.
    let size = unsafe { required(structure.cast_mut(), name)?.cast::<usize>().read() };
    if !(size_of::<T>()..=STRUCTURE_MAX).contains(&size) {
        return Err(Failure::invalid(format!("{name}->size is {size}: set it to the size of the structure")));
    }
    Ok(size)
}

/// Copies the caller's options. Those of a later release are accepted if all their new fields are zero.
///
/// # Safety
/// `options` is NULL, or has as many readable bytes as its `size` says.
pub unsafe fn options<T: Copy>(options: *const T) -> Result<T> {
    // SAFETY: the caller guarantees that the structure has this size.
    let all = unsafe { bytes(options.cast(), size(options, "options")?) }?;
    if all[size_of::<T>()..].iter().any(|byte| *byte != 0) {
        let text = "options has a field that this release does not know: leave it zero, or upgrade the library";
        return Err(Failure::new(cs_error_t::CS_ERR_NOT_SUPPORTED, text));
    }
    // SAFETY: the structure is at least as large as `T`.
    Ok(unsafe { options.read() })
}

/// # Safety
/// `saved_version` is NULL or a C string.
pub unsafe fn replica_options(from: &evensong_replica_options_t) -> Result<ReplicaOptions> {
    let mut options = ReplicaOptions::new(loss_handler(from.loss, Pointer(from.context))?);
    if !from.saved_version.is_null() {
        // SAFETY: the pointer is not NULL, so the caller guarantees that it is a string.
        options = options.resume(unsafe { CStr::from_ptr(from.saved_version) }.to_string_lossy().parse()?);
    }
    if let Some(timeout) = duration(from.timeout_ms) {
        options = options.timeout(timeout);
    }
    match from.flags {
        0 => Ok(options),
        EVENSONG_REPLICA_START_WITH_ALL => Ok(options.wait_for_all(true)),
        EVENSONG_REPLICA_START_WITH_MAJORITY => Ok(options.wait_for_all(false)),
        flags => {
            let text = format!("options->flags is {flags:#x}: use 0 or one of EVENSONG_REPLICA_START_*");
            Err(Failure::new(cs_error_t::CS_ERR_BAD_FLAGS, text))
        }
    }
}

pub fn election_options(from: &evensong_election_options_t) -> Result<ElectionOptions> {
    let mut options = ElectionOptions::new(loss_handler(from.loss, Pointer(from.context))?);
    if let Some(timeout) = duration(from.timeout_ms) {
        options = options.timeout(timeout);
    }
    if let Some(lease) = duration(from.lease_ms) {
        options = options.lease(lease);
    }
    Ok(options)
}

/// `None` for 0, which selects the default.
fn duration(milliseconds: u32) -> Option<Duration> {
    (milliseconds > 0).then(|| Duration::from_millis(milliseconds.into()))
}
