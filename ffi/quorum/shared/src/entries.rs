// Entry points that every libquorum has. A library includes this file in its `lib.rs`, with `FLAGS` (the last
// dispatch flag that it knows) and `FINALIZED` in scope. What pointers may be is said in `ffi/quorum/shared/src/lib.rs`.

/// Closes the connection and invalidates the handle.
#[no_mangle]
pub extern "C" fn quorum_finalize(handle: quorum_handle_t) -> cs_error_t {
    status(|| done(Instance::<Quorum>::finalize(handle)))
}

/// Gets a descriptor for `poll`, which is readable while events are pending for `quorum_dispatch`
/// or the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn quorum_fd_get(handle: quorum_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(fd, || Ok(Instance::<Quorum>::get(handle)?.connection.fd())) })
}

/// Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
/// events are delivered and whether the call blocks. A callback may call any function of this
/// library, including `quorum_finalize`.
#[no_mangle]
pub extern "C-unwind" fn quorum_dispatch(
    handle: quorum_handle_t,
    dispatch_types: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(dispatch_types) };
    if !(1..=FLAGS as u32).contains(&flags) {
        return cs_error_t::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: the pointers in a call are valid until the closure returns.
    cs_error_t::from_status(dispatch::<Quorum>(handle, flags, FINALIZED, |notice| unsafe { notice.run(handle) }))
}

/// Sets `quorate` to 1 if the local partition has quorum, otherwise to 0.
#[no_mangle]
pub unsafe extern "C" fn quorum_getquorate(handle: quorum_handle_t, quorate: *mut c_int) -> cs_error_t {
    let ask = || match ask(handle, Request::Quorate)? {
        Answer::Quorate { quorate } => Ok(c_int::from(quorate)),
        Answer::Provider { .. } => Err(Status::Library),
    };
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(quorate, ask) })
}

/// Requests notifications, which `quorum_dispatch` delivers. `CS_TRACK_CURRENT` reports the current
/// state, `CS_TRACK_CHANGES_ONLY` every change, and `CS_TRACK_CHANGES` both.
#[no_mangle]
pub extern "C" fn quorum_trackstart(handle: quorum_handle_t, flags: c_uint) -> cs_error_t {
    status(|| done(Instance::<Quorum>::get(handle)?.tell(Request::TrackStart { flags })))
}

/// Stops change notifications.
#[no_mangle]
pub extern "C" fn quorum_trackstop(handle: quorum_handle_t) -> cs_error_t {
    status(|| done(Instance::<Quorum>::get(handle)?.tell(Request::TrackStop)))
}

/// Sets the handle's context pointer. The library never dereferences it.
#[no_mangle]
pub extern "C" fn quorum_context_set(handle: quorum_handle_t, context: *const c_void) -> cs_error_t {
    status(|| {
        Instance::<Quorum>::get(handle)?.context.store(context.cast_mut(), Ordering::Relaxed);
        Ok(())
    })
}

/// Gets the handle's context pointer.
#[no_mangle]
pub unsafe extern "C" fn quorum_context_get(handle: quorum_handle_t, context: *mut *const c_void) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe {
        answer(context, || Ok(Instance::<Quorum>::get(handle)?.context.load(Ordering::Relaxed).cast_const()))
    })
}

/// Runs the body of an entry point inside the guard.
fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(arguments::status(body))
}
