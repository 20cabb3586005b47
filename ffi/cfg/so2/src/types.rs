//! The C types of `openais/cfg.h` in openais 0.80.
//!
//! Most of them describe the states of availability management (AMF) components. This API never reported such states,
//! so the types exist only to let clients compile.

#![allow(non_snake_case, non_camel_case_types)]

use std::mem::MaybeUninit;

use evensong_types::saais::*;

/// Connection handle from `openais_cfg_initialize`. 0 is never valid.
pub type openais_cfg_handle_t = SaUint64T;

/// Kind of entity that an administrative state applies to.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgAdministrativeTargetT {
    /// A service unit.
    OPENAIS_CFG_ADMINISTRATIVETARGET_SERVICEUNIT = 0,
    /// A service group.
    OPENAIS_CFG_ADMINISTRATIVETARGET_SERVICEGROUP = 1,
    /// A component service instance.
    OPENAIS_CFG_ADMINISTRATIVETARGET_COMPONENTSERVICEINSTANCE = 2,
    /// A node.
    OPENAIS_CFG_ADMINISTRATIVETARGET_NODE = 3,
}

/// Administrative state.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgAdministrativeStateT {
    /// Allowed to provide service.
    OPENAIS_CFG_ADMINISTRATIVESTATE_UNLOCKED = 0,
    /// Not allowed to provide service.
    OPENAIS_CFG_ADMINISTRATIVESTATE_LOCKED = 1,
    /// Being taken out of service.
    OPENAIS_CFG_ADMINISTRATIVESTATE_STOPPING = 2,
}

/// Operational state.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgOperationalStateT {
    /// Enabled.
    OPENAIS_CFG_OPERATIONALSTATE_ENABLED = 1,
    /// Disabled.
    OPENAIS_CFG_OPERATIONALSTATE_DISABLED = 2,
}

/// Readiness state.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgReadinessStateT {
    /// Out of service.
    OPENAIS_CFG_READINESSSTATE_OUTOFSERVICE = 1,
    /// In service.
    OPENAIS_CFG_READINESSSTATE_INSERVICE = 2,
    /// Stopping.
    OPENAIS_CFG_READINESSSTATE_STOPPING = 3,
}

/// Presence state.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgPresenceStateT {
    /// Not started.
    OPENAIS_CFG_PRESENCESTATE_UNINSTANTIATED = 1,
    /// Starting.
    OPENAIS_CFG_PRESENCESTATE_INSTANTIATING = 2,
    /// Started.
    OPENAIS_CFG_PRESENCESTATE_INSTANTIATED = 3,
    /// Terminating.
    OPENAIS_CFG_PRESENCESTATE_TERMINATING = 4,
    /// Restarting.
    OPENAIS_CFG_PRESENCESTATE_RESTARTING = 5,
    /// Failed to start.
    OPENAIS_CFG_PRESENCESTATE_INSTANTIATION_FAILED = 6,
    /// Failed to terminate.
    OPENAIS_CFG_PRESENCESTATE_TERMINATION_FAILED = 7,
}

/// Kind of state in a notification.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgStateTypeT {
    /// Operational state.
    OPENAIS_CFG_STATETYPE_OPERATIONAL = 0,
    /// Administrative state.
    OPENAIS_CFG_STATETYPE_ADMINISTRATIVE = 1,
    /// Readiness state.
    OPENAIS_CFG_STATETYPE_READINESS = 2,
    /// High-availability state.
    OPENAIS_CFG_STATETYPE_HA = 3,
    /// Presence state.
    OPENAIS_CFG_STATETYPE_PRESENCE = 4,
}

/// A state change notification.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct OpenaisCfgStateNotificationT {
    /// Name of the entity.
    pub name: SaNameT,
    /// Kind of state.
    pub stateType: OpenaisCfgStateTypeT,
    /// The new state.
    pub administrativeState: OpenaisCfgAdministrativeStateT,
}

/// A list of state change notifications.
#[repr(C)]
pub struct OpenaisCfgStateNotificationBufferT {
    /// Number of notifications.
    pub numberOfItems: SaUint32T,
    /// The notifications.
    pub notification: *mut OpenaisCfgStateNotificationT,
}

/// State change callback; never called.
pub type OpenaisCfgStateTrackCallbackT = Option<
    unsafe extern "C-unwind" fn(
        notificationBuffer: *mut OpenaisCfgStateNotificationBufferT,
        error: MaybeUninit<SaAisErrorT>,
    ),
>;

/// Callbacks of `openais_cfg_initialize`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct OpenaisCfgCallbacksT {
    /// Never called.
    pub openaisCfgStateTrackCallback: OpenaisCfgStateTrackCallbackT,
}

const _: () = {
    assert!(
        size_of::<OpenaisCfgStateNotificationT>() == 268 && size_of::<OpenaisCfgCallbacksT>() == size_of::<usize>()
    );
    assert!(size_of::<OpenaisCfgStateNotificationBufferT>() == 2 * size_of::<usize>());
};
