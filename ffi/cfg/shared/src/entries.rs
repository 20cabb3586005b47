// Entry points that every libcfg of corosync has. A library includes this file in its `lib.rs`, with
// the callbacks, `WAYS`, `NodeNumber` (what node ids are here) and `FINALIZED` in scope. What pointers may be is said in `ffi/cfg/shared/src/lib.rs`.

/// Connects to the daemon and stores the new handle. `cfg_callbacks` and its members may be NULL.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_initialize(
    cfg_handle: *mut corosync_cfg_handle_t,
    cfg_callbacks: *const corosync_cfg_callbacks_t,
) -> cs_error_t {
    // SAFETY: NULL or the callbacks.
    let callbacks = unsafe { cfg_callbacks.as_ref() };
    let call = callbacks.and_then(|callbacks| callbacks.corosync_cfg_shutdown_callback);
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_cfg::initialize(cfg_handle, call, &WAYS) })
}

/// Closes the connection and invalidates the handle.
#[no_mangle]
pub extern "C" fn corosync_cfg_finalize(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    cs_error_t::from_status(evensong_cfg::finalize(cfg_handle))
}

/// Gets a descriptor for `poll`, which is readable while events are pending for
/// `corosync_cfg_dispatch` or the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_fd_get(cfg_handle: corosync_cfg_handle_t, selection_fd: *mut i32) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_cfg::fd_get(cfg_handle, selection_fd) })
}

/// Runs the callbacks for pending events in the calling thread. `dispatch_flags` selects how many
/// events are delivered and whether the call blocks. A callback may call any function of this
/// library, including `corosync_cfg_finalize`.
#[no_mangle]
pub extern "C-unwind" fn corosync_cfg_dispatch(
    cfg_handle: corosync_cfg_handle_t,
    dispatch_flags: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(dispatch_flags) };
    cs_error_t::from_status(dispatch::<evensong_cfg::Cfg>(cfg_handle, flags, FINALIZED, |ask| ask.run(cfg_handle)))
}

/// Gets the id of the local node.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_local_get(
    handle: corosync_cfg_handle_t,
    local_nodeid: *mut c_uint,
) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_cfg::local_get(handle, local_nodeid) })
}

/// Gets the local node's links: for each, a name containing its address, and a status string. The
/// caller must `free` both arrays and every string in them.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_ring_status_get(
    cfg_handle: corosync_cfg_handle_t,
    interface_names: *mut *mut *mut c_char,
    status: *mut *mut *mut c_char,
    interface_count: *mut c_uint,
) -> cs_error_t {
    // SAFETY: the program's pointers.
    let told = unsafe { evensong_cfg::ring_status(cfg_handle, interface_names, status, interface_count, WAYS.links) };
    cs_error_t::from_status(told)
}

/// Gets as many addresses of a node (0: the local node) as fit in the array. `num_addrs` receives
/// the number of addresses that the node has.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_get_node_addrs(
    cfg_handle: corosync_cfg_handle_t,
    nodeid: NodeNumber,
    max_addrs: usize,
    num_addrs: *mut c_int,
    addrs: *mut corosync_cfg_node_address_t,
) -> cs_error_t {
    let node = nodeid as c_uint;
    // SAFETY: the program's pointers.
    let told = unsafe { evensong_cfg::node_addresses(cfg_handle, node, max_addrs, num_addrs, addrs, &WAYS) };
    cs_error_t::from_status(told)
}

/// Terminates the daemon on a member node, which logs `reason`.
///
/// libcfg.so.7 returns `CS_ERR_NOT_EXIST` if the node is not a member.
#[no_mangle]
pub unsafe extern "C" fn corosync_cfg_kill_node(
    cfg_handle: corosync_cfg_handle_t,
    nodeid: c_uint,
    reason: *const c_char,
) -> cs_error_t {
    // SAFETY: the program's text.
    cs_error_t::from_status(unsafe { evensong_cfg::kill(cfg_handle, nodeid, reason, &WAYS) })
}

/// Requests a shutdown of the local node and waits for the decision.
///
/// Returns `CS_ERR_BUSY` if a client vetoes or does not reply, and `CS_ERR_EXIST` if another
/// shutdown request is in progress.
#[no_mangle]
pub extern "C" fn corosync_cfg_try_shutdown(
    cfg_handle: corosync_cfg_handle_t,
    flags: MaybeUninit<corosync_cfg_shutdown_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(flags) };
    status(|| tell(cfg_handle, Request::TryShutdown { flags }))
}

/// Replies to a shutdown request. Succeeds even if the request is no longer pending.
#[no_mangle]
pub extern "C" fn corosync_cfg_replyto_shutdown(
    cfg_handle: corosync_cfg_handle_t,
    flags: MaybeUninit<corosync_cfg_shutdown_reply_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let yes = unsafe { number(flags) } != 0;
    cs_error_t::from_status(evensong_cfg::reply_to_shutdown(cfg_handle, yes))
}

/// Runs the body of an entry point inside the guard.
fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(evensong_runtime::arguments::status(body))
}
