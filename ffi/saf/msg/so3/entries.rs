// The threshold functions under their names in `.so.3`.

/// Sets the capacity thresholds of a queue.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueCapacityThresholdSet(
    queueHandle: SaMsgQueueHandleT,
    thresholds: *const SaMsgQueueThresholdsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::set_thresholds(queueHandle, input(thresholds)?) })
}

/// Gets the capacity thresholds of a queue.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueCapacityThresholdGet(
    queueHandle: SaMsgQueueHandleT,
    thresholds: *mut SaMsgQueueThresholdsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { answer(thresholds, || msg::thresholds(queueHandle)) })
}
