// Entry points that every libvotequorum has. A library includes this file in its `lib.rs`, with `FLAGS` (the
// last dispatch flag that it knows) and `FINALIZED` in scope. What pointers may be is said in `ffi/votequorum/shared/src/lib.rs`.

/// Closes the connection; the handle is bad from now on. A quorum device stays registered until it
/// counts as lost.
#[no_mangle]
pub extern "C" fn votequorum_finalize(handle: votequorum_handle_t) -> cs_error_t {
    status(|| done(Instance::<Votequorum>::finalize(handle)))
}

/// Calls the program's functions for what is due, and waits if `dispatch_types` says so. A
/// function may call anything of this library, `votequorum_finalize` too.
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

/// A descriptor to poll: readable while `votequorum_dispatch` has something to do. Not to be read
/// from, not to be closed.
#[no_mangle]
pub unsafe extern "C" fn votequorum_fd_get(handle: votequorum_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(fd, || Ok(Instance::<Votequorum>::get(handle)?.connection.fd())) })
}

/// Sets the votes that are expected in the whole cluster. Refused with `CS_ERR_INVALID_PARAM`: fewer
/// than are there, and so many that quorum would be lost.
#[no_mangle]
pub extern "C" fn votequorum_setexpected(handle: votequorum_handle_t, expected_votes: c_uint) -> cs_error_t {
    status(|| tell(handle, Request::SetExpected { votes: expected_votes }))
}

/// Has the program's functions called by `votequorum_dispatch`, with `context`: with how things are
/// for `CS_TRACK_CURRENT` and `CS_TRACK_CHANGES`, with every change for the latter and
/// `CS_TRACK_CHANGES_ONLY`.
#[no_mangle]
pub extern "C" fn votequorum_trackstart(handle: votequorum_handle_t, context: u64, flags: c_uint) -> cs_error_t {
    status(|| {
        let lists = Instance::<Votequorum>::get(handle)?.state.lists;
        tell(handle, Request::TrackStart { context, flags, lists })
    })
}

/// Ends tracking.
#[no_mangle]
pub extern "C" fn votequorum_trackstop(handle: votequorum_handle_t) -> cs_error_t {
    status(|| tell(handle, Request::TrackStop))
}

/// The pointer that the program keeps with the handle.
#[no_mangle]
pub unsafe extern "C" fn votequorum_context_get(handle: votequorum_handle_t, context: *mut *mut c_void) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(context, || Ok(Instance::<Votequorum>::get(handle)?.context.load(Ordering::Relaxed))) })
}

/// Sets the pointer that the program keeps with the handle.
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
