/*
 * The object database of openais 0.80.6. Its functions are in libcfg.so.2.
 *
 * Unless noted otherwise, functions return CONFDB_OK on success, CONFDB_ERR_BAD_HANDLE for an
 * invalid handle, CONFDB_ERR_INVALID_PARAM for an invalid argument, and CONFDB_ERR_LIBRARY if the
 * daemon is unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_CONFDB_H
#define EVENSONG_CONFDB_H

/* Only a library with this header's ABI exports this name, so any other fails to link. */
#pragma redefine_extname confdb_initialize confdb_initialize_so2

#include <stdint.h>

/* Handle of the root object. */
#define OBJECT_PARENT_HANDLE 0

/**
 * Dispatch mode; unused, because this API has no dispatch function.
 */
enum confdb_dispatch_t {
  /**
   * One event.
   */
  CONFDB_DISPATCH_ONE,
  /**
   * All pending events.
   */
  CONFDB_DISPATCH_ALL,
  /**
   * All events, blocking.
   */
  CONFDB_DISPATCH_BLOCKING,
};

/**
 * Result of a call.
 */
enum confdb_error_t {
  /**
   * The call succeeded.
   */
  CONFDB_OK = 1,
  /**
   * The connection was lost, or an internal error occurred.
   */
  CONFDB_ERR_LIBRARY = 2,
  /**
   * The operation timed out.
   */
  CONFDB_ERR_TIMEOUT = 5,
  /**
   * Temporary failure; the same call may succeed later.
   */
  CONFDB_ERR_TRY_AGAIN = 6,
  /**
   * An argument is invalid.
   */
  CONFDB_ERR_INVALID_PARAM = 7,
  /**
   * Out of memory.
   */
  CONFDB_ERR_NO_MEMORY = 8,
  /**
   * The handle is unknown or finalized.
   */
  CONFDB_ERR_BAD_HANDLE = 9,
  /**
   * The database rejected the request.
   */
  CONFDB_ERR_ACCESS = 11,
  /**
   * The object does not exist.
   */
  CONFDB_ERR_NOT_EXIST = 12,
  /**
   * The object already exists.
   */
  CONFDB_ERR_EXIST = 14,
  /**
   * No such context.
   */
  CONFDB_ERR_CONTEXT_NOT_FOUND = 17,
  /**
   * Not supported.
   */
  CONFDB_ERR_NOT_SUPPORTED = 20,
  /**
   * Refused for security reasons.
   */
  CONFDB_ERR_SECURITY = 29,
};

/**
 * Connection handle from `confdb_initialize`. 0 is never valid.
 */
typedef uint64_t confdb_handle_t;

/**
 * Change callback; never called.
 */
typedef void (*confdb_change_notify_fn_t)(confdb_handle_t handle,
                                          unsigned int parent_object_handle,
                                          unsigned int object_handle,
                                          void *object_name,
                                          int object_name_len,
                                          void *key_name,
                                          int key_name_len,
                                          void *key_value,
                                          int key_value_len);

/**
 * Callbacks of `confdb_initialize`.
 */
struct confdb_callbacks_t {
  /**
   * Never called.
   */
  confdb_change_notify_fn_t confdb_change_notify_fn;
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the daemon and stores the new handle. `callbacks` is ignored and may be NULL.
 *
 * Returns `CONFDB_ERR_TRY_AGAIN` if the daemon is not running.
 */
enum confdb_error_t confdb_initialize(confdb_handle_t *handle,
                                      struct confdb_callbacks_t *callbacks);

/**
 * Closes the connection and invalidates the handle.
 */
enum confdb_error_t confdb_finalize(confdb_handle_t handle);

/**
 * Creates an object. Names consist of letters, digits and `_-/:`, and need not be unique.
 */
enum confdb_error_t confdb_object_create(confdb_handle_t handle,
                                         unsigned int parent_object_handle,
                                         void *object_name,
                                         int object_name_len,
                                         unsigned int *object_handle);

/**
 * Destroys an object, its keys and its descendants.
 */
enum confdb_error_t confdb_object_destroy(confdb_handle_t handle, unsigned int object_handle);

/**
 * Creates or updates a key.
 */
enum confdb_error_t confdb_key_create(confdb_handle_t handle,
                                      unsigned int parent_object_handle,
                                      void *key_name,
                                      int key_name_len,
                                      void *value,
                                      int value_len);

/**
 * Gets the value of a key. The buffer must hold 256 bytes; the call fails if the value is longer.
 */
enum confdb_error_t confdb_key_get(confdb_handle_t handle,
                                   unsigned int parent_object_handle,
                                   void *key_name,
                                   int key_name_len,
                                   void *value,
                                   int *value_len);

/**
 * Starts a search by name among an object's children.
 */
enum confdb_error_t confdb_object_find_start(confdb_handle_t handle,
                                             unsigned int parent_object_handle);

/**
 * Gets the next child with the given name, newest first. After the last match, one call fails, and the
 * following call restarts the search.
 */
enum confdb_error_t confdb_object_find(confdb_handle_t handle,
                                       unsigned int parent_object_handle,
                                       void *object_name,
                                       int object_name_len,
                                       unsigned int *object_handle);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum confdb_dispatch_t confdb_dispatch_t;
typedef enum confdb_error_t confdb_error_t;
typedef struct confdb_callbacks_t confdb_callbacks_t;

#endif /* EVENSONG_CONFDB_H */
