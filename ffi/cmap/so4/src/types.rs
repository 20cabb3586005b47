//! Types of `corosync/cmap.h`, as they lie in the memory of C programs.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;

use evensong_types::CEnum;

/// Handle of a connection, from `cmap_initialize`. 0 is never valid.
pub type cmap_handle_t = u64;

/// Handle of an iteration, from `cmap_iter_init`.
pub type cmap_iter_handle_t = u64;

/// Handle of a tracker, from `cmap_track_add`.
pub type cmap_track_handle_t = u64;

/// Longest name of a key.
pub const CMAP_KEYNAME_MAXLEN: i32 = 255;
/// Shortest name of a key.
pub const CMAP_KEYNAME_MINLEN: i32 = 3;

/// Track keys that are added.
pub const CMAP_TRACK_ADD: i32 = 4;
/// Track keys that are deleted.
pub const CMAP_TRACK_DELETE: i32 = 1;
/// Track keys whose value changes.
pub const CMAP_TRACK_MODIFY: i32 = 2;
/// Track all keys that begin with the name. Callbacks never get this.
pub const CMAP_TRACK_PREFIX: i32 = 8;

/// Types of values.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cmap_value_types_t {
    /// `int8_t`
    CMAP_VALUETYPE_INT8 = 1,
    /// `uint8_t`
    CMAP_VALUETYPE_UINT8 = 2,
    /// `int16_t`
    CMAP_VALUETYPE_INT16 = 3,
    /// `uint16_t`
    CMAP_VALUETYPE_UINT16 = 4,
    /// `int32_t`
    CMAP_VALUETYPE_INT32 = 5,
    /// `uint32_t`
    CMAP_VALUETYPE_UINT32 = 6,
    /// `int64_t`
    CMAP_VALUETYPE_INT64 = 7,
    /// `uint64_t`
    CMAP_VALUETYPE_UINT64 = 8,
    /// `float`
    CMAP_VALUETYPE_FLOAT = 9,
    /// `double`
    CMAP_VALUETYPE_DOUBLE = 10,
    /// Text with its final NUL.
    CMAP_VALUETYPE_STRING = 11,
    /// Any bytes.
    CMAP_VALUETYPE_BINARY = 12,
}

/// The maps; the header has two names for the first one.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cmap_map_t {
    /// The configuration.
    CMAP_MAP_ICMAP = 0,
    /// Statistics.
    CMAP_MAP_STATS = 1,
}

/// A value in a callback. Where there is none, `type` and `len` are 0.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cmap_notify_value {
    /// Its type.
    pub r#type: MaybeUninit<cmap_value_types_t>,
    /// Its length in bytes; a text's includes its final NUL.
    pub len: usize,
    /// Its bytes, valid until the function returns.
    pub data: *const c_void,
}

/// Gets a change of a tracked key. `event` is one of `CMAP_TRACK_ADD`, `CMAP_TRACK_MODIFY` and
/// `CMAP_TRACK_DELETE`.
pub type cmap_notify_fn_t = Option<
    unsafe extern "C-unwind" fn(
        cmap_handle: cmap_handle_t,
        cmap_track_handle: cmap_track_handle_t,
        event: i32,
        key_name: *const c_char,
        new_value: cmap_notify_value,
        old_value: cmap_notify_value,
        user_data: *mut c_void,
    ),
>;

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for cmap_value_types_t {}
// SAFETY: as above.
unsafe impl CEnum for cmap_map_t {}
const _: () = {
    assert!(size_of::<cmap_value_types_t>() == 4);
    assert!(size_of::<cmap_map_t>() == 4);
    assert!(size_of::<cmap_notify_value>() == 3 * size_of::<usize>());
};
