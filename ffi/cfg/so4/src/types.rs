//! Types that only `corosync/cfg.h` of corosync 1 has, as they lie in the memory of C programs.
//!
//! They describe components of an availability framework that corosync never had: nothing in here is
//! ever told or asked.

use std::mem::MaybeUninit;

use evensong_cfg::types::corosync_cfg_shutdown_callback_t;
use evensong_types::corotypes::cs_name_t;
use evensong_types::cs_error_t;

/// What a state is of.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_administrative_target_t {
    /// A service unit.
    COROSYNC_CFG_ADMINISTRATIVETARGET_SERVICEUNIT = 0,
    /// A service group.
    COROSYNC_CFG_ADMINISTRATIVETARGET_SERVICEGROUP = 1,
    /// An instance of a component.
    COROSYNC_CFG_ADMINISTRATIVETARGET_COMPONENTSERVICEINSTANCE = 2,
    /// A node.
    COROSYNC_CFG_ADMINISTRATIVETARGET_NODE = 3,
}

/// What an operator wants.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_administrative_state_t {
    /// In use.
    COROSYNC_CFG_ADMINISTRATIVESTATE_UNLOCKED = 0,
    /// Not in use.
    COROSYNC_CFG_ADMINISTRATIVESTATE_LOCKED = 1,
    /// On the way out of use.
    COROSYNC_CFG_ADMINISTRATIVESTATE_STOPPING = 2,
}

/// Whether it works.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_operational_state_t {
    /// It does.
    COROSYNC_CFG_OPERATIONALSTATE_ENABLED = 1,
    /// It does not.
    COROSYNC_CFG_OPERATIONALSTATE_DISABLED = 2,
}

/// Whether it serves.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_readiness_state_t {
    /// It does not.
    COROSYNC_CFG_READINESSSTATE_OUTOFSERVICE = 1,
    /// It does.
    COROSYNC_CFG_READINESSSTATE_INSERVICE = 2,
    /// It is about to end.
    COROSYNC_CFG_READINESSSTATE_STOPPING = 3,
}

/// Where it is in its life.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_presence_state_t {
    /// Not started.
    COROSYNC_CFG_PRESENCESTATE_UNINSTANTIATED = 1,
    /// Starting.
    COROSYNC_CFG_PRESENCESTATE_INSTANTIATING = 2,
    /// Started.
    COROSYNC_CFG_PRESENCESTATE_INSTANTIATED = 3,
    /// Ending.
    COROSYNC_CFG_PRESENCESTATE_TERMINATING = 4,
    /// Starting again.
    COROSYNC_CFG_PRESENCESTATE_RESTARTING = 5,
    /// It did not start.
    COROSYNC_CFG_PRESENCESTATE_INSTANTIATION_FAILED = 6,
    /// It did not end.
    COROSYNC_CFG_PRESENCESTATE_TERMINATION_FAILED = 7,
}

/// Which state is told.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_state_type_t {
    /// Whether it works.
    COROSYNC_CFG_STATETYPE_OPERATIONAL = 0,
    /// What an operator wants.
    COROSYNC_CFG_STATETYPE_ADMINISTRATIVE = 1,
    /// Whether it serves.
    COROSYNC_CFG_STATETYPE_READINESS = 2,
    /// Whether it is the active one.
    COROSYNC_CFG_STATETYPE_HA = 3,
    /// Where it is in its life.
    COROSYNC_CFG_STATETYPE_PRESENCE = 4,
}

/// A state that changed.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_cfg_state_notification_t {
    /// Of what.
    pub name: cs_name_t,
    /// Which state.
    pub state_type: corosync_cfg_state_type_t,
    /// What it is now.
    pub administrative_state: corosync_cfg_administrative_state_t,
}

/// States that changed.
#[repr(C)]
pub struct corosync_cfg_state_notification_buffer_t {
    /// How many.
    pub number_of_items: u32,
    /// The states.
    pub notification: *mut corosync_cfg_state_notification_t,
}

/// Would be told of states; never called.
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
    /// For shutdowns.
    pub corosync_cfg_shutdown_callback: corosync_cfg_shutdown_callback_t,
}

const _: () = {
    assert!(size_of::<corosync_cfg_state_notification_t>() == 268);
    assert!(size_of::<corosync_cfg_state_notification_buffer_t>() == 16);
    assert!(size_of::<corosync_cfg_callbacks_t>() == 16);
};
