// The C entry points for node information and quorum devices that libvotequorum has had since corosync 2.1. The crates
// of sonames 6, 7 and 8 include this file in their `lib.rs`.

/// Gets vote and quorum information for a node.
///
/// Fills `info` with the votes and state of `nodeid` (0: the local node), the totals of the local
/// partition, and the quorum options in effect.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: The node is unknown.
#[no_mangle]
pub unsafe extern "C" fn votequorum_getinfo(
    handle: votequorum_handle_t,
    nodeid: c_uint,
    info: *mut votequorum_info,
) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(info, || info_of(handle, nodeid).map(votequorum_info::from)) })
}

/// Registers a quorum device on the local node.
///
/// All nodes must use the same `name`, which must not be empty and must fit in
/// `VOTEQUORUM_QDEVICE_MAX_NAME_LEN` bytes with its NUL. Registering the same name again has no
/// effect. The device's votes count once `votequorum_qdevice_poll` casts them.
///
/// # Errors
///
/// - `CS_ERR_EXIST`: A device with another name is registered in the cluster.
/// - `CS_ERR_TRY_AGAIN`: Another registration is in progress.
/// - `CS_ERR_ACCESS`: The quorum options do not allow a device.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_register(handle: votequorum_handle_t, name: *const c_char) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    status(|| execute(handle, Request::Register { name: unsafe { device(name) }? }))
}

/// Unregisters the local node's quorum device.
///
/// Reverses `votequorum_qdevice_register` for `name` and withdraws the device's vote, so the
/// partition may lose quorum.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: No device is registered on this node.
/// - `CS_ERR_INVALID_PARAM`: The registered device has another name.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_unregister(handle: votequorum_handle_t, name: *const c_char) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    status(|| execute(handle, Request::Unregister { name: unsafe { device(name) }? }))
}

/// Renames the quorum device.
///
/// Changes the name given to `votequorum_qdevice_register` from `oldname` to `newname` on all
/// members.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: No device is registered on this node.
/// - `CS_ERR_INVALID_PARAM`: The device is not named `oldname`, or `newname` is empty or too long.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_update(
    handle: votequorum_handle_t,
    oldname: *const c_char,
    newname: *const c_char,
) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    status(|| unsafe { execute(handle, Request::Rename { old: device(oldname)?, new: device(newname)? }) })
}

/// Sets whether the quorum device's vote alone gives quorum.
///
/// If `allow` is nonzero, a partition is quorate whenever the device `name` votes for it through
/// `votequorum_qdevice_poll`, even without a majority. A partition that has a majority without the
/// device can then be quorate at the same time.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: No device is registered on this node.
/// - `CS_ERR_INVALID_PARAM`: The registered device has another name.
/// - `CS_ERR_ACCESS`: The quorum options do not allow a device.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_master_wins(
    handle: votequorum_handle_t,
    name: *const c_char,
    allow: c_uint,
) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    status(|| execute(handle, Request::MasterWins { name: unsafe { device(name) }?, wins: allow != 0 }))
}

/// Sets the votes of a node or the quorum device.
///
/// Gives `votes` to `nodeid`, or to the quorum device if `nodeid` is 0, until the configuration is
/// reloaded. All members recalculate quorum; `votequorum_getinfo` shows the result.
///
/// # Errors
///
/// - `CS_ERR_NAME_NOT_FOUND`: The node is unknown.
/// - `CS_ERR_INVALID_PARAM`: The partition would not have quorum with these votes.
#[no_mangle]
pub extern "C" fn votequorum_setvotes(handle: votequorum_handle_t, nodeid: c_uint, votes: c_uint) -> cs_error_t {
    status(|| execute(handle, Request::SetVotes { node: NodeId(nodeid), votes }))
}
