/*
 * Membership and quorum: libquorum.so.4.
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

/* Only a library with this header's ABI exports this name, so any other fails to link. */
#pragma redefine_extname quorum_initialize quorum_initialize_so4

#include <stddef.h>
#include <stdint.h>
#include <corosync/corotypes.h>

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
 * A node and its state; not used by any function.
 */
struct quorum_node_t {
  /**
   * Node id.
   */
  uint32_t nodeid;
  /**
   * Node state.
   */
  uint32_t state;
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the daemon and stores the new handle. `callbacks` may be NULL.
 *
 * Returns `CS_ERR_TRY_AGAIN` if the daemon is not running.
 */
cs_error_t quorum_initialize(quorum_handle_t *handle, struct quorum_callbacks_t *callbacks);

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

typedef struct quorum_node_t quorum_node_t;
typedef struct quorum_callbacks_t quorum_callbacks_t;

#endif /* EVENSONG_QUORUM_H */
