/*
 * Availability management: libSaAmf.
 *
 * AMF is not supported: every function returns SA_AIS_ERR_NOT_SUPPORTED.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */

#ifndef EVENSONG_SAAMF_H
#define EVENSONG_SAAMF_H

#include "saAis.h"

/**
 * The process exits with status 0.
 */
#define SA_AMF_PM_ZERO_EXIT 1

/**
 * The process exits with another status.
 */
#define SA_AMF_PM_NON_ZERO_EXIT 2

/**
 * The process is killed.
 */
#define SA_AMF_PM_ABNORMAL_END 4

/**
 * Any end of the process.
 */
#define SA_AMF_PM_ALL_ERRORS 7

/**
 * Maximum length of a health check key, in bytes.
 */
#define SA_AMF_HEALTHCHECK_KEY_MAX 32

/**
 * A new assignment of a component service instance (CSI).
 */
#define SA_AMF_CSI_ADD_ONE 1

/**
 * One existing assignment.
 */
#define SA_AMF_CSI_TARGET_ONE 2

/**
 * All assignments.
 */
#define SA_AMF_CSI_TARGET_ALL 4

/**
 * The component uses this API.
 */
#define SA_AMF_COMP_SA_AWARE 1

/**
 * The component is a proxy.
 */
#define SA_AMF_COMP_PROXY 2

/**
 * The component has a proxy.
 */
#define SA_AMF_COMP_PROXIED 4

/**
 * The component runs in the cluster.
 */
#define SA_AMF_COMP_LOCAL 8

/**
 * The subject of additional notification data.
 */
typedef enum {
  SA_AMF_NODE_NAME = 1,
  SA_AMF_SI_NAME = 2,
} SaAmfAdditionalInfoIdT;

/**
 * The state that an administrator has set.
 */
typedef enum {
  SA_AMF_ADMIN_UNLOCKED = 1,
  SA_AMF_ADMIN_LOCKED = 2,
  SA_AMF_ADMIN_LOCKED_INSTANTIATION = 3,
  SA_AMF_ADMIN_SHUTTING_DOWN = 4,
} SaAmfAdminStateT;

/**
 * How much of a service instance is assigned.
 */
typedef enum {
  SA_AMF_ASSIGNMENT_UNASSIGNED = 1,
  SA_AMF_ASSIGNMENT_FULLY_ASSIGNED = 2,
  SA_AMF_ASSIGNMENT_PARTIALLY_ASSIGNED = 3,
} SaAmfAssignmentStateT;

/**
 * The state of the previous active component.
 */
typedef enum {
  SA_AMF_CSI_NEW_ASSIGN = 1,
  SA_AMF_CSI_QUIESCED = 2,
  SA_AMF_CSI_NOT_QUIESCED = 3,
  SA_AMF_CSI_STILL_ACTIVE = 4,
} SaAmfCSITransitionDescriptorT;

/**
 * The role of a component for a service instance.
 */
typedef enum {
  SA_AMF_HA_ACTIVE = 1,
  SA_AMF_HA_STANDBY = 2,
  SA_AMF_HA_QUIESCED = 3,
  SA_AMF_HA_QUIESCING = 4,
} SaAmfHAStateT;

/**
 * The side that runs a health check.
 */
typedef enum {
  SA_AMF_HEALTHCHECK_AMF_INVOKED = 1,
  SA_AMF_HEALTHCHECK_COMPONENT_INVOKED = 2,
} SaAmfHealthcheckInvocationT;

/**
 * Whether an entity is fit for service.
 */
typedef enum {
  SA_AMF_OPERATIONAL_ENABLED = 1,
  SA_AMF_OPERATIONAL_DISABLED = 2,
} SaAmfOperationalStateT;

/**
 * The processes whose monitoring ends.
 */
typedef enum {
  SA_AMF_PM_PROC = 1,
  SA_AMF_PM_PROC_AND_DESCENDENTS = 2,
  SA_AMF_PM_ALL_PROCESSES = 3,
} SaAmfPmStopQualifierT;

/**
 * The life cycle of a component.
 */
typedef enum {
  SA_AMF_PRESENCE_UNINSTANTIATED = 1,
  SA_AMF_PRESENCE_INSTANTIATING = 2,
  SA_AMF_PRESENCE_INSTANTIATED = 3,
  SA_AMF_PRESENCE_TERMINATING = 4,
  SA_AMF_PRESENCE_RESTARTING = 5,
  SA_AMF_PRESENCE_INSTANTIATION_FAILED = 6,
  SA_AMF_PRESENCE_TERMINATION_FAILED = 7,
} SaAmfPresenceStateT;

/**
 * What happened to a member.
 */
typedef enum {
  SA_AMF_PROTECTION_GROUP_NO_CHANGE = 1,
  SA_AMF_PROTECTION_GROUP_ADDED = 2,
  SA_AMF_PROTECTION_GROUP_REMOVED = 3,
  SA_AMF_PROTECTION_GROUP_STATE_CHANGE = 4,
} SaAmfProtectionGroupChangesT;

/**
 * Whether a component has a proxy.
 */
typedef enum {
  SA_AMF_PROXY_STATUS_UNPROXIED = 1,
  SA_AMF_PROXY_STATUS_PROXIED = 2,
} SaAmfProxyStatusT;

/**
 * Whether a component can take assignments.
 */
typedef enum {
  SA_AMF_READINESS_OUT_OF_SERVICE = 1,
  SA_AMF_READINESS_IN_SERVICE = 2,
  SA_AMF_READINESS_STOPPING = 3,
} SaAmfReadinessStateT;

/**
 * A recovery action.
 */
typedef enum {
  SA_AMF_NO_RECOMMENDATION = 1,
  SA_AMF_COMPONENT_RESTART = 2,
  SA_AMF_COMPONENT_FAILOVER = 3,
  SA_AMF_NODE_SWITCHOVER = 4,
  SA_AMF_NODE_FAILOVER = 5,
  SA_AMF_NODE_FAILFAST = 6,
  SA_AMF_CLUSTER_RESET = 7,
  SA_AMF_APPLICATION_RESTART = 8,
} SaAmfRecommendedRecoveryT;

/**
 * A kind of state.
 */
typedef enum {
  SA_AMF_READINESS_STATE = 1,
  SA_AMF_HA_STATE = 2,
  SA_AMF_PRESENCE_STATE = 3,
  SA_AMF_OP_STATE = 4,
  SA_AMF_ADMIN_STATE = 5,
  SA_AMF_ASSIGNMENT_STATE = 6,
  SA_AMF_PROXY_STATUS = 7,
} SaAmfStateT;

/**
 * The assignments that a component can hold at once.
 */
typedef enum {
  SA_AMF_COMP_X_ACTIVE_AND_Y_STANDBY = 1,
  SA_AMF_COMP_X_ACTIVE_OR_Y_STANDBY = 2,
  SA_AMF_COMP_ONE_ACTIVE_OR_Y_STANDBY = 3,
  SA_AMF_COMP_ONE_ACTIVE_OR_ONE_STANDBY = 4,
  SA_AMF_COMP_X_ACTIVE = 5,
  SA_AMF_COMP_1_ACTIVE = 6,
  SA_AMF_COMP_NON_PRE_INSTANTIABLE = 7,
} saAmfCompCapabilityModelT;

/**
 * The redundancy model of a service group.
 */
typedef enum {
  SA_AMF_2N_REDUNDANCY_MODEL = 1,
  SA_AMF_NPM_REDUNDANCY_MODEL = 2,
  SA_AMF_N_WAY_REDUNDANCY_MODEL = 3,
  SA_AMF_N_WAY_ACTIVE_REDUNDACY_MODEL = 4,
  SA_AMF_NO_REDUNDANCY_MODEL = 5,
} saAmfRedundancyModelT;

/**
 * A connection to AMF.
 */
typedef SaUint64T SaAmfHandleT;

/**
 * The name of a health check.
 */
typedef struct {
  SaUint8T key[32];
  SaUint16T keyLen;
} SaAmfHealthcheckKeyT;

/**
 * Asks for a health check.
 */
typedef void (*SaAmfHealthcheckCallbackT)(SaInvocationT invocation,
                                          const SaNameT *compName,
                                          SaAmfHealthcheckKeyT *healthcheckKey);

/**
 * Asks a component to terminate.
 */
typedef void (*SaAmfComponentTerminateCallbackT)(SaInvocationT invocation, const SaNameT *compName);

/**
 * A set of `SA_AMF_CSI_*` flags.
 */
typedef SaUint32T SaAmfCSIFlagsT;

/**
 * Details of an active assignment.
 */
typedef struct {
  SaAmfCSITransitionDescriptorT transitionDescriptor;
  SaNameT activeCompName;
} SaAmfCSIActiveDescriptorT;

/**
 * Details of a standby assignment.
 */
typedef struct {
  SaNameT activeCompName;
  SaUint32T standbyRank;
} SaAmfCSIStandbyDescriptorT;

/**
 * Details of either assignment.
 */
typedef union {
  SaAmfCSIActiveDescriptorT activeDescriptor;
  SaAmfCSIStandbyDescriptorT standbyDescriptor;
} SaAmfCSIStateDescriptorT;

/**
 * An attribute of a component service instance (CSI).
 */
typedef struct {
  SaUint8T *attrName;
  SaUint8T *attrValue;
} SaAmfCSIAttributeT;

/**
 * The attributes of a CSI.
 */
typedef struct {
  SaAmfCSIAttributeT *attr;
  SaUint32T number;
} SaAmfCSIAttributeListT;

/**
 * A CSI assignment.
 */
typedef struct {
  SaAmfCSIFlagsT csiFlags;
  SaNameT csiName;
  SaAmfCSIStateDescriptorT csiStateDescriptor;
  SaAmfCSIAttributeListT csiAttr;
} SaAmfCSIDescriptorT;

/**
 * Assigns a CSI.
 */
typedef void (*SaAmfCSISetCallbackT)(SaInvocationT invocation,
                                     const SaNameT *compName,
                                     SaAmfHAStateT haState,
                                     SaAmfCSIDescriptorT *csiDescriptor);

/**
 * Removes an assignment.
 */
typedef void (*SaAmfCSIRemoveCallbackT)(SaInvocationT invocation,
                                        const SaNameT *compName,
                                        const SaNameT *csiName,
                                        SaAmfCSIFlagsT csiFlags);

/**
 * A member of a protection group.
 */
typedef struct {
  SaNameT compName;
  SaAmfHAStateT haState;
  SaUint32T rank;
} SaAmfProtectionGroupMemberT;

/**
 * One entry of a notification.
 */
typedef struct {
  SaAmfProtectionGroupMemberT member;
  SaAmfProtectionGroupChangesT change;
} SaAmfProtectionGroupNotificationT;

/**
 * The entries of a notification.
 */
typedef struct {
  SaUint32T numberOfItems;
  SaAmfProtectionGroupNotificationT *notification;
} SaAmfProtectionGroupNotificationBufferT;

/**
 * Reports a protection group.
 */
typedef void (*SaAmfProtectionGroupTrackCallbackT)(const SaNameT *csiName,
                                                   SaAmfProtectionGroupNotificationT *notificationBuffer,
                                                   SaUint32T numberOfMembers,
                                                   SaAisErrorT error);

/**
 * Asks a proxy to start a component.
 */
typedef void (*SaAmfExternalComponentInstantiateCallbackT)(SaInvocationT invocation,
                                                           const SaNameT *proxiedCompName);

/**
 * Asks a proxy to clean up a component.
 */
typedef void (*SaAmfExternalComponentCleanupCallbackT)(SaInvocationT invocation,
                                                       const SaNameT *proxiedCompName);

/**
 * The callbacks of a handle. None is ever called.
 */
typedef struct {
  SaAmfHealthcheckCallbackT saAmfHealthcheckCallback;
  SaAmfComponentTerminateCallbackT saAmfComponentTerminateCallback;
  SaAmfCSISetCallbackT saAmfCSISetCallback;
  SaAmfCSIRemoveCallbackT saAmfCSIRemoveCallback;
  SaAmfProtectionGroupTrackCallbackT saAmfProtectionGroupTrackCallback;
  SaAmfExternalComponentInstantiateCallbackT saAmfProxiedComponentInstantiateCallback;
  SaAmfExternalComponentCleanupCallbackT saAmfProxiedComponentCleanupCallback;
} SaAmfCallbacksT;

/**
 * A set of `SA_AMF_PM_*` exit conditions.
 */
typedef SaUint32T SaAmfPmErrorsT;

/**
 * A set of `SA_AMF_COMP_*` categories.
 */
typedef SaUint32T saAmfCompCategoryT;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to AMF (not supported).
 *
 * evensong does not implement the Availability Management Framework (AMF). The library exists only so that
 * programs that are linked with it can load; this call always fails.
 */
SaAisErrorT saAmfInitialize(SaAmfHandleT *amfHandle,
                            const SaAmfCallbacksT *callbacks,
                            SaVersionT *version);

/**
 * Gets the descriptor to poll for callbacks (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfSelectionObjectGet(SaAmfHandleT amfHandle, SaSelectionObjectT *selectionObject);

/**
 * Runs pending callbacks (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfDispatch(SaAmfHandleT amfHandle, SaDispatchFlagsT dispatchFlags);

/**
 * Closes a connection (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfFinalize(SaAmfHandleT amfHandle);

/**
 * Registers a component (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfComponentRegister(SaAmfHandleT amfHandle,
                                   const SaNameT *compName,
                                   const SaNameT *proxyCompName);

/**
 * Unregisters a component (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfComponentUnregister(SaAmfHandleT amfHandle,
                                     const SaNameT *compName,
                                     const SaNameT *proxyCompName);

/**
 * Gets the name of the caller's component (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfComponentNameGet(SaAmfHandleT amfHandle, SaNameT *compName);

/**
 * Starts monitoring a process (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfPmStart(SaAmfHandleT amfHandle,
                         const SaNameT *compName,
                         SaUint64T processId,
                         SaInt32T descendentsTreeDepth,
                         SaAmfPmErrorsT pmErrors,
                         SaAmfRecommendedRecoveryT recommendedRecovery);

/**
 * Stops monitoring a process (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfPmStop(SaAmfHandleT amfHandle,
                        const SaNameT *compName,
                        SaAmfPmStopQualifierT stopQualifier,
                        SaInt64T processId,
                        SaAmfPmErrorsT pmErrors);

/**
 * Starts a health check (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfHealthcheckStart(SaAmfHandleT amfHandle,
                                  const SaNameT *compName,
                                  const SaAmfHealthcheckKeyT *healthcheckKey,
                                  SaAmfHealthcheckInvocationT invocationType,
                                  SaAmfRecommendedRecoveryT recommendedRecovery);

/**
 * Reports the result of a health check (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfHealthcheckConfirm(SaAmfHandleT amfHandle,
                                    const SaNameT *compName,
                                    const SaAmfHealthcheckKeyT *healthcheckKey,
                                    SaAisErrorT healthcheckResult);

/**
 * Stops a health check (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfHealthcheckStop(SaAmfHandleT amfHandle,
                                 const SaNameT *compName,
                                 const SaAmfHealthcheckKeyT *healthcheckKey);

/**
 * Gets the role of a component (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfHAStateGet(SaAmfHandleT amfHandle,
                            const SaNameT *compName,
                            const SaNameT *csiName,
                            SaAmfHAStateT *haState);

/**
 * Reports that a component has quiesced (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfCSIQuiescingComplete(SaAmfHandleT amfHandle,
                                      SaInvocationT invocation,
                                      SaAisErrorT error);

/**
 * Tracks a protection group (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfProtectionGroupTrack(SaAmfHandleT amfHandle,
                                      const SaNameT *csiName,
                                      SaUint8T trackFlags,
                                      const SaAmfProtectionGroupNotificationT *notificationBuffer);

/**
 * Stops tracking a protection group (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfProtectionGroupTrackStop(SaAmfHandleT amfHandle, const SaNameT *csiName);

/**
 * Reports the failure of a component (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfComponentErrorReport(SaAmfHandleT amfHandle,
                                      const SaNameT *erroneousComponent,
                                      SaTimeT errorDetectionTime,
                                      SaAmfRecommendedRecoveryT recommendedRecovery,
                                      SaNtfIdentifierT ntfIdentifier);

/**
 * Withdraws an error report (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfComponentErrorClear(SaAmfHandleT amfHandle,
                                     const SaNameT *compName,
                                     SaNtfIdentifierT ntfIdentifier);

/**
 * Answers a callback (not supported).
 *
 * See `saAmfInitialize`.
 */
SaAisErrorT saAmfResponse(SaAmfHandleT amfHandle, SaInvocationT invocation, SaAisErrorT error);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* EVENSONG_SAAMF_H */
