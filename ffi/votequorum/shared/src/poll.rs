// The entry point by which devices give signs of life since corosync 2.3.4. A library includes this file in
// its `lib.rs`.

/// Sends a quorum device heartbeat, stating whether the device votes for the local partition.
///
/// Returns `CS_ERR_MESSAGE_ERROR` if the ring id is not the current one.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_poll(
    handle: votequorum_handle_t,
    name: *const c_char,
    cast_vote: c_uint,
    ring_id: votequorum_ring_id_t,
) -> cs_error_t {
    let ring = RingId { rep: NodeId(ring_id.nodeid), seq: ring_id.seq };
    // SAFETY: the caller's promise.
    status(|| tell(handle, Request::Poll { name: unsafe { device(name) }?, votes: cast_vote != 0, ring: Some(ring) }))
}
