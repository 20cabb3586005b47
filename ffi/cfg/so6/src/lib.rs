//! The C entry points of `libcfg.so.6` (corosync 2): link status ("ring status" in this API), node shutdown and reload.
//! The implementation and the pointer rules are in `ffi/cfg/shared`.
//!
//! This version has a shutdown callback, but no function that subscribes to shutdown requests, so the callback never
//! runs.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cfg/shared")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

use std::ffi::{c_char, c_int, c_uint};
use std::mem::MaybeUninit;

use evensong_cfg::callbacks::corosync_cfg_callbacks_t;
use evensong_cfg::types::*;
use evensong_cfg::{execute, Cfg, Quirks, StatusFormat};
use evensong_proto::cfg::Request;
use evensong_proto::Status;
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

type NodeNumber = c_uint;

const QUIRKS: Quirks = Quirks {
    links: StatusFormat::Rings,
    no_daemon: Status::Library,
    kill_non_member: Status::Ok,
    unknown_node: Status::NotExist,
};

include!("../../shared/src/entries.rs");

/// Succeeds without effect: faulty links are re-enabled automatically.
#[no_mangle]
pub extern "C" fn corosync_cfg_ring_reenable(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    status(|| Instance::<Cfg>::get(cfg_handle).map(|_| ()))
}

/// Reloads the configuration on all nodes and waits until the local node has done so.
///
/// Returns `CS_ERR_LIBRARY` if the local file is invalid; the daemon logs the errors and keeps its
/// configuration.
#[no_mangle]
pub extern "C" fn corosync_cfg_reload_config(handle: corosync_cfg_handle_t) -> cs_error_t {
    status(|| {
        execute(handle, Request::Reload)
            .map_err(|error| if error == Status::InvalidParam { Status::Library } else { error })
    })
}

evensong_types::abi_alias!(corosync_cfg_initialize_so6 = corosync_cfg_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
