//! The C entry points of `libcfg.so.7` (corosync 3): node and link status, shutdown and reload. The implementation and
//! the pointer rules are in `ffi/cfg/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cfg/shared")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

mod node;
pub mod types;

use std::ffi::{c_char, c_int, c_uint};
use std::mem::MaybeUninit;

use evensong_cfg::callbacks::corosync_cfg_callbacks_t;
use evensong_cfg::types::*;
use evensong_cfg::{execute, Quirks, StatusFormat};
use evensong_proto::cfg::Request;
use evensong_proto::Status;
use evensong_runtime::arguments::required;
use evensong_runtime::control::{dispatch, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

use types::*;

type NodeNumber = c_uint;

const QUIRKS: Quirks = Quirks {
    links: StatusFormat::Links,
    no_daemon: Status::Library,
    kill_non_member: Status::NotExist,
    unknown_node: Status::NotExist,
};

include!("../../shared/src/entries.rs");

/// Gets the status of a node and its links.
///
/// Reports `nodeid` as seen from the local node. `version` must be `CFG_NODE_STATUS_V1`, and
/// `node_status` must point to a `corosync_cfg_node_status_v1`.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: `version` is unknown.
/// - `CS_ERR_FAILED_OPERATION`: The transport is knet and the node is unknown. With udp and udpu,
///   such a node is reported as unreachable.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_node_status_get(
    cfg_handle: corosync_cfg_handle_t,
    nodeid: c_uint,
    version: MaybeUninit<corosync_cfg_node_status_version_t>,
    node_status: *mut std::ffi::c_void,
) -> cs_error_t {
    status(|| {
        let out = required(node_status)?.cast::<corosync_cfg_node_status_v1>();
        // SAFETY: arguments of a C call are initialized.
        if unsafe { number(version) } != corosync_cfg_node_status_version_t::CFG_NODE_STATUS_V1 as u32 {
            return Err(Status::InvalidParam);
        }
        // SAFETY: the pointer is not NULL, so it points to a writable structure of the version checked above.
        unsafe { out.write(node::status(cfg_handle, nodeid)?) };
        Ok(())
    })
}

/// Subscribes to shutdown requests.
///
/// When a local client calls `corosync_cfg_try_shutdown`, `corosync_cfg_dispatch` runs the handle's
/// `corosync_cfg_shutdown_callback_t`. Answer with `corosync_cfg_replyto_shutdown`; a missing reply
/// counts as a veto. `track_flags` is ignored.
#[no_mangle]
pub extern "C" fn corosync_cfg_trackstart(cfg_handle: corosync_cfg_handle_t, track_flags: u8) -> cs_error_t {
    let _ = track_flags;
    status(|| execute(cfg_handle, Request::TrackStart))
}

/// Unsubscribes from shutdown requests.
///
/// Reverses `corosync_cfg_trackstart`: the client is no longer consulted and cannot veto a
/// shutdown.
#[no_mangle]
pub extern "C" fn corosync_cfg_trackstop(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    status(|| execute(cfg_handle, Request::TrackStop))
}

/// Reloads the configuration file on all nodes.
///
/// Every member reads its own file, so distribute the file first. The call waits for the local node
/// and reports only its result. corosync.conf(5) lists the settings that a reload can change.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: The local file is invalid. The daemon logs the errors and keeps its
///   configuration.
#[no_mangle]
pub extern "C" fn corosync_cfg_reload_config(handle: corosync_cfg_handle_t) -> cs_error_t {
    status(|| execute(handle, Request::Reload))
}

/// Makes the local daemon reopen its log files.
///
/// Call it after rotating the logs. Unlike SIGHUP and `corosync_cfg_reload_config`, it does not
/// reload the configuration.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: The directory of a log file does not exist.
/// - `CS_ERR_ACCESS`: The daemon may not write a log file.
/// - `CS_ERR_NO_SPACE`: The file system has no space for a new log file.
/// - `CS_ERR_LIBRARY`: A log file could not be opened for another reason.
#[no_mangle]
pub extern "C" fn corosync_cfg_reopen_log_files(handle: corosync_cfg_handle_t) -> cs_error_t {
    status(|| execute(handle, Request::ReopenLogs))
}

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
