/*
 * Membership and quorum: libquorum.
 *
 * Unless noted otherwise, functions return CS_OK on success, CS_ERR_BAD_HANDLE for an invalid
 * handle, CS_ERR_INVALID_PARAM for an invalid argument, and CS_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_QUORUM_H
#define EVENSONG_QUORUM_H

/* A marker symbol that makes linking with a legacy library fail. It adds no code or dependency. */
#if defined(__GNUC__) && defined(__ELF__)
__asm__(".weak evensong_current_quorum_h; .hidden evensong_current_quorum_h; .set evensong_current_quorum_h, 1");
#endif

#include <stddef.h>
#include <stdint.h>
#include <corosync/corotypes.h>

/**
 * No quorum provider is configured: every partition is quorate.
 */
#define QUORUM_FREE 0

/**
 * A quorum provider is configured.
 */
#define QUORUM_SET 1

/**
 * Callback model.
 */
enum quorum_model_t {
  /**
   * One callback for quorum and membership.
   */
  QUORUM_MODEL_V0 = 0,
  /**
   * Separate callbacks for quorum and membership.
   */
  QUORUM_MODEL_V1 = 1,
};

/**
 * Connection handle from `quorum_initialize`. 0 is never valid.
 */
typedef uint64_t quorum_handle_t;

/**
 * Called with the quorum state and the members whenever the quorum provider reports them.
 */
typedef void (*quorum_notification_fn_t)(quorum_handle_t handle,
                                         uint32_t quorate,
                                         uint64_t ring_seq,
                                         uint32_t view_list_entries,
                                         uint32_t *view_list);

/**
 * Callbacks of `quorum_initialize`.
 */
struct quorum_callbacks_t {
  /**
   * May be NULL.
   */
  quorum_notification_fn_t quorum_notify_fn;
};

/**
 * Common prefix of all model structures.
 */
struct quorum_model_data_t {
  /**
   * The model.
   */
  enum quorum_model_t model;
};

/**
 * Callbacks of `QUORUM_MODEL_V0`.
 */
struct quorum_model_v0_data_t {
  /**
   * The model.
   */
  enum quorum_model_t model;
  /**
   * May be NULL.
   */
  quorum_notification_fn_t quorum_notify_fn;
};

/**
 * Ring id.
 */
struct quorum_ring_id {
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
 * Called with the quorum state and the members whenever the quorum provider reports them.
 */
typedef void (*quorum_v1_quorum_notification_fn_t)(quorum_handle_t handle,
                                                   uint32_t quorate,
                                                   struct quorum_ring_id ring_id,
                                                   uint32_t member_list_entries,
                                                   const uint32_t *member_list);

/**
 * Called for every membership change, even without a quorum provider. A node that left and
 * rejoined is in both the joined and the left list.
 */
typedef void (*quorum_v1_nodelist_notification_fn_t)(quorum_handle_t handle,
                                                     struct quorum_ring_id ring_id,
                                                     uint32_t member_list_entries,
                                                     const uint32_t *member_list,
                                                     uint32_t joined_list_entries,
                                                     const uint32_t *joined_list,
                                                     uint32_t left_list_entries,
                                                     const uint32_t *left_list);

/**
 * Callbacks of `QUORUM_MODEL_V1`.
 */
struct quorum_model_v1_data_t {
  /**
   * The model.
   */
  enum quorum_model_t model;
  /**
   * May be NULL.
   */
  quorum_v1_quorum_notification_fn_t quorum_notify_fn;
  /**
   * May be NULL.
   */
  quorum_v1_nodelist_notification_fn_t nodelist_notify_fn;
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the quorum service.
 *
 * Stores a new connection handle in `handle`, and `QUORUM_SET` or `QUORUM_FREE` in `quorum_type`.
 * `callbacks` and `quorum_type` may be NULL.
 *
 * Query the state with `quorum_getquorate` or subscribe with `quorum_trackstart`, and close the
 * connection with `quorum_finalize`.
 *
 * # Errors
 *
 * - `CS_ERR_LIBRARY`: The daemon is not running.
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t quorum_initialize(quorum_handle_t *handle,
                             struct quorum_callbacks_t *callbacks,
                             uint32_t *quorum_type);

/**
 * Connects to the quorum service with extended callbacks.
 *
 * Works like `quorum_initialize`, and also sets the pointer that `quorum_context_get` returns to
 * `context`. `model_data` is NULL or points to the structure that `model` selects:
 * `quorum_model_v0_data_t`, or `quorum_model_v1_data_t`, which also reports the nodes that joined
 * and left.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: `model` is unknown.
 * - `CS_ERR_LIBRARY`: The daemon is not running.
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t quorum_model_initialize(quorum_handle_t *handle,
                                   enum quorum_model_t model,
                                   struct quorum_model_data_t *model_data,
                                   uint32_t *quorum_type,
                                   void *context);

/**
 * Closes a connection to the quorum service.
 *
 * Invalidates the handle and its descriptor, and discards pending notifications.
 */
cs_error_t quorum_finalize(quorum_handle_t handle);

/**
 * Gets a file descriptor to poll for events.
 *
 * Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
 * `quorum_dispatch` or the connection is lost. It belongs to the handle: do not read from it or
 * close it.
 */
cs_error_t quorum_fd_get(quorum_handle_t handle, int *fd);

/**
 * Delivers pending events to their callbacks.
 *
 * Runs the callbacks given to `quorum_initialize` in the calling thread. `dispatch_types` selects
 * how many events are delivered and whether the call blocks. In an event loop, poll the descriptor
 * from `quorum_fd_get` and use `CS_DISPATCH_ALL`.
 *
 * A callback may call any function of this library, including `quorum_finalize`.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
 * - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
 */
cs_error_t quorum_dispatch(quorum_handle_t handle, cs_dispatch_flags_t dispatch_types);

/**
 * Gets the quorum state of the local partition.
 *
 * Sets `quorate` to 1 if the partition has quorum or no quorum provider is configured, and
 * otherwise to 0. After a network failure, the state changes only once a new ring has formed. Use
 * `quorum_trackstart` to be notified.
 */
cs_error_t quorum_getquorate(quorum_handle_t handle, int *quorate);

/**
 * Subscribes to quorum notifications.
 *
 * `quorum_dispatch` delivers them to the handle's callbacks. `flags` is `CS_TRACK_CURRENT` to
 * report the current state once, `CS_TRACK_CHANGES_ONLY` to report every change, or
 * `CS_TRACK_CHANGES` for both.
 *
 * # Errors
 *
 * - `CS_ERR_EXIST`: The handle is already tracking changes.
 */
cs_error_t quorum_trackstart(quorum_handle_t handle, unsigned int flags);

/**
 * Unsubscribes from quorum notifications.
 *
 * Reverses `quorum_trackstart`. The call succeeds even if the handle is not tracking.
 */
cs_error_t quorum_trackstop(quorum_handle_t handle);

/**
 * Sets the context pointer of a handle.
 *
 * Associates `context` with the handle, so that callbacks can find the application's state with
 * `quorum_context_get`. The library never dereferences or frees it.
 */
cs_error_t quorum_context_set(quorum_handle_t handle, const void *context);

/**
 * Gets the context pointer of a handle.
 *
 * Stores in `context` the pointer last set for the handle, or NULL if there is none; see
 * `quorum_context_set`.
 */
cs_error_t quorum_context_get(quorum_handle_t handle, const void **context);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum quorum_model_t quorum_model_t;
typedef struct quorum_callbacks_t quorum_callbacks_t;
typedef struct quorum_model_data_t quorum_model_data_t;
typedef struct quorum_model_v0_data_t quorum_model_v0_data_t;
typedef struct quorum_model_v1_data_t quorum_model_v1_data_t;

#endif /* EVENSONG_QUORUM_H */
