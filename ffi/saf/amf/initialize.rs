// `saAmfInitialize` of every soname but `.so.1`.

/// Connects to AMF (not served).
///
/// AMF is not served. The library exists so that programs that are linked with it load; this call always fails.
#[no_mangle]
pub extern "C" fn saAmfInitialize(_amfHandle: *mut SaAmfHandleT, _callbacks: *const SaAmfCallbacksT, _version: *mut SaVersionT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}
