// The C entry points that every version of libquorum has. Each library includes this file in its `lib.rs`, and defines
// `FLAGS` (the highest dispatch flag that it accepts) and `FINALIZED` (the result of a dispatch call whose handle is
// finalized). The pointer rules are in `ffi/quorum/shared/src/lib.rs`.

/// Closes a connection to the quorum service.
///
/// Invalidates the handle and its descriptor, and discards pending notifications.
#[no_mangle]
pub extern "C" fn quorum_finalize(handle: quorum_handle_t) -> cs_error_t {
    status(|| to_result(Instance::<Quorum>::finalize(handle)))
}

/// Gets a file descriptor to poll for events.
///
/// Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
/// `quorum_dispatch` or the connection is lost. It belongs to the handle: do not read from it or
/// close it.
#[no_mangle]
pub unsafe extern "C" fn quorum_fd_get(handle: quorum_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(fd, || Ok(Instance::<Quorum>::get(handle)?.connection.fd())) })
}

/// Delivers pending events to their callbacks.
///
/// Runs the callbacks given to `quorum_initialize` in the calling thread. `dispatch_types` selects
/// how many events are delivered and whether the call blocks. In an event loop, poll the descriptor
/// from `quorum_fd_get` and use `CS_DISPATCH_ALL`.
///
/// A callback may call any function of this library, including `quorum_finalize`.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
/// - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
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
    // SAFETY: the dispatch loop keeps the callback's arguments valid until the closure returns.
    cs_error_t::from_status(dispatch::<Quorum>(handle, flags, FINALIZED, |notice| unsafe { notice.run(handle) }))
}

/// Gets the quorum state of the local partition.
///
/// Sets `quorate` to 1 if the partition has quorum or no quorum provider is configured, and
/// otherwise to 0. After a network failure, the state changes only once a new ring has formed. Use
/// `quorum_trackstart` to be notified.
#[no_mangle]
pub unsafe extern "C" fn quorum_getquorate(handle: quorum_handle_t, quorate: *mut c_int) -> cs_error_t {
    let ask = || match ask(handle, Request::Quorate)? {
        Answer::Quorate { quorate } => Ok(c_int::from(quorate)),
        Answer::Provider { .. } => Err(Status::Library),
    };
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(quorate, ask) })
}

/// Subscribes to quorum notifications.
///
/// `quorum_dispatch` delivers them to the handle's callbacks. `flags` is `CS_TRACK_CURRENT` to
/// report the current state once, `CS_TRACK_CHANGES_ONLY` to report every change, or
/// `CS_TRACK_CHANGES` for both.
///
/// # Errors
///
/// - `CS_ERR_EXIST`: The handle is already tracking changes.
#[no_mangle]
pub extern "C" fn quorum_trackstart(handle: quorum_handle_t, flags: c_uint) -> cs_error_t {
    status(|| to_result(Instance::<Quorum>::get(handle)?.execute(Request::TrackStart { flags })))
}

/// Unsubscribes from quorum notifications.
///
/// Reverses `quorum_trackstart`. The call succeeds even if the handle is not tracking.
#[no_mangle]
pub extern "C" fn quorum_trackstop(handle: quorum_handle_t) -> cs_error_t {
    status(|| to_result(Instance::<Quorum>::get(handle)?.execute(Request::TrackStop)))
}

/// Sets the context pointer of a handle.
///
/// Associates `context` with the handle, so that callbacks can find the application's state with
/// `quorum_context_get`. The library never dereferences or frees it.
#[no_mangle]
pub extern "C" fn quorum_context_set(handle: quorum_handle_t, context: *const c_void) -> cs_error_t {
    status(|| {
        Instance::<Quorum>::get(handle)?.context.store(context.cast_mut(), Ordering::Relaxed);
        Ok(())
    })
}

/// Gets the context pointer of a handle.
///
/// Stores in `context` the pointer last set for the handle, or NULL if there is none; see
/// `quorum_context_set`.
#[no_mangle]
pub unsafe extern "C" fn quorum_context_get(handle: quorum_handle_t, context: *mut *const c_void) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe {
        output(context, || Ok(Instance::<Quorum>::get(handle)?.context.load(Ordering::Relaxed).cast_const()))
    })
}

/// Runs the body of an entry point with panics caught and thread cancellation disabled.
fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(arguments::status(body))
}
