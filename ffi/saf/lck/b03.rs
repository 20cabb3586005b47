// The function that version B.03 of the SA Forum specification adds to `saLck.h`.

/// Gets a limit of the lock service.
///
/// The value is stored in the member `uint64Value` of `limitValue`.
#[no_mangle]
pub unsafe extern "C" fn saLckLimitGet(
    lckHandle: SaLckHandleT,
    limitId: MaybeUninit<SaLckLimitIdT>,
    limitValue: *mut SaLimitValueT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(limitValue, || lck::limit(lckHandle, number(limitId))) })
}
