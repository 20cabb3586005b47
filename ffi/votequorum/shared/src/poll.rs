// The entry point by which devices give signs of life since corosync 2.3.4. A library includes this file in
// its `lib.rs`.

/// A sign of life of the device, and whether it votes for this node's partition. `CS_ERR_MESSAGE_ERROR`:
/// there is another ring by now.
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
