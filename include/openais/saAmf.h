/*
 * Availability management: libSaAmf.
 *
 * AMF is not served: every function returns SA_AIS_ERR_NOT_SUPPORTED.
 *
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_SAAMF_H
#define EVENSONG_SAAMF_H

#include "saAis.h"

#define SA_AMF_PM_ZERO_EXIT 1
#define SA_AMF_PM_NON_ZERO_EXIT 2
#define SA_AMF_PM_ABNORMAL_END 4
#define SA_AMF_PM_ALL_ERRORS 7
#define SA_AMF_HEALTHCHECK_KEY_MAX 32
#define SA_AMF_CSI_ADD_ONE 1
#define SA_AMF_CSI_TARGET_ONE 2
#define SA_AMF_CSI_TARGET_ALL 4
#define SA_AMF_COMP_SA_AWARE 1
#define SA_AMF_COMP_PROXY 2
#define SA_AMF_COMP_PROXIED 4
#define SA_AMF_COMP_LOCAL 8

typedef SaUint64T SaAmfHandleT;
typedef SaUint32T SaAmfPmErrorsT;

typedef enum {
	SA_AMF_PM_PROC = 1,
	SA_AMF_PM_PROC_AND_DESCENDENTS = 2,
	SA_AMF_PM_ALL_PROCESSES = 3
} SaAmfPmStopQualifierT;

typedef enum {
	SA_AMF_HEALTHCHECK_AMF_INVOKED = 1,
	SA_AMF_HEALTHCHECK_COMPONENT_INVOKED = 2
} SaAmfHealthcheckInvocationT;

typedef struct {
	SaUint8T key[32];
	SaUint16T keyLen;
} SaAmfHealthcheckKeyT;

typedef enum {
	SA_AMF_HA_ACTIVE = 1,
	SA_AMF_HA_STANDBY = 2,
	SA_AMF_HA_QUIESCED = 3,
	SA_AMF_HA_QUIESCING = 4
} SaAmfHAStateT;

typedef enum {
	SA_AMF_READINESS_OUT_OF_SERVICE = 1,
	SA_AMF_READINESS_IN_SERVICE = 2,
	SA_AMF_READINESS_STOPPING = 3
} SaAmfReadinessStateT;

typedef enum {
	SA_AMF_PRESENCE_UNINSTANTIATED = 1,
	SA_AMF_PRESENCE_INSTANTIATING = 2,
	SA_AMF_PRESENCE_INSTANTIATED = 3,
	SA_AMF_PRESENCE_TERMINATING = 4,
	SA_AMF_PRESENCE_RESTARTING = 5,
	SA_AMF_PRESENCE_INSTANTIATION_FAILED = 6,
	SA_AMF_PRESENCE_TERMINATION_FAILED = 7
} SaAmfPresenceStateT;

typedef enum {
	SA_AMF_OPERATIONAL_ENABLED = 1,
	SA_AMF_OPERATIONAL_DISABLED = 2
} SaAmfOperationalStateT;

typedef enum {
	SA_AMF_ADMIN_UNLOCKED = 1,
	SA_AMF_ADMIN_LOCKED = 2,
	SA_AMF_ADMIN_LOCKED_INSTANTIATION = 3,
	SA_AMF_ADMIN_SHUTTING_DOWN = 4
} SaAmfAdminStateT;

typedef enum {
	SA_AMF_ASSIGNMENT_UNASSIGNED = 1,
	SA_AMF_ASSIGNMENT_FULLY_ASSIGNED = 2,
	SA_AMF_ASSIGNMENT_PARTIALLY_ASSIGNED = 3
} SaAmfAssignmentStateT;

typedef enum {
	SA_AMF_PROXY_STATUS_UNPROXIED = 1,
	SA_AMF_PROXY_STATUS_PROXIED = 2
} SaAmfProxyStatusT;

typedef enum {
	SA_AMF_READINESS_STATE = 1,
	SA_AMF_HA_STATE = 2,
	SA_AMF_PRESENCE_STATE = 3,
	SA_AMF_OP_STATE = 4,
	SA_AMF_ADMIN_STATE = 5,
	SA_AMF_ASSIGNMENT_STATE = 6,
	SA_AMF_PROXY_STATUS = 7
} SaAmfStateT;

typedef SaUint32T SaAmfCSIFlagsT;

typedef enum {
	SA_AMF_CSI_NEW_ASSIGN = 1,
	SA_AMF_CSI_QUIESCED = 2,
	SA_AMF_CSI_NOT_QUIESCED = 3,
	SA_AMF_CSI_STILL_ACTIVE = 4
} SaAmfCSITransitionDescriptorT;

typedef struct {
	SaAmfCSITransitionDescriptorT transitionDescriptor;
	SaNameT activeCompName;
} SaAmfCSIActiveDescriptorT;

typedef struct {
	SaNameT activeCompName;
	SaUint32T standbyRank;
} SaAmfCSIStandbyDescriptorT;

typedef union {
	SaAmfCSIActiveDescriptorT activeDescriptor;
	SaAmfCSIStandbyDescriptorT standbyDescriptor;
} SaAmfCSIStateDescriptorT;

typedef struct {
	SaUint8T *attrName;
	SaUint8T *attrValue;
} SaAmfCSIAttributeT;

typedef struct {
	SaAmfCSIAttributeT *attr;
	SaUint32T number;
} SaAmfCSIAttributeListT;

typedef struct {
	SaAmfCSIFlagsT csiFlags;
	SaNameT csiName;
	SaAmfCSIStateDescriptorT csiStateDescriptor;
	SaAmfCSIAttributeListT csiAttr;
} SaAmfCSIDescriptorT;

typedef struct {
	SaNameT compName;
	SaAmfHAStateT haState;
	SaUint32T rank;
} SaAmfProtectionGroupMemberT;

typedef enum {
	SA_AMF_PROTECTION_GROUP_NO_CHANGE = 1,
	SA_AMF_PROTECTION_GROUP_ADDED = 2,
	SA_AMF_PROTECTION_GROUP_REMOVED = 3,
	SA_AMF_PROTECTION_GROUP_STATE_CHANGE = 4
} SaAmfProtectionGroupChangesT;

typedef struct {
	SaAmfProtectionGroupMemberT member;
	SaAmfProtectionGroupChangesT change;
} SaAmfProtectionGroupNotificationT;

typedef struct {
	SaUint32T numberOfItems;
	SaAmfProtectionGroupNotificationT *notification;
} SaAmfProtectionGroupNotificationBufferT;

typedef enum {
	SA_AMF_NO_RECOMMENDATION = 1,
	SA_AMF_COMPONENT_RESTART = 2,
	SA_AMF_COMPONENT_FAILOVER = 3,
	SA_AMF_NODE_SWITCHOVER = 4,
	SA_AMF_NODE_FAILOVER = 5,
	SA_AMF_NODE_FAILFAST = 6,
	SA_AMF_CLUSTER_RESET = 7,
	SA_AMF_APPLICATION_RESTART = 8
} SaAmfRecommendedRecoveryT;

typedef SaUint32T saAmfCompCategoryT;

typedef enum {
	SA_AMF_2N_REDUNDANCY_MODEL = 1,
	SA_AMF_NPM_REDUNDANCY_MODEL = 2,
	SA_AMF_N_WAY_REDUNDANCY_MODEL = 3,
	SA_AMF_N_WAY_ACTIVE_REDUNDACY_MODEL = 4,
	SA_AMF_NO_REDUNDANCY_MODEL = 5
} saAmfRedundancyModelT;

typedef enum {
	SA_AMF_COMP_X_ACTIVE_AND_Y_STANDBY = 1,
	SA_AMF_COMP_X_ACTIVE_OR_Y_STANDBY = 2,
	SA_AMF_COMP_ONE_ACTIVE_OR_Y_STANDBY = 3,
	SA_AMF_COMP_ONE_ACTIVE_OR_ONE_STANDBY = 4,
	SA_AMF_COMP_X_ACTIVE = 5,
	SA_AMF_COMP_1_ACTIVE = 6,
	SA_AMF_COMP_NON_PRE_INSTANTIABLE = 7
} saAmfCompCapabilityModelT;

typedef enum {
	SA_AMF_NODE_NAME = 1,
	SA_AMF_SI_NAME = 2
} SaAmfAdditionalInfoIdT;

typedef void (*SaAmfHealthcheckCallbackT)(SaInvocationT, const SaNameT *, SaAmfHealthcheckKeyT *);
typedef void (*SaAmfComponentTerminateCallbackT)(SaInvocationT, const SaNameT *);
typedef void (*SaAmfCSISetCallbackT)(SaInvocationT, const SaNameT *, SaAmfHAStateT,
	SaAmfCSIDescriptorT *);
typedef void (*SaAmfCSIRemoveCallbackT)(SaInvocationT, const SaNameT *, const SaNameT *,
	SaAmfCSIFlagsT);
typedef void (*SaAmfExternalComponentInstantiateCallbackT)(SaInvocationT, const SaNameT *);
typedef void (*SaAmfExternalComponentCleanupCallbackT)(SaInvocationT, const SaNameT *);
typedef void (*SaAmfProtectionGroupTrackCallbackT)(const SaNameT *,
	SaAmfProtectionGroupNotificationBufferT *, SaUint32T, SaAisErrorT);

typedef struct {
	SaAmfHealthcheckCallbackT saAmfHealthcheckCallback;
	SaAmfComponentTerminateCallbackT saAmfComponentTerminateCallback;
	SaAmfCSISetCallbackT saAmfCSISetCallback;
	SaAmfCSIRemoveCallbackT saAmfCSIRemoveCallback;
	SaAmfProtectionGroupTrackCallbackT saAmfProtectionGroupTrackCallback;
	SaAmfExternalComponentInstantiateCallbackT saAmfExternalComponentInstantiateCallback;
	SaAmfExternalComponentCleanupCallbackT saAmfExternalComponentCleanupCallback;
} SaAmfCallbacksT;

#ifdef __cplusplus
extern "C" {
#endif

SaAisErrorT saAmfInitialize(SaAmfHandleT *, const SaAmfCallbacksT *, SaVersionT *);
SaAisErrorT saAmfSelectionObjectGet(SaAmfHandleT, SaSelectionObjectT *);
SaAisErrorT saAmfDispatch(SaAmfHandleT, SaDispatchFlagsT);
SaAisErrorT saAmfFinalize(SaAmfHandleT);
SaAisErrorT saAmfComponentRegister(SaAmfHandleT, const SaNameT *, const SaNameT *);
SaAisErrorT saAmfComponentUnregister(SaAmfHandleT, const SaNameT *, const SaNameT *);
SaAisErrorT saAmfComponentNameGet(SaAmfHandleT, SaNameT *);
SaAisErrorT saAmfPmStart(SaAmfHandleT, const SaNameT *, SaUint64T, SaInt32T, SaAmfPmErrorsT,
	SaAmfRecommendedRecoveryT);
SaAisErrorT saAmfPmStop(SaAmfHandleT, const SaNameT *, SaAmfPmStopQualifierT, SaInt64T, SaAmfPmErrorsT);
SaAisErrorT saAmfHealthcheckStart(SaAmfHandleT, const SaNameT *, const SaAmfHealthcheckKeyT *,
	SaAmfHealthcheckInvocationT, SaAmfRecommendedRecoveryT);
SaAisErrorT saAmfHealthcheckConfirm(SaAmfHandleT, const SaNameT *, const SaAmfHealthcheckKeyT *,
	SaAisErrorT);
SaAisErrorT saAmfHealthcheckStop(SaAmfHandleT, const SaNameT *, const SaAmfHealthcheckKeyT *);
SaAisErrorT saAmfHAStateGet(SaAmfHandleT, const SaNameT *, const SaNameT *, SaAmfHAStateT *);
SaAisErrorT saAmfCSIQuiescingComplete(SaAmfHandleT, SaInvocationT, SaAisErrorT);
SaAisErrorT saAmfProtectionGroupTrack(SaAmfHandleT, const SaNameT *, SaUint8T,
	SaAmfProtectionGroupNotificationBufferT *);
SaAisErrorT saAmfProtectionGroupTrackStop(SaAmfHandleT, const SaNameT *);
SaAisErrorT saAmfComponentErrorReport(SaAmfHandleT, const SaNameT *, SaTimeT, SaAmfRecommendedRecoveryT,
	SaNtfIdentifierT);
SaAisErrorT saAmfComponentErrorClear(SaAmfHandleT, const SaNameT *, SaNtfIdentifierT);
SaAisErrorT saAmfResponse(SaAmfHandleT, SaInvocationT, SaAisErrorT);

#ifdef __cplusplus
}
#endif

#endif /* EVENSONG_SAAMF_H */
