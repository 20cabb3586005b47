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

#include <assert.h>
#include <pthread.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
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
 * Connects to the configuration map.
 *
 * Stores a new connection handle in `handle`; close it with `cmap_finalize`. The map holds the
 * local daemon's configuration and runtime state as typed keys. It is neither replicated nor
 * saved. For statistics, use `cmap_initialize_map`.
 *
 * # Errors
 *
 * - `CS_ERR_LIBRARY`: The daemon is not running.
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t cmap_initialize(cmap_handle_t *handle);

/**
 * Connects to the configuration map or the statistics map.
 *
 * Works like `cmap_initialize` for the given `map`. The statistics map is read-only, except that
 * setting a key under `stats.clear` resets counters.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: `map` is unknown.
 * - `CS_ERR_LIBRARY`: The daemon is not running.
 * - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
 * - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
 */
cs_error_t cmap_initialize_map(cmap_handle_t *handle, cmap_map_t map);

/**
 * Closes a connection to a map.
 *
 * Invalidates the handle, its descriptor, its iterators and its trackers. Keys that it has set
 * remain in the map.
 */
cs_error_t cmap_finalize(cmap_handle_t handle);

/**
 * Gets a file descriptor to poll for events.
 *
 * Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
 * `cmap_dispatch` or the connection is lost. It belongs to the handle: do not read from it or
 * close it.
 */
cs_error_t cmap_fd_get(cmap_handle_t handle, int *fd);

/**
 * Delivers pending events to their callbacks.
 *
 * Runs the callbacks given to `cmap_track_add` in the calling thread. `dispatch_types` selects how
 * many events are delivered and whether the call blocks. In an event loop, poll the descriptor
 * from `cmap_fd_get` and use `CS_DISPATCH_ALL`.
 *
 * A callback may call any function of this library, including `cmap_finalize`.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
 * - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
 */
cs_error_t cmap_dispatch(cmap_handle_t handle, cs_dispatch_flags_t dispatch_types);

/**
 * Gets the context pointer of a handle.
 *
 * Stores in `context` the pointer last set for the handle, or NULL if there is none; see
 * `cmap_context_set`.
 */
cs_error_t cmap_context_get(cmap_handle_t handle, const void **context);

/**
 * Sets the context pointer of a handle.
 *
 * Associates `context` with the handle, so that callbacks can find the application's state with
 * `cmap_context_get`. The library never dereferences or frees it.
 */
cs_error_t cmap_context_set(cmap_handle_t handle, const void *context);

/**
 * Stores a value of any type in a key.
 *
 * Creates `key_name` on the local node, or replaces its value and type, with the `value_len` bytes
 * at `value`. Trackers added with `cmap_track_add` are notified unless the value is unchanged.
 *
 * For a number, `value_len` must be the size of `type`. For a string, it may exclude the
 * terminating NUL, and a shorter length truncates the string.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: `type` is unknown, the length does not match it or exceeds 16384
 *   bytes, or a string contains a NUL before its last byte.
 * - `CS_ERR_TOO_BIG`: The length is about 1 MiB or more. This is checked before the other errors
 *   of type and length.
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set(cmap_handle_t handle,
                    const char *key_name,
                    const void *value,
                    size_t value_len,
                    enum cmap_value_types_t type);

/**
 * Stores a signed 8-bit integer in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_INT8`: `key_name` is created, or its
 * value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_int8(cmap_handle_t handle, const char *key_name, int8_t value);

/**
 * Stores an unsigned 8-bit integer in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_UINT8`: `key_name` is created, or its
 * value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_uint8(cmap_handle_t handle, const char *key_name, uint8_t value);

/**
 * Stores a signed 16-bit integer in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_INT16`: `key_name` is created, or its
 * value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_int16(cmap_handle_t handle, const char *key_name, int16_t value);

/**
 * Stores an unsigned 16-bit integer in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_UINT16`: `key_name` is created, or
 * its value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_uint16(cmap_handle_t handle, const char *key_name, uint16_t value);

/**
 * Stores a signed 32-bit integer in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_INT32`: `key_name` is created, or its
 * value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_int32(cmap_handle_t handle, const char *key_name, int32_t value);

/**
 * Stores an unsigned 32-bit integer in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_UINT32`: `key_name` is created, or
 * its value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_uint32(cmap_handle_t handle, const char *key_name, uint32_t value);

/**
 * Stores a signed 64-bit integer in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_INT64`: `key_name` is created, or its
 * value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_int64(cmap_handle_t handle, const char *key_name, int64_t value);

/**
 * Stores an unsigned 64-bit integer in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_UINT64`: `key_name` is created, or
 * its value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_uint64(cmap_handle_t handle, const char *key_name, uint64_t value);

/**
 * Stores a float in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_FLOAT`: `key_name` is created, or its
 * value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_float(cmap_handle_t handle, const char *key_name, float value);

/**
 * Stores a double in a key.
 *
 * Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_DOUBLE`: `key_name` is created, or
 * its value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_double(cmap_handle_t handle, const char *key_name, double value);

/**
 * Stores a string in a key.
 *
 * Calls `cmap_set` with the NUL-terminated `value` and the type `CMAP_VALUETYPE_STRING`:
 * `key_name` is created, or its value and type are replaced.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: The string is longer than 16384 bytes.
 * - `CS_ERR_ACCESS`: The key is read-only.
 * - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
 * - `CS_ERR_NO_MEMORY`: The map is full.
 */
cs_error_t cmap_set_string(cmap_handle_t handle, const char *key_name, const char *value);

/**
 * Deletes a key.
 *
 * Removes `key_name` from the local node's map and notifies its trackers. Other keys that begin
 * with this name remain; find them with `cmap_iter_init`.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_ACCESS`: The key is read-only.
 */
cs_error_t cmap_delete(cmap_handle_t handle, const char *key_name);

/**
 * Gets the value, length and type of a key.
 *
 * Copies the value of `key_name` to `value` and stores its type in `type`. `value_len` holds the
 * size of the buffer on entry, and the length of the value on return, including a string's
 * terminating NUL.
 *
 * Outputs that are not needed may be NULL. To size a buffer, call the function with a NULL `value`
 * first. A buffer of size 0 is treated like a NULL `value`.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The buffer is too small, or `value` is given without `value_len`.
 */
cs_error_t cmap_get(cmap_handle_t handle,
                    const char *key_name,
                    void *value,
                    size_t *value_len,
                    enum cmap_value_types_t *type);

/**
 * Gets a signed 8-bit integer from a key.
 *
 * Stores the value of `key_name` in `i8`. `cmap_set_int8` writes such keys, and `cmap_get` reads
 * keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_INT8`.
 */
cs_error_t cmap_get_int8(cmap_handle_t handle, const char *key_name, int8_t *i8);

/**
 * Gets an unsigned 8-bit integer from a key.
 *
 * Stores the value of `key_name` in `u8`. `cmap_set_uint8` writes such keys, and `cmap_get` reads
 * keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_UINT8`.
 */
cs_error_t cmap_get_uint8(cmap_handle_t handle, const char *key_name, uint8_t *u8);

/**
 * Gets a signed 16-bit integer from a key.
 *
 * Stores the value of `key_name` in `i16`. `cmap_set_int16` writes such keys, and `cmap_get` reads
 * keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_INT16`.
 */
cs_error_t cmap_get_int16(cmap_handle_t handle, const char *key_name, int16_t *i16);

/**
 * Gets an unsigned 16-bit integer from a key.
 *
 * Stores the value of `key_name` in `u16`. `cmap_set_uint16` writes such keys, and `cmap_get`
 * reads keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_UINT16`.
 */
cs_error_t cmap_get_uint16(cmap_handle_t handle, const char *key_name, uint16_t *u16);

/**
 * Gets a signed 32-bit integer from a key.
 *
 * Stores the value of `key_name` in `i32`. `cmap_set_int32` writes such keys, and `cmap_get` reads
 * keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_INT32`.
 */
cs_error_t cmap_get_int32(cmap_handle_t handle, const char *key_name, int32_t *i32);

/**
 * Gets an unsigned 32-bit integer from a key.
 *
 * Stores the value of `key_name` in `u32`. `cmap_set_uint32` writes such keys, and `cmap_get`
 * reads keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_UINT32`.
 */
cs_error_t cmap_get_uint32(cmap_handle_t handle, const char *key_name, uint32_t *u32);

/**
 * Gets a signed 64-bit integer from a key.
 *
 * Stores the value of `key_name` in `i64`. `cmap_set_int64` writes such keys, and `cmap_get` reads
 * keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_INT64`.
 */
cs_error_t cmap_get_int64(cmap_handle_t handle, const char *key_name, int64_t *i64);

/**
 * Gets an unsigned 64-bit integer from a key.
 *
 * Stores the value of `key_name` in `u64`. `cmap_set_uint64` writes such keys, and `cmap_get`
 * reads keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_UINT64`.
 */
cs_error_t cmap_get_uint64(cmap_handle_t handle, const char *key_name, uint64_t *u64);

/**
 * Gets a float from a key.
 *
 * Stores the value of `key_name` in `flt`. `cmap_set_float` writes such keys, and `cmap_get` reads
 * keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_FLOAT`.
 */
cs_error_t cmap_get_float(cmap_handle_t handle, const char *key_name, float *flt);

/**
 * Gets a double from a key.
 *
 * Stores the value of `key_name` in `dbl`. `cmap_set_double` writes such keys, and `cmap_get`
 * reads keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_DOUBLE`.
 */
cs_error_t cmap_get_double(cmap_handle_t handle, const char *key_name, double *dbl);

/**
 * Gets a string from a key.
 *
 * Stores a NUL-terminated copy of the value of `key_name` in `str`. The caller must `free` it.
 * `cmap_set_string` writes such keys, and `cmap_get` reads keys of any type.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_STRING`.
 * - `CS_ERR_NO_MEMORY`: The copy could not be allocated.
 */
cs_error_t cmap_get_string(cmap_handle_t handle, const char *key_name, char **str);

/**
 * Increments an integer key.
 *
 * Atomically adds 1 to `key_name`, which keeps its type and wraps on overflow. `cmap_dec` is the
 * inverse.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The value is not an integer.
 * - `CS_ERR_ACCESS`: The key is read-only.
 */
cs_error_t cmap_inc(cmap_handle_t handle, const char *key_name);

/**
 * Decrements an integer key.
 *
 * Atomically subtracts 1 from `key_name`, which keeps its type and wraps on underflow. `cmap_inc`
 * is the inverse.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no such key.
 * - `CS_ERR_INVALID_PARAM`: The value is not an integer.
 * - `CS_ERR_ACCESS`: The key is read-only.
 */
cs_error_t cmap_dec(cmap_handle_t handle, const char *key_name);

/**
 * Starts an iteration over keys.
 *
 * Stores in `cmap_iter_handle` an iterator over the keys that begin with `prefix`, or over all
 * keys if that is NULL. Read it with `cmap_iter_next` and release it with `cmap_iter_finalize`.
 *
 * Keys are returned in name order. The iterator is not a snapshot: keys may be added and deleted
 * while it is open.
 *
 * # Errors
 *
 * - `CS_ERR_NO_RESOURCES`: The connection already has 4096 iterators.
 */
cs_error_t cmap_iter_init(cmap_handle_t handle,
                          const char *prefix,
                          cmap_iter_handle_t *cmap_iter_handle);

/**
 * Gets the next key of an iteration.
 *
 * Advances `iter_handle` and copies the key's name to `key_name`, which must hold
 * `CMAP_KEYNAME_MAXLEN` + 1 bytes. Unless they are NULL, `value_len` and `type` receive the length
 * and type of the value. Read the value with `cmap_get`.
 *
 * # Errors
 *
 * - `CS_ERR_NO_SECTIONS`: There are no more keys.
 */
cs_error_t cmap_iter_next(cmap_handle_t handle,
                          cmap_iter_handle_t iter_handle,
                          char *key_name,
                          size_t *value_len,
                          enum cmap_value_types_t *type);

/**
 * Ends an iteration over keys.
 *
 * Releases `iter_handle`, an iterator from `cmap_iter_init`. It need not have reached its end.
 */
cs_error_t cmap_iter_finalize(cmap_handle_t handle, cmap_iter_handle_t iter_handle);

/**
 * Subscribes to changes of a key or prefix.
 *
 * `cmap_dispatch` calls `notify_fn` with `user_data` for each change of `key_name` that matches
 * `track_type`, a bitwise OR of `CMAP_TRACK_*`. The key need not exist, and NULL is treated as an
 * empty string. `cmap_track_handle` receives the handle for `cmap_track_delete`.
 *
 * Counters in the statistics map are checked for changes every 1.5 seconds.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: `notify_fn` is NULL, or `track_type` has unknown bits.
 * - `CS_ERR_NOT_SUPPORTED`: A prefix of the statistics map is tracked without both
 *   `CMAP_TRACK_ADD` and `CMAP_TRACK_DELETE`.
 * - `CS_ERR_NO_RESOURCES`: The connection already has 4096 trackers, or the node has 131,072.
 */
cs_error_t cmap_track_add(cmap_handle_t handle,
                          const char *key_name,
                          int32_t track_type,
                          cmap_notify_fn_t notify_fn,
                          void *user_data,
                          cmap_track_handle_t *cmap_track_handle);

/**
 * Unsubscribes from changes of a key or prefix.
 *
 * Removes `track_handle`, a tracker from `cmap_track_add`, and discards its pending notifications.
 */
cs_error_t cmap_track_delete(cmap_handle_t handle, cmap_track_handle_t track_handle);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum cmap_value_types_t cmap_value_types_t;

#endif /* EVENSONG_CMAP_H */
