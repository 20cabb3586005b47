//! The C types of `corosync/cmap.h`.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;

use evensong_types::CEnum;

/// Connection handle from `cmap_initialize`. 0 is never valid.
pub type cmap_handle_t = u64;

/// Iterator handle from `cmap_iter_init`.
pub type cmap_iter_handle_t = u64;

/// Tracker handle from `cmap_track_add`.
pub type cmap_track_handle_t = u64;

/// Maximum length of a key name.
pub const CMAP_KEYNAME_MAXLEN: i32 = 255;
/// Minimum length of a key name.
pub const CMAP_KEYNAME_MINLEN: i32 = 3;

/// Track keys that are added.
pub const CMAP_TRACK_ADD: i32 = 4;
/// Track keys that are deleted.
pub const CMAP_TRACK_DELETE: i32 = 1;
/// Track keys whose value changes.
pub const CMAP_TRACK_MODIFY: i32 = 2;
/// Treat the key name as a prefix. Never passed to a callback.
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
    /// NUL-terminated string.
    CMAP_VALUETYPE_STRING = 11,
    /// Binary data.
    CMAP_VALUETYPE_BINARY = 12,
}

/// The maps. Their C declaration is not generated from this enum, because C has two names for the first map.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cmap_map_t {
    /// The configuration.
    CMAP_MAP_ICMAP = 0,
    /// Statistics.
    CMAP_MAP_STATS = 1,
}

/// A value passed to a callback. `type` and `len` are 0 if there is no value.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cmap_notify_value {
    /// Type of the value.
    pub r#type: MaybeUninit<cmap_value_types_t>,
    /// Length in bytes, including a string's terminating NUL.
    pub len: usize,
    /// The value, valid until the callback returns.
    pub data: *const c_void,
}

/// Called when a tracked key changes. `event` is `CMAP_TRACK_ADD`, `CMAP_TRACK_MODIFY` or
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
