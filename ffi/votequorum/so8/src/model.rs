//! The C types that the symbol version `COROSYNC_VOTEQUORUM_1.1` adds: the callback model, and the extra information
//! (opaque bytes) that a quorum device can publish to other nodes.

use std::ffi::{c_int, c_void};

use evensong_votequorum::callbacks::{votequorum_nodelist_notification_fn_t, votequorum_quorum_notification_fn_t};
use evensong_votequorum::types::{votequorum_expectedvotes_notification_fn_t, votequorum_handle_t};

/// The node's quorum device has set extra information.
pub const VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO: c_int = 1024;
/// Maximum size of a quorum device's extra information.
pub const VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE: usize = 4096;
const _: () = assert!(VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE == evensong_proto::votequorum::EXTRA_INFO_MAX);

/// Called when a node's quorum device sets its extra information, and after a membership change for each node that has
/// such information. `ei_size` is 0 if the information was removed.
pub type votequorum_qdevice_extra_info_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: votequorum_handle_t,
        context: u64,
        nodeid: u32,
        ei_size: u32,
        extra_info: *mut c_void,
    ),
>;

/// Layouts of the argument of `votequorum_model_initialize`.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum votequorum_model_t {
    /// `votequorum_model_v1_data_t`.
    VOTEQUORUM_MODEL_V1 = 1,
}

/// Callbacks of `votequorum_model_initialize`. Each may be NULL.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct votequorum_model_v1_data_t {
    /// `VOTEQUORUM_MODEL_V1`.
    pub model: votequorum_model_t,
    /// Quorum callback.
    pub votequorum_quorum_notify_fn: votequorum_quorum_notification_fn_t,
    /// Expected votes callback.
    pub votequorum_expectedvotes_notify_fn: votequorum_expectedvotes_notification_fn_t,
    /// Membership callback.
    pub votequorum_nodelist_notify_fn: votequorum_nodelist_notification_fn_t,
    /// Extra information callback.
    pub votequorum_qdevice_extra_info_fn: votequorum_qdevice_extra_info_fn_t,
}
