// The quorum device heartbeat call, with the signature of corosync 2.3.4 and later. Each of those libraries includes
// this file in its `lib.rs`.

/// Sends a quorum device heartbeat and vote.
///
/// Reports that the device `name` is alive and, if `cast_vote` is nonzero, that it votes for the
/// local partition. `ring_id` must be that of the latest notification from `votequorum_trackstart`.
///
/// The vote expires after `quorum.device.timeout` without a heartbeat. After a membership change,
/// message delivery waits for a heartbeat for up to `quorum.device.sync_timeout`.
///
/// # Errors
///
/// - `CS_ERR_MESSAGE_ERROR`: `ring_id` is not the current ring. Dispatch pending events and decide
///   again.
/// - `CS_ERR_NOT_EXIST`: No device is registered on this node.
/// - `CS_ERR_INVALID_PARAM`: The registered device has another name.
/// - `CS_ERR_ACCESS`: The quorum options do not allow a device.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_poll(
    handle: votequorum_handle_t,
    name: *const c_char,
    cast_vote: c_uint,
    ring_id: votequorum_ring_id_t,
) -> cs_error_t {
    let ring = RingId { rep: NodeId(ring_id.nodeid), seq: ring_id.seq };
    status(|| {
        // SAFETY: the caller guarantees that `name` is null or a C string.
        execute(handle, Request::Poll { name: unsafe { device(name) }?, votes: cast_vote != 0, ring: Some(ring) })
    })
}
