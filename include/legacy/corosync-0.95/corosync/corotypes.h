/*
 * Common types of the corosync APIs.
 *
 * Generated from the libraries' sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_COROTYPES_H
#define EVENSONG_COROTYPES_H

#include <stdint.h>
#include <inttypes.h>
#include <errno.h>
#include <time.h>
#include <sys/time.h>

#define CS_FALSE 0
#define CS_TRUE !CS_FALSE
#define CS_MAX(x, y) (((x) > (y)) ? (x) : (y))
#define CS_TIME_END ((cs_time_t)0x7FFFFFFFFFFFFFFFULL)

/* The daemon is shutting down. evensong returns CS_ERR_LIBRARY instead. */
#define CS_ERR_IN_SHUTDOWN 31

/* Per-service aliases of the common codes and flags. */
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
#define CPG_DISPATCH_ONE CS_DISPATCH_ONE
#define CPG_DISPATCH_ALL CS_DISPATCH_ALL
#define CPG_DISPATCH_BLOCKING CS_DISPATCH_BLOCKING
#define CPG_OK CS_OK
#define CPG_ERR_LIBRARY CS_ERR_LIBRARY
#define CPG_ERR_TIMEOUT CS_ERR_TIMEOUT
#define CPG_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN
#define CPG_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM
#define CPG_ERR_NO_MEMORY CS_ERR_NO_MEMORY
#define CPG_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE
#define CPG_ERR_ACCESS CS_ERR_ACCESS
#define CPG_ERR_NOT_EXIST CS_ERR_NOT_EXIST
#define CPG_ERR_EXIST CS_ERR_EXIST
#define CPG_ERR_NOT_SUPPORTED CS_ERR_NOT_SUPPORTED
#define CPG_ERR_SECURITY CS_ERR_SECURITY
#define CPG_ERR_BUSY CS_ERR_BUSY
#define CPG_ERR_TOO_MANY_GROUPS CS_ERR_TOO_MANY_GROUPS
#define cpg_error_t cs_error_t
#define CONFDB_DISPATCH_ONE CS_DISPATCH_ONE
#define CONFDB_DISPATCH_ALL CS_DISPATCH_ALL
#define CONFDB_DISPATCH_BLOCKING CS_DISPATCH_BLOCKING
#define CONFDB_OK CS_OK
#define CONFDB_ERR_LIBRARY CS_ERR_LIBRARY
#define CONFDB_ERR_TIMEOUT CS_ERR_TIMEOUT
#define CONFDB_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN
#define CONFDB_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM
#define CONFDB_ERR_NO_MEMORY CS_ERR_NO_MEMORY
#define CONFDB_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE
#define CONFDB_ERR_ACCESS CS_ERR_ACCESS
#define CONFDB_ERR_NOT_EXIST CS_ERR_NOT_EXIST
#define CONFDB_ERR_EXIST CS_ERR_EXIST
#define CONFDB_ERR_NOT_SUPPORTED CS_ERR_NOT_SUPPORTED
#define CONFDB_ERR_SECURITY CS_ERR_SECURITY
#define confdb_error_t cs_error_t
#define QUORUM_DISPATCH_ONE CS_DISPATCH_ONE
#define QUORUM_DISPATCH_ALL CS_DISPATCH_ALL
#define QUORUM_DISPATCH_BLOCKING CS_DISPATCH_BLOCKING
#define QUORUM_OK CS_OK
#define QUORUM_ERR_LIBRARY CS_ERR_LIBRARY
#define QUORUM_ERR_TIMEOUT CS_ERR_TIMEOUT
#define QUORUM_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN
#define QUORUM_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM
#define QUORUM_ERR_NO_MEMORY CS_ERR_NO_MEMORY
#define QUORUM_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE
#define QUORUM_ERR_ACCESS CS_ERR_ACCESS
#define QUORUM_ERR_NOT_EXIST CS_ERR_NOT_EXIST
#define QUORUM_ERR_EXIST CS_ERR_EXIST
#define QUORUM_ERR_NOT_SUPPORTED CS_ERR_NOT_SUPPORTED
#define QUORUM_ERR_SECURITY CS_ERR_SECURITY
#define quorum_error_t cs_error_t

/**
 * Maximum length of a `cs_name_t`, in bytes.
 */
#define CS_MAX_NAME_LENGTH 256

/**
 * Tracking flag: report the current state.
 */
#define CS_TRACK_CURRENT 1

/**
 * Tracking flag: report the current state, then every change.
 */
#define CS_TRACK_CHANGES 2

/**
 * Tracking flag: report every change, but not the current state.
 */
#define CS_TRACK_CHANGES_ONLY 4

/**
 * Dispatch mode: how many events a call delivers, and whether it blocks.
 */
enum cs_dispatch_flags_t {
  /**
   * Wait for one event and deliver it.
   */
  CS_DISPATCH_ONE = 1,
  /**
   * Deliver all pending events, without waiting for new ones.
   */
  CS_DISPATCH_ALL = 2,
  /**
   * Deliver events until the handle is finalized.
   */
  CS_DISPATCH_BLOCKING = 3,
  /**
   * Deliver one pending event, or return `CS_ERR_TRY_AGAIN` if there is none.
   */
  CS_DISPATCH_ONE_NONBLOCKING = 4,
};

/**
 * Result of a call.
 */
enum cs_error_t {
  /**
   * The call succeeded.
   */
  CS_OK = 1,
  /**
   * The daemon is not running, the connection was lost, or an internal error occurred.
   */
  CS_ERR_LIBRARY = 2,
  /**
   * Version not supported.
   */
  CS_ERR_VERSION = 3,
  /**
   * Initialization failed.
   */
  CS_ERR_INIT = 4,
  /**
   * The operation timed out.
   */
  CS_ERR_TIMEOUT = 5,
  /**
   * Temporary failure; the same call may succeed later.
   */
  CS_ERR_TRY_AGAIN = 6,
  /**
   * An argument is invalid.
   */
  CS_ERR_INVALID_PARAM = 7,
  /**
   * Out of memory.
   */
  CS_ERR_NO_MEMORY = 8,
  /**
   * The handle is unknown or finalized.
   */
  CS_ERR_BAD_HANDLE = 9,
  /**
   * The resource is busy.
   */
  CS_ERR_BUSY = 10,
  /**
   * Permission denied.
   */
  CS_ERR_ACCESS = 11,
  /**
   * The object does not exist.
   */
  CS_ERR_NOT_EXIST = 12,
  /**
   * A name is longer than allowed.
   */
  CS_ERR_NAME_TOO_LONG = 13,
  /**
   * The object already exists.
   */
  CS_ERR_EXIST = 14,
  /**
   * No space.
   */
  CS_ERR_NO_SPACE = 15,
  /**
   * Interrupted.
   */
  CS_ERR_INTERRUPT = 16,
  /**
   * No such name.
   */
  CS_ERR_NAME_NOT_FOUND = 17,
  /**
   * A resource limit was reached.
   */
  CS_ERR_NO_RESOURCES = 18,
  /**
   * Not supported.
   */
  CS_ERR_NOT_SUPPORTED = 19,
  /**
   * The operation is not allowed here.
   */
  CS_ERR_BAD_OPERATION = 20,
  /**
   * The operation failed.
   */
  CS_ERR_FAILED_OPERATION = 21,
  /**
   * A message is invalid.
   */
  CS_ERR_MESSAGE_ERROR = 22,
  /**
   * A queue is full.
   */
  CS_ERR_QUEUE_FULL = 23,
  /**
   * A queue is not available.
   */
  CS_ERR_QUEUE_NOT_AVAILABLE = 24,
  /**
   * Unknown or conflicting flags.
   */
  CS_ERR_BAD_FLAGS = 25,
  /**
   * The size limit was exceeded.
   */
  CS_ERR_TOO_BIG = 26,
  /**
   * The iteration has ended.
   */
  CS_ERR_NO_SECTIONS = 27,
  /**
   * No such context.
   */
  CS_ERR_CONTEXT_NOT_FOUND = 28,
  /**
   * More groups than allowed.
   */
  CS_ERR_TOO_MANY_GROUPS = 30,
  /**
   * Refused for security reasons.
   */
  CS_ERR_SECURITY = 100,
};

/**
 * A timestamp or duration, in nanoseconds.
 */
typedef int64_t cs_time_t;

/**
 * A length-prefixed name.
 */
struct cs_name_t {
  /**
   * Length of `value`, in bytes.
   */
  uint16_t length;
  /**
   * The name, not NUL-terminated.
   */
  uint8_t value[CS_MAX_NAME_LENGTH];
};

/**
 * A version: a letter and two numbers.
 */
struct cs_version_t {
  /**
   * Release letter.
   */
  char releaseCode;
  /**
   * Major number.
   */
  unsigned char majorVersion;
  /**
   * Minor number.
   */
  unsigned char minorVersion;
};

typedef struct cs_name_t cs_name_t;
typedef struct cs_version_t cs_version_t;
typedef enum cs_dispatch_flags_t cs_dispatch_flags_t;
typedef enum cs_error_t cs_error_t;

#endif /* EVENSONG_COROTYPES_H */
