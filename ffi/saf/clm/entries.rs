// The functions of `saClm.h`.

use evensong_saf::clm::{self, types::*};

/// Connects to the membership service.
///
/// Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.01.01.
///
/// # Errors
/// - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
/// - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
#[no_mangle]
pub unsafe extern "C" fn saClmInitialize(
    clmHandle: *mut SaClmHandleT,
    callbacks: *const SaClmCallbacksT,
    version: *mut SaVersionT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(clmHandle, || clm::initialize(callbacks.as_ref(), version.as_mut())) })
}

/// Gets the descriptor to poll for callbacks.
///
/// It is readable while `saClmDispatch` has work, or the daemon is gone. Do not read or close it.
#[no_mangle]
pub unsafe extern "C" fn saClmSelectionObjectGet(
    clmHandle: SaClmHandleT,
    selectionObject: *mut SaSelectionObjectT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(selectionObject, || session::selection_object(clm::API, clmHandle)) })
}

/// Runs pending callbacks.
///
/// `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
/// continues until `saClmFinalize`. A callback may call any function of the library.
#[no_mangle]
pub unsafe extern "C-unwind" fn saClmDispatch(
    clmHandle: SaClmHandleT,
    dispatchFlags: MaybeUninit<SaDispatchFlagsT>,
) -> SaAisErrorT {
    // SAFETY: an argument of a C call is initialized.
    session::dispatch(clm::API, clmHandle, unsafe { number(dispatchFlags) })
}

/// Disconnects from the membership service.
///
/// Tracking stops. Pending callbacks are discarded.
#[no_mangle]
pub extern "C" fn saClmFinalize(clmHandle: SaClmHandleT) -> SaAisErrorT {
    call(&|| session::finalize(clm::API, clmHandle))
}

/// Gets or tracks the membership.
///
/// `SA_TRACK_CURRENT` reports the members in `notificationBuffer`, or by callback if that is NULL. If the
/// buffer's `notification` is NULL, an array is allocated; release it with free(3).
///
/// `SA_TRACK_CHANGES` gives a callback at each change, with all members and the nodes that left.
/// `SA_TRACK_CHANGES_ONLY` lists only the nodes that joined or left. Either lasts until
/// `saClmClusterTrackStop`.
///
/// # Errors
/// - `SA_AIS_ERR_BAD_FLAGS`: no flag is set, a flag is unknown, or both `SA_TRACK_CHANGES` and
///   `SA_TRACK_CHANGES_ONLY` are set.
/// - `SA_AIS_ERR_INIT`: the track callback is needed, and the handle has none.
/// - `SA_AIS_ERR_NO_SPACE`: the array is too small. `numberOfItems` is set to the size needed.
#[no_mangle]
pub unsafe extern "C" fn saClmClusterTrack(
    clmHandle: SaClmHandleT,
    trackFlags: SaUint8T,
    notificationBuffer: *mut SaClmClusterNotificationBufferT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { clm::track(clmHandle, trackFlags, notificationBuffer.as_mut()) })
}

/// Stops tracking the membership.
///
/// Changes that have not been dispatched are discarded.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: `saClmClusterTrack` has not started tracking.
#[no_mangle]
pub extern "C" fn saClmClusterTrackStop(clmHandle: SaClmHandleT) -> SaAisErrorT {
    call(&|| clm::stop_tracking(clmHandle))
}

/// Looks up a member.
///
/// `SA_CLM_LOCAL_NODE_ID` selects the local node.
///
/// # Errors
/// - `SA_AIS_ERR_INVALID_PARAM`: the node is not a member, or `clusterNode` is NULL.
/// - `SA_AIS_ERR_TIMEOUT`: `timeout` is 0. Other values are ignored.
#[no_mangle]
pub unsafe extern "C" fn saClmClusterNodeGet(
    clmHandle: SaClmHandleT,
    nodeId: SaClmNodeIdT,
    timeout: SaTimeT,
    clusterNode: *mut SaClmClusterNodeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(clusterNode, || clm::node(clmHandle, nodeId, timeout)) })
}

/// Looks up a member without waiting.
///
/// The node callback receives `invocation` and the result of `saClmClusterNodeGet`.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: the handle has no node callback.
#[no_mangle]
pub extern "C" fn saClmClusterNodeGetAsync(
    clmHandle: SaClmHandleT,
    invocation: SaInvocationT,
    nodeId: SaClmNodeIdT,
) -> SaAisErrorT {
    call(&|| clm::node_async(clmHandle, nodeId, invocation))
}
