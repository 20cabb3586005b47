/*
 * Votes and quorum devices: libvotequorum.so.4.
 *
 * Unless noted otherwise, functions return CS_OK on success, CS_ERR_BAD_HANDLE for an invalid
 * handle, CS_ERR_INVALID_PARAM for an invalid argument, and CS_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_VOTEQUORUM_H
#define EVENSONG_VOTEQUORUM_H

/* Only a library with this header's ABI exports this name, so any other fails to link. */
#pragma redefine_extname votequorum_initialize votequorum_initialize_so4

#include <stddef.h>
#include <stdint.h>
#include <corosync/corotypes.h>

/**
 * Maximum size of a quorum device name, including the terminating NUL.
 */
#define VOTEQUORUM_MAX_QDISK_NAME_LEN 255

/**
 * The node holds application state; never set.
 */
#define VOTEQUORUM_INFO_FLAG_HASSTATE 1

/**
 * Some nodes are in `NODESTATE_DISALLOWED`; never set.
 */
#define VOTEQUORUM_INFO_FLAG_DISALLOWED 2

/**
 * The option `two_node` is on: one node of a two-node cluster is quorate on its own.
 */
#define VOTEQUORUM_INFO_FLAG_TWONODE 4

/**
 * This partition has quorum.
 */
#define VOTEQUORUM_INFO_FLAG_QUORATE 8

/**
 * Node id that denotes the local node.
 */
#define VOTEQUORUM_NODEID_US 0

/**
 * Node id of the quorum device in corosync 1. In evensong's node lists, the device has id 0.
 */
#define VOTEQUORUM_NODEID_QDEVICE -1

/**
 * The node is joining; never reported.
 */
#define NODESTATE_JOINING 1

/**
 * The node is a member.
 */
#define NODESTATE_MEMBER 2

/**
 * The node is no longer a member.
 */
#define NODESTATE_DEAD 3

/**
 * The node has announced that it is leaving.
 */
#define NODESTATE_LEAVING 4

/**
 * The node was refused when partitions merged; never reported.
 */
#define NODESTATE_DISALLOWED 5

/**
 * Connection handle from `votequorum_initialize`. 0 is never valid.
 */
typedef uint64_t votequorum_handle_t;

/**
 * An entry of a node list.
 */
struct votequorum_node_t {
  /**
   * Node id.
   */
  uint32_t nodeid;
  /**
   * One of the node state constants.
   */
  uint32_t state;
};

/**
 * Called with the quorum state and all known nodes after service synchronization, and when quorum
 * is gained or lost.
 */
typedef void (*votequorum_notification_fn_t)(votequorum_handle_t handle,
                                             uint64_t context,
                                             uint32_t quorate,
                                             uint32_t node_list_entries,
                                             struct votequorum_node_t *node_list);

/**
 * Called when the cluster's expected votes change.
 */
typedef void (*votequorum_expectedvotes_notification_fn_t)(votequorum_handle_t handle,
                                                           uint64_t context,
                                                           uint32_t expected_votes);

/**
 * Callbacks of `votequorum_initialize`. Each may be NULL.
 */
struct votequorum_callbacks_t {
  /**
   * Quorum callback.
   */
  votequorum_notification_fn_t votequorum_notify_fn;
  /**
   * Expected votes callback.
   */
  votequorum_expectedvotes_notification_fn_t votequorum_expectedvotes_notify_fn;
};

/**
 * Vote and quorum information for a node.
 */
struct votequorum_info {
  /**
   * Node id.
   */
  unsigned int node_id;
  /**
   * Number of votes.
   */
  unsigned int node_votes;
  /**
   * The node's expected votes.
   */
  unsigned int node_expected_votes;
  /**
   * Highest expected votes of any member.
   */
  unsigned int highest_expected;
  /**
   * Votes in this partition.
   */
  unsigned int total_votes;
  /**
   * Votes needed for quorum.
   */
  unsigned int quorum;
  /**
   * Bitwise OR of `VOTEQUORUM_INFO_FLAG_*`.
   */
  unsigned int flags;
};

/**
 * Quorum device information.
 */
struct votequorum_qdisk_info {
  /**
   * Number of votes.
   */
  unsigned int votes;
  /**
   * 1 if the device's votes count.
   */
  unsigned int state;
  /**
   * Device name.
   */
  char name[VOTEQUORUM_MAX_QDISK_NAME_LEN];
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the daemon and stores the new handle. `callbacks` may be NULL.
 *
 * Returns `CS_ERR_TRY_AGAIN` if the daemon is not running or votequorum is not the quorum
 * provider.
 */
cs_error_t votequorum_initialize(votequorum_handle_t *handle,
                                 struct votequorum_callbacks_t *callbacks);

/**
 * Gets vote and quorum information for a node (0: the local node).
 */
cs_error_t votequorum_getinfo(votequorum_handle_t handle,
                              unsigned int nodeid,
                              struct votequorum_info *info);

/**
 * Sets the votes of a node; 0 is the local one.
 */
cs_error_t votequorum_setvotes(votequorum_handle_t handle, unsigned int nodeid, unsigned int votes);

/**
 * Registers the caller as the node's quorum device, with the given votes.
 *
 * Returns `CS_ERR_ACCESS` if `quorum.device` is not configured, or other options exclude a device.
 */
cs_error_t votequorum_qdisk_register(votequorum_handle_t handle,
                                     const char *name,
                                     unsigned int votes);

/**
 * Unregisters the node's quorum device.
 */
cs_error_t votequorum_qdisk_unregister(votequorum_handle_t handle);

/**
 * Sends a quorum device heartbeat, stating whether the device votes for the local partition.
 */
cs_error_t votequorum_qdisk_poll(votequorum_handle_t handle, unsigned int state);

/**
 * Gets information about the node's quorum device.
 */
cs_error_t votequorum_qdisk_getinfo(votequorum_handle_t handle, struct votequorum_qdisk_info *info);

/**
 * Returns `CS_OK` without effect. In corosync 1, the call marks the node as holding application
 * state, which can make a partition refuse it in a merge. evensong refuses no node for that.
 */
cs_error_t votequorum_setstate(votequorum_handle_t handle);

/**
 * Returns `CS_OK` without effect. In corosync 1, the call announces that the node is leaving.
 * With `quorum.allow_downscale`, evensong's daemon announces a clean shutdown itself.
 */
cs_error_t votequorum_leaving(votequorum_handle_t handle);

/**
 * Closes a connection to the votequorum service.
 *
 * Invalidates the handle and its descriptor. A quorum device stays registered, and its vote counts
 * until it times out.
 */
cs_error_t votequorum_finalize(votequorum_handle_t handle);

/**
 * Delivers pending events to their callbacks.
 *
 * Runs the callbacks given to `votequorum_initialize` in the calling thread. `dispatch_types`
 * selects how many events are delivered and whether the call blocks. In an event loop, poll the
 * descriptor from `votequorum_fd_get` and use `CS_DISPATCH_ALL`.
 *
 * A callback may call any function of this library, including `votequorum_finalize`.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
 * - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
 */
cs_error_t votequorum_dispatch(votequorum_handle_t handle, cs_dispatch_flags_t dispatch_types);

/**
 * Gets a file descriptor to poll for events.
 *
 * Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
 * `votequorum_dispatch` or the connection is lost. It belongs to the handle: do not read from it
 * or close it.
 */
cs_error_t votequorum_fd_get(votequorum_handle_t handle, int *fd);

/**
 * Sets the cluster's expected votes.
 *
 * All members recalculate quorum from `expected_votes`. The configuration file is not changed.
 *
 * A lower value can restore quorum after nodes have failed. Make sure that those nodes are off, or
 * two partitions can be quorate.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: The value is below the votes present, or so high that quorum would be
 *   lost.
 */
cs_error_t votequorum_setexpected(votequorum_handle_t handle, unsigned int expected_votes);

/**
 * Subscribes to votequorum notifications.
 *
 * `votequorum_dispatch` delivers them to the handle's callbacks, with `context` as an argument.
 * `flags` is `CS_TRACK_CURRENT` to report the current state once, `CS_TRACK_CHANGES_ONLY` to
 * report every change, or `CS_TRACK_CHANGES` for both.
 *
 * # Errors
 *
 * - `CS_ERR_EXIST`: The handle is already tracking changes.
 */
cs_error_t votequorum_trackstart(votequorum_handle_t handle, uint64_t context, unsigned int flags);

/**
 * Unsubscribes from votequorum notifications.
 *
 * Reverses `votequorum_trackstart`. The connection stays open.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: The handle is not tracking.
 */
cs_error_t votequorum_trackstop(votequorum_handle_t handle);

/**
 * Gets the context pointer of a handle.
 *
 * Stores in `context` the pointer last set for the handle, or NULL if there is none; see
 * `votequorum_context_set`.
 */
cs_error_t votequorum_context_get(votequorum_handle_t handle, void **context);

/**
 * Sets the context pointer of a handle.
 *
 * Associates `context` with the handle, so that callbacks can find the application's state with
 * `votequorum_context_get`. The library never dereferences or frees it.
 */
cs_error_t votequorum_context_set(votequorum_handle_t handle, void *context);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef struct votequorum_node_t votequorum_node_t;
typedef struct votequorum_callbacks_t votequorum_callbacks_t;

#endif /* EVENSONG_VOTEQUORUM_H */
