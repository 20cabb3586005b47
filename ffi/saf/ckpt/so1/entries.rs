// The function that has two signatures in `.so.1`.

/// Synchronizes a checkpoint without waiting.
///
/// The synchronize callback receives `invocation` and the result of `saCkptCheckpointSynchronize`.
#[no_mangle]
pub extern "C" fn saCkptCheckpointSynchronizeAsync(
    ckptHandle: SaCkptHandleT,
    checkpointHandle: SaCkptCheckpointHandleT,
    invocation: MaybeUninit<SaInvocationT>,
) -> SaAisErrorT {
    call(&move || match session::check(ckpt::API, ckptHandle) {
        // SAFETY: only clients of June 2005 pass the service handle, and they pass three arguments.
        Ok(()) => ckpt::synchronize_async(checkpointHandle, unsafe { invocation.assume_init() }),
        // Later clients omit the first argument.
        Err(_) => ckpt::synchronize_async(ckptHandle, checkpointHandle),
    })
}
