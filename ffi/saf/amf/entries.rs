// AMF is not served. Its functions exist so that programs load. They ignore their arguments, which the C calling
// convention allows.

const SA_AIS_ERR_NOT_SUPPORTED: u32 = 19;

macro_rules! not_supported {
    ($error:ident: $($function:ident)*) => {$(
        #[no_mangle]
        extern "C" fn $function() -> u32 {
            $error
        }
    )*};
}

not_supported! { SA_AIS_ERR_NOT_SUPPORTED:
    saAmfSelectionObjectGet saAmfDispatch saAmfFinalize saAmfComponentRegister saAmfComponentUnregister
    saAmfComponentNameGet saAmfPmStart saAmfPmStop saAmfHealthcheckStart saAmfHealthcheckConfirm saAmfHealthcheckStop
    saAmfHAStateGet saAmfCSIQuiescingComplete saAmfProtectionGroupTrack saAmfProtectionGroupTrackStop
    saAmfComponentErrorReport saAmfComponentErrorClear saAmfResponse
}
