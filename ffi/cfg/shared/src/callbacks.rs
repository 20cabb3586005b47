//! The libcfg callbacks of corosync 2.0 and later.

use crate::types::corosync_cfg_shutdown_callback_t;

/// Callbacks of `corosync_cfg_initialize`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_cfg_callbacks_t {
    /// Shutdown request callback.
    pub corosync_cfg_shutdown_callback: corosync_cfg_shutdown_callback_t,
}
