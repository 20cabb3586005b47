//! A stub of `libcoroipcc.so.4`, the raw IPC client library of corosync 1.
//!
//! Every library of corosync 1 was linked with this one, so many programs cannot start without it although they never
//! call it. The programs that did call it talked to their own service plug-ins in the daemon, and evensong has no
//! plug-ins. Such programs get the error that corosync 1 returned when a plug-in was not loaded, `CS_ERR_NOT_EXIST`.
//!
//! Connecting never yields a handle, so the other functions never dereference their pointer arguments.

#![allow(non_camel_case_types, non_snake_case)]
#![allow(clippy::missing_safety_doc, reason = "only the socket name is read; it is NULL or a NUL-terminated string")]

use std::ffi::{c_char, c_int, c_uint, c_void, CStr};

use evensong_connection::{Connection, Service};
use evensong_proto::Status;
use evensong_runtime::arguments::{required, status};
use evensong_types::cs_error_t;
use libc::iovec;

/// Handle of a connection.
pub type hdb_handle_t = u64;

/// The name of the IPC socket of corosync 1.
const SOCKET: &CStr = c"corosync.ipc";

/// Always fails: no service accepts raw connections.
///
/// Returns `CS_ERR_TRY_AGAIN` if the daemon is not running or the socket name is not corosync's,
/// and `CS_ERR_NOT_EXIST` if the daemon can be reached.
#[no_mangle]
pub unsafe extern "C" fn coroipcc_service_connect(
    socket_name: *const c_char,
    service: c_uint,
    request_size: usize,
    respnse__size: usize,
    dispatch_size: usize,
    handle: *mut hdb_handle_t,
) -> cs_error_t {
    let _ = (service, request_size, respnse__size, dispatch_size);
    cs_error_t::from_status(status(|| {
        required(handle)?;
        // SAFETY: the pointer is checked for NULL, and is otherwise a NUL-terminated string.
        if unsafe { CStr::from_ptr(required(socket_name.cast_mut())?) } != SOCKET {
            return Err(Status::TryAgain);
        }
        // This connection only tests whether the daemon can be reached.
        match Connection::connect(Service::Cmap) {
            Ok(_) => Err(Status::NotExist),
            Err(Status::Library) => Err(Status::TryAgain),
            Err(error) => Err(error),
        }
    }))
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub extern "C" fn coroipcc_service_disconnect(handle: hdb_handle_t) -> cs_error_t {
    let _ = handle;
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub unsafe extern "C" fn coroipcc_fd_get(handle: hdb_handle_t, fd: *mut c_int) -> cs_error_t {
    let _ = (handle, fd);
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub unsafe extern "C" fn coroipcc_dispatch_get(
    handle: hdb_handle_t,
    buf: *mut *mut c_void,
    timeout: c_int,
) -> cs_error_t {
    let _ = (handle, buf, timeout);
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub extern "C" fn coroipcc_dispatch_put(handle: hdb_handle_t) -> cs_error_t {
    let _ = handle;
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub unsafe extern "C" fn coroipcc_dispatch_flow_control_get(
    handle: hdb_handle_t,
    flow_control_state: *mut c_uint,
) -> cs_error_t {
    let _ = (handle, flow_control_state);
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub unsafe extern "C" fn coroipcc_msg_send_reply_receive(
    handle: hdb_handle_t,
    iov: *const iovec,
    iov_len: c_uint,
    res_msg: *mut c_void,
    res_len: usize,
) -> cs_error_t {
    let _ = (handle, iov, iov_len, res_msg, res_len);
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub unsafe extern "C" fn coroipcc_msg_send_reply_receive_in_buf_get(
    handle: hdb_handle_t,
    iov: *const iovec,
    iov_len: c_uint,
    res_msg: *mut *mut c_void,
) -> cs_error_t {
    let _ = (handle, iov, iov_len, res_msg);
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub extern "C" fn coroipcc_msg_send_reply_receive_in_buf_put(handle: hdb_handle_t) -> cs_error_t {
    let _ = handle;
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub unsafe extern "C" fn coroipcc_zcb_alloc(
    handle: hdb_handle_t,
    buffer: *mut *mut c_void,
    size: usize,
    header_size: usize,
) -> cs_error_t {
    let _ = (handle, buffer, size, header_size);
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub unsafe extern "C" fn coroipcc_zcb_free(handle: hdb_handle_t, buffer: *mut c_void) -> cs_error_t {
    let _ = (handle, buffer);
    cs_error_t::CS_ERR_BAD_HANDLE
}

/// Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
#[no_mangle]
pub unsafe extern "C" fn coroipcc_zcb_msg_send_reply_receive(
    handle: hdb_handle_t,
    msg: *mut c_void,
    res_msg: *mut c_void,
    res_len: usize,
) -> cs_error_t {
    let _ = (handle, msg, res_msg, res_len);
    cs_error_t::CS_ERR_BAD_HANDLE
}

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
