/*
 * Closed process groups: libcpg.so.2.
 *
 * Unless noted otherwise, functions return CPG_OK on success, CPG_ERR_BAD_HANDLE for an invalid
 * handle, CPG_ERR_INVALID_PARAM for an invalid argument, and CPG_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_OPENAIS_CPG_H
#define EVENSONG_OPENAIS_CPG_H

/* Only a library with this header's ABI exports this name, so any other fails to link. */
#pragma redefine_extname cpg_initialize cpg_initialize_so2

#include <sys/types.h>
#include <stdint.h>
#include <netinet/in.h>
#include <sys/uio.h>

/**
 * Maximum length of a group name, in bytes.
 */
#define CPG_MAX_NAME_LENGTH 128

/**
 * Maximum number of entries in a member list. A group may have more members.
 */
#define CPG_MEMBERS_MAX 128

/**
 * Dispatch mode: how many events `cpg_dispatch` delivers, and whether it blocks.
 */
enum cpg_dispatch_t {
  /**
   * Wait for one event and deliver it.
   */
  CPG_DISPATCH_ONE,
  /**
   * Deliver all pending events, without waiting for new ones.
   */
  CPG_DISPATCH_ALL,
  /**
   * Deliver events until the handle is finalized.
   */
  CPG_DISPATCH_BLOCKING,
};

/**
 * Result of a call.
 */
enum cpg_error_t {
  /**
   * The call succeeded.
   */
  CPG_OK = 1,
  /**
   * The connection was lost, or an internal error occurred.
   */
  CPG_ERR_LIBRARY = 2,
  /**
   * The operation timed out.
   */
  CPG_ERR_TIMEOUT = 5,
  /**
   * Temporary failure; the same call may succeed later.
   */
  CPG_ERR_TRY_AGAIN = 6,
  /**
   * An argument is invalid.
   */
  CPG_ERR_INVALID_PARAM = 7,
  /**
   * Out of memory.
   */
  CPG_ERR_NO_MEMORY = 8,
  /**
   * The handle is unknown or finalized.
   */
  CPG_ERR_BAD_HANDLE = 9,
  /**
   * The resource is busy.
   */
  CPG_ERR_BUSY = 10,
  /**
   * Permission denied.
   */
  CPG_ERR_ACCESS = 11,
  /**
   * The object does not exist.
   */
  CPG_ERR_NOT_EXIST = 12,
  /**
   * The object already exists.
   */
  CPG_ERR_EXIST = 14,
  /**
   * Not supported.
   */
  CPG_ERR_NOT_SUPPORTED = 20,
  /**
   * Refused for security reasons.
   */
  CPG_ERR_SECURITY = 29,
  /**
   * More groups than allowed.
   */
  CPG_ERR_TOO_MANY_GROUPS = 30,
};

/**
 * Flow control state.
 */
enum cpg_flow_control_state_t {
  /**
   * Messages may be sent.
   */
  CPG_FLOW_CONTROL_DISABLED,
  /**
   * The client should stop sending.
   */
  CPG_FLOW_CONTROL_ENABLED,
};

/**
 * Delivery guarantee of a message.
 */
enum cpg_guarantee_t {
  /**
   * Treated as agreed order.
   */
  CPG_TYPE_UNORDERED,
  /**
   * Treated as agreed order.
   */
  CPG_TYPE_FIFO,
  /**
   * Agreed order: all members deliver messages in the same order.
   */
  CPG_TYPE_AGREED,
  /**
   * Safe order: agreed order, and delivered only after every node of the ring has received the message. If the ring
   * breaks first, that covers only the nodes that stay together.
   */
  CPG_TYPE_SAFE,
};

/**
 * Reason for an entry in a configuration change.
 */
enum cpg_reason_t {
  /**
   * No reason given (lists of all members).
   */
  CPG_REASON_UNDEFINED = 0,
  /**
   * The process joined the group.
   */
  CPG_REASON_JOIN = 1,
  /**
   * The process left the group.
   */
  CPG_REASON_LEAVE = 2,
  /**
   * The process's node left the ring.
   */
  CPG_REASON_NODEDOWN = 3,
  /**
   * The process's node joined the ring.
   */
  CPG_REASON_NODEUP = 4,
  /**
   * The process exited without leaving the group.
   */
  CPG_REASON_PROCDOWN = 5,
};

/**
 * Connection handle from `cpg_initialize`. 0 is never valid.
 */
typedef uint64_t cpg_handle_t;

/**
 * A length-prefixed group name, which may contain any bytes.
 */
struct cpg_name {
  /**
   * Number of bytes of `value` that the name uses.
   */
  uint32_t length;
  /**
   * The name.
   */
  char value[CPG_MAX_NAME_LENGTH];
};

/**
 * Called for each delivered message. `msg` is writable, and valid until the callback returns.
 */
typedef void (*cpg_deliver_fn_t)(cpg_handle_t handle,
                                 struct cpg_name *group_name,
                                 uint32_t nodeid,
                                 uint32_t pid,
                                 void *msg,
                                 int msg_len);

/**
 * A group member.
 */
struct cpg_address {
  /**
   * Node id.
   */
  uint32_t nodeid;
  /**
   * Process id, in the member's own PID namespace.
   */
  uint32_t pid;
  /**
   * A `cpg_reason_t`.
   */
  uint32_t reason;
};

/**
 * Called when the group's membership changes, with the new membership and the processes that left
 * and joined.
 */
typedef void (*cpg_confchg_fn_t)(cpg_handle_t handle,
                                 struct cpg_name *group_name,
                                 struct cpg_address *member_list,
                                 int member_list_entries,
                                 struct cpg_address *left_list,
                                 int left_list_entries,
                                 struct cpg_address *joined_list,
                                 int joined_list_entries);

/**
 * Callbacks of `cpg_initialize`; events without a callback are skipped.
 */
struct cpg_callbacks_t {
  /**
   * Message delivery callback.
   */
  cpg_deliver_fn_t cpg_deliver_fn;
  /**
   * Group membership callback.
   */
  cpg_confchg_fn_t cpg_confchg_fn;
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
 *
 * Returns `CPG_ERR_TRY_AGAIN` if the daemon is not running, and `CPG_ERR_NOT_SUPPORTED` if
 * `EVENSONG_CPG2_RELEASE` is invalid.
 */
enum cpg_error_t cpg_initialize(cpg_handle_t *handle, struct cpg_callbacks_t *callbacks);

/**
 * Closes the connection and invalidates the handle.
 */
enum cpg_error_t cpg_finalize(cpg_handle_t handle);

/**
 * Gets a descriptor for `poll`, which is readable while events are pending for `cpg_dispatch` or
 * the connection is lost. Do not read from it or close it.
 */
enum cpg_error_t cpg_fd_get(cpg_handle_t handle, int *fd);

/**
 * Gets the handle's context pointer.
 */
enum cpg_error_t cpg_context_get(cpg_handle_t handle, void **context);

/**
 * Sets the handle's context pointer. The library never dereferences it.
 */
enum cpg_error_t cpg_context_set(cpg_handle_t handle, void *context);

/**
 * Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
 * events are delivered and whether the call blocks. A callback may call any function of this
 * library, including `cpg_finalize`.
 */
enum cpg_error_t cpg_dispatch(cpg_handle_t handle, enum cpg_dispatch_t dispatch_types);

/**
 * Joins a group. A handle can be a member of one group at a time.
 */
enum cpg_error_t cpg_join(cpg_handle_t handle, struct cpg_name *group);

/**
 * Leaves a group.
 */
enum cpg_error_t cpg_leave(cpg_handle_t handle, struct cpg_name *group);

/**
 * Multicasts a message to all members of the joined group, including the sender.
 *
 * Returns `CPG_ERR_TRY_AGAIN` under backpressure; the message was not sent.
 */
enum cpg_error_t cpg_mcast_joined(cpg_handle_t handle,
                                  enum cpg_guarantee_t guarantee,
                                  struct iovec *iovec,
                                  int iov_len);

/**
 * Gets the members of a group and their number. `member_list` must hold `CPG_MEMBERS_MAX` entries.
 */
enum cpg_error_t cpg_membership_get(cpg_handle_t handle,
                                    struct cpg_name *groupName,
                                    struct cpg_address *member_list,
                                    int *member_list_entries);

/**
 * Gets the id of the local node.
 */
enum cpg_error_t cpg_local_get(cpg_handle_t handle, unsigned int *local_nodeid);

/**
 * Gets the flow control state, which is enabled while the handle is under backpressure.
 */
enum cpg_error_t cpg_flow_control_state_get(cpg_handle_t handle,
                                            enum cpg_flow_control_state_t *flow_control_enabled);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum cpg_dispatch_t cpg_dispatch_t;
typedef enum cpg_guarantee_t cpg_guarantee_t;
typedef enum cpg_flow_control_state_t cpg_flow_control_state_t;
typedef enum cpg_error_t cpg_error_t;
typedef enum cpg_reason_t cpg_reason_t;
typedef struct cpg_callbacks_t cpg_callbacks_t;

#endif /* EVENSONG_OPENAIS_CPG_H */
