/*
 * Availability management, A.01.01: libSaAmf.so.1.
 *
 * AMF is not supported: saAmfInitialize returns SA_ERR_NOT_SUPPORTED, and every other function fails.
 *
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_AIS_AMF_H
#define EVENSONG_AIS_AMF_H

#include "ais_types.h"

typedef void (*SaAmfHealthcheckCallbackT)(SaInvocationT, const SaNameT *, SaAmfHealthcheckT);
typedef void (*SaAmfReadinessStateSetCallbackT)(SaInvocationT, const SaNameT *, SaAmfReadinessStateT);
typedef void (*SaAmfComponentTerminateCallbackT)(SaInvocationT, const SaNameT *);
typedef void (*SaAmfCSISetCallbackT)(SaInvocationT, const SaNameT *, const SaNameT *, SaAmfCSIFlagsT,
	SaAmfHAStateT *, SaNameT *, SaAmfCSITransitionDescriptorT);
typedef void (*SaAmfCSIRemoveCallbackT)(SaInvocationT, const SaNameT *, const SaNameT *,
	const SaAmfCSIFlagsT *);
typedef void (*SaAmfProtectionGroupTrackCallbackT)(const SaNameT *, SaAmfProtectionGroupNotificationT *,
	SaUint32T, SaUint32T, SaErrorT);
typedef void (*SaAmfExternalComponentRestartCallbackT)(SaInvocationT, const SaNameT *);
typedef void (*SaAmfExternalComponentControlCallbackT)(const SaInvocationT, const SaNameT *,
	SaAmfExternalComponentActionT);
typedef void (*SaAmfPendingOperationConfirmCallbackT)(const SaInvocationT, const SaNameT *,
	SaAmfPendingOperationFlagsT);
typedef void (*SaAmfPendingOperationExpiredCallbackT)(const SaNameT *, SaAmfPendingOperationFlagsT);

typedef struct {
	SaAmfHealthcheckCallbackT saAmfHealthcheckCallback;
	SaAmfReadinessStateSetCallbackT saAmfReadinessStateSetCallback;
	SaAmfComponentTerminateCallbackT saAmfComponentTerminateCallback;
	SaAmfCSISetCallbackT saAmfCSISetCallback;
	SaAmfCSIRemoveCallbackT saAmfCSIRemoveCallback;
	SaAmfProtectionGroupTrackCallbackT saAmfProtectionGroupTrackCallback;
	SaAmfExternalComponentRestartCallbackT saAmfExternalComponentRestartCallback;
	SaAmfExternalComponentControlCallbackT saAmfExternalComponentControlCallback;
	SaAmfPendingOperationConfirmCallbackT saAmfPendingOperationConfirmCallback;
	SaAmfPendingOperationExpiredCallbackT saAmfPendingOperationExpiredCallback;
} SaAmfCallbacksT;

#ifdef __cplusplus
extern "C" {
#endif

SaErrorT saAmfInitialize(SaAmfHandleT *, const SaAmfCallbacksT *, const SaVersionT *);
SaErrorT saAmfSelectionObjectGet(const SaAmfHandleT *, SaSelectionObjectT *);
SaErrorT saAmfDispatch(const SaAmfHandleT *, SaDispatchFlagsT);
SaErrorT saAmfFinalize(const SaAmfHandleT *);
SaErrorT saAmfComponentRegister(const SaAmfHandleT *, const SaNameT *, const SaNameT *);
SaErrorT saAmfComponentUnregister(const SaAmfHandleT *, const SaNameT *, const SaNameT *);
SaErrorT saAmfCompNameGet(const SaAmfHandleT *, SaNameT *);
SaErrorT saAmfReadinessStateGet(const SaNameT *, SaAmfReadinessStateT *);
SaErrorT saAmfStoppingComplete(SaInvocationT, SaErrorT);
SaErrorT saAmfHAStateGet(const SaNameT *, const SaNameT *, SaAmfHAStateT *);
SaErrorT saAmfProtectionGroupTrackStart(const SaAmfHandleT *, const SaNameT *, SaUint8T,
	const SaAmfProtectionGroupNotificationT *, SaUint32T);
SaErrorT saAmfProtectionGroupTrackStop(const SaAmfHandleT *, const SaNameT *);
SaErrorT saAmfErrorReport(const SaNameT *, const SaNameT *, SaTimeT, const SaAmfErrorDescriptorT *,
	const SaAmfAdditionalDataT *);
SaErrorT saAmfErrorCancelAll(const SaNameT *);
SaErrorT saAmfComponentCapabilityModelGet(const SaNameT *, SaAmfComponentCapabilityModelT *);
SaErrorT saAmfPendingOperationGet(const SaNameT *, SaAmfPendingOperationFlagsT *);
SaErrorT saAmfResponse(SaInvocationT, SaErrorT);

#ifdef __cplusplus
}
#endif

#endif /* EVENSONG_AIS_AMF_H */
