//! The C types of `corosync/confdb.h` in corosync 1.

use std::ffi::c_void;
use std::mem::MaybeUninit;

use evensong_types::CEnum;

/// Connection handle from `confdb_initialize`. 0 is never valid.
pub type confdb_handle_t = u64;

/// Handle of an object. It is valid on all connections of the process.
pub type hdb_handle_t = u64;

/// Types of values.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum confdb_value_types_t {
    /// `int16_t`
    CONFDB_VALUETYPE_INT16,
    /// `uint16_t`
    CONFDB_VALUETYPE_UINT16,
    /// `int32_t`
    CONFDB_VALUETYPE_INT32,
    /// `uint32_t`
    CONFDB_VALUETYPE_UINT32,
    /// `int64_t`
    CONFDB_VALUETYPE_INT64,
    /// `uint64_t`
    CONFDB_VALUETYPE_UINT64,
    /// `float`
    CONFDB_VALUETYPE_FLOAT,
    /// `double`
    CONFDB_VALUETYPE_DOUBLE,
    /// NUL-terminated string.
    CONFDB_VALUETYPE_STRING,
    /// Binary data.
    CONFDB_VALUETYPE_ANY,
}

/// Tracking depth below an object.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum confdb_track_depth_t {
    /// The object's own keys, and the creation and deletion of its direct children.
    CONFDB_TRACK_DEPTH_ONE,
    /// All descendants.
    CONFDB_TRACK_DEPTH_RECURSIVE,
}

/// Kind of key change.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum confdb_change_type_t {
    /// The key was created.
    OBJECT_KEY_CREATED,
    /// The key's value was replaced.
    OBJECT_KEY_REPLACED,
    /// The key was deleted.
    OBJECT_KEY_DELETED,
}

/// Phase of a configuration reload.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum confdb_reload_type_t {
    /// The reload has started.
    CONFDB_RELOAD_NOTIFY_START,
    /// The reload has completed.
    CONFDB_RELOAD_NOTIFY_END,
    /// The reload has failed.
    CONFDB_RELOAD_NOTIFY_FAILED,
}

/// Called when a key of a tracked object changes. Despite their names, the first object handle is
/// the key's object and the second the tracked object's parent, as in corosync 1.
pub type confdb_key_change_notify_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: confdb_handle_t,
        change_type: MaybeUninit<confdb_change_type_t>,
        parent_object_handle: hdb_handle_t,
        object_handle: hdb_handle_t,
        object_name: *const c_void,
        object_name_len: usize,
        key_name: *const c_void,
        key_name_len: usize,
        key_value: *const c_void,
        key_value_len: usize,
    ),
>;

/// Called when an object is created. Despite their names, the first object handle is the new object
/// and the second its parent, as in corosync 1.
pub type confdb_object_create_notify_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: confdb_handle_t,
        parent_object_handle: hdb_handle_t,
        object_handle: hdb_handle_t,
        name_pt: *const c_void,
        name_len: usize,
    ),
>;

/// Called when an object is deleted.
pub type confdb_object_delete_notify_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: confdb_handle_t,
        parent_object_handle: hdb_handle_t,
        name_pt: *const c_void,
        name_len: usize,
    ),
>;

/// Called for each phase of a configuration reload, if the root object is tracked.
pub type confdb_reload_notify_fn_t =
    Option<unsafe extern "C-unwind" fn(handle: confdb_handle_t, r#type: MaybeUninit<confdb_reload_type_t>)>;

/// Callbacks of `confdb_initialize`.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct confdb_callbacks_t {
    /// Object creation callback.
    pub confdb_object_create_change_notify_fn: confdb_object_create_notify_fn_t,
    /// Object deletion callback.
    pub confdb_object_delete_change_notify_fn: confdb_object_delete_notify_fn_t,
    /// Key change callback.
    pub confdb_key_change_notify_fn: confdb_key_change_notify_fn_t,
    /// Reload callback. Absent in clients built against corosync before 1.2.2.
    pub confdb_reload_notify_fn: confdb_reload_notify_fn_t,
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for confdb_value_types_t {}
const _: () = {
    assert!(size_of::<confdb_value_types_t>() == 4 && size_of::<confdb_change_type_t>() == 4);
    assert!(size_of::<confdb_reload_type_t>() == 4 && size_of::<confdb_callbacks_t>() == 4 * size_of::<usize>());
};
