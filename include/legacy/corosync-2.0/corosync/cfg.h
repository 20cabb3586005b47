/*
 * Ring status, node shutdown and reload: libcfg.so.6.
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
#pragma redefine_extname corosync_cfg_initialize corosync_cfg_initialize_so6

#include <stddef.h>
#include <stdint.h>
#include <netinet/in.h>
#include <corosync/corotypes.h>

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
 * Succeeds without effect: faulty links are re-enabled automatically.
 */
cs_error_t corosync_cfg_ring_reenable(corosync_cfg_handle_t cfg_handle);

/**
 * Reloads the configuration on all nodes and waits until the local node has done so.
 *
 * Returns `CS_ERR_LIBRARY` if the local file is invalid; the daemon logs the errors and keeps its
 * configuration.
 */
cs_error_t corosync_cfg_reload_config(corosync_cfg_handle_t handle);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum corosync_cfg_shutdown_flags_t corosync_cfg_shutdown_flags_t;
typedef enum corosync_cfg_shutdown_reply_flags_t corosync_cfg_shutdown_reply_flags_t;
typedef struct corosync_cfg_callbacks_t corosync_cfg_callbacks_t;
typedef struct corosync_cfg_node_address_t corosync_cfg_node_address_t;

#endif /* EVENSONG_CFG_H */
