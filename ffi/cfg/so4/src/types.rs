//! The C types that only `corosync/cfg.h` of corosync 1 has.
//!
//! Most of them describe the states of availability management (AMF) components, which corosync never had. The library
//! neither reports nor reads such states.

use std::mem::MaybeUninit;

use evensong_cfg::types::corosync_cfg_shutdown_callback_t;
use evensong_types::corotypes::cs_name_t;
use evensong_types::cs_error_t;

/// Kind of entity that an administrative state applies to.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_administrative_target_t {
    /// A service unit.
    COROSYNC_CFG_ADMINISTRATIVETARGET_SERVICEUNIT = 0,
    /// A service group.
    COROSYNC_CFG_ADMINISTRATIVETARGET_SERVICEGROUP = 1,
    /// A component service instance.
    COROSYNC_CFG_ADMINISTRATIVETARGET_COMPONENTSERVICEINSTANCE = 2,
    /// A node.
    COROSYNC_CFG_ADMINISTRATIVETARGET_NODE = 3,
}

/// Administrative state.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_administrative_state_t {
    /// Allowed to provide service.
    COROSYNC_CFG_ADMINISTRATIVESTATE_UNLOCKED = 0,
    /// Not allowed to provide service.
    COROSYNC_CFG_ADMINISTRATIVESTATE_LOCKED = 1,
    /// Being taken out of service.
    COROSYNC_CFG_ADMINISTRATIVESTATE_STOPPING = 2,
}

/// Operational state.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_operational_state_t {
    /// Enabled.
    COROSYNC_CFG_OPERATIONALSTATE_ENABLED = 1,
    /// Disabled.
    COROSYNC_CFG_OPERATIONALSTATE_DISABLED = 2,
}

/// Readiness state.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_readiness_state_t {
    /// Out of service.
    COROSYNC_CFG_READINESSSTATE_OUTOFSERVICE = 1,
    /// In service.
    COROSYNC_CFG_READINESSSTATE_INSERVICE = 2,
    /// Stopping.
    COROSYNC_CFG_READINESSSTATE_STOPPING = 3,
}

/// Presence state.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_presence_state_t {
    /// Not started.
    COROSYNC_CFG_PRESENCESTATE_UNINSTANTIATED = 1,
    /// Starting.
    COROSYNC_CFG_PRESENCESTATE_INSTANTIATING = 2,
    /// Started.
    COROSYNC_CFG_PRESENCESTATE_INSTANTIATED = 3,
    /// Terminating.
    COROSYNC_CFG_PRESENCESTATE_TERMINATING = 4,
    /// Restarting.
    COROSYNC_CFG_PRESENCESTATE_RESTARTING = 5,
    /// Failed to start.
    COROSYNC_CFG_PRESENCESTATE_INSTANTIATION_FAILED = 6,
    /// Failed to terminate.
    COROSYNC_CFG_PRESENCESTATE_TERMINATION_FAILED = 7,
}

/// Kind of state in a notification.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_state_type_t {
    /// Operational state.
    COROSYNC_CFG_STATETYPE_OPERATIONAL = 0,
    /// Administrative state.
    COROSYNC_CFG_STATETYPE_ADMINISTRATIVE = 1,
    /// Readiness state.
    COROSYNC_CFG_STATETYPE_READINESS = 2,
    /// High-availability state.
    COROSYNC_CFG_STATETYPE_HA = 3,
    /// Presence state.
    COROSYNC_CFG_STATETYPE_PRESENCE = 4,
}

/// A state change notification.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_cfg_state_notification_t {
    /// Name of the entity.
    pub name: cs_name_t,
    /// Kind of state.
    pub state_type: corosync_cfg_state_type_t,
    /// The new state.
    pub administrative_state: corosync_cfg_administrative_state_t,
}

/// A list of state change notifications.
#[repr(C)]
pub struct corosync_cfg_state_notification_buffer_t {
    /// Number of notifications.
    pub number_of_items: u32,
    /// The notifications.
    pub notification: *mut corosync_cfg_state_notification_t,
}

/// State change callback; never called.
pub type corosync_cfg_state_track_callback_t = Option<
    unsafe extern "C-unwind" fn(
        notification_buffer: *mut corosync_cfg_state_notification_buffer_t,
        error: MaybeUninit<cs_error_t>,
    ),
>;

/// Callbacks of `corosync_cfg_initialize`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_cfg_callbacks_t {
    /// Never called.
    pub corosync_cfg_state_track_callback: corosync_cfg_state_track_callback_t,
    /// Shutdown request callback.
    pub corosync_cfg_shutdown_callback: corosync_cfg_shutdown_callback_t,
}

const _: () = {
    assert!(size_of::<corosync_cfg_state_notification_t>() == 268);
    assert!(size_of::<corosync_cfg_state_notification_buffer_t>() == 2 * size_of::<usize>());
    assert!(size_of::<corosync_cfg_callbacks_t>() == 2 * size_of::<usize>());
};
