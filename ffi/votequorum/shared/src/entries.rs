// Entry points that every libvotequorum has. A library includes this file in its `lib.rs`, with `FLAGS` (the
// last dispatch flag that it knows) and `FINALIZED` in scope. What pointers may be is said in `ffi/votequorum/shared/src/lib.rs`.

/// Closes the connection and invalidates the handle. A quorum device stays registered until it
/// times out.
#[no_mangle]
pub extern "C" fn votequorum_finalize(handle: votequorum_handle_t) -> cs_error_t {
    status(|| done(Instance::<Votequorum>::finalize(handle)))
}

/// Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
/// events are delivered and whether the call blocks. A callback may call any function of this
/// library, including `votequorum_finalize`.
#[no_mangle]
pub extern "C-unwind" fn votequorum_dispatch(
    handle: votequorum_handle_t,
    dispatch_types: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(dispatch_types) };
    if !(1..=FLAGS as u32).contains(&flags) {
        return cs_error_t::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: the pointers in a call are valid until the closure returns.
    cs_error_t::from_status(dispatch::<Votequorum>(handle, flags, FINALIZED, |notice| unsafe { notice.run(handle) }))
}

/// Gets a descriptor for `poll`, which is readable while events are pending for
/// `votequorum_dispatch` or the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn votequorum_fd_get(handle: votequorum_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(fd, || Ok(Instance::<Votequorum>::get(handle)?.connection.fd())) })
}

/// Sets the cluster's expected votes.
///
/// Returns `CS_ERR_INVALID_PARAM` if the value is below the votes present, or so high that quorum
/// would be lost.
#[no_mangle]
pub extern "C" fn votequorum_setexpected(handle: votequorum_handle_t, expected_votes: c_uint) -> cs_error_t {
    status(|| tell(handle, Request::SetExpected { votes: expected_votes }))
}

/// Requests notifications, which `votequorum_dispatch` delivers with `context`. `CS_TRACK_CURRENT`
/// reports the current state, `CS_TRACK_CHANGES_ONLY` every change, and `CS_TRACK_CHANGES` both.
#[no_mangle]
pub extern "C" fn votequorum_trackstart(handle: votequorum_handle_t, context: u64, flags: c_uint) -> cs_error_t {
    status(|| {
        let lists = Instance::<Votequorum>::get(handle)?.state.lists;
        tell(handle, Request::TrackStart { context, flags, lists })
    })
}

/// Stops change notifications.
#[no_mangle]
pub extern "C" fn votequorum_trackstop(handle: votequorum_handle_t) -> cs_error_t {
    status(|| tell(handle, Request::TrackStop))
}

/// Gets the handle's context pointer.
#[no_mangle]
pub unsafe extern "C" fn votequorum_context_get(handle: votequorum_handle_t, context: *mut *mut c_void) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(context, || Ok(Instance::<Votequorum>::get(handle)?.context.load(Ordering::Relaxed))) })
}

/// Sets the handle's context pointer. The library never dereferences it.
#[no_mangle]
pub extern "C" fn votequorum_context_set(handle: votequorum_handle_t, context: *mut c_void) -> cs_error_t {
    status(|| {
        Instance::<Votequorum>::get(handle)?.context.store(context, Ordering::Relaxed);
        Ok(())
    })
}

/// Runs the body of an entry point inside the guard.
fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(arguments::status(body))
}
