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

/* Lets the legacy library directories reject this header at link time. It adds no code or dependency. */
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
   * Nonzero if the node is a member of the ring.
   */
  uint8_t reachable;
  /**
   * Nonzero if the node is reached through another node.
   */
  uint8_t remote;
  /**
   * Nonzero if the node is outside the cluster.
   */
  uint8_t external;
  /**
   * Lowest knet protocol version that the node supports.
   */
  uint8_t onwire_min;
  /**
   * Highest knet protocol version that the node supports.
   */
  uint8_t onwire_max;
  /**
   * The knet protocol version in use.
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
 * Connects to the daemon and stores the new handle. `cfg_callbacks` and its members may be NULL.
 */
cs_error_t corosync_cfg_initialize(corosync_cfg_handle_t *cfg_handle,
                                   const struct corosync_cfg_callbacks_t *cfg_callbacks);

/**
 * Closes the connection and invalidates the handle.
 */
cs_error_t corosync_cfg_finalize(corosync_cfg_handle_t cfg_handle);

/**
 * Gets a descriptor for `poll`, which is readable while events are pending for
 * `corosync_cfg_dispatch` or the connection is lost. Do not read from it or close it.
 */
cs_error_t corosync_cfg_fd_get(corosync_cfg_handle_t cfg_handle, int32_t *selection_fd);

/**
 * Runs the callbacks for pending events in the calling thread. `dispatch_flags` selects how many
 * events are delivered and whether the call blocks. A callback may call any function of this
 * library, including `corosync_cfg_finalize`.
 */
cs_error_t corosync_cfg_dispatch(corosync_cfg_handle_t cfg_handle,
                                 cs_dispatch_flags_t dispatch_flags);

/**
 * Gets the id of the local node.
 */
cs_error_t corosync_cfg_local_get(corosync_cfg_handle_t handle, unsigned int *local_nodeid);

/**
 * Gets the local node's links: for each, a name containing its address, and a status string. The
 * caller must `free` both arrays and every string in them.
 */
cs_error_t corosync_cfg_ring_status_get(corosync_cfg_handle_t cfg_handle,
                                        char ***interface_names,
                                        char ***status,
                                        unsigned int *interface_count);

/**
 * Gets as many addresses of a node (0: the local node) as fit in the array. `num_addrs` receives
 * the number of addresses that the node has.
 */
cs_error_t corosync_cfg_get_node_addrs(corosync_cfg_handle_t cfg_handle,
                                       unsigned int nodeid,
                                       size_t max_addrs,
                                       int *num_addrs,
                                       struct corosync_cfg_node_address_t *addrs);

/**
 * Terminates the daemon on a member node, which logs `reason`.
 *
 * libcfg.so.7 returns `CS_ERR_NOT_EXIST` if the node is not a member.
 */
cs_error_t corosync_cfg_kill_node(corosync_cfg_handle_t cfg_handle,
                                  unsigned int nodeid,
                                  const char *reason);

/**
 * Requests a shutdown of the local node and waits for the decision.
 *
 * Returns `CS_ERR_BUSY` if a client vetoes or does not reply, and `CS_ERR_EXIST` if another
 * shutdown request is in progress.
 */
cs_error_t corosync_cfg_try_shutdown(corosync_cfg_handle_t cfg_handle,
                                     enum corosync_cfg_shutdown_flags_t flags);

/**
 * Replies to a shutdown request. Succeeds even if the request is no longer pending.
 */
cs_error_t corosync_cfg_replyto_shutdown(corosync_cfg_handle_t cfg_handle,
                                         enum corosync_cfg_shutdown_reply_flags_t flags);

/**
 * Gets the status of a node and its links. `node_status` points to the structure that `version`
 * selects.
 */
cs_error_t corosync_cfg_node_status_get(corosync_cfg_handle_t cfg_handle,
                                        unsigned int nodeid,
                                        enum corosync_cfg_node_status_version_t version,
                                        void *node_status);

/**
 * Subscribes to shutdown requests for the local node. `track_flags` is ignored.
 */
cs_error_t corosync_cfg_trackstart(corosync_cfg_handle_t cfg_handle, uint8_t track_flags);

/**
 * Unsubscribes from shutdown requests.
 */
cs_error_t corosync_cfg_trackstop(corosync_cfg_handle_t cfg_handle);

/**
 * Reloads the configuration on all nodes and waits until the local node has done so.
 *
 * Returns `CS_ERR_INVALID_PARAM` if the local file is invalid; the daemon logs the errors and
 * keeps its configuration.
 */
cs_error_t corosync_cfg_reload_config(corosync_cfg_handle_t handle);

/**
 * Makes the local daemon reopen its log files.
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
