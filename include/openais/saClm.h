/*
 * Cluster membership: libSaClm.
 *
 * Unless noted otherwise, functions return SA_AIS_OK on success, SA_AIS_ERR_BAD_HANDLE for an
 * invalid handle, and SA_AIS_ERR_INVALID_PARAM for an invalid argument. They return
 * SA_AIS_ERR_LIBRARY if the daemon is unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */

#ifndef EVENSONG_SACLM_H
#define EVENSONG_SACLM_H

#include "saAis.h"

/**
 * Stands for the id of the local node.
 */
#define SA_CLM_LOCAL_NODE_ID 4294967295

/**
 * Maximum length of an address, in bytes.
 */
#define SA_CLM_MAX_ADDRESS_LENGTH 64

/**
 * What happened to a node.
 */
typedef enum {
  /**
   * It is still a member.
   */
  SA_CLM_NODE_NO_CHANGE = 1,
  /**
   * It joined.
   */
  SA_CLM_NODE_JOINED = 2,
  /**
   * It left.
   */
  SA_CLM_NODE_LEFT = 3,
  /**
   * Its attributes changed; never reported.
   */
  SA_CLM_NODE_RECONFIGURED = 4,
} SaClmClusterChangesT;

/**
 * An address family.
 */
typedef enum {
  /**
   * IPv4.
   */
  SA_CLM_AF_INET = 1,
  /**
   * IPv6.
   */
  SA_CLM_AF_INET6 = 2,
} SaClmNodeAddressFamilyT;

/**
 * A connection to the membership service.
 */
typedef SaUint64T SaClmHandleT;

/**
 * A node id.
 */
typedef SaUint32T SaClmNodeIdT;

/**
 * The address of a node.
 */
typedef struct {
  /**
   * Its family.
   */
  SaClmNodeAddressFamilyT family;
  /**
   * Length of `value`.
   */
  SaUint16T length;
  /**
   * The address as text.
   */
  SaUint8T value[SA_CLM_MAX_ADDRESS_LENGTH];
} SaClmNodeAddressT;

/**
 * A node.
 */
typedef struct {
  /**
   * Its id.
   */
  SaClmNodeIdT nodeId;
  /**
   * Its first address.
   */
  SaClmNodeAddressT nodeAddress;
  /**
   * Its name: the address as text.
   */
  SaNameT nodeName;
  /**
   * Whether it is a member.
   */
  SaBoolT member;
  /**
   * Wall-clock time at which the local node saw it join.
   */
  SaTimeT bootTimestamp;
  /**
   * The `viewNumber` of the membership in which it joined.
   */
  SaUint64T initialViewNumber;
} SaClmClusterNodeT;

/**
 * Reports the result of `saClmClusterNodeGetAsync`.
 */
typedef void (*SaClmClusterNodeGetCallbackT)(SaInvocationT invocation,
                                             const SaClmClusterNodeT *clusterNode,
                                             SaAisErrorT error);

/**
 * One entry of a membership notification.
 */
typedef struct {
  /**
   * The node.
   */
  SaClmClusterNodeT clusterNode;
  /**
   * What happened to it.
   */
  SaClmClusterChangesT clusterChange;
} SaClmClusterNotificationT;

/**
 * A membership notification.
 */
typedef struct {
  /**
   * Increases with each membership change.
   */
  SaUint64T viewNumber;
  /**
   * Number of entries.
   */
  SaUint32T numberOfItems;
  /**
   * The entries.
   */
  SaClmClusterNotificationT *notification;
} SaClmClusterNotificationBufferT;

/**
 * Reports the membership. The buffer is valid until the callback returns.
 */
typedef void (*SaClmClusterTrackCallbackT)(const SaClmClusterNotificationBufferT *notificationBuffer,
                                           SaUint32T numberOfMembers,
                                           SaAisErrorT error);

/**
 * The callbacks of a handle. Each may be NULL.
 */
typedef struct {
  /**
   * An asynchronous lookup has completed.
   */
  SaClmClusterNodeGetCallbackT saClmClusterNodeGetCallback;
  /**
   * The membership was requested or has changed.
   */
  SaClmClusterTrackCallbackT saClmClusterTrackCallback;
} SaClmCallbacksT;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the membership service.
 *
 * Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.01.01.
 *
 * # Errors
 * - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
 * - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
 */
SaAisErrorT saClmInitialize(SaClmHandleT *clmHandle,
                            const SaClmCallbacksT *callbacks,
                            SaVersionT *version);

/**
 * Gets the descriptor to poll for callbacks.
 *
 * It is readable while `saClmDispatch` has work, or the daemon is gone. Do not read or close it.
 */
SaAisErrorT saClmSelectionObjectGet(SaClmHandleT clmHandle, SaSelectionObjectT *selectionObject);

/**
 * Runs pending callbacks.
 *
 * `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
 * continues until `saClmFinalize`. A callback may call any function of the library.
 */
SaAisErrorT saClmDispatch(SaClmHandleT clmHandle,
                          SaDispatchFlagsT dispatchFlags);

/**
 * Disconnects from the membership service.
 *
 * Tracking stops. Pending callbacks are discarded.
 */
SaAisErrorT saClmFinalize(SaClmHandleT clmHandle);

/**
 * Gets or tracks the membership.
 *
 * `SA_TRACK_CURRENT` reports the members in `notificationBuffer`, or by callback if that is NULL. If the
 * buffer's `notification` is NULL, an array is allocated; release it with free(3).
 *
 * `SA_TRACK_CHANGES` gives a callback at each change, with all members and the nodes that left.
 * `SA_TRACK_CHANGES_ONLY` lists only the nodes that joined or left. Either lasts until
 * `saClmClusterTrackStop`.
 *
 * # Errors
 * - `SA_AIS_ERR_BAD_FLAGS`: no flag is set, a flag is unknown, or both `SA_TRACK_CHANGES` and
 *   `SA_TRACK_CHANGES_ONLY` are set.
 * - `SA_AIS_ERR_INIT`: the track callback is needed, and the handle has none.
 * - `SA_AIS_ERR_NO_SPACE`: the array is too small. `numberOfItems` is set to the size needed.
 */
SaAisErrorT saClmClusterTrack(SaClmHandleT clmHandle,
                              SaUint8T trackFlags,
                              SaClmClusterNotificationBufferT *notificationBuffer);

/**
 * Stops tracking the membership.
 *
 * Changes that have not been dispatched are discarded.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: `saClmClusterTrack` has not started tracking.
 */
SaAisErrorT saClmClusterTrackStop(SaClmHandleT clmHandle);

/**
 * Looks up a member.
 *
 * `SA_CLM_LOCAL_NODE_ID` selects the local node.
 *
 * # Errors
 * - `SA_AIS_ERR_INVALID_PARAM`: the node is not a member, or `clusterNode` is NULL.
 * - `SA_AIS_ERR_TIMEOUT`: `timeout` is 0. Other values are ignored.
 */
SaAisErrorT saClmClusterNodeGet(SaClmHandleT clmHandle,
                                SaClmNodeIdT nodeId,
                                SaTimeT timeout,
                                SaClmClusterNodeT *clusterNode);

/**
 * Looks up a member without waiting.
 *
 * The node callback receives `invocation` and the result of `saClmClusterNodeGet`.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: the handle has no node callback.
 */
SaAisErrorT saClmClusterNodeGetAsync(SaClmHandleT clmHandle,
                                     SaInvocationT invocation,
                                     SaClmNodeIdT nodeId);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* EVENSONG_SACLM_H */
