/*
 * Closed process groups: libcpg.
 *
 * Unless noted otherwise, functions return CS_OK on success, CS_ERR_BAD_HANDLE for an invalid
 * handle, CS_ERR_INVALID_PARAM for an invalid argument, and CS_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_CPG_H
#define EVENSONG_CPG_H

/* A marker symbol that makes linking with a legacy library fail. It adds no code or dependency. */
#if defined(__GNUC__) && defined(__ELF__)
__asm__(".weak evensong_current_cpg_h; .hidden evensong_current_cpg_h; .set evensong_current_cpg_h, 1");
#endif

#include <stddef.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <corosync/corotypes.h>

/**
 * Maximum length of a group name, in bytes.
 */
#define CPG_MAX_NAME_LENGTH 128

/**
 * Maximum number of entries in a member list. A group may have more members.
 */
#define CPG_MEMBERS_MAX 128

/**
 * Model 1 flag: deliver the current ring membership when the handle first joins a group.
 */
#define CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF 1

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
 * Scope of an iteration.
 */
enum cpg_iteration_type_t {
  /**
   * Names of all groups.
   */
  CPG_ITERATION_NAME_ONLY = 1,
  /**
   * Members of one group.
   */
  CPG_ITERATION_ONE_GROUP = 2,
  /**
   * Members of all groups.
   */
  CPG_ITERATION_ALL = 3,
};

/**
 * Version of the structure passed to `cpg_model_initialize`.
 */
enum cpg_model_t {
  /**
   * `cpg_model_v1_data_t`.
   */
  CPG_MODEL_V1 = 1,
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
                                 const struct cpg_name *group_name,
                                 uint32_t nodeid,
                                 uint32_t pid,
                                 void *msg,
                                 size_t msg_len);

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
                                 const struct cpg_name *group_name,
                                 const struct cpg_address *member_list,
                                 size_t member_list_entries,
                                 const struct cpg_address *left_list,
                                 size_t left_list_entries,
                                 const struct cpg_address *joined_list,
                                 size_t joined_list_entries);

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

/**
 * Common prefix of all model structures.
 */
struct cpg_model_data_t {
  /**
   * The model.
   */
  enum cpg_model_t model;
};

/**
 * Iterator handle from `cpg_iteration_initialize`.
 */
typedef uint64_t cpg_iteration_handle_t;

/**
 * One entry of an iteration.
 */
struct cpg_iteration_description_t {
  /**
   * The group.
   */
  struct cpg_name group;
  /**
   * Node id of the member; 0 with `CPG_ITERATION_NAME_ONLY`.
   */
  uint32_t nodeid;
  /**
   * Process id of the member; 0 with `CPG_ITERATION_NAME_ONLY`.
   */
  uint32_t pid;
};

/**
 * Ring id.
 */
struct cpg_ring_id {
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
 * Called when the ring membership changes.
 */
typedef void (*cpg_totem_confchg_fn_t)(cpg_handle_t handle,
                                       struct cpg_ring_id ring_id,
                                       uint32_t member_list_entries,
                                       const uint32_t *member_list);

/**
 * Callbacks and flags of model 1.
 */
struct cpg_model_v1_data_t {
  /**
   * Ignored; the argument of `cpg_model_initialize` selects the model.
   */
  enum cpg_model_t model;
  /**
   * Message delivery callback.
   */
  cpg_deliver_fn_t cpg_deliver_fn;
  /**
   * Group membership callback.
   */
  cpg_confchg_fn_t cpg_confchg_fn;
  /**
   * Ring membership callback.
   */
  cpg_totem_confchg_fn_t cpg_totem_confchg_fn;
  /**
   * `CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF` or 0.
   */
  unsigned int flags;
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the closed process group service.
 *
 * Stores a new connection handle in `handle`. Join a group with `cpg_join`, receive its events
 * with `cpg_dispatch`, and close the connection with `cpg_finalize`. Any number of threads may use
 * one handle.
 *
 * `callbacks` is copied; it and its members may be NULL. To receive ring membership changes too,
 * use `cpg_model_initialize`.
 *
 * # Errors
 *
 * - `CS_ERR_LIBRARY`: The daemon is not running.
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t cpg_initialize(cpg_handle_t *handle, struct cpg_callbacks_t *callbacks);

/**
 * Connects to the closed process group service with extended callbacks.
 *
 * Works like `cpg_initialize`, and also stores `context` for `cpg_context_get`. `model` must be
 * `CPG_MODEL_V1`. `model_data` is NULL or points to a `cpg_model_v1_data_t`, which is copied.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: The model or one of its flags is unknown.
 * - `CS_ERR_LIBRARY`: The daemon is not running.
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t cpg_model_initialize(cpg_handle_t *handle,
                                enum cpg_model_t model,
                                struct cpg_model_data_t *model_data,
                                void *context);

/**
 * Closes a connection to the closed process group service.
 *
 * The process leaves the handle's group. The handle, its descriptor, its iterators and its buffers
 * from `cpg_zcb_alloc` become invalid, even if the daemon is unreachable. A `cpg_dispatch` in
 * progress returns `CS_ERR_BAD_HANDLE`.
 */
cs_error_t cpg_finalize(cpg_handle_t handle);

/**
 * Gets a file descriptor to poll for events.
 *
 * Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
 * `cpg_dispatch` or the connection is lost. It belongs to the handle: do not read from it or close
 * it.
 */
cs_error_t cpg_fd_get(cpg_handle_t handle, int *fd);

/**
 * Gets the size of the largest unfragmented message.
 *
 * Stores the limit, in bytes, in `size`. `cpg_mcast_joined` sends larger messages in fragments,
 * and a process that joins between two fragments does not receive the message. Stay within the
 * limit where all members need identical state.
 */
cs_error_t cpg_max_atomic_msgsize_get(cpg_handle_t handle, uint32_t *size);

/**
 * Gets the context pointer of a handle.
 *
 * Stores in `context` the pointer last set for the handle, or NULL if there is none; see
 * `cpg_context_set`.
 */
cs_error_t cpg_context_get(cpg_handle_t handle, void **context);

/**
 * Sets the context pointer of a handle.
 *
 * Associates `context` with the handle, so that callbacks can find the application's state with
 * `cpg_context_get`. The library never dereferences or frees it.
 */
cs_error_t cpg_context_set(cpg_handle_t handle, void *context);

/**
 * Delivers pending events to their callbacks.
 *
 * Runs the callbacks given to `cpg_initialize` in the calling thread. `dispatch_types` selects how
 * many events are delivered and whether the call blocks. In an event loop, poll the descriptor
 * from `cpg_fd_get` and use `CS_DISPATCH_ALL`.
 *
 * A callback may call any function of this library, including `cpg_finalize`. Dispatch promptly: a
 * large backlog blocks the senders, and a client that then stops reading is disconnected.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
 * - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
 */
cs_error_t cpg_dispatch(cpg_handle_t handle, cs_dispatch_flags_t dispatch_types);

/**
 * Joins a process group.
 *
 * Adds the calling process to `group`, which is created if necessary. Every member, including the
 * new one, receives a configuration change through `cpg_dispatch`, at the same point in the order
 * of messages.
 *
 * A handle is a member of at most one group, until `cpg_leave` or `cpg_finalize`.
 *
 * # Errors
 *
 * - `CS_ERR_EXIST`: The handle is already in a group, or the process is in this group through
 *   another handle.
 * - `CS_ERR_TRY_AGAIN`: The daemon is not ready, or an earlier leave of this process has not been
 *   delivered yet.
 * - `CS_ERR_NAME_TOO_LONG`: The group name is longer than `CPG_MAX_NAME_LENGTH`.
 */
cs_error_t cpg_join(cpg_handle_t handle, const struct cpg_name *group);

/**
 * Leaves a process group.
 *
 * Removes the calling process from `group`. The handle receives the configuration change that
 * reports the leave, and no later event of the group. It can then call `cpg_join` again.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: The handle is not a member of this group.
 * - `CS_ERR_NAME_TOO_LONG`: The group name is longer than `CPG_MAX_NAME_LENGTH`.
 */
cs_error_t cpg_leave(cpg_handle_t handle, const struct cpg_name *group);

/**
 * Multicasts a message to the joined group.
 *
 * Concatenates the `iov_len` buffers of `iovec` into one message, which may be empty, and queues
 * it for all members of the group, including the sender. They receive it through `cpg_dispatch`,
 * in the order that `guarantee` selects. The buffers may be reused when the call returns.
 *
 * A message above the limit of `cpg_max_atomic_msgsize_get` is fragmented and reassembled by the
 * library. Without a preceding `cpg_join`, an unfragmented message is dropped and the call
 * succeeds, as in corosync.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The sender is under backpressure and the message was not sent. Dispatch
 *   pending events and retry.
 * - `CS_ERR_INTERRUPT`: The group's membership changed between two fragments, or the daemon
 *   discarded the earlier fragments. Send the message again.
 * - `CS_ERR_TOO_BIG`: The message is 2 GiB or larger, or exceeds the daemon's reassembly limit.
 * - `CS_ERR_NOT_EXIST`: The message needs fragmentation and the handle is not in a group.
 */
cs_error_t cpg_mcast_joined(cpg_handle_t handle,
                            enum cpg_guarantee_t guarantee,
                            const struct iovec *iovec,
                            unsigned int iov_len);

/**
 * Gets the members of a process group.
 *
 * Stores the members of `groupName` in `member_list` and their number in `member_list_entries`.
 * The caller need not be a member, and an unknown group has no members.
 *
 * `member_list` must hold `CPG_MEMBERS_MAX` entries, whatever the initial value of
 * `member_list_entries`. To list a larger group completely, use `cpg_iteration_initialize`.
 *
 * # Errors
 *
 * - `CS_ERR_NAME_TOO_LONG`: The group name is longer than `CPG_MAX_NAME_LENGTH`.
 */
cs_error_t cpg_membership_get(cpg_handle_t handle,
                              struct cpg_name *groupName,
                              struct cpg_address *member_list,
                              int *member_list_entries);

/**
 * Gets the id of the local node.
 *
 * Stores the id in `local_nodeid`. Together with the process id, it identifies the caller's own
 * messages and membership entries in the callbacks of `cpg_dispatch`.
 */
cs_error_t cpg_local_get(cpg_handle_t handle, unsigned int *local_nodeid);

/**
 * Gets the flow control state of a connection.
 *
 * Stores `CPG_FLOW_CONTROL_ENABLED` in `flow_control_enabled` while the handle is under
 * backpressure, for example because a member of its group reads slowly. The state is only a hint:
 * always handle `CS_ERR_TRY_AGAIN` from `cpg_mcast_joined`.
 */
cs_error_t cpg_flow_control_state_get(cpg_handle_t handle,
                                      enum cpg_flow_control_state_t *flow_control_enabled);

/**
 * Allocates a zero-copy buffer.
 *
 * Stores the address of `size` bytes of page-aligned memory in `buffer`. Send its contents with
 * `cpg_zcb_mcast_joined` on the same handle, any number of times, and release it with
 * `cpg_zcb_free`.
 *
 * # Errors
 *
 * - `CS_ERR_NO_MEMORY`: The memory could not be allocated.
 */
cs_error_t cpg_zcb_alloc(cpg_handle_t handle, size_t size, void **buffer);

/**
 * Frees a zero-copy buffer.
 *
 * Releases `buffer`. Messages already sent from it with `cpg_zcb_mcast_joined` are not affected.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: `buffer` was not returned by `cpg_zcb_alloc` for this handle, or was
 *   already freed.
 */
cs_error_t cpg_zcb_free(cpg_handle_t handle, void *buffer);

/**
 * Multicasts a message from a zero-copy buffer.
 *
 * Sends the first `msg_len` bytes of `msg` like `cpg_mcast_joined`. The buffer may be reused when
 * the call returns.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The sender is under backpressure and the message was not sent. Dispatch
 *   pending events and retry.
 * - `CS_ERR_INVALID_PARAM`: `msg` was not returned by `cpg_zcb_alloc` for this handle, or is
 *   shorter than `msg_len`.
 * - `CS_ERR_TOO_BIG`: `msg_len` exceeds 1 MiB.
 * - `CS_ERR_NOT_EXIST`: The handle is not in a group.
 */
cs_error_t cpg_zcb_mcast_joined(cpg_handle_t handle,
                                enum cpg_guarantee_t guarantee,
                                void *msg,
                                size_t msg_len);

/**
 * Starts an iteration over process groups or their members.
 *
 * Takes a snapshot of the entries that `iteration_type` selects, from all nodes, and stores an
 * iterator in `cpg_iteration_handle`. Read it with `cpg_iteration_next` and release it with
 * `cpg_iteration_finalize`.
 *
 * `group` is required with `CPG_ITERATION_ONE_GROUP` and must be NULL otherwise. An unknown group
 * gives an empty iteration.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: `iteration_type` is unknown or does not match `group`.
 * - `CS_ERR_NO_RESOURCES`: The connection already has 32 iterators.
 * - `CS_ERR_NAME_TOO_LONG`: The group name is longer than `CPG_MAX_NAME_LENGTH`.
 */
cs_error_t cpg_iteration_initialize(cpg_handle_t handle,
                                    enum cpg_iteration_type_t iteration_type,
                                    const struct cpg_name *group,
                                    cpg_iteration_handle_t *cpg_iteration_handle);

/**
 * Gets the next group or member of an iteration.
 *
 * Stores the entry in `description` and advances `handle`, an iterator from
 * `cpg_iteration_initialize`.
 *
 * # Errors
 *
 * - `CS_ERR_NO_SECTIONS`: There are no more entries.
 */
cs_error_t cpg_iteration_next(cpg_iteration_handle_t handle,
                              struct cpg_iteration_description_t *description);

/**
 * Ends an iteration over process groups.
 *
 * Releases `handle`, an iterator from `cpg_iteration_initialize`. It need not have reached its
 * end.
 */
cs_error_t cpg_iteration_finalize(cpg_iteration_handle_t handle);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum cpg_guarantee_t cpg_guarantee_t;
typedef enum cpg_flow_control_state_t cpg_flow_control_state_t;
typedef enum cpg_reason_t cpg_reason_t;
typedef enum cpg_iteration_type_t cpg_iteration_type_t;
typedef enum cpg_model_t cpg_model_t;
typedef struct cpg_callbacks_t cpg_callbacks_t;
typedef struct cpg_model_data_t cpg_model_data_t;
typedef struct cpg_model_v1_data_t cpg_model_v1_data_t;

#endif /* EVENSONG_CPG_H */
