/*
 * The configuration map: libcmap.
 *
 * Unless noted otherwise, functions return CS_OK on success, CS_ERR_BAD_HANDLE for an invalid
 * handle, CS_ERR_INVALID_PARAM for an invalid argument, and CS_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_CMAP_H
#define EVENSONG_CMAP_H

#include <stddef.h>
#include <stdint.h>
#include <corosync/corotypes.h>

/**
 * The maps.
 */
enum cmap_map_t {
  /**
   * The configuration.
   */
  CMAP_MAP_DEFAULT = 0,
  /**
   * The configuration.
   */
  CMAP_MAP_ICMAP = 0,
  /**
   * Statistics.
   */
  CMAP_MAP_STATS = 1,
};
typedef enum cmap_map_t cmap_map_t;

/**
 * Maximum length of a key name.
 */
#define CMAP_KEYNAME_MAXLEN 255

/**
 * Minimum length of a key name.
 */
#define CMAP_KEYNAME_MINLEN 3

/**
 * Track keys that are added.
 */
#define CMAP_TRACK_ADD 4

/**
 * Track keys that are deleted.
 */
#define CMAP_TRACK_DELETE 1

/**
 * Track keys whose value changes.
 */
#define CMAP_TRACK_MODIFY 2

/**
 * Treat the key name as a prefix. Never passed to a callback.
 */
#define CMAP_TRACK_PREFIX 8

/**
 * Types of values.
 */
enum cmap_value_types_t {
  /**
   * `int8_t`
   */
  CMAP_VALUETYPE_INT8 = 1,
  /**
   * `uint8_t`
   */
  CMAP_VALUETYPE_UINT8 = 2,
  /**
   * `int16_t`
   */
  CMAP_VALUETYPE_INT16 = 3,
  /**
   * `uint16_t`
   */
  CMAP_VALUETYPE_UINT16 = 4,
  /**
   * `int32_t`
   */
  CMAP_VALUETYPE_INT32 = 5,
  /**
   * `uint32_t`
   */
  CMAP_VALUETYPE_UINT32 = 6,
  /**
   * `int64_t`
   */
  CMAP_VALUETYPE_INT64 = 7,
  /**
   * `uint64_t`
   */
  CMAP_VALUETYPE_UINT64 = 8,
  /**
   * `float`
   */
  CMAP_VALUETYPE_FLOAT = 9,
  /**
   * `double`
   */
  CMAP_VALUETYPE_DOUBLE = 10,
  /**
   * NUL-terminated string.
   */
  CMAP_VALUETYPE_STRING = 11,
  /**
   * Binary data.
   */
  CMAP_VALUETYPE_BINARY = 12,
};

/**
 * Connection handle from `cmap_initialize`. 0 is never valid.
 */
typedef uint64_t cmap_handle_t;

/**
 * Iterator handle from `cmap_iter_init`.
 */
typedef uint64_t cmap_iter_handle_t;

/**
 * Tracker handle from `cmap_track_add`.
 */
typedef uint64_t cmap_track_handle_t;

/**
 * A value passed to a callback. `type` and `len` are 0 if there is no value.
 */
struct cmap_notify_value {
  /**
   * Type of the value.
   */
  enum cmap_value_types_t type;
  /**
   * Length in bytes, including a string's terminating NUL.
   */
  size_t len;
  /**
   * The value, valid until the callback returns.
   */
  const void *data;
};

/**
 * Called when a tracked key changes. `event` is `CMAP_TRACK_ADD`, `CMAP_TRACK_MODIFY` or
 * `CMAP_TRACK_DELETE`.
 */
typedef void (*cmap_notify_fn_t)(cmap_handle_t cmap_handle,
                                 cmap_track_handle_t cmap_track_handle,
                                 int32_t event,
                                 const char *key_name,
                                 struct cmap_notify_value new_value,
                                 struct cmap_notify_value old_value,
                                 void *user_data);

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the daemon's configuration map and stores the new handle.
 */
cs_error_t cmap_initialize(cmap_handle_t *handle);

/**
 * Connects to the given map of the daemon and stores the new handle.
 */
cs_error_t cmap_initialize_map(cmap_handle_t *handle, cmap_map_t map);

/**
 * Closes the connection and invalidates the handle, its iterators and its trackers.
 */
cs_error_t cmap_finalize(cmap_handle_t handle);

/**
 * Gets a descriptor for `poll`, which is readable while events are pending for `cmap_dispatch` or
 * the connection is lost. Do not read from it or close it.
 */
cs_error_t cmap_fd_get(cmap_handle_t handle, int *fd);

/**
 * Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
 * events are delivered and whether the call blocks. A callback may call any function of this
 * library, including `cmap_finalize`.
 */
cs_error_t cmap_dispatch(cmap_handle_t handle, cs_dispatch_flags_t dispatch_types);

/**
 * Gets the handle's context pointer.
 */
cs_error_t cmap_context_get(cmap_handle_t handle, const void **context);

/**
 * Sets the handle's context pointer. The library never dereferences it.
 */
cs_error_t cmap_context_set(cmap_handle_t handle, const void *context);

/**
 * Creates or updates a key. The length must match the type. A string's length may exclude the
 * terminating NUL; a shorter length truncates the string.
 *
 * Returns `CS_ERR_ACCESS` if the key is read-only.
 */
cs_error_t cmap_set(cmap_handle_t handle,
                    const char *key_name,
                    const void *value,
                    size_t value_len,
                    enum cmap_value_types_t type);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_int8(cmap_handle_t handle, const char *key_name, int8_t value);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_uint8(cmap_handle_t handle, const char *key_name, uint8_t value);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_int16(cmap_handle_t handle, const char *key_name, int16_t value);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_uint16(cmap_handle_t handle, const char *key_name, uint16_t value);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_int32(cmap_handle_t handle, const char *key_name, int32_t value);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_uint32(cmap_handle_t handle, const char *key_name, uint32_t value);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_int64(cmap_handle_t handle, const char *key_name, int64_t value);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_uint64(cmap_handle_t handle, const char *key_name, uint64_t value);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_float(cmap_handle_t handle, const char *key_name, float value);

/**
 * Creates or updates a key with a value of this type; see `cmap_set`.
 */
cs_error_t cmap_set_double(cmap_handle_t handle, const char *key_name, double value);

/**
 * Creates or updates a key with a string value; see `cmap_set`.
 */
cs_error_t cmap_set_string(cmap_handle_t handle, const char *key_name, const char *value);

/**
 * Deletes a key.
 *
 * Returns `CS_ERR_NOT_EXIST` if there is no such key, and `CS_ERR_ACCESS` if it is read-only.
 */
cs_error_t cmap_delete(cmap_handle_t handle, const char *key_name);

/**
 * Gets the value, length and type of a key. Outputs that are not needed may be NULL. If `value` is
 * given, `value_len` holds the buffer size on entry and the value's length on return.
 *
 * Returns `CS_ERR_NOT_EXIST` if there is no such key.
 */
cs_error_t cmap_get(cmap_handle_t handle,
                    const char *key_name,
                    void *value,
                    size_t *value_len,
                    enum cmap_value_types_t *type);

/**
 * Gets the value of a key of this type.
 *
 * Returns `CS_ERR_NOT_EXIST` if there is no such key, and `CS_ERR_INVALID_PARAM` if it has another
 * type.
 */
cs_error_t cmap_get_int8(cmap_handle_t handle, const char *key_name, int8_t *i8);

/**
 * Gets the value of a key of this type; see `cmap_get_int8`.
 */
cs_error_t cmap_get_uint8(cmap_handle_t handle, const char *key_name, uint8_t *u8);

/**
 * Gets the value of a key of this type; see `cmap_get_int8`.
 */
cs_error_t cmap_get_int16(cmap_handle_t handle, const char *key_name, int16_t *i16);

/**
 * Gets the value of a key of this type; see `cmap_get_int8`.
 */
cs_error_t cmap_get_uint16(cmap_handle_t handle, const char *key_name, uint16_t *u16);

/**
 * Gets the value of a key of this type; see `cmap_get_int8`.
 */
cs_error_t cmap_get_int32(cmap_handle_t handle, const char *key_name, int32_t *i32);

/**
 * Gets the value of a key of this type; see `cmap_get_int8`.
 */
cs_error_t cmap_get_uint32(cmap_handle_t handle, const char *key_name, uint32_t *u32);

/**
 * Gets the value of a key of this type; see `cmap_get_int8`.
 */
cs_error_t cmap_get_int64(cmap_handle_t handle, const char *key_name, int64_t *i64);

/**
 * Gets the value of a key of this type; see `cmap_get_int8`.
 */
cs_error_t cmap_get_uint64(cmap_handle_t handle, const char *key_name, uint64_t *u64);

/**
 * Gets the value of a key of this type; see `cmap_get_int8`.
 */
cs_error_t cmap_get_float(cmap_handle_t handle, const char *key_name, float *flt);

/**
 * Gets the value of a key of this type; see `cmap_get_int8`.
 */
cs_error_t cmap_get_double(cmap_handle_t handle, const char *key_name, double *dbl);

/**
 * Gets a copy of a string value, which the caller must `free`; see `cmap_get_int8`.
 */
cs_error_t cmap_get_string(cmap_handle_t handle, const char *key_name, char **str);

/**
 * Increments an integer key, wrapping on overflow.
 */
cs_error_t cmap_inc(cmap_handle_t handle, const char *key_name);

/**
 * Decrements an integer key, wrapping on underflow.
 */
cs_error_t cmap_dec(cmap_handle_t handle, const char *key_name);

/**
 * Starts an ordered iteration over the keys that begin with `prefix`, or over all keys if it is
 * NULL.
 */
cs_error_t cmap_iter_init(cmap_handle_t handle,
                          const char *prefix,
                          cmap_iter_handle_t *cmap_iter_handle);

/**
 * Gets the next key and, optionally, the length and type of its value. `key_name` must hold
 * `CMAP_KEYNAME_MAXLEN` + 1 bytes.
 *
 * Returns `CS_ERR_NO_SECTIONS` after the last key.
 */
cs_error_t cmap_iter_next(cmap_handle_t handle,
                          cmap_iter_handle_t iter_handle,
                          char *key_name,
                          size_t *value_len,
                          enum cmap_value_types_t *type);

/**
 * Ends an iteration and invalidates its handle.
 */
cs_error_t cmap_iter_finalize(cmap_handle_t handle, cmap_iter_handle_t iter_handle);

/**
 * Tracks a key: `cmap_dispatch` calls `notify_fn` for each change that matches `track_type`, a
 * bitwise OR of `CMAP_TRACK_*`. A NULL `key_name` is treated as an empty string.
 */
cs_error_t cmap_track_add(cmap_handle_t handle,
                          const char *key_name,
                          int32_t track_type,
                          cmap_notify_fn_t notify_fn,
                          void *user_data,
                          cmap_track_handle_t *cmap_track_handle);

/**
 * Removes a tracker and discards its pending notifications.
 */
cs_error_t cmap_track_delete(cmap_handle_t handle, cmap_track_handle_t track_handle);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum cmap_value_types_t cmap_value_types_t;

#endif /* EVENSONG_CMAP_H */
