// The capacity threshold functions of `libSaMsg.so.4`. `.so.3` spells their names with the singular "Threshold".

/// Sets the capacity thresholds of a queue.
///
/// For each priority, `capacityAvailable` must not exceed `capacityReached`, which must not exceed the size of the
/// priority area. The values are only stored for `saMsgQueueCapacityThresholdsGet`: there is no notification service
/// to report that a threshold was crossed.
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
    call(&|| unsafe { output(thresholds, || msg::thresholds(queueHandle)) })
}
