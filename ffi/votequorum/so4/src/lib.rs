//! The C entry points of `libvotequorum.so.4` (corosync 1). The implementation and the pointer rules are in
//! `ffi/votequorum/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/votequorum/shared")]

pub mod types;

use std::ffi::{c_char, c_int, c_uint, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::ids::NodeId;
use evensong_proto::votequorum::{Info, Request};
use evensong_proto::Status;
use evensong_runtime::arguments::{self, output, to_result};
use evensong_runtime::control::{dispatch, Instance, FINALIZED_1 as FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use evensong_votequorum::early::votequorum_callbacks_t;
use evensong_votequorum::types::*;
use evensong_votequorum::{device, execute, info_of, Callbacks, Votequorum};
use types::*;

/// The highest flag that `votequorum_dispatch` accepts.
const FLAGS: cs_dispatch_flags_t = cs_dispatch_flags_t::CS_DISPATCH_BLOCKING;
/// The flag in a node list entry's state that marks the quorum device.
const IS_DEVICE: u32 = 0x80;

/// Connects to the daemon and stores the new handle. `callbacks` may be NULL.
///
/// Returns `CS_ERR_TRY_AGAIN` if the daemon is not running or votequorum is not the quorum
/// provider.
#[no_mangle]
pub unsafe extern "C" fn votequorum_initialize(
    handle: *mut votequorum_handle_t,
    callbacks: *mut votequorum_callbacks_t,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let callbacks = unsafe { callbacks.as_ref() }.copied().unwrap_or_default();
    let callbacks = Callbacks {
        // Node id 0 is the quorum device. For real nodes, corosync 1 numbers the states one higher than the daemon
        // does, because its list of states begins with NODESTATE_JOINING.
        state: |node| if node.node == NodeId(0) { node.state | IS_DEVICE } else { node.state + 1 },
        ..callbacks.into()
    };
    let connect = || {
        Instance::<Votequorum>::initialize(callbacks).map_err(|error| {
            if error == Status::Library {
                Status::TryAgain
            } else {
                error
            }
        })
    };
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(handle, connect) })
}

include!("../../shared/src/entries.rs");

/// Gets vote and quorum information for a node (0: the local node).
#[no_mangle]
pub unsafe extern "C" fn votequorum_getinfo(
    handle: votequorum_handle_t,
    nodeid: c_uint,
    info: *mut votequorum_info,
) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(info, || info_of(handle, nodeid).map(votequorum_info::from)) })
}

/// Sets the votes of a node; 0 is the local one.
#[no_mangle]
pub extern "C" fn votequorum_setvotes(handle: votequorum_handle_t, nodeid: c_uint, votes: c_uint) -> cs_error_t {
    status(|| {
        // In `SetVotes`, node id 0 would be the quorum device, so look up the id of the local node.
        let node = if nodeid == 0 { info_of(handle, 0)?.node } else { NodeId(nodeid) };
        execute(handle, Request::SetVotes { node, votes })
    })
}

/// Fetches the local node's information. Fails with `CS_ERR_NOT_EXIST` if the node has no quorum device.
fn device_info(handle: votequorum_handle_t) -> Result<Info, Status> {
    info_of(handle, 0).and_then(|info| if has_device(&info) { Ok(info) } else { Err(Status::NotExist) })
}

/// Registers the caller as the node's quorum device, with the given votes.
///
/// Returns `CS_ERR_ACCESS` if `quorum.device` is not configured, or other options exclude a device.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdisk_register(
    handle: votequorum_handle_t,
    name: *const c_char,
    votes: c_uint,
) -> cs_error_t {
    status(|| {
        // SAFETY: the caller guarantees that the pointers are valid.
        let name = unsafe { device(name) }?;
        if device_info(handle).is_ok() {
            return Err(Status::Exist);
        }
        execute(handle, Request::Register { name: name.clone() })?;
        execute(handle, Request::SetVotes { node: NodeId(0), votes }).inspect_err(|_| {
            // Roll back the registration, and report the error of setting the votes even if this fails too.
            let _ = execute(handle, Request::Unregister { name });
        })
    })
}

/// Unregisters the node's quorum device.
#[no_mangle]
pub extern "C" fn votequorum_qdisk_unregister(handle: votequorum_handle_t) -> cs_error_t {
    status(|| execute(handle, Request::Unregister { name: device_info(handle)?.device }))
}

/// Sends a quorum device heartbeat, stating whether the device votes for the local partition.
#[no_mangle]
pub extern "C" fn votequorum_qdisk_poll(handle: votequorum_handle_t, state: c_uint) -> cs_error_t {
    status(|| execute(handle, Request::Poll { name: device_info(handle)?.device, votes: state != 0, ring: None }))
}

/// Gets information about the node's quorum device.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdisk_getinfo(
    handle: votequorum_handle_t,
    info: *mut votequorum_qdisk_info,
) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(info, || device_info(handle).map(votequorum_qdisk_info::from)) })
}

/// Returns `CS_OK` without effect. In corosync 1, the call marks the node as holding application
/// state, which can make a partition refuse it in a merge. evensong refuses no node for that.
#[no_mangle]
pub extern "C" fn votequorum_setstate(handle: votequorum_handle_t) -> cs_error_t {
    status(|| Instance::<Votequorum>::get(handle).map(|_| ()))
}

/// Returns `CS_OK` without effect. In corosync 1, the call announces that the node is leaving.
/// With `quorum.allow_downscale`, evensong's daemon announces a clean shutdown itself.
#[no_mangle]
pub extern "C" fn votequorum_leaving(handle: votequorum_handle_t) -> cs_error_t {
    status(|| Instance::<Votequorum>::get(handle).map(|_| ()))
}

evensong_types::abi_alias!(votequorum_initialize_so4 = votequorum_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
