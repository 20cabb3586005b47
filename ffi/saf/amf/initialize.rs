// The stub of `saAmfInitialize` for `.so.2` and `.so.3`. The one for `.so.1` is in `so1/entries.rs`.

/// Connects to AMF (not supported).
///
/// evensong does not implement the Availability Management Framework (AMF). The library exists only so that
/// programs that are linked with it can load; this call always fails.
#[no_mangle]
pub extern "C" fn saAmfInitialize(_amfHandle: *mut SaAmfHandleT, _callbacks: *const SaAmfCallbacksT, _version: *mut SaVersionT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}
