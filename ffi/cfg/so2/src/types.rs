//! Types that only `openais/cfg.h` of openais 0.80 has, as they lie in the memory of C programs.
//!
//! They describe components of an availability framework, which this interface never told of.

#![allow(non_snake_case, non_camel_case_types)]

use std::mem::MaybeUninit;

use evensong_types::saais::*;

/// Handle of a connection, from `openais_cfg_initialize`. 0 is never valid.
pub type openais_cfg_handle_t = SaUint64T;

/// What a state is of.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgAdministrativeTargetT {
    /// A service unit.
    OPENAIS_CFG_ADMINISTRATIVETARGET_SERVICEUNIT = 0,
    /// A service group.
    OPENAIS_CFG_ADMINISTRATIVETARGET_SERVICEGROUP = 1,
    /// An instance of a component.
    OPENAIS_CFG_ADMINISTRATIVETARGET_COMPONENTSERVICEINSTANCE = 2,
    /// A node.
    OPENAIS_CFG_ADMINISTRATIVETARGET_NODE = 3,
}

/// What an operator wants.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgAdministrativeStateT {
    /// In use.
    OPENAIS_CFG_ADMINISTRATIVESTATE_UNLOCKED = 0,
    /// Not in use.
    OPENAIS_CFG_ADMINISTRATIVESTATE_LOCKED = 1,
    /// On the way out of use.
    OPENAIS_CFG_ADMINISTRATIVESTATE_STOPPING = 2,
}

/// Whether it works.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgOperationalStateT {
    /// It does.
    OPENAIS_CFG_OPERATIONALSTATE_ENABLED = 1,
    /// It does not.
    OPENAIS_CFG_OPERATIONALSTATE_DISABLED = 2,
}

/// Whether it serves.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgReadinessStateT {
    /// It does not.
    OPENAIS_CFG_READINESSSTATE_OUTOFSERVICE = 1,
    /// It does.
    OPENAIS_CFG_READINESSSTATE_INSERVICE = 2,
    /// It is about to end.
    OPENAIS_CFG_READINESSSTATE_STOPPING = 3,
}

/// Where it is in its life.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgPresenceStateT {
    /// Not started.
    OPENAIS_CFG_PRESENCESTATE_UNINSTANTIATED = 1,
    /// Starting.
    OPENAIS_CFG_PRESENCESTATE_INSTANTIATING = 2,
    /// Started.
    OPENAIS_CFG_PRESENCESTATE_INSTANTIATED = 3,
    /// Ending.
    OPENAIS_CFG_PRESENCESTATE_TERMINATING = 4,
    /// Starting again.
    OPENAIS_CFG_PRESENCESTATE_RESTARTING = 5,
    /// It did not start.
    OPENAIS_CFG_PRESENCESTATE_INSTANTIATION_FAILED = 6,
    /// It did not end.
    OPENAIS_CFG_PRESENCESTATE_TERMINATION_FAILED = 7,
}

/// Which state is told.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenaisCfgStateTypeT {
    /// Whether it works.
    OPENAIS_CFG_STATETYPE_OPERATIONAL = 0,
    /// What an operator wants.
    OPENAIS_CFG_STATETYPE_ADMINISTRATIVE = 1,
    /// Whether it serves.
    OPENAIS_CFG_STATETYPE_READINESS = 2,
    /// Whether it is the active one.
    OPENAIS_CFG_STATETYPE_HA = 3,
    /// Where it is in its life.
    OPENAIS_CFG_STATETYPE_PRESENCE = 4,
}

/// A state that changed.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct OpenaisCfgStateNotificationT {
    /// Of what.
    pub name: SaNameT,
    /// Which state.
    pub stateType: OpenaisCfgStateTypeT,
    /// What it is now.
    pub administrativeState: OpenaisCfgAdministrativeStateT,
}

/// States that changed.
#[repr(C)]
pub struct OpenaisCfgStateNotificationBufferT {
    /// How many.
    pub numberOfItems: SaUint32T,
    /// The states.
    pub notification: *mut OpenaisCfgStateNotificationT,
}

/// Would be told of states; never called.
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
    assert!(size_of::<OpenaisCfgStateNotificationT>() == 268 && size_of::<OpenaisCfgCallbacksT>() == 8);
    assert!(size_of::<OpenaisCfgStateNotificationBufferT>() == 16);
};
