// Entry points that a libvotequorum has since corosync 2.1. A library includes this file in its `lib.rs`.

/// Gets vote and quorum information for a node (0: the local node).
#[no_mangle]
pub unsafe extern "C" fn votequorum_getinfo(
    handle: votequorum_handle_t,
    nodeid: c_uint,
    info: *mut votequorum_info,
) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(info, || info_of(handle, nodeid).map(votequorum_info::from)) })
}

/// Registers the caller as the node's quorum device. All nodes must use the same name.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_register(handle: votequorum_handle_t, name: *const c_char) -> cs_error_t {
    // SAFETY: the caller's promise.
    status(|| tell(handle, Request::Register { name: unsafe { device(name) }? }))
}

/// Unregisters the node's quorum device.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_unregister(handle: votequorum_handle_t, name: *const c_char) -> cs_error_t {
    // SAFETY: the caller's promise.
    status(|| tell(handle, Request::Unregister { name: unsafe { device(name) }? }))
}

/// Renames the quorum device.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_update(
    handle: votequorum_handle_t,
    oldname: *const c_char,
    newname: *const c_char,
) -> cs_error_t {
    // SAFETY: the caller's promise.
    status(|| unsafe { tell(handle, Request::Rename { old: device(oldname)?, new: device(newname)? }) })
}

/// Sets whether the device's vote alone gives a partition quorum.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_master_wins(
    handle: votequorum_handle_t,
    name: *const c_char,
    allow: c_uint,
) -> cs_error_t {
    // SAFETY: the caller's promise.
    status(|| tell(handle, Request::MasterWins { name: unsafe { device(name) }?, wins: allow != 0 }))
}

/// Sets the votes of a node; 0 is the quorum device.
#[no_mangle]
pub extern "C" fn votequorum_setvotes(handle: votequorum_handle_t, nodeid: c_uint, votes: c_uint) -> cs_error_t {
    status(|| tell(handle, Request::SetVotes { node: NodeId(nodeid), votes }))
}
