/*
 * Load generator: libpload.
 *
 * Unless noted otherwise, functions return PLOAD_OK on success, PLOAD_ERR_BAD_HANDLE for an invalid
 * handle, PLOAD_ERR_INVALID_PARAM for an invalid argument, and PLOAD_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_PLOAD_H
#define EVENSONG_PLOAD_H

#include <sys/types.h>
#include <stdint.h>
#include <netinet/in.h>

/**
 * Result of a call.
 */
enum pload_error_t {
  /**
   * The call succeeded.
   */
  PLOAD_OK = 1,
  /**
   * The connection was lost, or an internal error occurred.
   */
  PLOAD_ERR_LIBRARY = 2,
  /**
   * The operation timed out.
   */
  PLOAD_ERR_TIMEOUT = 5,
  /**
   * Temporary failure; the same call may succeed later.
   */
  PLOAD_ERR_TRY_AGAIN = 6,
  /**
   * An argument is invalid.
   */
  PLOAD_ERR_INVALID_PARAM = 7,
  /**
   * Out of memory.
   */
  PLOAD_ERR_NO_MEMORY = 8,
  /**
   * The handle is unknown or finalized.
   */
  PLOAD_ERR_BAD_HANDLE = 9,
  /**
   * Permission denied.
   */
  PLOAD_ERR_ACCESS = 11,
  /**
   * The object does not exist.
   */
  PLOAD_ERR_NOT_EXIST = 12,
  /**
   * The object already exists.
   */
  PLOAD_ERR_EXIST = 14,
  /**
   * A node in the ring does not support the call.
   */
  PLOAD_ERR_NOT_SUPPORTED = 20,
  /**
   * Refused for security reasons.
   */
  PLOAD_ERR_SECURITY = 29,
  /**
   * More groups than allowed.
   */
  PLOAD_ERR_TOO_MANY_GROUPS = 30,
};

/**
 * Connection handle from `pload_initialize`. 0 is never valid.
 */
typedef uint64_t pload_handle_t;

/**
 * Placeholder: libpload has no callbacks.
 */
struct pload_callbacks_t {
  /**
   * Unused.
   */
  int callback;
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the daemon and stores the new handle. `callbacks` may be NULL.
 *
 * Returns `PLOAD_ERR_TRY_AGAIN` if the daemon is not running.
 */
enum pload_error_t pload_initialize(pload_handle_t *handle, struct pload_callbacks_t *callbacks);

/**
 * Closes the connection and invalidates the handle. A running test continues.
 */
enum pload_error_t pload_finalize(pload_handle_t handle);

/**
 * Gets a descriptor for `poll`, which becomes readable when the connection is lost.
 */
enum pload_error_t pload_fd_get(pload_handle_t handle, int *fd);

/**
 * Makes every node send `msg_count` messages of `msg_size` bytes, and returns when the test starts.
 * The largest `msg_size` is 1000000. Each node logs the duration and the throughput. `code` has no
 * effect on the test.
 *
 * Returns `PLOAD_ERR_NOT_SUPPORTED` if the ring includes a corosync node, because corosync's
 * daemon would exit after the test.
 */
unsigned int pload_start(pload_handle_t handle,
                         unsigned int code,
                         unsigned int msg_count,
                         unsigned int msg_size);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum pload_error_t pload_error_t;
typedef struct pload_callbacks_t pload_callbacks_t;

#endif /* EVENSONG_PLOAD_H */
