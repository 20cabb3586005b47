// What `.so.1` adds for AMF A.01.01, whose `SaErrorT` numbers the errors differently.

const SA_ERR_NOT_SUPPORTED: u32 = 20;

not_supported! { SA_ERR_NOT_SUPPORTED:
    saAmfCompNameGet saAmfComponentCapabilityModelGet saAmfErrorCancelAll saAmfErrorReport saAmfPendingOperationGet
    saAmfProtectionGroupTrackStart saAmfReadinessStateGet saAmfStoppingComplete
}

#[no_mangle]
extern "C" fn saAmfInitialize(_handle: usize, _callbacks: usize, release_code: Option<&u8>) -> u32 {
    match release_code {
        Some(b'A') => SA_ERR_NOT_SUPPORTED,
        _ => SA_AIS_ERR_NOT_SUPPORTED,
    }
}
