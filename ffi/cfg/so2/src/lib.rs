//! `libcfg.so.2` of openais 0.80: this node's links, and the object database, whose library 0.80.6 gave the same
//! soname (`confdb.rs`); entry points only. What they do, and the rules for pointers, is in `ffi/cfg/shared` and
//! `ffi/confdb/shared`.

#![allow(non_camel_case_types, non_snake_case)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cfg/shared and ffi/confdb/shared")]

pub mod objects;
pub mod types;

use std::ffi::{c_char, c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_cfg::{Cfg, Ways, Words};
use evensong_proto::Status;
use evensong_runtime::arguments;
use evensong_runtime::control::{dispatch, Instance};
use evensong_runtime::dispatch::Finalized;
use evensong_types::number;
use evensong_types::openais::length;
use evensong_types::saais::*;

use objects::*;
use types::*;

const WAYS: Ways =
    Ways { links: Words::Rings, no_daemon: Status::TryAgain, killed_stranger: Status::Ok, unknown_node: Status::Ok };

/// Connects to the daemon. `cfgCallbacks` may be NULL. `SA_AIS_ERR_TRY_AGAIN`: there is no daemon yet.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_initialize(
    cfg_handle: *mut openais_cfg_handle_t,
    cfgCallbacks: *const OpenaisCfgCallbacksT,
) -> SaAisErrorT {
    // What the only one is for never happens.
    let _ = cfgCallbacks;
    // SAFETY: the program's pointer.
    SaAisErrorT::from_status(unsafe { evensong_cfg::initialize(cfg_handle, None, &WAYS) })
}

/// A descriptor to poll: readable while `openais_cfg_dispatch` has something to do. Not to be read from, not to be
/// closed.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_fd_get(
    cfg_handle: openais_cfg_handle_t,
    selectionObject: *mut SaSelectionObjectT,
) -> SaAisErrorT {
    // SAFETY: the program's pointer; a descriptor is not negative.
    SaAisErrorT::from_status(unsafe { evensong_cfg::fd_get(cfg_handle, selectionObject.cast::<i64>()) })
}

/// Waits if `dispatchFlags` says so. There is nothing to hand out.
#[no_mangle]
pub extern "C-unwind" fn openais_cfg_dispatch(
    cfg_handle: openais_cfg_handle_t,
    dispatchFlags: MaybeUninit<SaDispatchFlagsT>,
) -> SaAisErrorT {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(dispatchFlags) };
    SaAisErrorT::from_status(dispatch::<Cfg>(cfg_handle, flags, Finalized::always(Status::Ok), |ask| {
        ask.run(cfg_handle)
    }))
}

/// Closes the connection; the handle is bad from now on.
#[no_mangle]
pub extern "C" fn openais_cfg_finalize(cfg_handle: openais_cfg_handle_t) -> SaAisErrorT {
    SaAisErrorT::from_status(evensong_cfg::finalize(cfg_handle))
}

/// This node's links: for each its address, and a sentence that says how it is. Both lists and all texts in them
/// are for the program to free.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_ring_status_get(
    cfg_handle: openais_cfg_handle_t,
    interface_names: *mut *mut *mut c_char,
    status: *mut *mut *mut c_char,
    interface_count: *mut c_uint,
) -> SaAisErrorT {
    // SAFETY: the program's pointers.
    let told = unsafe { evensong_cfg::ring_status(cfg_handle, interface_names, status, interface_count, WAYS.links) };
    SaAisErrorT::from_status(told)
}

/// Links that had a fault were used again from here on. They are by themselves now, so there is nothing to do.
#[no_mangle]
pub extern "C" fn openais_cfg_ring_reenable(cfg_handle: openais_cfg_handle_t) -> SaAisErrorT {
    known(cfg_handle, Status::Ok)
}

/// Would tell an administrative state. There were never any: `SA_AIS_ERR_NOT_SUPPORTED`.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_administrative_state_get(
    cfg_handle: openais_cfg_handle_t,
    administrativeTarget: MaybeUninit<OpenaisCfgAdministrativeTargetT>,
    administrativeState: *mut OpenaisCfgAdministrativeStateT,
) -> SaAisErrorT {
    let _ = (administrativeTarget, administrativeState);
    known(cfg_handle, Status::NotSupported)
}

/// Would set an administrative state. There were never any: `SA_AIS_ERR_NOT_SUPPORTED`.
#[no_mangle]
pub extern "C" fn openais_cfg_administrative_state_set(
    cfg_handle: openais_cfg_handle_t,
    administrativeTarget: MaybeUninit<OpenaisCfgAdministrativeTargetT>,
    administrativeState: MaybeUninit<OpenaisCfgAdministrativeStateT>,
) -> SaAisErrorT {
    let _ = (administrativeTarget, administrativeState);
    known(cfg_handle, Status::NotSupported)
}

/// `openais_cfg_administrative_state_get`, as the library called it.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_admin_state_get(
    cfg_handle: openais_cfg_handle_t,
    administrativeTarget: MaybeUninit<OpenaisCfgAdministrativeTargetT>,
    administrativeState: *mut OpenaisCfgAdministrativeStateT,
) -> SaAisErrorT {
    let _ = (administrativeTarget, administrativeState);
    known(cfg_handle, Status::NotSupported)
}

/// `openais_cfg_administrative_state_set`, as the library called it.
#[no_mangle]
pub extern "C" fn openais_cfg_admin_state_set(
    cfg_handle: openais_cfg_handle_t,
    administrativeTarget: MaybeUninit<OpenaisCfgAdministrativeTargetT>,
    administrativeState: MaybeUninit<OpenaisCfgAdministrativeStateT>,
) -> SaAisErrorT {
    let _ = (administrativeTarget, administrativeState);
    known(cfg_handle, Status::NotSupported)
}

/// Would tell of states. There were never any, so nothing follows.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_state_track(
    cfg_handle: openais_cfg_handle_t,
    trackFlags: SaUint8T,
    notificationBuffer: *const OpenaisCfgStateNotificationT,
) -> SaAisErrorT {
    let _ = (trackFlags, notificationBuffer);
    known(cfg_handle, Status::Ok)
}

/// Would end telling of states; see `openais_cfg_state_track`.
#[no_mangle]
pub extern "C" fn openais_cfg_state_track_stop(cfg_handle: openais_cfg_handle_t) -> SaAisErrorT {
    known(cfg_handle, Status::Ok)
}

/// The answer to a call that does nothing but look at its handle.
fn known(handle: openais_cfg_handle_t, answer: Status) -> SaAisErrorT {
    let look = || Instance::<Cfg>::get(handle).and_then(|_| arguments::done(answer));
    SaAisErrorT::from_status(arguments::status(look))
}

include!("confdb.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
