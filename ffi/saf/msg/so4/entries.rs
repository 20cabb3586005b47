// The threshold functions under their names in `.so.4`.

/// Sets the capacity thresholds of a queue.
///
/// For each priority, `capacityAvailable` may not exceed `capacityReached`, nor that the area's size. The
/// values are stored for `saMsgQueueCapacityThresholdsGet`; there is no notification service to report a
/// crossing.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueCapacityThresholdsSet(
    queueHandle: SaMsgQueueHandleT,
    thresholds: *const SaMsgQueueThresholdsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::set_thresholds(queueHandle, input(thresholds)?) })
}

/// Gets the capacity thresholds of a queue.
///
/// See `saMsgQueueCapacityThresholdsSet`.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueCapacityThresholdsGet(
    queueHandle: SaMsgQueueHandleT,
    thresholds: *mut SaMsgQueueThresholdsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { answer(thresholds, || msg::thresholds(queueHandle)) })
}
