// The functions that version B.03 of the SA Forum specification adds to `saMsg.h`. Those for capacity thresholds have
// different names in `.so.3` and `.so.4`, so they are in `so3/entries.rs` and `so4/entries.rs`.

/// Sets how long a queue outlives its close.
///
/// The time runs from `saMsgQueueClose`.
///
/// # Errors
/// - `SA_AIS_ERR_BAD_OPERATION`: the queue is persistent or has been unlinked.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueRetentionTimeSet(
    queueHandle: SaMsgQueueHandleT,
    retentionTime: *mut SaTimeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { object::set_retention(msg::API, queueHandle, *input(retentionTime)?) })
}

/// Frees a notification array.
///
/// It must have been allocated by `saMsgQueueGroupTrack`.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueGroupNotificationFree(
    msgHandle: SaMsgHandleT,
    notification: *mut SaMsgQueueGroupNotificationT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::free(msgHandle, notification.cast()) })
}

/// Frees the data of a message.
///
/// It must have been allocated by `saMsgMessageGet` or `saMsgMessageSendReceive`.
#[no_mangle]
pub unsafe extern "C" fn saMsgMessageDataFree(msgHandle: SaMsgHandleT, data: *mut c_void) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::free(msgHandle, data) })
}

/// Gets the space that a message needs in a queue besides its data.
///
/// It is 0: only the data counts against the queue's capacity.
#[no_mangle]
pub unsafe extern "C" fn saMsgMetadataSizeGet(msgHandle: SaMsgHandleT, metadataSize: *mut SaUint32T) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(metadataSize, || session::check(msg::API, msgHandle).map(|()| 0)) })
}

/// Gets a limit of the message service.
///
/// The value is stored in the member `uint64Value` of `limitValue`.
#[no_mangle]
pub unsafe extern "C" fn saMsgLimitGet(
    msgHandle: SaMsgHandleT,
    limitId: MaybeUninit<SaMsgLimitIdT>,
    limitValue: *mut SaLimitValueT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(limitValue, || msg::limit(msgHandle, number(limitId))) })
}
