/*
 * Ring status: libcfg.so.2.
 *
 * Unless noted otherwise, functions return SA_AIS_OK on success, SA_AIS_ERR_BAD_HANDLE for an
 * invalid handle, SA_AIS_ERR_INVALID_PARAM for an invalid argument, and SA_AIS_ERR_LIBRARY if the
 * daemon is unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_CFG_H
#define EVENSONG_CFG_H

#include <stddef.h>
#include <stdint.h>
#include <netinet/in.h>
#include "saAis.h"

/**
 * Administrative state.
 */
enum OpenaisCfgAdministrativeStateT {
  /**
   * Allowed to provide service.
   */
  OPENAIS_CFG_ADMINISTRATIVESTATE_UNLOCKED = 0,
  /**
   * Not allowed to provide service.
   */
  OPENAIS_CFG_ADMINISTRATIVESTATE_LOCKED = 1,
  /**
   * Being taken out of service.
   */
  OPENAIS_CFG_ADMINISTRATIVESTATE_STOPPING = 2,
};

/**
 * Kind of entity that an administrative state applies to.
 */
enum OpenaisCfgAdministrativeTargetT {
  /**
   * A service unit.
   */
  OPENAIS_CFG_ADMINISTRATIVETARGET_SERVICEUNIT = 0,
  /**
   * A service group.
   */
  OPENAIS_CFG_ADMINISTRATIVETARGET_SERVICEGROUP = 1,
  /**
   * A component service instance.
   */
  OPENAIS_CFG_ADMINISTRATIVETARGET_COMPONENTSERVICEINSTANCE = 2,
  /**
   * A node.
   */
  OPENAIS_CFG_ADMINISTRATIVETARGET_NODE = 3,
};

/**
 * Operational state.
 */
enum OpenaisCfgOperationalStateT {
  /**
   * Enabled.
   */
  OPENAIS_CFG_OPERATIONALSTATE_ENABLED = 1,
  /**
   * Disabled.
   */
  OPENAIS_CFG_OPERATIONALSTATE_DISABLED = 2,
};

/**
 * Presence state.
 */
enum OpenaisCfgPresenceStateT {
  /**
   * Not started.
   */
  OPENAIS_CFG_PRESENCESTATE_UNINSTANTIATED = 1,
  /**
   * Starting.
   */
  OPENAIS_CFG_PRESENCESTATE_INSTANTIATING = 2,
  /**
   * Started.
   */
  OPENAIS_CFG_PRESENCESTATE_INSTANTIATED = 3,
  /**
   * Terminating.
   */
  OPENAIS_CFG_PRESENCESTATE_TERMINATING = 4,
  /**
   * Restarting.
   */
  OPENAIS_CFG_PRESENCESTATE_RESTARTING = 5,
  /**
   * Failed to start.
   */
  OPENAIS_CFG_PRESENCESTATE_INSTANTIATION_FAILED = 6,
  /**
   * Failed to terminate.
   */
  OPENAIS_CFG_PRESENCESTATE_TERMINATION_FAILED = 7,
};

/**
 * Readiness state.
 */
enum OpenaisCfgReadinessStateT {
  /**
   * Out of service.
   */
  OPENAIS_CFG_READINESSSTATE_OUTOFSERVICE = 1,
  /**
   * In service.
   */
  OPENAIS_CFG_READINESSSTATE_INSERVICE = 2,
  /**
   * Stopping.
   */
  OPENAIS_CFG_READINESSSTATE_STOPPING = 3,
};

/**
 * Kind of state in a notification.
 */
enum OpenaisCfgStateTypeT {
  /**
   * Operational state.
   */
  OPENAIS_CFG_STATETYPE_OPERATIONAL = 0,
  /**
   * Administrative state.
   */
  OPENAIS_CFG_STATETYPE_ADMINISTRATIVE = 1,
  /**
   * Readiness state.
   */
  OPENAIS_CFG_STATETYPE_READINESS = 2,
  /**
   * High-availability state.
   */
  OPENAIS_CFG_STATETYPE_HA = 3,
  /**
   * Presence state.
   */
  OPENAIS_CFG_STATETYPE_PRESENCE = 4,
};

/**
 * Connection handle from `openais_cfg_initialize`. 0 is never valid.
 */
typedef SaUint64T openais_cfg_handle_t;

/**
 * A state change notification.
 */
struct OpenaisCfgStateNotificationT {
  /**
   * Name of the entity.
   */
  SaNameT name;
  /**
   * Kind of state.
   */
  enum OpenaisCfgStateTypeT stateType;
  /**
   * The new state.
   */
  enum OpenaisCfgAdministrativeStateT administrativeState;
};

/**
 * A list of state change notifications.
 */
struct OpenaisCfgStateNotificationBufferT {
  /**
   * Number of notifications.
   */
  SaUint32T numberOfItems;
  /**
   * The notifications.
   */
  struct OpenaisCfgStateNotificationT *notification;
};

/**
 * State change callback; never called.
 */
typedef void (*OpenaisCfgStateTrackCallbackT)(struct OpenaisCfgStateNotificationBufferT *notificationBuffer,
                                              SaAisErrorT error);

/**
 * Callbacks of `openais_cfg_initialize`.
 */
struct OpenaisCfgCallbacksT {
  /**
   * Never called.
   */
  OpenaisCfgStateTrackCallbackT openaisCfgStateTrackCallback;
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the daemon and stores the new handle. `cfgCallbacks` may be NULL.
 *
 * Returns `SA_AIS_ERR_TRY_AGAIN` if the daemon is not running.
 */
SaAisErrorT openais_cfg_initialize(openais_cfg_handle_t *cfg_handle,
                                   const struct OpenaisCfgCallbacksT *cfgCallbacks);

/**
 * Gets a descriptor for `poll`, which is readable while events are pending for
 * `openais_cfg_dispatch` or the connection is lost. Do not read from it or close it.
 */
SaAisErrorT openais_cfg_fd_get(openais_cfg_handle_t cfg_handle,
                               SaSelectionObjectT *selectionObject);

/**
 * Blocks if `dispatchFlags` requires it. This library has no events to deliver.
 */
SaAisErrorT openais_cfg_dispatch(openais_cfg_handle_t cfg_handle, SaDispatchFlagsT dispatchFlags);

/**
 * Closes the connection and invalidates the handle.
 */
SaAisErrorT openais_cfg_finalize(openais_cfg_handle_t cfg_handle);

/**
 * Gets the address and a status string for each link of the local node. The caller must `free`
 * both arrays and every string in them.
 */
SaAisErrorT openais_cfg_ring_status_get(openais_cfg_handle_t cfg_handle,
                                        char ***interface_names,
                                        char ***status,
                                        unsigned int *interface_count);

/**
 * Succeeds without effect: faulty links are re-enabled automatically.
 */
SaAisErrorT openais_cfg_ring_reenable(openais_cfg_handle_t cfg_handle);

/**
 * Returns `SA_AIS_ERR_NOT_SUPPORTED`: there are no administrative states.
 */
SaAisErrorT openais_cfg_administrative_state_get(openais_cfg_handle_t cfg_handle,
                                                 enum OpenaisCfgAdministrativeTargetT administrativeTarget,
                                                 enum OpenaisCfgAdministrativeStateT *administrativeState);

/**
 * Returns `SA_AIS_ERR_NOT_SUPPORTED`: there are no administrative states.
 */
SaAisErrorT openais_cfg_administrative_state_set(openais_cfg_handle_t cfg_handle,
                                                 enum OpenaisCfgAdministrativeTargetT administrativeTarget,
                                                 enum OpenaisCfgAdministrativeStateT administrativeState);

/**
 * Succeeds without effect: there are no states to track.
 */
SaAisErrorT openais_cfg_state_track(openais_cfg_handle_t cfg_handle,
                                    SaUint8T trackFlags,
                                    const struct OpenaisCfgStateNotificationT *notificationBuffer);

/**
 * Succeeds without effect; see `openais_cfg_state_track`.
 */
SaAisErrorT openais_cfg_state_track_stop(openais_cfg_handle_t cfg_handle);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum OpenaisCfgAdministrativeTargetT OpenaisCfgAdministrativeTargetT;
typedef enum OpenaisCfgAdministrativeStateT OpenaisCfgAdministrativeStateT;
typedef enum OpenaisCfgOperationalStateT OpenaisCfgOperationalStateT;
typedef enum OpenaisCfgReadinessStateT OpenaisCfgReadinessStateT;
typedef enum OpenaisCfgPresenceStateT OpenaisCfgPresenceStateT;
typedef enum OpenaisCfgStateTypeT OpenaisCfgStateTypeT;
typedef struct OpenaisCfgStateNotificationT OpenaisCfgStateNotificationT;
typedef struct OpenaisCfgStateNotificationBufferT OpenaisCfgStateNotificationBufferT;
typedef struct OpenaisCfgCallbacksT OpenaisCfgCallbacksT;

#endif /* EVENSONG_CFG_H */
