//! Validates the arguments of C callers, and converts their options.

use std::ffi::{c_char, c_int, c_void, CStr, OsStr};
use std::mem::{offset_of, MaybeUninit};
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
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
// Options have no padding, in which a later field could hide.
const _: () = assert!(size_of::<evensong_replica_options_t>() == 12 * size_of::<usize>() + 16);
const _: () = assert!(size_of::<evensong_election_options_t>() == 5 * size_of::<usize>() + 8);

/// A structure that begins with its `size`, and has grown since the first release.
pub trait Growing: Sized {
    /// Its sizes in earlier releases, which are permanent.
    const EARLIER_SIZES: &[usize];
}

impl Growing for evensong_replica_options_t {
    const EARLIER_SIZES: &[usize] = &[offset_of!(Self, directory), offset_of!(Self, digest)];
}

impl Growing for evensong_election_options_t {
    const EARLIER_SIZES: &[usize] = &[offset_of!(Self, directory)];
}

impl Growing for evensong_replica_status_t {
    const EARLIER_SIZES: &[usize] = &[offset_of!(Self, directory), offset_of!(Self, remark)];
}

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

/// The validated `size` of a structure: that of an earlier release, of this one, or of a later one.
///
/// # Safety
/// `structure` is NULL, or its first field is readable.
unsafe fn size<T: Growing>(structure: *const T, name: &str) -> Result<usize> {
    // SAFETY: the pointer is not NULL, so the caller guarantees that its first field is readable.
    let size = unsafe { required(structure.cast_mut(), name)?.cast::<usize>().read() };
    let has_all_fields = (size_of::<T>()..=STRUCTURE_MAX).contains(&size);
    if !T::EARLIER_SIZES.contains(&size) && !has_all_fields {
        return Err(Failure::invalid(format!("{name}->size is {size}: set it to the size of the structure")));
    }
    Ok(size)
}

/// Copies the caller's options. The fields that an earlier release lacks become zero. The options of a later release
/// are accepted if all their new fields are zero.
///
/// # Safety
/// `options` is NULL, or has as many readable bytes as its `size` says. Zero is a valid value of each field of `T`.
pub unsafe fn options<T: Growing>(options: *const T) -> Result<T> {
    // SAFETY: the caller guarantees that the structure has this size.
    let all = unsafe { bytes(options.cast(), size(options, "options")?) }?;
    let (known, unknown) = all.split_at(all.len().min(size_of::<T>()));
    if unknown.iter().any(|byte| *byte != 0) {
        let text = "options has a field that this release does not know: leave it zero, or upgrade the library";
        return Err(Failure::new(cs_error_t::CS_ERR_NOT_SUPPORTED, text));
    }
    let mut copy = MaybeUninit::<T>::zeroed();
    // SAFETY: `known` fits into `T` and ends with a whole field, and the remaining fields may be zero.
    unsafe {
        copy.as_mut_ptr().cast::<u8>().copy_from(known.as_ptr(), known.len());
        Ok(copy.assume_init())
    }
}

/// Stores as many fields of `status` as the caller's structure has.
///
/// # Safety
/// `out` is NULL, or has as many writable bytes as its `size` says.
pub unsafe fn store_status(out: *mut evensong_replica_status_t, mut status: evensong_replica_status_t) -> Result<()> {
    // SAFETY: the caller guarantees that the first field is readable.
    let available = unsafe { size(out, "status") }?;
    status.size = status.size.min(available);
    // SAFETY: both structures have at least this many bytes.
    unsafe { out.cast::<u8>().copy_from((&raw const status).cast(), status.size) };
    Ok(())
}

/// # Safety
/// `saved_version` and `directory` are NULL or C strings, and `nodes` is NULL or has `node_count` ids.
pub unsafe fn replica_options(from: &evensong_replica_options_t) -> Result<ReplicaOptions> {
    let mut options = ReplicaOptions::new(loss_handler(from.loss, Pointer(from.context))?);
    if !from.saved_version.is_null() {
        // SAFETY: the pointer is not NULL, so the caller guarantees that it is a string.
        options = options.resume(unsafe { CStr::from_ptr(from.saved_version) }.to_string_lossy().parse()?);
    }
    if let Some(timeout) = duration(from.timeout_ms) {
        options = options.timeout(timeout);
    }
    // SAFETY: the caller guarantees that it is NULL or a string.
    if let Some(path) = unsafe { directory(from.directory) }? {
        options = options.directory(path);
    }
    options = options.program_version(from.program_version);
    if from.node_count > 0 {
        let nodes = required(from.nodes.cast_mut(), "options->nodes")?;
        // SAFETY: the pointer is not NULL, so the caller guarantees that it has this many ids.
        options = options.nodes(unsafe { std::slice::from_raw_parts(nodes, from.node_count as usize) }.iter().copied());
    }
    if from.flags & EVENSONG_REPLICA_INITIAL_STATE_COUNTS != 0 {
        options = options.initial_state_counts();
    }
    match from.flags & !EVENSONG_REPLICA_INITIAL_STATE_COUNTS {
        0 => Ok(options),
        EVENSONG_REPLICA_START_WITH_ALL => Ok(options.wait_for_all(true)),
        EVENSONG_REPLICA_START_WITH_MAJORITY => Ok(options.wait_for_all(false)),
        _ => {
            let text = format!(
                "options->flags is {:#x}: use at most one of EVENSONG_REPLICA_START_*, and no other flag than \
                 EVENSONG_REPLICA_INITIAL_STATE_COUNTS",
                from.flags
            );
            Err(Failure::new(cs_error_t::CS_ERR_BAD_FLAGS, text))
        }
    }
}

/// # Safety
/// `directory` is NULL or a C string.
pub unsafe fn election_options(from: &evensong_election_options_t) -> Result<ElectionOptions> {
    let mut options = ElectionOptions::new(loss_handler(from.loss, Pointer(from.context))?);
    if let Some(timeout) = duration(from.timeout_ms) {
        options = options.timeout(timeout);
    }
    if let Some(lease) = duration(from.lease_ms) {
        options = options.lease(lease);
    }
    // SAFETY: the caller guarantees that it is NULL or a string.
    if let Some(path) = unsafe { directory(from.directory) }? {
        options = options.directory(path);
    }
    Ok(options)
}

/// `None` for NULL, which keeps the state in memory. Unlike a name, a path need not be UTF-8.
///
/// # Safety
/// `path` is NULL or a C string.
unsafe fn directory(path: *const c_char) -> Result<Option<PathBuf>> {
    if path.is_null() {
        return Ok(None);
    }
    // SAFETY: the pointer is not NULL, so the caller guarantees that it is a string.
    let path = unsafe { CStr::from_ptr(path) };
    if path.is_empty() {
        return Err(Failure::invalid("options->directory is empty: set it to a path, or to NULL for no directory"));
    }
    Ok(Some(OsStr::from_bytes(path.to_bytes()).into()))
}

/// `None` for 0, which selects the default.
fn duration(milliseconds: u32) -> Option<Duration> {
    if milliseconds == 0 {
        return None;
    }
    Some(Duration::from_millis(milliseconds.into()))
}
