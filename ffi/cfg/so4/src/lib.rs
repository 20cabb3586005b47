//! The C entry points of `libcfg.so.4` (corosync 1): link status ("ring status" in this API) and node shutdown. The
//! implementation and the pointer rules are in `ffi/cfg/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cfg/shared")]

pub mod types;

use std::ffi::{c_char, c_int, c_uint};
use std::mem::MaybeUninit;

use evensong_cfg::types::*;
use evensong_cfg::{execute, Cfg, Quirks, StatusFormat};
use evensong_proto::cfg::Request;
use evensong_proto::Status;
use evensong_runtime::arguments::required;
use evensong_runtime::control::{dispatch, Instance, FINALIZED_1 as FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

use types::*;

type NodeNumber = c_int;

const QUIRKS: Quirks = Quirks {
    links: StatusFormat::Rings,
    no_daemon: Status::TryAgain,
    kill_non_member: Status::Ok,
    unknown_node: Status::Ok,
};

include!("../../shared/src/entries.rs");

/// Succeeds without effect: faulty links are re-enabled automatically.
#[no_mangle]
pub extern "C" fn corosync_cfg_ring_reenable(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    status(|| Instance::<Cfg>::get(cfg_handle).map(|_| ()))
}

/// Returns `CS_OK` without effect: all services are always loaded.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_service_load(
    cfg_handle: corosync_cfg_handle_t,
    service_name: *const c_char,
    service_ver: c_uint,
) -> cs_error_t {
    let _ = service_ver;
    status(|| required(service_name.cast_mut()).and_then(|_| Instance::<Cfg>::get(cfg_handle)).map(|_| ()))
}

/// Returns `CS_OK` without effect: services cannot be unloaded.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_service_unload(
    cfg_handle: corosync_cfg_handle_t,
    service_name: *const c_char,
    service_ver: c_uint,
) -> cs_error_t {
    let _ = service_ver;
    status(|| required(service_name.cast_mut()).and_then(|_| Instance::<Cfg>::get(cfg_handle)).map(|_| ()))
}

/// Subscribes to shutdown requests for the local node. All arguments except the handle are ignored.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_state_track(
    cfg_handle: corosync_cfg_handle_t,
    track_flags: u8,
    notification_buffer: *const corosync_cfg_state_notification_t,
) -> cs_error_t {
    let _ = (track_flags, notification_buffer);
    status(|| execute(cfg_handle, Request::TrackStart))
}

/// Unsubscribes from shutdown requests.
#[no_mangle]
pub extern "C" fn corosync_cfg_state_track_stop(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    status(|| execute(cfg_handle, Request::TrackStop))
}

/// Returns `CS_ERR_INVALID_PARAM`: this call cannot change the cipher.
#[no_mangle]
pub extern "C" fn corosync_cfg_crypto_set(handle: corosync_cfg_handle_t, r#type: c_uint) -> cs_error_t {
    let _ = r#type;
    status(|| Instance::<Cfg>::get(handle).and(Err(Status::InvalidParam)))
}

evensong_types::abi_alias!(corosync_cfg_initialize_so4 = corosync_cfg_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
