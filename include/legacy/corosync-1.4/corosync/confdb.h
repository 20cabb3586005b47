/*
 * The object database: libconfdb.
 *
 * Unless noted otherwise, functions return CS_OK on success, CS_ERR_BAD_HANDLE for an invalid
 * handle, CS_ERR_INVALID_PARAM for an invalid argument, and CS_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_CONFDB_H
#define EVENSONG_CONFDB_H

/* Only a library with this header's ABI exports this name, so any other fails to link. */
#pragma redefine_extname confdb_initialize confdb_initialize_so4

#include <stddef.h>
#include <stdint.h>
#include <corosync/corotypes.h>
#include <corosync/hdb.h>

/* Handle of the root object. */
#define OBJECT_PARENT_HANDLE 0xFFFFFFFF00000000ULL

/**
 * Kind of key change.
 */
enum confdb_change_type_t {
  /**
   * The key was created.
   */
  OBJECT_KEY_CREATED,
  /**
   * The key's value was replaced.
   */
  OBJECT_KEY_REPLACED,
  /**
   * The key was deleted.
   */
  OBJECT_KEY_DELETED,
};

/**
 * Phase of a configuration reload.
 */
enum confdb_reload_type_t {
  /**
   * The reload has started.
   */
  CONFDB_RELOAD_NOTIFY_START,
  /**
   * The reload has completed.
   */
  CONFDB_RELOAD_NOTIFY_END,
  /**
   * The reload has failed.
   */
  CONFDB_RELOAD_NOTIFY_FAILED,
};

/**
 * Tracking depth below an object.
 */
enum confdb_track_depth_t {
  /**
   * The object's own keys, and the creation and deletion of its direct children.
   */
  CONFDB_TRACK_DEPTH_ONE,
  /**
   * All descendants.
   */
  CONFDB_TRACK_DEPTH_RECURSIVE,
};

/**
 * Types of values.
 */
enum confdb_value_types_t {
  /**
   * `int16_t`
   */
  CONFDB_VALUETYPE_INT16,
  /**
   * `uint16_t`
   */
  CONFDB_VALUETYPE_UINT16,
  /**
   * `int32_t`
   */
  CONFDB_VALUETYPE_INT32,
  /**
   * `uint32_t`
   */
  CONFDB_VALUETYPE_UINT32,
  /**
   * `int64_t`
   */
  CONFDB_VALUETYPE_INT64,
  /**
   * `uint64_t`
   */
  CONFDB_VALUETYPE_UINT64,
  /**
   * `float`
   */
  CONFDB_VALUETYPE_FLOAT,
  /**
   * `double`
   */
  CONFDB_VALUETYPE_DOUBLE,
  /**
   * NUL-terminated string.
   */
  CONFDB_VALUETYPE_STRING,
  /**
   * Binary data.
   */
  CONFDB_VALUETYPE_ANY,
};

/**
 * Connection handle from `confdb_initialize`. 0 is never valid.
 */
typedef uint64_t confdb_handle_t;

/**
 * Called when an object is created. Despite their names, the first object handle is the new object
 * and the second its parent, as in corosync 1.
 */
typedef void (*confdb_object_create_notify_fn_t)(confdb_handle_t handle,
                                                 hdb_handle_t parent_object_handle,
                                                 hdb_handle_t object_handle,
                                                 const void *name_pt,
                                                 size_t name_len);

/**
 * Called when an object is deleted.
 */
typedef void (*confdb_object_delete_notify_fn_t)(confdb_handle_t handle,
                                                 hdb_handle_t parent_object_handle,
                                                 const void *name_pt,
                                                 size_t name_len);

/**
 * Called when a key of a tracked object changes. Despite their names, the first object handle is
 * the key's object and the second the tracked object's parent, as in corosync 1.
 */
typedef void (*confdb_key_change_notify_fn_t)(confdb_handle_t handle,
                                              enum confdb_change_type_t change_type,
                                              hdb_handle_t parent_object_handle,
                                              hdb_handle_t object_handle,
                                              const void *object_name,
                                              size_t object_name_len,
                                              const void *key_name,
                                              size_t key_name_len,
                                              const void *key_value,
                                              size_t key_value_len);

/**
 * Called for each phase of a configuration reload, if the root object is tracked.
 */
typedef void (*confdb_reload_notify_fn_t)(confdb_handle_t handle, enum confdb_reload_type_t type);

/**
 * Callbacks of `confdb_initialize`.
 */
struct confdb_callbacks_t {
  /**
   * Object creation callback.
   */
  confdb_object_create_notify_fn_t confdb_object_create_change_notify_fn;
  /**
   * Object deletion callback.
   */
  confdb_object_delete_notify_fn_t confdb_object_delete_change_notify_fn;
  /**
   * Key change callback.
   */
  confdb_key_change_notify_fn_t confdb_key_change_notify_fn;
  /**
   * Reload callback. Absent in clients built against corosync before 1.2.2.
   */
  confdb_reload_notify_fn_t confdb_reload_notify_fn;
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
 *
 * Returns `CS_ERR_TRY_AGAIN` if the daemon is not running.
 */
cs_error_t confdb_initialize(confdb_handle_t *handle, struct confdb_callbacks_t *callbacks);

/**
 * Closes the connection and invalidates the handle.
 */
cs_error_t confdb_finalize(confdb_handle_t handle);

/**
 * Returns `CS_OK` without effect: the configuration file is never written.
 */
cs_error_t confdb_write(confdb_handle_t handle, char *error_text, size_t errbuf_len);

/**
 * Reloads the configuration on all nodes. `flush` is ignored.
 *
 * Returns `CS_ERR_ACCESS`, with a message in `error_text`, if the file is invalid.
 */
cs_error_t confdb_reload(confdb_handle_t handle, int flush, char *error_text, size_t errbuf_len);

/**
 * Gets a descriptor for `poll`, which is readable while events are pending for `confdb_dispatch`
 * or the connection is lost. Do not read from it or close it.
 */
cs_error_t confdb_fd_get(confdb_handle_t handle, int *fd);

/**
 * Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
 * events are delivered and whether the call blocks. A callback may call any function of this
 * library, including `confdb_finalize`.
 */
cs_error_t confdb_dispatch(confdb_handle_t handle, cs_dispatch_flags_t dispatch_types);

/**
 * Tracks changes to an object's keys and children. `flags` is one of `CONFDB_TRACK_DEPTH_*`.
 * Tracking `OBJECT_PARENT_HANDLE` reports only configuration reloads.
 */
cs_error_t confdb_track_changes(confdb_handle_t handle,
                                hdb_handle_t object_handle,
                                unsigned int flags);

/**
 * Stops all tracking on this handle.
 */
cs_error_t confdb_stop_track_changes(confdb_handle_t handle);

/**
 * Creates an object. Names consist of letters, digits and `_-/:`, and need not be unique.
 */
cs_error_t confdb_object_create(confdb_handle_t handle,
                                hdb_handle_t parent_object_handle,
                                const void *object_name,
                                size_t object_name_len,
                                hdb_handle_t *object_handle);

/**
 * Destroys an object, its keys and its descendants.
 */
cs_error_t confdb_object_destroy(confdb_handle_t handle, hdb_handle_t object_handle);

/**
 * Gets the parent of an object. Stores 0 for the root object, `OBJECT_PARENT_HANDLE`.
 */
cs_error_t confdb_object_parent_get(confdb_handle_t handle,
                                    hdb_handle_t object_handle,
                                    hdb_handle_t *parent_object_handle);

/**
 * Gets the name of an object, not NUL-terminated. The buffer must hold 256 bytes.
 */
cs_error_t confdb_object_name_get(confdb_handle_t handle,
                                  hdb_handle_t object_handle,
                                  char *object_name,
                                  size_t *object_name_len);

/**
 * Starts a search by name among an object's children.
 */
cs_error_t confdb_object_find_start(confdb_handle_t handle, hdb_handle_t parent_object_handle);

/**
 * Gets the next child with the given name.
 *
 * Returns `CS_ERR_CONTEXT_NOT_FOUND` if `confdb_object_find_start` was not called, and
 * `CS_ERR_ACCESS` if no such child remains.
 */
cs_error_t confdb_object_find(confdb_handle_t handle,
                              hdb_handle_t parent_object_handle,
                              const void *object_name,
                              size_t object_name_len,
                              hdb_handle_t *object_handle);

/**
 * Ends a search.
 *
 * Returns `CS_ERR_LIBRARY` if none was started, and `CS_ERR_ACCESS` if it was already exhausted.
 */
cs_error_t confdb_object_find_destroy(confdb_handle_t handle, hdb_handle_t parent_object_handle);

/**
 * Starts an iteration over an object's children.
 */
cs_error_t confdb_object_iter_start(confdb_handle_t handle, hdb_handle_t parent_object_handle);

/**
 * Gets the next child and its name, not NUL-terminated. The buffer must hold 256 bytes.
 *
 * Returns `CS_ERR_CONTEXT_NOT_FOUND` if `confdb_object_iter_start` was not called, and
 * `CS_ERR_ACCESS` if no child remains.
 */
cs_error_t confdb_object_iter(confdb_handle_t handle,
                              hdb_handle_t parent_object_handle,
                              hdb_handle_t *object_handle,
                              void *object_name,
                              size_t *object_name_len);

/**
 * Ends an iteration over objects.
 *
 * Returns `CS_ERR_LIBRARY` if none was started, and `CS_ERR_ACCESS` if it was already exhausted.
 */
cs_error_t confdb_object_iter_destroy(confdb_handle_t handle, hdb_handle_t parent_object_handle);

/**
 * Gets the handle's context pointer.
 */
cs_error_t confdb_context_get(confdb_handle_t handle, const void **context);

/**
 * Sets the handle's context pointer. The library never dereferences it.
 */
cs_error_t confdb_context_set(confdb_handle_t handle, const void *context);

/**
 * Creates or updates a key with an untyped value.
 */
cs_error_t confdb_key_create(confdb_handle_t handle,
                             hdb_handle_t parent_object_handle,
                             const void *key_name,
                             size_t key_name_len,
                             const void *value,
                             size_t value_len);

/**
 * Creates or updates a key with a typed value.
 */
cs_error_t confdb_key_create_typed(confdb_handle_t handle,
                                   hdb_handle_t parent_object_handle,
                                   const char *key_name,
                                   const void *value,
                                   size_t value_len,
                                   enum confdb_value_types_t type);

/**
 * Deletes a key. `value` and `value_len` are ignored.
 */
cs_error_t confdb_key_delete(confdb_handle_t handle,
                             hdb_handle_t parent_object_handle,
                             const void *key_name,
                             size_t key_name_len,
                             const void *value,
                             size_t value_len);

/**
 * Gets the value of a key. The buffer must hold 256 bytes.
 *
 * Returns `CS_ERR_TOO_BIG` if the value is longer.
 */
cs_error_t confdb_key_get(confdb_handle_t handle,
                          hdb_handle_t parent_object_handle,
                          const void *key_name,
                          size_t key_name_len,
                          void *value,
                          size_t *value_len);

/**
 * Gets the value and type of a key. The buffer must hold 256 bytes.
 *
 * Returns `CS_ERR_TOO_BIG` if the value is longer.
 */
cs_error_t confdb_key_get_typed(confdb_handle_t handle,
                                hdb_handle_t parent_object_handle,
                                const char *key_name,
                                void *value,
                                size_t *value_len,
                                enum confdb_value_types_t *type);

/**
 * Gets the value and type of a key. If `*value` is NULL, it receives a buffer that the caller must
 * `free`; otherwise it must point to a buffer large enough for the value.
 */
cs_error_t confdb_key_get_typed2(confdb_handle_t handle,
                                 hdb_handle_t parent_object_handle,
                                 const char *key_name,
                                 void **value,
                                 size_t *value_len,
                                 enum confdb_value_types_t *type);

/**
 * Replaces the value of an existing key, keeping its type. The old value argument is ignored.
 */
cs_error_t confdb_key_replace(confdb_handle_t handle,
                              hdb_handle_t parent_object_handle,
                              const void *key_name,
                              size_t key_name_len,
                              const void *old_value,
                              size_t old_value_len,
                              const void *new_value,
                              size_t new_value_len);

/**
 * Increments an integer key and stores the result in `value`.
 */
cs_error_t confdb_key_increment(confdb_handle_t handle,
                                hdb_handle_t parent_object_handle,
                                const void *key_name,
                                size_t key_name_len,
                                unsigned int *value);

/**
 * Decrements an integer key and stores the result in `value`.
 */
cs_error_t confdb_key_decrement(confdb_handle_t handle,
                                hdb_handle_t parent_object_handle,
                                const void *key_name,
                                size_t key_name_len,
                                unsigned int *value);

/**
 * Starts an iteration over an object's keys.
 */
cs_error_t confdb_key_iter_start(confdb_handle_t handle, hdb_handle_t object_handle);

/**
 * Gets the next key and its value. `key_name` must hold 257 bytes, and `value` 256.
 *
 * Returns `CS_ERR_CONTEXT_NOT_FOUND` if `confdb_key_iter_start` was not called, and
 * `CS_ERR_ACCESS` after the last key. A value of more than 256 bytes gives `CS_ERR_TOO_BIG`, and
 * the next call continues with the following key.
 */
cs_error_t confdb_key_iter(confdb_handle_t handle,
                           hdb_handle_t parent_object_handle,
                           void *key_name,
                           size_t *key_name_len,
                           void *value,
                           size_t *value_len);

/**
 * Gets the next key with its value and type; see `confdb_key_iter`.
 */
cs_error_t confdb_key_iter_typed(confdb_handle_t handle,
                                 hdb_handle_t parent_object_handle,
                                 char *key_name,
                                 void *value,
                                 size_t *value_len,
                                 enum confdb_value_types_t *type);

/**
 * Like `confdb_key_iter_typed`, for values of any length; see `confdb_key_get_typed2`.
 */
cs_error_t confdb_key_iter_typed2(confdb_handle_t handle,
                                  hdb_handle_t parent_object_handle,
                                  char *key_name,
                                  void **value,
                                  size_t *value_len,
                                  enum confdb_value_types_t *type);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum confdb_value_types_t confdb_value_types_t;
typedef enum confdb_track_depth_t confdb_track_depth_t;
typedef enum confdb_change_type_t confdb_change_type_t;
typedef enum confdb_reload_type_t confdb_reload_type_t;
typedef struct confdb_callbacks_t confdb_callbacks_t;

#endif /* EVENSONG_CONFDB_H */
