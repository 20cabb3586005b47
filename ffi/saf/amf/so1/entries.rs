// The stubs that only `libSaAmf.so.1` and `libais.so.1` export: the functions of AMF A.01.01, whose error type
// `SaErrorT` is numbered differently from `SaAisErrorT`. Both release A and release B of AMF used these sonames, so
// `saAmfInitialize` chooses the numbering by the release code in its version argument.

const SA_ERR_NOT_SUPPORTED: u32 = 20;

macro_rules! not_supported {
    ($($function:ident)*) => {$(
        #[no_mangle]
        extern "C" fn $function() -> u32 {
            SA_ERR_NOT_SUPPORTED
        }
    )*};
}

not_supported! {
    saAmfCompNameGet saAmfComponentCapabilityModelGet saAmfErrorCancelAll saAmfErrorReport saAmfPendingOperationGet
    saAmfProtectionGroupTrackStart saAmfReadinessStateGet saAmfStoppingComplete
}

// The third argument points to a `SaVersionT`, whose first byte is the release code.
#[no_mangle]
extern "C" fn saAmfInitialize(_handle: usize, _callbacks: usize, release_code: Option<&u8>) -> u32 {
    match release_code {
        Some(b'A') => SA_ERR_NOT_SUPPORTED,
        _ => SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED as u32,
    }
}
