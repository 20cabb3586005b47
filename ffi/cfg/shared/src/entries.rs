// The C entry points that every corosync version of libcfg has. Each library includes this file in its `lib.rs`, and
// defines `corosync_cfg_callbacks_t`, `QUIRKS` (the results that differ between versions), `NodeNumber` (its C type for
// node ids) and `FINALIZED` (the result of a dispatch call whose handle is finalized). The pointer rules are in
// `ffi/cfg/shared/src/lib.rs`.

/// Connects to the cluster control service.
///
/// Stores a new connection handle in `cfg_handle`; close it with `corosync_cfg_finalize`.
/// `cfg_callbacks` is copied; it and its members may be NULL. The shutdown callback runs only after
/// `corosync_cfg_trackstart`. (libcfg.so.4 subscribes with corosync_cfg_state_track, and
/// libcfg.so.6 cannot subscribe.)
///
/// # Errors
///
/// - `CS_ERR_LIBRARY`: The daemon is not running. (libcfg.so.4 returns `CS_ERR_TRY_AGAIN`.)
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_initialize(
    cfg_handle: *mut corosync_cfg_handle_t,
    cfg_callbacks: *const corosync_cfg_callbacks_t,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let callbacks = unsafe { cfg_callbacks.as_ref() };
    let call = callbacks.and_then(|callbacks| callbacks.corosync_cfg_shutdown_callback);
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cfg::initialize(cfg_handle, call, &QUIRKS) })
}

/// Closes a connection to the cluster control service.
///
/// Invalidates the handle and its descriptor. The client is no longer consulted by
/// `corosync_cfg_try_shutdown`.
#[no_mangle]
pub extern "C" fn corosync_cfg_finalize(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    cs_error_t::from_status(evensong_cfg::finalize(cfg_handle))
}

/// Gets a file descriptor to poll for events.
///
/// Stores in `selection_fd` a descriptor for poll(2), which is readable while events are pending
/// for `corosync_cfg_dispatch` or the connection is lost. It belongs to the handle: do not read
/// from it or close it.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_fd_get(cfg_handle: corosync_cfg_handle_t, selection_fd: *mut i32) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cfg::fd_get(cfg_handle, selection_fd) })
}

/// Delivers pending events to their callbacks.
///
/// Runs the callbacks given to `corosync_cfg_initialize` in the calling thread. `dispatch_flags`
/// selects how many events are delivered and whether the call blocks. In an event loop, poll the
/// descriptor from `corosync_cfg_fd_get` and use `CS_DISPATCH_ALL`.
///
/// A callback may call any function of this library, including `corosync_cfg_finalize`.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
/// - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
#[no_mangle]
pub extern "C-unwind" fn corosync_cfg_dispatch(
    cfg_handle: corosync_cfg_handle_t,
    dispatch_flags: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(dispatch_flags) };
    cs_error_t::from_status(dispatch::<evensong_cfg::Cfg>(cfg_handle, flags, FINALIZED, |call| call.run(cfg_handle)))
}

/// Gets the id of the local node.
///
/// Stores the id in `local_nodeid`. `corosync_cfg_get_node_addrs` returns the node's addresses.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_local_get(
    handle: corosync_cfg_handle_t,
    local_nodeid: *mut c_uint,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cfg::local_get(handle, local_nodeid) })
}

/// Gets the status of the local node's links as text.
///
/// Stores the number of links in `interface_count` and allocates two arrays with one string per
/// link: `interface_names` with its address, and `status` with its state. The caller must `free`
/// both arrays and every string in them. In libcfg.so.7, the link number precedes the address.
///
/// # Errors
///
/// - `CS_ERR_NO_MEMORY`: The arrays could not be allocated.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_ring_status_get(
    cfg_handle: corosync_cfg_handle_t,
    interface_names: *mut *mut *mut c_char,
    status: *mut *mut *mut c_char,
    interface_count: *mut c_uint,
) -> cs_error_t {
    // SAFETY: the client passes NULL or valid pointers.
    let code = unsafe { evensong_cfg::ring_status(cfg_handle, interface_names, status, interface_count, QUIRKS.links) };
    cs_error_t::from_status(code)
}

/// Gets the network addresses of a node.
///
/// Stores up to `max_addrs` addresses of `nodeid` (0: the local node) in `addrs`, one per link.
/// `num_addrs` receives the number of addresses that the node has, which may exceed `max_addrs`.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: The node is unknown. (libcfg.so.4 succeeds with no addresses.)
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_get_node_addrs(
    cfg_handle: corosync_cfg_handle_t,
    nodeid: NodeNumber,
    max_addrs: usize,
    num_addrs: *mut c_int,
    addrs: *mut corosync_cfg_node_address_t,
) -> cs_error_t {
    let node = nodeid as c_uint;
    // SAFETY: the client passes NULL or valid pointers.
    let code = unsafe { evensong_cfg::node_addresses(cfg_handle, node, max_addrs, num_addrs, addrs, &QUIRKS) };
    cs_error_t::from_status(code)
}

/// Terminates the daemon on a member node.
///
/// The daemon on `nodeid` logs `reason` and exits with status 255. Unlike
/// `corosync_cfg_try_shutdown`, this consults no client and leaves a watchdog armed. The request
/// travels over the ring, so it is no substitute for fencing.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: The node is not a member. (Libraries before libcfg.so.7 succeed.)
/// - `CS_ERR_NAME_TOO_LONG`: `reason` is longer than 255 bytes.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_kill_node(
    cfg_handle: corosync_cfg_handle_t,
    nodeid: c_uint,
    reason: *const c_char,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a NUL-terminated string.
    cs_error_t::from_status(unsafe { evensong_cfg::kill(cfg_handle, nodeid, reason, &QUIRKS) })
}

/// Requests a shutdown of the local daemon.
///
/// Consults the tracking clients as `flags` specifies, and waits for their
/// `corosync_cfg_replyto_shutdown` for 5 seconds, or the milliseconds in the cmap key
/// `cfg.shutdown_timeout`. On success, the daemon leaves the ring and exits.
///
/// # Errors
///
/// - `CS_ERR_BUSY`: A client vetoed the shutdown or did not reply.
/// - `CS_ERR_EXIST`: Another shutdown request is in progress.
#[no_mangle]
pub extern "C" fn corosync_cfg_try_shutdown(
    cfg_handle: corosync_cfg_handle_t,
    flags: MaybeUninit<corosync_cfg_shutdown_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(flags) };
    status(|| execute(cfg_handle, Request::TryShutdown { flags }))
}

/// Allows or vetoes a shutdown.
///
/// Sends `flags` as the reply to the shutdown callback that `corosync_cfg_try_shutdown` triggered.
/// Each tracking client has one vote, and its last reply counts. The call succeeds even if the
/// request is no longer pending.
#[no_mangle]
pub extern "C" fn corosync_cfg_replyto_shutdown(
    cfg_handle: corosync_cfg_handle_t,
    flags: MaybeUninit<corosync_cfg_shutdown_reply_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let yes = unsafe { number(flags) } != 0;
    cs_error_t::from_status(evensong_cfg::reply_to_shutdown(cfg_handle, yes))
}

/// Runs the body of an entry point with panics caught and thread cancellation disabled.
fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(evensong_runtime::arguments::status(body))
}
