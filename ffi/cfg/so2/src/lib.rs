//! The C entry points of `libcfg.so.2` (openais 0.80), which reports the status of the local node's links.
//!
//! openais 0.80.6 gave its libconfdb the same soname, so this library also has those functions (`confdb.rs`). The
//! implementation and the pointer rules are in `ffi/cfg/shared` and `ffi/confdb/shared`.

#![allow(non_camel_case_types, non_snake_case)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cfg/shared and ffi/confdb/shared")]

pub mod objects;
pub mod types;

use std::ffi::{c_char, c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_cfg::{Cfg, Quirks, StatusFormat};
use evensong_proto::Status;
use evensong_runtime::arguments;
use evensong_runtime::control::{dispatch, Instance};
use evensong_runtime::dispatch::FinalizedStatus;
use evensong_types::number;
use evensong_types::openais::length;
use evensong_types::saais::*;

use objects::*;
use types::*;

const QUIRKS: Quirks = Quirks {
    links: StatusFormat::Rings,
    no_daemon: Status::TryAgain,
    kill_non_member: Status::Ok,
    unknown_node: Status::Ok,
};

/// Connects to the daemon and stores the new handle. `cfgCallbacks` may be NULL.
///
/// Returns `SA_AIS_ERR_TRY_AGAIN` if the daemon is not running.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_initialize(
    cfg_handle: *mut openais_cfg_handle_t,
    cfgCallbacks: *const OpenaisCfgCallbacksT,
) -> SaAisErrorT {
    // `cfgCallbacks` is ignored. Its only callback reports state changes, which never occur.
    let _ = cfgCallbacks;
    // SAFETY: the client passes NULL or a valid pointer.
    SaAisErrorT::from_status(unsafe { evensong_cfg::initialize(cfg_handle, None, &QUIRKS) })
}

/// Gets a descriptor for `poll`, which is readable while events are pending for
/// `openais_cfg_dispatch` or the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_fd_get(
    cfg_handle: openais_cfg_handle_t,
    selectionObject: *mut SaSelectionObjectT,
) -> SaAisErrorT {
    // SAFETY: the client passes NULL or a valid pointer. A descriptor is never negative, so `i64` and `u64` agree.
    SaAisErrorT::from_status(unsafe { evensong_cfg::fd_get(cfg_handle, selectionObject.cast::<i64>()) })
}

/// Blocks if `dispatchFlags` requires it. This library has no events to deliver.
#[no_mangle]
pub extern "C-unwind" fn openais_cfg_dispatch(
    cfg_handle: openais_cfg_handle_t,
    dispatchFlags: MaybeUninit<SaDispatchFlagsT>,
) -> SaAisErrorT {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(dispatchFlags) };
    SaAisErrorT::from_status(dispatch::<Cfg>(cfg_handle, flags, FinalizedStatus::always(Status::Ok), |call| {
        call.run(cfg_handle)
    }))
}

/// Closes the connection and invalidates the handle.
#[no_mangle]
pub extern "C" fn openais_cfg_finalize(cfg_handle: openais_cfg_handle_t) -> SaAisErrorT {
    SaAisErrorT::from_status(evensong_cfg::finalize(cfg_handle))
}

/// Gets the address and a status string for each link of the local node. The caller must `free`
/// both arrays and every string in them.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_ring_status_get(
    cfg_handle: openais_cfg_handle_t,
    interface_names: *mut *mut *mut c_char,
    status: *mut *mut *mut c_char,
    interface_count: *mut c_uint,
) -> SaAisErrorT {
    // SAFETY: the client passes NULL or valid pointers.
    let code = unsafe { evensong_cfg::ring_status(cfg_handle, interface_names, status, interface_count, QUIRKS.links) };
    SaAisErrorT::from_status(code)
}

/// Succeeds without effect: faulty links are re-enabled automatically.
#[no_mangle]
pub extern "C" fn openais_cfg_ring_reenable(cfg_handle: openais_cfg_handle_t) -> SaAisErrorT {
    stub(cfg_handle, Status::Ok)
}

/// Returns `SA_AIS_ERR_NOT_SUPPORTED`: there are no administrative states.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_administrative_state_get(
    cfg_handle: openais_cfg_handle_t,
    administrativeTarget: MaybeUninit<OpenaisCfgAdministrativeTargetT>,
    administrativeState: *mut OpenaisCfgAdministrativeStateT,
) -> SaAisErrorT {
    let _ = (administrativeTarget, administrativeState);
    stub(cfg_handle, Status::NotSupported)
}

/// Returns `SA_AIS_ERR_NOT_SUPPORTED`: there are no administrative states.
#[no_mangle]
pub extern "C" fn openais_cfg_administrative_state_set(
    cfg_handle: openais_cfg_handle_t,
    administrativeTarget: MaybeUninit<OpenaisCfgAdministrativeTargetT>,
    administrativeState: MaybeUninit<OpenaisCfgAdministrativeStateT>,
) -> SaAisErrorT {
    let _ = (administrativeTarget, administrativeState);
    stub(cfg_handle, Status::NotSupported)
}

/// The name under which openais exported `openais_cfg_administrative_state_get`.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_admin_state_get(
    cfg_handle: openais_cfg_handle_t,
    administrativeTarget: MaybeUninit<OpenaisCfgAdministrativeTargetT>,
    administrativeState: *mut OpenaisCfgAdministrativeStateT,
) -> SaAisErrorT {
    let _ = (administrativeTarget, administrativeState);
    stub(cfg_handle, Status::NotSupported)
}

/// The name under which openais exported `openais_cfg_administrative_state_set`.
#[no_mangle]
pub extern "C" fn openais_cfg_admin_state_set(
    cfg_handle: openais_cfg_handle_t,
    administrativeTarget: MaybeUninit<OpenaisCfgAdministrativeTargetT>,
    administrativeState: MaybeUninit<OpenaisCfgAdministrativeStateT>,
) -> SaAisErrorT {
    let _ = (administrativeTarget, administrativeState);
    stub(cfg_handle, Status::NotSupported)
}

/// Succeeds without effect: there are no states to track.
#[no_mangle]
pub unsafe extern "C" fn openais_cfg_state_track(
    cfg_handle: openais_cfg_handle_t,
    trackFlags: SaUint8T,
    notificationBuffer: *const OpenaisCfgStateNotificationT,
) -> SaAisErrorT {
    let _ = (trackFlags, notificationBuffer);
    stub(cfg_handle, Status::Ok)
}

/// Succeeds without effect; see `openais_cfg_state_track`.
#[no_mangle]
pub extern "C" fn openais_cfg_state_track_stop(cfg_handle: openais_cfg_handle_t) -> SaAisErrorT {
    stub(cfg_handle, Status::Ok)
}

/// Implements a call that has no effect: validates the handle and returns `answer`.
fn stub(handle: openais_cfg_handle_t, answer: Status) -> SaAisErrorT {
    let check = || Instance::<Cfg>::get(handle).and_then(|_| arguments::to_result(answer));
    SaAisErrorT::from_status(arguments::status(check))
}

include!("confdb.rs");

evensong_types::abi_alias!(confdb_initialize_so2 = confdb_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
