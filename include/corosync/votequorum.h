/*
 * Votes and quorum devices: libvotequorum.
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

/* A marker symbol that makes linking with a legacy library fail. It adds no code or dependency. */
#if defined(__GNUC__) && defined(__ELF__)
__asm__(".weak evensong_current_votequorum_h; .hidden evensong_current_votequorum_h; .set evensong_current_votequorum_h, 1");
#endif

#include <stddef.h>
#include <stdint.h>
#include <corosync/corotypes.h>

/**
 * The option `two_node` is on: one node of a two-node cluster is quorate on its own.
 */
#define VOTEQUORUM_INFO_TWONODE 1

/**
 * This partition has quorum.
 */
#define VOTEQUORUM_INFO_QUORATE 2

/**
 * The option `wait_for_all` is on: no quorum until all nodes have joined once.
 */
#define VOTEQUORUM_INFO_WAIT_FOR_ALL 4

/**
 * The option `last_man_standing` is on: expected votes are lowered some time after nodes fail.
 */
#define VOTEQUORUM_INFO_LAST_MAN_STANDING 8

/**
 * The option `auto_tie_breaker` is on: a designated node decides an even split.
 */
#define VOTEQUORUM_INFO_AUTO_TIE_BREAKER 16

/**
 * The option `allow_downscale` is on: expected votes are lowered when a node leaves cleanly.
 */
#define VOTEQUORUM_INFO_ALLOW_DOWNSCALE 32

/**
 * The node has a quorum device.
 */
#define VOTEQUORUM_INFO_QDEVICE_REGISTERED 64

/**
 * The quorum device is sending heartbeats.
 */
#define VOTEQUORUM_INFO_QDEVICE_ALIVE 128

/**
 * The device votes for the node's partition.
 */
#define VOTEQUORUM_INFO_QDEVICE_CAST_VOTE 256

/**
 * The device's vote alone gives quorum.
 */
#define VOTEQUORUM_INFO_QDEVICE_MASTER_WINS 512

/**
 * Node id of the quorum device in node lists.
 */
#define VOTEQUORUM_QDEVICE_NODEID 0

/**
 * Maximum size of a quorum device name, including the terminating NUL.
 */
#define VOTEQUORUM_QDEVICE_MAX_NAME_LEN 255

/**
 * Default heartbeat timeout of a quorum device, in milliseconds.
 */
#define VOTEQUORUM_QDEVICE_DEFAULT_TIMEOUT 10000

/**
 * Default heartbeat timeout of a quorum device during a membership change, in milliseconds.
 */
#define VOTEQUORUM_QDEVICE_DEFAULT_SYNC_TIMEOUT 30000

/**
 * The node is a member.
 */
#define VOTEQUORUM_NODESTATE_MEMBER 1

/**
 * The node is no longer a member.
 */
#define VOTEQUORUM_NODESTATE_DEAD 2

/**
 * The node has announced that it is leaving.
 */
#define VOTEQUORUM_NODESTATE_LEAVING 3

/**
 * The node's quorum device has set extra information.
 */
#define VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO 1024

/**
 * Maximum size of a quorum device's extra information.
 */
#define VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE 4096

/**
 * Layouts of the argument of `votequorum_model_initialize`.
 */
enum votequorum_model_t {
  /**
   * `votequorum_model_v1_data_t`.
   */
  VOTEQUORUM_MODEL_V1 = 1,
};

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
typedef void (*votequorum_quorum_notification_fn_t)(votequorum_handle_t handle,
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
 * Ring id.
 */
struct votequorum_ring_id_t {
  /**
   * Node id of the ring's representative.
   */
  uint32_t nodeid;
  /**
   * Ring sequence number.
   */
  uint64_t seq;
};

/**
 * Called with the members of a new ring, before quorum is calculated.
 */
typedef void (*votequorum_nodelist_notification_fn_t)(votequorum_handle_t handle,
                                                      uint64_t context,
                                                      struct votequorum_ring_id_t ring_id,
                                                      uint32_t node_list_entries,
                                                      uint32_t *node_list);

/**
 * Callbacks of `votequorum_initialize`. Each may be NULL.
 */
struct votequorum_callbacks_t {
  /**
   * Quorum callback.
   */
  votequorum_quorum_notification_fn_t votequorum_quorum_notify_fn;
  /**
   * Expected votes callback.
   */
  votequorum_expectedvotes_notification_fn_t votequorum_expectedvotes_notify_fn;
  /**
   * Membership callback.
   */
  votequorum_nodelist_notification_fn_t votequorum_nodelist_notify_fn;
};

/**
 * Called when a node's quorum device sets its extra information, and after a membership change for each node that has
 * such information. `ei_size` is 0 if the information was removed.
 */
typedef void (*votequorum_qdevice_extra_info_fn_t)(votequorum_handle_t handle,
                                                   uint64_t context,
                                                   uint32_t nodeid,
                                                   uint32_t ei_size,
                                                   void *extra_info);

/**
 * Callbacks of `votequorum_model_initialize`. Each may be NULL.
 */
struct votequorum_model_v1_data_t {
  /**
   * `VOTEQUORUM_MODEL_V1`.
   */
  enum votequorum_model_t model;
  /**
   * Quorum callback.
   */
  votequorum_quorum_notification_fn_t votequorum_quorum_notify_fn;
  /**
   * Expected votes callback.
   */
  votequorum_expectedvotes_notification_fn_t votequorum_expectedvotes_notify_fn;
  /**
   * Membership callback.
   */
  votequorum_nodelist_notification_fn_t votequorum_nodelist_notify_fn;
  /**
   * Extra information callback.
   */
  votequorum_qdevice_extra_info_fn_t votequorum_qdevice_extra_info_fn;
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
   * One of `VOTEQUORUM_NODESTATE_*`.
   */
  unsigned int node_state;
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
   * Bitwise OR of `VOTEQUORUM_INFO_*`.
   */
  unsigned int flags;
  /**
   * Votes of the quorum device.
   */
  unsigned int qdevice_votes;
  /**
   * Name of the quorum device.
   */
  char qdevice_name[VOTEQUORUM_QDEVICE_MAX_NAME_LEN];
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the votequorum service.
 *
 * Stores a new connection handle in `handle`; close it with `votequorum_finalize`. `callbacks` is
 * copied and may be NULL. The callbacks run only after `votequorum_trackstart`.
 *
 * # Errors
 *
 * - `CS_ERR_LIBRARY`: The daemon is not running, or votequorum is not its quorum provider.
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t votequorum_initialize(votequorum_handle_t *handle,
                                 struct votequorum_callbacks_t *callbacks);

/**
 * Connects to the votequorum service, with a callback for the extra information of quorum devices.
 *
 * Works like `votequorum_initialize`. `model` is copied and may be NULL. Set its field `model` to
 * `VOTEQUORUM_MODEL_V1`; as in corosync, the value is not checked.
 *
 * # Errors
 *
 * - `CS_ERR_LIBRARY`: The daemon is not running, or votequorum is not its quorum provider.
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t votequorum_model_initialize(votequorum_handle_t *handle,
                                       const struct votequorum_model_v1_data_t *model);

/**
 * Gets the extra information of a node's quorum device.
 *
 * Copies what `nodeid` (0: the local node) has set with `votequorum_set_qdevice_extra_info` to
 * `extra_info`, which must hold `VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE` bytes, and stores its
 * length in `ei_size`. The length is 0 if there is none.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: The node is unknown.
 * - `CS_ERR_ACCESS`: The quorum options do not allow a device.
 */
cs_error_t votequorum_get_qdevice_extra_info(votequorum_handle_t handle,
                                             unsigned int nodeid,
                                             uint32_t *ei_size,
                                             void *extra_info);

/**
 * Sets the extra information of the local quorum device.
 *
 * Sends `ei_size` bytes at `extra_info` to all members, and later to nodes that join. NULL or a
 * size of 0 removes the information, as does `votequorum_qdevice_unregister`. Members that run
 * corosync 3.1 discard it with a warning.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: `ei_size` exceeds `VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE`.
 * - `CS_ERR_NOT_EXIST`: No device is registered on this node.
 * - `CS_ERR_ACCESS`: The quorum options do not allow a device.
 */
cs_error_t votequorum_set_qdevice_extra_info(votequorum_handle_t handle,
                                             uint32_t ei_size,
                                             const void *extra_info);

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

/**
 * Gets vote and quorum information for a node.
 *
 * Fills `info` with the votes and state of `nodeid` (0: the local node), the totals of the local
 * partition, and the quorum options in effect.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: The node is unknown.
 */
cs_error_t votequorum_getinfo(votequorum_handle_t handle,
                              unsigned int nodeid,
                              struct votequorum_info *info);

/**
 * Registers a quorum device on the local node.
 *
 * All nodes must use the same `name`, which must not be empty and must fit in
 * `VOTEQUORUM_QDEVICE_MAX_NAME_LEN` bytes with its NUL. Registering the same name again has no
 * effect. The device's votes count once `votequorum_qdevice_poll` casts them.
 *
 * # Errors
 *
 * - `CS_ERR_EXIST`: A device with another name is registered in the cluster.
 * - `CS_ERR_TRY_AGAIN`: Another registration is in progress.
 * - `CS_ERR_ACCESS`: The quorum options do not allow a device.
 */
cs_error_t votequorum_qdevice_register(votequorum_handle_t handle, const char *name);

/**
 * Unregisters the local node's quorum device.
 *
 * Reverses `votequorum_qdevice_register` for `name` and withdraws the device's vote, so the
 * partition may lose quorum.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: No device is registered on this node.
 * - `CS_ERR_INVALID_PARAM`: The registered device has another name.
 */
cs_error_t votequorum_qdevice_unregister(votequorum_handle_t handle, const char *name);

/**
 * Renames the quorum device.
 *
 * Changes the name given to `votequorum_qdevice_register` from `oldname` to `newname` on all
 * members.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: No device is registered on this node.
 * - `CS_ERR_INVALID_PARAM`: The device is not named `oldname`, or `newname` is empty or too long.
 */
cs_error_t votequorum_qdevice_update(votequorum_handle_t handle,
                                     const char *oldname,
                                     const char *newname);

/**
 * Sets whether the quorum device's vote alone gives quorum.
 *
 * If `allow` is nonzero, a partition is quorate whenever the device `name` votes for it through
 * `votequorum_qdevice_poll`, even without a majority. A partition that has a majority without the
 * device can then be quorate at the same time.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: No device is registered on this node.
 * - `CS_ERR_INVALID_PARAM`: The registered device has another name.
 * - `CS_ERR_ACCESS`: The quorum options do not allow a device.
 */
cs_error_t votequorum_qdevice_master_wins(votequorum_handle_t handle,
                                          const char *name,
                                          unsigned int allow);

/**
 * Sets the votes of a node or the quorum device.
 *
 * Gives `votes` to `nodeid`, or to the quorum device if `nodeid` is 0, until the configuration is
 * reloaded. All members recalculate quorum; `votequorum_getinfo` shows the result.
 *
 * # Errors
 *
 * - `CS_ERR_NAME_NOT_FOUND`: The node is unknown.
 * - `CS_ERR_INVALID_PARAM`: The partition would not have quorum with these votes.
 */
cs_error_t votequorum_setvotes(votequorum_handle_t handle, unsigned int nodeid, unsigned int votes);

/**
 * Sends a quorum device heartbeat and vote.
 *
 * Reports that the device `name` is alive and, if `cast_vote` is nonzero, that it votes for the
 * local partition. `ring_id` must be that of the latest notification from `votequorum_trackstart`.
 *
 * The vote expires after `quorum.device.timeout` without a heartbeat. After a membership change,
 * message delivery waits for a heartbeat for up to `quorum.device.sync_timeout`.
 *
 * # Errors
 *
 * - `CS_ERR_MESSAGE_ERROR`: `ring_id` is not the current ring. Dispatch pending events and decide
 *   again.
 * - `CS_ERR_NOT_EXIST`: No device is registered on this node.
 * - `CS_ERR_INVALID_PARAM`: The registered device has another name.
 * - `CS_ERR_ACCESS`: The quorum options do not allow a device.
 */
cs_error_t votequorum_qdevice_poll(votequorum_handle_t handle,
                                   const char *name,
                                   unsigned int cast_vote,
                                   struct votequorum_ring_id_t ring_id);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef struct votequorum_node_t votequorum_node_t;
typedef struct votequorum_ring_id_t votequorum_ring_id_t;
typedef struct votequorum_callbacks_t votequorum_callbacks_t;
typedef enum votequorum_model_t votequorum_model_t;
typedef struct votequorum_model_v1_data_t votequorum_model_v1_data_t;

#endif /* EVENSONG_VOTEQUORUM_H */
