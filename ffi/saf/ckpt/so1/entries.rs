// `saCkptCheckpointSynchronizeAsync` for `.so.1`. Under that soname, openais of June 2005 took the service handle as an
// additional first argument, and later releases did not. This function accepts both forms.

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
        // The first argument is no service handle, so this is a later client: it passes the checkpoint handle first and
        // the invocation second.
        Err(_) => ckpt::synchronize_async(ckptHandle, checkpointHandle),
    })
}
