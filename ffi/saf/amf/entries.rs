// The functions of `saAmf.h`, apart from `saAmfInitialize`. evensong does not implement the Availability Management
// Framework (AMF); these stubs exist so that programs load.
//
// They ignore their arguments, so `libSaAmf.so.1` can also export them for AMF A.01.01, whose prototypes differ.

use evensong_saf::amf::types::*;

/// Gets the descriptor to poll for callbacks (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfSelectionObjectGet(_amfHandle: SaAmfHandleT, _selectionObject: *mut SaSelectionObjectT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Runs pending callbacks (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfDispatch(_amfHandle: SaAmfHandleT, _dispatchFlags: MaybeUninit<SaDispatchFlagsT>) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Closes a connection (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfFinalize(_amfHandle: SaAmfHandleT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Registers a component (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfComponentRegister(_amfHandle: SaAmfHandleT, _compName: *const SaNameT, _proxyCompName: *const SaNameT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Unregisters a component (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfComponentUnregister(_amfHandle: SaAmfHandleT, _compName: *const SaNameT, _proxyCompName: *const SaNameT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Gets the name of the caller's component (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfComponentNameGet(_amfHandle: SaAmfHandleT, _compName: *mut SaNameT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Starts monitoring a process (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfPmStart(_amfHandle: SaAmfHandleT, _compName: *const SaNameT, _processId: SaUint64T, _descendentsTreeDepth: SaInt32T, _pmErrors: SaAmfPmErrorsT, _recommendedRecovery: MaybeUninit<SaAmfRecommendedRecoveryT>) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Stops monitoring a process (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfPmStop(_amfHandle: SaAmfHandleT, _compName: *const SaNameT, _stopQualifier: MaybeUninit<SaAmfPmStopQualifierT>, _processId: SaInt64T, _pmErrors: SaAmfPmErrorsT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Starts a health check (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfHealthcheckStart(_amfHandle: SaAmfHandleT, _compName: *const SaNameT, _healthcheckKey: *const SaAmfHealthcheckKeyT, _invocationType: MaybeUninit<SaAmfHealthcheckInvocationT>, _recommendedRecovery: MaybeUninit<SaAmfRecommendedRecoveryT>) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Reports the result of a health check (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfHealthcheckConfirm(_amfHandle: SaAmfHandleT, _compName: *const SaNameT, _healthcheckKey: *const SaAmfHealthcheckKeyT, _healthcheckResult: MaybeUninit<SaAisErrorT>) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Stops a health check (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfHealthcheckStop(_amfHandle: SaAmfHandleT, _compName: *const SaNameT, _healthcheckKey: *const SaAmfHealthcheckKeyT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Gets the role of a component (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfHAStateGet(_amfHandle: SaAmfHandleT, _compName: *const SaNameT, _csiName: *const SaNameT, _haState: *mut SaAmfHAStateT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Reports that a component has quiesced (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfCSIQuiescingComplete(_amfHandle: SaAmfHandleT, _invocation: SaInvocationT, _error: MaybeUninit<SaAisErrorT>) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Tracks a protection group (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfProtectionGroupTrack(_amfHandle: SaAmfHandleT, _csiName: *const SaNameT, _trackFlags: SaUint8T, _notificationBuffer: *mut SaAmfProtectionGroupNotificationBufferT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Stops tracking a protection group (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfProtectionGroupTrackStop(_amfHandle: SaAmfHandleT, _csiName: *const SaNameT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Reports the failure of a component (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfComponentErrorReport(_amfHandle: SaAmfHandleT, _erroneousComponent: *const SaNameT, _errorDetectionTime: SaTimeT, _recommendedRecovery: MaybeUninit<SaAmfRecommendedRecoveryT>, _ntfIdentifier: SaNtfIdentifierT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Withdraws an error report (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfComponentErrorClear(_amfHandle: SaAmfHandleT, _compName: *const SaNameT, _ntfIdentifier: SaNtfIdentifierT) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}

/// Answers a callback (not supported).
///
/// See `saAmfInitialize`.
#[no_mangle]
pub extern "C" fn saAmfResponse(_amfHandle: SaAmfHandleT, _invocation: SaInvocationT, _error: MaybeUninit<SaAisErrorT>) -> SaAisErrorT {
    SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED
}
