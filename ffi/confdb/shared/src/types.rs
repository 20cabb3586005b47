//! Types of `corosync/confdb.h` of corosync 1, as they lie in the memory of C programs.

use std::ffi::c_void;
use std::mem::MaybeUninit;

use evensong_types::CEnum;

/// Handle of a connection, from `confdb_initialize`. 0 is never valid.
pub type confdb_handle_t = u64;

/// Handle of an object. It is good on all connections of the process.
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
    /// Text with its final NUL.
    CONFDB_VALUETYPE_STRING,
    /// Any bytes.
    CONFDB_VALUETYPE_ANY,
}

/// What is tracked besides an object itself.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum confdb_track_depth_t {
    /// Objects in it.
    CONFDB_TRACK_DEPTH_ONE,
    /// Objects in it, and all in them.
    CONFDB_TRACK_DEPTH_RECURSIVE,
}

/// What has happened to a key.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum confdb_change_type_t {
    /// It is new.
    OBJECT_KEY_CREATED,
    /// It has another value.
    OBJECT_KEY_REPLACED,
    /// It is gone.
    OBJECT_KEY_DELETED,
}

/// Where reading the configuration file again is.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum confdb_reload_type_t {
    /// It begins.
    CONFDB_RELOAD_NOTIFY_START,
    /// It is done.
    CONFDB_RELOAD_NOTIFY_END,
    /// It did not work.
    CONFDB_RELOAD_NOTIFY_FAILED,
}

/// Gets a change of a key of a tracked object. Whatever the names of the first two objects say, they are the object
/// of the key, and the one that the tracked object is in: so corosync 1 had it.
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

/// Gets a new object. Whatever the names of the first two objects say, they are the new one, and the one that it is
/// in: so corosync 1 had it.
pub type confdb_object_create_notify_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: confdb_handle_t,
        parent_object_handle: hdb_handle_t,
        object_handle: hdb_handle_t,
        name_pt: *const c_void,
        name_len: usize,
    ),
>;

/// Gets the end of an object.
pub type confdb_object_delete_notify_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: confdb_handle_t,
        parent_object_handle: hdb_handle_t,
        name_pt: *const c_void,
        name_len: usize,
    ),
>;

/// Gets how reading the configuration file again goes, where the root is tracked.
pub type confdb_reload_notify_fn_t =
    Option<unsafe extern "C-unwind" fn(handle: confdb_handle_t, r#type: MaybeUninit<confdb_reload_type_t>)>;

/// Callbacks of `confdb_initialize`.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct confdb_callbacks_t {
    /// For new objects.
    pub confdb_object_create_change_notify_fn: confdb_object_create_notify_fn_t,
    /// For objects that are gone.
    pub confdb_object_delete_change_notify_fn: confdb_object_delete_notify_fn_t,
    /// For keys.
    pub confdb_key_change_notify_fn: confdb_key_change_notify_fn_t,
    /// For the configuration file. Programs built before corosync 1.2.2 have no place for it.
    pub confdb_reload_notify_fn: confdb_reload_notify_fn_t,
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for confdb_value_types_t {}
const _: () = {
    assert!(size_of::<confdb_value_types_t>() == 4 && size_of::<confdb_change_type_t>() == 4);
    assert!(size_of::<confdb_reload_type_t>() == 4 && size_of::<confdb_callbacks_t>() == 32);
};
