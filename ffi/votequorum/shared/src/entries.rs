// The C entry points that every version of libvotequorum has. Each library includes this file in its `lib.rs`, and
// defines `FLAGS` (the highest dispatch flag that it accepts) and `FINALIZED` (the result of a dispatch call whose
// handle is finalized). The pointer rules are in `ffi/votequorum/shared/src/lib.rs`.

/// Closes a connection to the votequorum service.
///
/// Invalidates the handle and its descriptor. A quorum device stays registered, and its vote counts
/// until it times out.
#[no_mangle]
pub extern "C" fn votequorum_finalize(handle: votequorum_handle_t) -> cs_error_t {
    status(|| to_result(Instance::<Votequorum>::finalize(handle)))
}

/// Delivers pending events to their callbacks.
///
/// Runs the callbacks given to `votequorum_initialize` in the calling thread. `dispatch_types`
/// selects how many events are delivered and whether the call blocks. In an event loop, poll the
/// descriptor from `votequorum_fd_get` and use `CS_DISPATCH_ALL`.
///
/// A callback may call any function of this library, including `votequorum_finalize`.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
/// - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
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
    // SAFETY: the dispatch loop keeps the callback's arguments valid until the closure returns.
    cs_error_t::from_status(dispatch::<Votequorum>(handle, flags, FINALIZED, |notice| unsafe { notice.run(handle) }))
}

/// Gets a file descriptor to poll for events.
///
/// Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
/// `votequorum_dispatch` or the connection is lost. It belongs to the handle: do not read from it
/// or close it.
#[no_mangle]
pub unsafe extern "C" fn votequorum_fd_get(handle: votequorum_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(fd, || Ok(Instance::<Votequorum>::get(handle)?.connection.fd())) })
}

/// Sets the cluster's expected votes.
///
/// All members recalculate quorum from `expected_votes`. The configuration file is not changed.
///
/// A lower value can restore quorum after nodes have failed. Make sure that those nodes are off, or
/// two partitions can be quorate.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: The value is below the votes present, or so high that quorum would be
///   lost.
#[no_mangle]
pub extern "C" fn votequorum_setexpected(handle: votequorum_handle_t, expected_votes: c_uint) -> cs_error_t {
    status(|| execute(handle, Request::SetExpected { votes: expected_votes }))
}

/// Subscribes to votequorum notifications.
///
/// `votequorum_dispatch` delivers them to the handle's callbacks, with `context` as an argument.
/// `flags` is `CS_TRACK_CURRENT` to report the current state once, `CS_TRACK_CHANGES_ONLY` to
/// report every change, or `CS_TRACK_CHANGES` for both.
///
/// # Errors
///
/// - `CS_ERR_EXIST`: The handle is already tracking changes.
#[no_mangle]
pub extern "C" fn votequorum_trackstart(handle: votequorum_handle_t, context: u64, flags: c_uint) -> cs_error_t {
    status(|| {
        let lists = Instance::<Votequorum>::get(handle)?.state.lists;
        execute(handle, Request::TrackStart { context, flags, lists })
    })
}

/// Unsubscribes from votequorum notifications.
///
/// Reverses `votequorum_trackstart`. The connection stays open.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: The handle is not tracking.
#[no_mangle]
pub extern "C" fn votequorum_trackstop(handle: votequorum_handle_t) -> cs_error_t {
    status(|| execute(handle, Request::TrackStop))
}

/// Gets the context pointer of a handle.
///
/// Stores in `context` the pointer last set for the handle, or NULL if there is none; see
/// `votequorum_context_set`.
#[no_mangle]
pub unsafe extern "C" fn votequorum_context_get(handle: votequorum_handle_t, context: *mut *mut c_void) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(context, || Ok(Instance::<Votequorum>::get(handle)?.context.load(Ordering::Relaxed))) })
}

/// Sets the context pointer of a handle.
///
/// Associates `context` with the handle, so that callbacks can find the application's state with
/// `votequorum_context_get`. The library never dereferences or frees it.
#[no_mangle]
pub extern "C" fn votequorum_context_set(handle: votequorum_handle_t, context: *mut c_void) -> cs_error_t {
    status(|| {
        Instance::<Votequorum>::get(handle)?.context.store(context, Ordering::Relaxed);
        Ok(())
    })
}

/// Runs the body of an entry point with panics caught and thread cancellation disabled.
fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(arguments::status(body))
}
