// `saCkptCheckpointSynchronizeAsync` for `.so.2` and `.so.3`. The one for `.so.1` is in `so1/entries.rs`.

/// Synchronizes a checkpoint without waiting.
///
/// The synchronize callback receives `invocation` and the result of `saCkptCheckpointSynchronize`.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
/// - `SA_AIS_ERR_BAD_OPERATION`: the checkpoint was created with `SA_CKPT_WR_ALL_REPLICAS`.
/// - `SA_AIS_ERR_INIT`: the handle has no synchronize callback.
#[no_mangle]
pub extern "C" fn saCkptCheckpointSynchronizeAsync(
    checkpointHandle: SaCkptCheckpointHandleT,
    invocation: SaInvocationT,
) -> SaAisErrorT {
    call(&|| ckpt::synchronize_async(checkpointHandle, invocation))
}
