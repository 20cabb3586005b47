// The functions of `saEvt.h`. The including crate defines `RULES`, which selects how strictly calls are validated.

use evensong_saf::evt::{self, types::*};

/// Connects to the event service.
///
/// Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.01.01.
///
/// # Errors
/// - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
/// - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
#[no_mangle]
pub unsafe extern "C" fn saEvtInitialize(
    evtHandle: *mut SaEvtHandleT,
    callbacks: *const SaEvtCallbacksT,
    version: *mut SaVersionT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(evtHandle, || evt::initialize(callbacks.as_ref(), version.as_mut())) })
}

/// Gets the descriptor to poll for callbacks.
///
/// It is readable while `saEvtDispatch` has work, or the daemon is gone. Do not read or close it.
#[no_mangle]
pub unsafe extern "C" fn saEvtSelectionObjectGet(
    evtHandle: SaEvtHandleT,
    selectionObject: *mut SaSelectionObjectT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(selectionObject, || session::selection_object(evt::API, evtHandle)) })
}

/// Runs pending callbacks.
///
/// `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
/// continues until `saEvtFinalize`. A callback may call any function of the library.
#[no_mangle]
pub unsafe extern "C-unwind" fn saEvtDispatch(
    evtHandle: SaEvtHandleT,
    dispatchFlags: MaybeUninit<SaDispatchFlagsT>,
) -> SaAisErrorT {
    // SAFETY: an argument of a C call is initialized.
    session::dispatch(evt::API, evtHandle, unsafe { number(dispatchFlags) })
}

/// Disconnects from the event service.
///
/// Closes the handle's channels and frees their events. Pending callbacks are discarded.
#[no_mangle]
pub extern "C" fn saEvtFinalize(evtHandle: SaEvtHandleT) -> SaAisErrorT {
    call(&|| session::finalize(evt::API, evtHandle))
}

/// Opens or creates an event channel.
///
/// A channel exists until `saEvtChannelUnlink`. Release the handle with `saEvtChannelClose`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such channel, and none is to be created.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
/// - `SA_AIS_ERR_TIMEOUT`: `timeout` is 0. Other values are ignored.
/// - `SA_AIS_ERR_NO_RESOURCES`: the service's memory limit is reached.
#[no_mangle]
pub unsafe extern "C" fn saEvtChannelOpen(
    evtHandle: SaEvtHandleT,
    channelName: *const SaNameT,
    channelOpenFlags: SaEvtChannelOpenFlagsT,
    timeout: SaTimeT,
    channelHandle: *mut SaEvtChannelHandleT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        output(channelHandle, || evt::open(evtHandle, name(channelName)?, channelOpenFlags, timeout, None))
    })
}

/// Opens or creates an event channel without waiting.
///
/// The open callback receives `invocation`, and the handle or error that `saEvtChannelOpen` would return.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: the handle has no open callback.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
#[no_mangle]
pub unsafe extern "C" fn saEvtChannelOpenAsync(
    evtHandle: SaEvtHandleT,
    invocation: SaInvocationT,
    channelName: *const SaNameT,
    channelOpenFlags: SaEvtChannelOpenFlagsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        evt::open(evtHandle, name(channelName)?, channelOpenFlags, SaTimeT::MAX, Some(invocation)).map(drop)
    })
}

/// Closes an event channel.
///
/// Cancels the handle's subscriptions, and frees its allocated and delivered events.
#[no_mangle]
pub extern "C" fn saEvtChannelClose(channelHandle: SaEvtChannelHandleT) -> SaAisErrorT {
    call(&|| object::close(evt::API, channelHandle))
}

/// Removes a channel's name.
///
/// The name can be reused at once. Open handles keep the channel until `saEvtChannelClose`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such channel.
#[no_mangle]
pub unsafe extern "C" fn saEvtChannelUnlink(evtHandle: SaEvtHandleT, channelName: *const SaNameT) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { evt::unlink(evtHandle, name(channelName)?) })
}

/// Allocates an event for publishing.
///
/// It has no patterns, the lowest priority and no retention until `saEvtEventAttributesSet`. Release it with
/// `saEvtEventFree`.
#[no_mangle]
pub unsafe extern "C" fn saEvtEventAllocate(
    channelHandle: SaEvtChannelHandleT,
    eventHandle: *mut SaEvtEventHandleT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(eventHandle, || evt::event::allocate(channelHandle)) })
}

/// Frees an allocated or delivered event.
///
/// `saEvtChannelClose` frees the remaining events of a channel.
#[no_mangle]
pub extern "C" fn saEvtEventFree(eventHandle: SaEvtEventHandleT) -> SaAisErrorT {
    call(&|| evt::event::free(eventHandle))
}

/// Sets the attributes of an allocated event.
///
/// They are copied. A NULL `patternArray` or `publisherName` keeps the current value.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the event is a delivered one.
/// - `SA_AIS_ERR_TOO_BIG`: the patterns exceed 64 KiB, counting 4 more bytes for each.
#[no_mangle]
pub unsafe extern "C" fn saEvtEventAttributesSet(
    eventHandle: SaEvtEventHandleT,
    patternArray: *const SaEvtEventPatternArrayT,
    priority: SaEvtEventPriorityT,
    retentionTime: SaTimeT,
    publisherName: *const SaNameT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        evt::event::set_attributes(eventHandle, patternArray.as_ref(), priority, retentionTime, publisherName)
    })
}

/// Gets the attributes of an event.
///
/// Each pointer may be NULL. If `patterns` in `patternArray` is NULL, the array and each pattern are allocated;
/// release each with free(3).
///
/// # Errors
/// - `SA_AIS_ERR_NO_SPACE`: the array or a pattern's buffer is too small. What fits is copied, and the full
///   sizes are stored.
#[no_mangle]
pub unsafe extern "C" fn saEvtEventAttributesGet(
    eventHandle: SaEvtEventHandleT,
    patternArray: *mut SaEvtEventPatternArrayT,
    priority: *mut SaEvtEventPriorityT,
    retentionTime: *mut SaTimeT,
    publisherName: *mut SaNameT,
    publishTime: *mut SaTimeT,
    eventId: *mut SaEvtEventIdT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        let patterns = patternArray.as_mut();
        evt::event::attributes(eventHandle, patterns, priority, retentionTime, publisherName, publishTime, eventId)
    })
}

/// Copies the data of a delivered event.
///
/// `eventDataSize` gives the size of the buffer, and is set to the size of the data.
///
/// # Errors
/// - `SA_AIS_ERR_NO_SPACE`: the buffer is NULL or too small. What fits is copied.
/// - `SA_AIS_ERR_BAD_HANDLE`: the handle is not that of a delivered event.
#[no_mangle]
pub unsafe extern "C" fn saEvtEventDataGet(
    eventHandle: SaEvtEventHandleT,
    eventData: *mut c_void,
    eventDataSize: *mut SaSizeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { evt::event::data(eventHandle, eventData, eventDataSize.as_mut(), RULES) })
}

/// Publishes an event.
///
/// Stores the event's id. `eventData` may be NULL. The same `eventHandle` can be used to publish again.
/// Events with the same publisher and priority reach subscribers in the order of publication.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the channel is not open for publishing.
/// - `SA_AIS_ERR_TOO_BIG`: the data exceeds `SA_EVT_DATA_MAX_LEN`.
/// - `SA_AIS_ERR_NO_RESOURCES`: retaining the event would exceed the service's memory limit.
/// - `SA_AIS_ERR_TRY_AGAIN`: backpressure has blocked the call for 30 seconds.
#[no_mangle]
pub unsafe extern "C" fn saEvtEventPublish(
    eventHandle: SaEvtEventHandleT,
    eventData: *const c_void,
    eventDataSize: SaSizeT,
    eventId: *mut SaEvtEventIdT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(eventId, || evt::event::publish(eventHandle, eventData, eventDataSize)) })
}

/// Subscribes to the events that match all filters.
///
/// Retained events are delivered too. An open channel receives an event once, however many of its subscriptions
/// match. `saEvtEventUnsubscribe` cancels the subscription.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the channel is not open for subscribing.
/// - `SA_AIS_ERR_EXIST`: `subscriptionId` is in use on this channel handle.
/// - `SA_AIS_ERR_INIT`: the handle has no deliver callback.
/// - `SA_AIS_ERR_NO_RESOURCES`: the node or the handle has too many or too large subscriptions.
/// - `SA_AIS_ERR_TOO_BIG`: the filters exceed 64 KiB, counting 4 more bytes for each.
#[no_mangle]
pub unsafe extern "C" fn saEvtEventSubscribe(
    channelHandle: SaEvtChannelHandleT,
    filters: *const SaEvtEventFilterArrayT,
    subscriptionId: SaEvtSubscriptionIdT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { evt::subscribe(channelHandle, input(filters)?, subscriptionId) })
}

/// Cancels a subscription.
///
/// Queued events that match no other subscription are discarded. If the queue is so long that not every event
/// can be checked against the remaining filters, the unchecked ones are reported as lost.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such subscription.
#[no_mangle]
pub extern "C" fn saEvtEventUnsubscribe(
    channelHandle: SaEvtChannelHandleT,
    subscriptionId: SaEvtSubscriptionIdT,
) -> SaAisErrorT {
    call(&|| evt::unsubscribe(channelHandle, subscriptionId))
}

/// Discards a retained event.
///
/// `eventId` comes from `saEvtEventPublish` or `saEvtEventAttributesGet`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: the channel does not retain this event.
#[no_mangle]
pub extern "C" fn saEvtEventRetentionTimeClear(
    channelHandle: SaEvtChannelHandleT,
    eventId: SaEvtEventIdT,
) -> SaAisErrorT {
    call(&|| evt::clear_retention(channelHandle, eventId))
}
