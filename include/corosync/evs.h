/*
 * Extended virtual synchrony: libevs.
 *
 * Unless noted otherwise, functions return CS_OK on success, CS_ERR_BAD_HANDLE for an invalid
 * handle, CS_ERR_INVALID_PARAM for an invalid argument, and CS_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_EVS_H
#define EVENSONG_EVS_H

/* A marker symbol that makes linking with a legacy library fail. It adds no code or dependency. */
#if defined(__GNUC__) && defined(__ELF__)
__asm__(".weak evensong_current_evs_h; .hidden evensong_current_evs_h; .set evensong_current_evs_h, 1");
#endif

#include <stddef.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <sys/uio.h>
#include <corosync/corotypes.h>
#include <corosync/hdb.h>

/* Size of an address of any family, in bytes. */
#ifndef TOTEMIP_ADDRLEN
#define TOTEMIP_ADDRLEN (sizeof(struct in6_addr))
#endif

/* corosync 1 aliases of the common codes and flags. */
#define EVS_DISPATCH_ONE CS_DISPATCH_ONE
#define EVS_DISPATCH_ALL CS_DISPATCH_ALL
#define EVS_DISPATCH_BLOCKING CS_DISPATCH_BLOCKING
#define EVS_OK CS_OK
#define EVS_ERR_LIBRARY CS_ERR_LIBRARY
#define EVS_ERR_TIMEOUT CS_ERR_TIMEOUT
#define EVS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN
#define EVS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM
#define EVS_ERR_NO_MEMORY CS_ERR_NO_MEMORY
#define EVS_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE
#define EVS_ERR_ACCESS CS_ERR_ACCESS
#define EVS_ERR_NOT_EXIST CS_ERR_NOT_EXIST
#define EVS_ERR_EXIST CS_ERR_EXIST
#define EVS_ERR_NOT_SUPPORTED CS_ERR_NOT_SUPPORTED
#define EVS_ERR_SECURITY CS_ERR_SECURITY
#define EVS_ERR_TOO_MANY_GROUPS CS_ERR_TOO_MANY_GROUPS
#define evs_error_t cs_error_t

/**
 * Delivery guarantee of a message.
 */
enum evs_guarantee_t {
  /**
   * Treated as agreed order.
   */
  EVS_TYPE_UNORDERED,
  /**
   * Treated as agreed order.
   */
  EVS_TYPE_FIFO,
  /**
   * Agreed order: all members deliver messages in the same order.
   */
  EVS_TYPE_AGREED,
  /**
   * Safe order: agreed order, and delivered only after every node of the ring has received the message. If the ring
   * breaks first, that covers only the nodes that stay together.
   */
  EVS_TYPE_SAFE,
};

/**
 * Connection handle from `evs_initialize`. 0 is never valid.
 */
typedef uint64_t evs_handle_t;

/**
 * Called for each delivered message. `msg` is valid until the callback returns.
 */
typedef void (*evs_deliver_fn_t)(hdb_handle_t handle,
                                 unsigned int nodeid,
                                 const void *msg,
                                 size_t msg_len);

/**
 * Ring id.
 */
struct evs_ring_id {
  /**
   * Node id of the ring's representative.
   */
  unsigned int nodeid;
  /**
   * Ring sequence number.
   */
  unsigned long long seq;
};

/**
 * Called for each configuration change, with the members, the nodes that left and joined, and the
 * ring id (never NULL).
 */
typedef void (*evs_confchg_fn_t)(hdb_handle_t handle,
                                 const unsigned int *member_list,
                                 size_t member_list_entries,
                                 const unsigned int *left_list,
                                 size_t left_list_entries,
                                 const unsigned int *joined_list,
                                 size_t joined_list_entries,
                                 const struct evs_ring_id *ring_id);

/**
 * Callbacks of `evs_initialize`; events without a callback are skipped.
 */
struct evs_callbacks_t {
  /**
   * Message delivery callback.
   */
  evs_deliver_fn_t evs_deliver_fn;
  /**
   * Configuration change callback.
   */
  evs_confchg_fn_t evs_confchg_fn;
};

/**
 * A group name. All 32 bytes are significant.
 */
struct evs_group {
  /**
   * The name.
   */
  char key[32];
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the extended virtual synchrony service.
 *
 * Stores a new connection handle in `handle`. Join groups with `evs_join`, receive messages and
 * ring configuration changes with `evs_dispatch`, and close the connection with `evs_finalize`.
 * `callbacks` is copied; it and its members may be NULL.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The daemon is not running.
 * - `CS_ERR_NOT_SUPPORTED`: The environment variable `EVENSONG_EVS4_RELEASE` is invalid.
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t evs_initialize(evs_handle_t *handle, struct evs_callbacks_t *callbacks);

/**
 * Closes a connection to the extended virtual synchrony service.
 *
 * Leaves all groups and invalidates the handle and its descriptor. An `evs_dispatch` in progress
 * returns `CS_OK` if the handle is finalized during a callback, and `CS_ERR_LIBRARY` if another
 * thread finalizes it while the call waits for an event.
 */
cs_error_t evs_finalize(evs_handle_t handle);

/**
 * Gets a file descriptor to poll for events.
 *
 * Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
 * `evs_dispatch` or the connection is lost. It belongs to the handle: do not read from it or close
 * it.
 */
cs_error_t evs_fd_get(evs_handle_t handle, int *fd);

/**
 * Gets the context pointer of a handle.
 *
 * Stores in `context` the pointer last set for the handle, or NULL if there is none; see
 * `evs_context_set`.
 */
cs_error_t evs_context_get(evs_handle_t handle, void **context);

/**
 * Sets the context pointer of a handle.
 *
 * Associates `context` with the handle, so that callbacks can find the application's state with
 * `evs_context_get`. The library never dereferences or frees it.
 */
cs_error_t evs_context_set(evs_handle_t handle, void *context);

/**
 * Delivers pending events to their callbacks.
 *
 * Runs the callbacks given to `evs_initialize` in the calling thread. `dispatch_types` selects how
 * many events are delivered and whether the call blocks. In an event loop, poll the descriptor
 * from `evs_fd_get` and use `CS_DISPATCH_ALL`.
 *
 * A callback may call any function of this library, including `evs_finalize`. Dispatch promptly: a
 * large backlog blocks the senders, and a client that then stops reading is disconnected.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
 * - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
 */
cs_error_t evs_dispatch(evs_handle_t handle, cs_dispatch_flags_t dispatch_types);

/**
 * Joins message groups.
 *
 * Subscribes the handle to the `group_cnt` entries of `groups`. `evs_dispatch` then delivers their
 * messages, and `evs_mcast_joined` sends to them. Other clients are not notified: configuration
 * changes report nodes, not processes.
 *
 * # Errors
 *
 * - `CS_ERR_TOO_MANY_GROUPS`: `group_cnt` exceeds 50.
 * - `CS_ERR_NO_RESOURCES`: The handle would be in more than 32766 groups.
 */
cs_error_t evs_join(evs_handle_t handle, const struct evs_group *groups, size_t group_cnt);

/**
 * Leaves message groups.
 *
 * Reverses `evs_join` for the `group_cnt` entries of `groups`, in order.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: The handle is not in one of the groups. It has left those before that
 *   entry, and none after it.
 */
cs_error_t evs_leave(evs_handle_t handle, const struct evs_group *groups, size_t group_cnt);

/**
 * Multicasts a message to all joined groups.
 *
 * Concatenates the `iov_len` buffers of `iovec` into one message and queues it for the groups
 * given to `evs_join`. Their members, including the sender, receive it in the order that
 * `guarantee` selects. The buffers may be reused when the call returns.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The sender is under backpressure and the message was not sent. Dispatch
 *   pending events and retry.
 * - `CS_ERR_INVALID_PARAM`: The message exceeds 1 MiB minus 1024 bytes, or exceeds 1 MiB together
 *   with a 48-byte header and 32 bytes per group.
 */
cs_error_t evs_mcast_joined(evs_handle_t handle,
                            enum evs_guarantee_t guarantee,
                            const struct iovec *iovec,
                            unsigned int iov_len);

/**
 * Multicasts a message to the given groups.
 *
 * Works like `evs_mcast_joined`, but sends to the `group_cnt` entries of `groups`. The sender need
 * not have joined them, and receives the message only if it has.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The sender is under backpressure and the message was not sent. Dispatch
 *   pending events and retry.
 * - `CS_ERR_INVALID_PARAM`: The message exceeds 1 MiB minus 1024 bytes, or exceeds 1 MiB together
 *   with a 48-byte header and 32 bytes per group.
 */
cs_error_t evs_mcast_groups(evs_handle_t handle,
                            enum evs_guarantee_t guarantee,
                            const struct evs_group *groups,
                            size_t group_cnt,
                            const struct iovec *iovec,
                            unsigned int iov_len);

/**
 * Gets the local node id and the members of the ring.
 *
 * Stores the local node's id in `local_nodeid`, and the node ids of the last reported
 * configuration in `member_list`. Either may be NULL. `member_list_entries` holds the capacity of
 * the list on entry, and the number of ids stored on return.
 */
cs_error_t evs_membership_get(evs_handle_t handle,
                              unsigned int *local_nodeid,
                              unsigned int *member_list,
                              size_t *member_list_entries);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum evs_guarantee_t evs_guarantee_t;
typedef struct evs_callbacks_t evs_callbacks_t;

#endif /* EVENSONG_EVS_H */
