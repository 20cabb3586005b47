//! `libcfg.so.6` of corosync 2: nodes, links, and stopping them; entry points only. What they do, and
//! the rules for pointers, is in `ffi/cfg/shared`.
//!
//! This generation has a callback for shutdowns, but no function by which a program says that it wants to
//! be asked: nobody is.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cfg/shared")]

use std::ffi::{c_char, c_int, c_uint};
use std::mem::MaybeUninit;

use evensong_cfg::callbacks::corosync_cfg_callbacks_t;
use evensong_cfg::types::*;
use evensong_cfg::{tell, Cfg, Ways, Words};
use evensong_proto::cfg::Request;
use evensong_proto::Status;
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

type NodeNumber = c_uint;

const WAYS: Ways = Ways {
    links: Words::Rings,
    no_daemon: Status::Library,
    killed_stranger: Status::Ok,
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
        tell(handle, Request::Reload)
            .map_err(|error| if error == Status::InvalidParam { Status::Library } else { error })
    })
}

evensong_types::abi_alias!(corosync_cfg_initialize_so6 = corosync_cfg_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
