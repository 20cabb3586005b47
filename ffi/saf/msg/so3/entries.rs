// The capacity threshold functions of `libSaMsg.so.3`. `.so.4` spells their names with "Thresholds".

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
    call(&|| unsafe { output(thresholds, || msg::thresholds(queueHandle)) })
}
