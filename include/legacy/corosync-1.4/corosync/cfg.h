/*
 * Ring status and node shutdown: libcfg.so.4.
 *
 * Unless noted otherwise, functions return CS_OK on success, CS_ERR_BAD_HANDLE for an invalid
 * handle, CS_ERR_INVALID_PARAM for an invalid argument, and CS_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_CFG_H
#define EVENSONG_CFG_H

/* Only a library with this header's ABI exports this name, so any other fails to link. */
#pragma redefine_extname corosync_cfg_initialize corosync_cfg_initialize_so4

#include <stddef.h>
#include <stdint.h>
#include <netinet/in.h>
#include <corosync/corotypes.h>

/**
 * Administrative state.
 */
enum corosync_cfg_administrative_state_t {
  /**
   * Allowed to provide service.
   */
  COROSYNC_CFG_ADMINISTRATIVESTATE_UNLOCKED = 0,
  /**
   * Not allowed to provide service.
   */
  COROSYNC_CFG_ADMINISTRATIVESTATE_LOCKED = 1,
  /**
   * Being taken out of service.
   */
  COROSYNC_CFG_ADMINISTRATIVESTATE_STOPPING = 2,
};

/**
 * Kind of entity that an administrative state applies to.
 */
enum corosync_cfg_administrative_target_t {
  /**
   * A service unit.
   */
  COROSYNC_CFG_ADMINISTRATIVETARGET_SERVICEUNIT = 0,
  /**
   * A service group.
   */
  COROSYNC_CFG_ADMINISTRATIVETARGET_SERVICEGROUP = 1,
  /**
   * A component service instance.
   */
  COROSYNC_CFG_ADMINISTRATIVETARGET_COMPONENTSERVICEINSTANCE = 2,
  /**
   * A node.
   */
  COROSYNC_CFG_ADMINISTRATIVETARGET_NODE = 3,
};

/**
 * Operational state.
 */
enum corosync_cfg_operational_state_t {
  /**
   * Enabled.
   */
  COROSYNC_CFG_OPERATIONALSTATE_ENABLED = 1,
  /**
   * Disabled.
   */
  COROSYNC_CFG_OPERATIONALSTATE_DISABLED = 2,
};

/**
 * Presence state.
 */
enum corosync_cfg_presence_state_t {
  /**
   * Not started.
   */
  COROSYNC_CFG_PRESENCESTATE_UNINSTANTIATED = 1,
  /**
   * Starting.
   */
  COROSYNC_CFG_PRESENCESTATE_INSTANTIATING = 2,
  /**
   * Started.
   */
  COROSYNC_CFG_PRESENCESTATE_INSTANTIATED = 3,
  /**
   * Terminating.
   */
  COROSYNC_CFG_PRESENCESTATE_TERMINATING = 4,
  /**
   * Restarting.
   */
  COROSYNC_CFG_PRESENCESTATE_RESTARTING = 5,
  /**
   * Failed to start.
   */
  COROSYNC_CFG_PRESENCESTATE_INSTANTIATION_FAILED = 6,
  /**
   * Failed to terminate.
   */
  COROSYNC_CFG_PRESENCESTATE_TERMINATION_FAILED = 7,
};

/**
 * Readiness state.
 */
enum corosync_cfg_readiness_state_t {
  /**
   * Out of service.
   */
  COROSYNC_CFG_READINESSSTATE_OUTOFSERVICE = 1,
  /**
   * In service.
   */
  COROSYNC_CFG_READINESSSTATE_INSERVICE = 2,
  /**
   * Stopping.
   */
  COROSYNC_CFG_READINESSSTATE_STOPPING = 3,
};

/**
 * Whether other clients can veto a shutdown.
 */
enum corosync_cfg_shutdown_flags_t {
  /**
   * Tracking clients are consulted and may veto.
   */
  COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST = 0,
  /**
   * Tracking clients are consulted, but cannot veto.
   */
  COROSYNC_CFG_SHUTDOWN_FLAG_REGARDLESS = 1,
  /**
   * No client is consulted.
   */
  COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE = 2,
};

/**
 * A client's reply to a shutdown request.
 */
enum corosync_cfg_shutdown_reply_flags_t {
  /**
   * Veto the shutdown.
   */
  COROSYNC_CFG_SHUTDOWN_FLAG_NO = 0,
  /**
   * Allow the shutdown.
   */
  COROSYNC_CFG_SHUTDOWN_FLAG_YES = 1,
};

/**
 * Kind of state in a notification.
 */
enum corosync_cfg_state_type_t {
  /**
   * Operational state.
   */
  COROSYNC_CFG_STATETYPE_OPERATIONAL = 0,
  /**
   * Administrative state.
   */
  COROSYNC_CFG_STATETYPE_ADMINISTRATIVE = 1,
  /**
   * Readiness state.
   */
  COROSYNC_CFG_STATETYPE_READINESS = 2,
  /**
   * High-availability state.
   */
  COROSYNC_CFG_STATETYPE_HA = 3,
  /**
   * Presence state.
   */
  COROSYNC_CFG_STATETYPE_PRESENCE = 4,
};

/**
 * Connection handle from `corosync_cfg_initialize`. 0 is never valid.
 */
typedef uint64_t corosync_cfg_handle_t;

/**
 * A state change notification.
 */
struct corosync_cfg_state_notification_t {
  /**
   * Name of the entity.
   */
  cs_name_t name;
  /**
   * Kind of state.
   */
  enum corosync_cfg_state_type_t state_type;
  /**
   * The new state.
   */
  enum corosync_cfg_administrative_state_t administrative_state;
};

/**
 * A list of state change notifications.
 */
struct corosync_cfg_state_notification_buffer_t {
  /**
   * Number of notifications.
   */
  uint32_t number_of_items;
  /**
   * The notifications.
   */
  struct corosync_cfg_state_notification_t *notification;
};

/**
 * State change callback; never called.
 */
typedef void (*corosync_cfg_state_track_callback_t)(struct corosync_cfg_state_notification_buffer_t *notification_buffer,
                                                    cs_error_t error);

/**
 * Called when a shutdown of the local node is requested. Reply with
 * `corosync_cfg_replyto_shutdown`.
 */
typedef void (*corosync_cfg_shutdown_callback_t)(corosync_cfg_handle_t cfg_handle,
                                                 enum corosync_cfg_shutdown_flags_t flags);

/**
 * Callbacks of `corosync_cfg_initialize`.
 */
struct corosync_cfg_callbacks_t {
  /**
   * Never called.
   */
  corosync_cfg_state_track_callback_t corosync_cfg_state_track_callback;
  /**
   * Shutdown request callback.
   */
  corosync_cfg_shutdown_callback_t corosync_cfg_shutdown_callback;
};

/**
 * An address of a node.
 */
struct corosync_cfg_node_address_t {
  /**
   * Length of `address`, in bytes.
   */
  int address_length;
  /**
   * A `struct sockaddr_in` or a `struct sockaddr_in6`, without a port.
   */
  char address[28];
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the cluster control service.
 *
 * Stores a new connection handle in `cfg_handle`; close it with `corosync_cfg_finalize`.
 * `cfg_callbacks` is copied; it and its members may be NULL. The shutdown callback runs only after
 * `corosync_cfg_trackstart`. (libcfg.so.4 subscribes with corosync_cfg_state_track, and
 * libcfg.so.6 cannot subscribe.)
 *
 * # Errors
 *
 * - `CS_ERR_LIBRARY`: The daemon is not running. (libcfg.so.4 returns `CS_ERR_TRY_AGAIN`.)
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t corosync_cfg_initialize(corosync_cfg_handle_t *cfg_handle,
                                   const struct corosync_cfg_callbacks_t *cfg_callbacks);

/**
 * Closes a connection to the cluster control service.
 *
 * Invalidates the handle and its descriptor. The client is no longer consulted by
 * `corosync_cfg_try_shutdown`.
 */
cs_error_t corosync_cfg_finalize(corosync_cfg_handle_t cfg_handle);

/**
 * Gets a file descriptor to poll for events.
 *
 * Stores in `selection_fd` a descriptor for poll(2), which is readable while events are pending
 * for `corosync_cfg_dispatch` or the connection is lost. It belongs to the handle: do not read
 * from it or close it.
 */
cs_error_t corosync_cfg_fd_get(corosync_cfg_handle_t cfg_handle, int32_t *selection_fd);

/**
 * Delivers pending events to their callbacks.
 *
 * Runs the callbacks given to `corosync_cfg_initialize` in the calling thread. `dispatch_flags`
 * selects how many events are delivered and whether the call blocks. In an event loop, poll the
 * descriptor from `corosync_cfg_fd_get` and use `CS_DISPATCH_ALL`.
 *
 * A callback may call any function of this library, including `corosync_cfg_finalize`.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
 * - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
 */
cs_error_t corosync_cfg_dispatch(corosync_cfg_handle_t cfg_handle,
                                 cs_dispatch_flags_t dispatch_flags);

/**
 * Gets the id of the local node.
 *
 * Stores the id in `local_nodeid`. `corosync_cfg_get_node_addrs` returns the node's addresses.
 */
cs_error_t corosync_cfg_local_get(corosync_cfg_handle_t handle, unsigned int *local_nodeid);

/**
 * Gets the status of the local node's links as text.
 *
 * Stores the number of links in `interface_count` and allocates two arrays with one string per
 * link: `interface_names` with its address, and `status` with its state. The caller must `free`
 * both arrays and every string in them. In libcfg.so.7, the link number precedes the address.
 *
 * # Errors
 *
 * - `CS_ERR_NO_MEMORY`: The arrays could not be allocated.
 */
cs_error_t corosync_cfg_ring_status_get(corosync_cfg_handle_t cfg_handle,
                                        char ***interface_names,
                                        char ***status,
                                        unsigned int *interface_count);

/**
 * Gets the network addresses of a node.
 *
 * Stores up to `max_addrs` addresses of `nodeid` (0: the local node) in `addrs`, one per link.
 * `num_addrs` receives the number of addresses that the node has, which may exceed `max_addrs`.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: The node is unknown. (libcfg.so.4 succeeds with no addresses.)
 */
cs_error_t corosync_cfg_get_node_addrs(corosync_cfg_handle_t cfg_handle,
                                       int nodeid,
                                       size_t max_addrs,
                                       int *num_addrs,
                                       struct corosync_cfg_node_address_t *addrs);

/**
 * Terminates the daemon on a member node.
 *
 * The daemon on `nodeid` logs `reason` and exits with status 255. Unlike
 * `corosync_cfg_try_shutdown`, this consults no client and leaves a watchdog armed. The request
 * travels over the ring, so it is no substitute for fencing.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: The node is not a member. (Libraries before libcfg.so.7 succeed.)
 * - `CS_ERR_NAME_TOO_LONG`: `reason` is longer than 255 bytes.
 */
cs_error_t corosync_cfg_kill_node(corosync_cfg_handle_t cfg_handle,
                                  unsigned int nodeid,
                                  const char *reason);

/**
 * Requests a shutdown of the local daemon.
 *
 * Consults the tracking clients as `flags` specifies, and waits for their
 * `corosync_cfg_replyto_shutdown` for 5 seconds, or the milliseconds in the cmap key
 * `cfg.shutdown_timeout`. On success, the daemon leaves the ring and exits.
 *
 * # Errors
 *
 * - `CS_ERR_BUSY`: A client vetoed the shutdown or did not reply.
 * - `CS_ERR_EXIST`: Another shutdown request is in progress.
 */
cs_error_t corosync_cfg_try_shutdown(corosync_cfg_handle_t cfg_handle,
                                     enum corosync_cfg_shutdown_flags_t flags);

/**
 * Allows or vetoes a shutdown.
 *
 * Sends `flags` as the reply to the shutdown callback that `corosync_cfg_try_shutdown` triggered.
 * Each tracking client has one vote, and its last reply counts. The call succeeds even if the
 * request is no longer pending.
 */
cs_error_t corosync_cfg_replyto_shutdown(corosync_cfg_handle_t cfg_handle,
                                         enum corosync_cfg_shutdown_reply_flags_t flags);

/**
 * Succeeds without effect: faulty links are re-enabled automatically.
 */
cs_error_t corosync_cfg_ring_reenable(corosync_cfg_handle_t cfg_handle);

/**
 * Returns `CS_OK` without effect: all services are always loaded.
 */
cs_error_t corosync_cfg_service_load(corosync_cfg_handle_t cfg_handle,
                                     const char *service_name,
                                     unsigned int service_ver);

/**
 * Returns `CS_OK` without effect: services cannot be unloaded.
 */
cs_error_t corosync_cfg_service_unload(corosync_cfg_handle_t cfg_handle,
                                       const char *service_name,
                                       unsigned int service_ver);

/**
 * Subscribes to shutdown requests for the local node. All arguments except the handle are ignored.
 */
cs_error_t corosync_cfg_state_track(corosync_cfg_handle_t cfg_handle,
                                    uint8_t track_flags,
                                    const struct corosync_cfg_state_notification_t *notification_buffer);

/**
 * Unsubscribes from shutdown requests.
 */
cs_error_t corosync_cfg_state_track_stop(corosync_cfg_handle_t cfg_handle);

/**
 * Returns `CS_ERR_INVALID_PARAM`: this call cannot change the cipher.
 */
cs_error_t corosync_cfg_crypto_set(corosync_cfg_handle_t handle, unsigned int type);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum corosync_cfg_administrative_target_t corosync_cfg_administrative_target_t;
typedef enum corosync_cfg_administrative_state_t corosync_cfg_administrative_state_t;
typedef enum corosync_cfg_operational_state_t corosync_cfg_operational_state_t;
typedef enum corosync_cfg_readiness_state_t corosync_cfg_readiness_state_t;
typedef enum corosync_cfg_presence_state_t corosync_cfg_presence_state_t;
typedef enum corosync_cfg_state_type_t corosync_cfg_state_type_t;
typedef enum corosync_cfg_shutdown_flags_t corosync_cfg_shutdown_flags_t;
typedef enum corosync_cfg_shutdown_reply_flags_t corosync_cfg_shutdown_reply_flags_t;
typedef struct corosync_cfg_state_notification_t corosync_cfg_state_notification_t;
typedef struct corosync_cfg_state_notification_buffer_t corosync_cfg_state_notification_buffer_t;
typedef struct corosync_cfg_callbacks_t corosync_cfg_callbacks_t;
typedef struct corosync_cfg_node_address_t corosync_cfg_node_address_t;

#endif /* EVENSONG_CFG_H */
