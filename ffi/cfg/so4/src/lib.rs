//! `libcfg.so.4` of corosync 1: nodes, links, and stopping them; entry points only. What they do, and
//! the rules for pointers, is in `ffi/cfg/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cfg/shared")]

pub mod types;

use std::ffi::{c_char, c_int, c_uint};
use std::mem::MaybeUninit;

use evensong_cfg::types::*;
use evensong_cfg::{tell, Cfg, Ways, Words};
use evensong_proto::cfg::Request;
use evensong_proto::Status;
use evensong_runtime::arguments::needed;
use evensong_runtime::control::{dispatch, Instance, FINALIZED_1 as FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

use types::*;

type NodeNumber = c_int;

const WAYS: Ways =
    Ways { links: Words::Rings, no_daemon: Status::TryAgain, killed_stranger: Status::Ok, unknown_node: Status::Ok };

include!("../../shared/src/entries.rs");

/// Links that had a fault were used again from here on. They are by themselves now, so there is nothing to do.
#[no_mangle]
pub extern "C" fn corosync_cfg_ring_reenable(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    status(|| Instance::<Cfg>::get(cfg_handle).map(|_| ()))
}

/// Services were loaded into the daemon. All there are always run now; `CS_OK` never said more than that the
/// daemon was asked.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_service_load(
    cfg_handle: corosync_cfg_handle_t,
    service_name: *const c_char,
    service_ver: c_uint,
) -> cs_error_t {
    let _ = service_ver;
    status(|| needed(service_name.cast_mut()).and_then(|_| Instance::<Cfg>::get(cfg_handle)).map(|_| ()))
}

/// Services were taken out of the daemon. They stay now; see `corosync_cfg_service_load`.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_service_unload(
    cfg_handle: corosync_cfg_handle_t,
    service_name: *const c_char,
    service_ver: c_uint,
) -> cs_error_t {
    let _ = service_ver;
    status(|| needed(service_name.cast_mut()).and_then(|_| Instance::<Cfg>::get(cfg_handle)).map(|_| ()))
}

/// This program is asked, from now on, before the node stops. The other arguments never had a meaning.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_state_track(
    cfg_handle: corosync_cfg_handle_t,
    track_flags: u8,
    notification_buffer: *const corosync_cfg_state_notification_t,
) -> cs_error_t {
    let _ = (track_flags, notification_buffer);
    status(|| tell(cfg_handle, Request::TrackStart))
}

/// This program is not asked any more.
#[no_mangle]
pub extern "C" fn corosync_cfg_state_track_stop(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    status(|| tell(cfg_handle, Request::TrackStop))
}

/// Changed how messages are encrypted, on rings that were set up for it. What there was is no longer
/// used on any ring, so it is `CS_ERR_INVALID_PARAM`, as on all others.
#[no_mangle]
pub extern "C" fn corosync_cfg_crypto_set(handle: corosync_cfg_handle_t, r#type: c_uint) -> cs_error_t {
    let _ = r#type;
    status(|| Instance::<Cfg>::get(handle).and(Err(Status::InvalidParam)))
}

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
