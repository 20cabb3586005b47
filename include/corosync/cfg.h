/*
 * Node and link status, shutdown and reload: libcfg.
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

/* A marker symbol that makes linking with a legacy library fail. It adds no code or dependency. */
#if defined(__GNUC__) && defined(__ELF__)
__asm__(".weak evensong_current_cfg_h; .hidden evensong_current_cfg_h; .set evensong_current_cfg_h, 1");
#endif

#include <stddef.h>
#include <stdint.h>
#include <netinet/in.h>
#include <corosync/corotypes.h>

/**
 * Maximum size of an address string, including the terminating NUL.
 */
#define CFG_MAX_HOST_LEN 256

/**
 * Maximum number of links to a node.
 */
#define CFG_MAX_LINKS 8

/**
 * Version of the node status structure.
 */
enum corosync_cfg_node_status_version_t {
  /**
   * `struct corosync_cfg_node_status_v1`.
   */
  CFG_NODE_STATUS_V1 = 1,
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
 * Connection handle from `corosync_cfg_initialize`. 0 is never valid.
 */
typedef uint64_t corosync_cfg_handle_t;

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

/**
 * Status of a link to a node.
 */
struct corosync_knet_link_status_v1 {
  /**
   * Nonzero if the link is enabled.
   */
  uint8_t enabled;
  /**
   * Nonzero if the peer responds.
   */
  uint8_t connected;
  /**
   * Nonzero if the peer's address was learned dynamically.
   */
  uint8_t dynconnected;
  /**
   * Maximum packet size, in bytes.
   */
  unsigned int mtu;
  /**
   * Source address; with udp and udpu, the node's address.
   */
  char src_ipaddr[CFG_MAX_HOST_LEN];
  /**
   * Destination address; empty with udp and udpu.
   */
  char dst_ipaddr[CFG_MAX_HOST_LEN];
};

/**
 * Status of a node.
 */
struct corosync_cfg_node_status_v1 {
  /**
   * Version of this structure.
   */
  enum corosync_cfg_node_status_version_t version;
  /**
   * Node id.
   */
  unsigned int nodeid;
  /**
   * Nonzero if the node is reachable. With knet, a peer is reachable if any link to it is
   * connected. In all other cases, a node is reachable if it is a member of the ring.
   */
  uint8_t reachable;
  /**
   * Nonzero if the node is reached through another node; always 0.
   */
  uint8_t remote;
  /**
   * Nonzero if the node is outside the cluster; always 0.
   */
  uint8_t external;
  /**
   * Lowest knet protocol version that the node supports; always 0.
   */
  uint8_t onwire_min;
  /**
   * Highest knet protocol version that the node supports; always 0.
   */
  uint8_t onwire_max;
  /**
   * The knet protocol version in use; always 0.
   */
  uint8_t onwire_ver;
  /**
   * Link status, indexed by link number.
   */
  struct corosync_knet_link_status_v1 link_status[CFG_MAX_LINKS];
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
                                       unsigned int nodeid,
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
 * Gets the status of a node and its links.
 *
 * Reports `nodeid` as seen from the local node. `version` must be `CFG_NODE_STATUS_V1`, and
 * `node_status` must point to a `corosync_cfg_node_status_v1`.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: `version` is unknown.
 * - `CS_ERR_FAILED_OPERATION`: The transport is knet and the node is unknown. With udp and udpu,
 *   such a node is reported as unreachable.
 */
cs_error_t corosync_cfg_node_status_get(corosync_cfg_handle_t cfg_handle,
                                        unsigned int nodeid,
                                        enum corosync_cfg_node_status_version_t version,
                                        void *node_status);

/**
 * Subscribes to shutdown requests.
 *
 * When a local client calls `corosync_cfg_try_shutdown`, `corosync_cfg_dispatch` runs the handle's
 * `corosync_cfg_shutdown_callback_t`. Answer with `corosync_cfg_replyto_shutdown`; a missing reply
 * counts as a veto. `track_flags` is ignored.
 */
cs_error_t corosync_cfg_trackstart(corosync_cfg_handle_t cfg_handle, uint8_t track_flags);

/**
 * Unsubscribes from shutdown requests.
 *
 * Reverses `corosync_cfg_trackstart`: the client is no longer consulted and cannot veto a
 * shutdown.
 */
cs_error_t corosync_cfg_trackstop(corosync_cfg_handle_t cfg_handle);

/**
 * Reloads the configuration file on all nodes.
 *
 * Every member reads its own file, so distribute the file first. The call waits for the local node
 * and reports only its result. corosync.conf(5) lists the settings that a reload can change.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: The local file is invalid. The daemon logs the errors and keeps its
 *   configuration.
 */
cs_error_t corosync_cfg_reload_config(corosync_cfg_handle_t handle);

/**
 * Makes the local daemon reopen its log files.
 *
 * Call it after rotating the logs. Unlike SIGHUP and `corosync_cfg_reload_config`, it does not
 * reload the configuration.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: The directory of a log file does not exist.
 * - `CS_ERR_ACCESS`: The daemon may not write a log file.
 * - `CS_ERR_NO_SPACE`: The file system has no space for a new log file.
 * - `CS_ERR_LIBRARY`: A log file could not be opened for another reason.
 */
cs_error_t corosync_cfg_reopen_log_files(corosync_cfg_handle_t handle);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum corosync_cfg_shutdown_flags_t corosync_cfg_shutdown_flags_t;
typedef enum corosync_cfg_shutdown_reply_flags_t corosync_cfg_shutdown_reply_flags_t;
typedef enum corosync_cfg_node_status_version_t corosync_cfg_node_status_version_t;
typedef struct corosync_cfg_callbacks_t corosync_cfg_callbacks_t;
typedef struct corosync_cfg_node_address_t corosync_cfg_node_address_t;

#endif /* EVENSONG_CFG_H */
