/*
 * Common types of the SA Forum APIs.
 *
 * Generated from the libraries' sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_SAAIS_H
#define EVENSONG_SAAIS_H

#include <stdint.h>

#define SA_TIME_END 0x7FFFFFFFFFFFFFFFLL
#define SA_TIME_BEGIN 0x0ULL
#define SA_TIME_UNKNOWN 0x8000000000000000ULL
#define SA_TIME_ONE_MICROSECOND 1000ULL
#define SA_TIME_ONE_MILLISECOND 1000000ULL
#define SA_TIME_ONE_SECOND 1000000000ULL
#define SA_TIME_ONE_MINUTE 60000000000ULL
#define SA_TIME_ONE_HOUR 3600000000000ULL
#define SA_TIME_ONE_DAY 86400000000000ULL
#define SA_TIME_MAX SA_TIME_END
#define SA_TRACK_CURRENT 0x01
#define SA_TRACK_CHANGES 0x02
#define SA_TRACK_CHANGES_ONLY 0x04
#define SA_HANDLE_INVALID 0x0ULL

/**
 * Maximum length of a name, in bytes.
 */
#define SA_MAX_NAME_LENGTH 256

/**
 * Result of a call.
 */
enum SaAisErrorT {
  /**
   * The call succeeded.
   */
  SA_AIS_OK = 1,
  /**
   * The connection was lost, or an internal error occurred.
   */
  SA_AIS_ERR_LIBRARY = 2,
  /**
   * Version not supported.
   */
  SA_AIS_ERR_VERSION = 3,
  /**
   * The call needs a callback that was not supplied when the handle was initialized.
   */
  SA_AIS_ERR_INIT = 4,
  /**
   * The operation timed out.
   */
  SA_AIS_ERR_TIMEOUT = 5,
  /**
   * Temporary failure; the same call may succeed later.
   */
  SA_AIS_ERR_TRY_AGAIN = 6,
  /**
   * An argument is invalid.
   */
  SA_AIS_ERR_INVALID_PARAM = 7,
  /**
   * Out of memory.
   */
  SA_AIS_ERR_NO_MEMORY = 8,
  /**
   * The handle is unknown or finalized.
   */
  SA_AIS_ERR_BAD_HANDLE = 9,
  /**
   * The resource is busy.
   */
  SA_AIS_ERR_BUSY = 10,
  /**
   * Permission denied.
   */
  SA_AIS_ERR_ACCESS = 11,
  /**
   * The object does not exist.
   */
  SA_AIS_ERR_NOT_EXIST = 12,
  /**
   * A name is longer than allowed.
   */
  SA_AIS_ERR_NAME_TOO_LONG = 13,
  /**
   * The object already exists.
   */
  SA_AIS_ERR_EXIST = 14,
  /**
   * No space.
   */
  SA_AIS_ERR_NO_SPACE = 15,
  /**
   * Interrupted.
   */
  SA_AIS_ERR_INTERRUPT = 16,
  /**
   * No such name.
   */
  SA_AIS_ERR_NAME_NOT_FOUND = 17,
  /**
   * A resource limit was reached.
   */
  SA_AIS_ERR_NO_RESOURCES = 18,
  /**
   * Not supported.
   */
  SA_AIS_ERR_NOT_SUPPORTED = 19,
  /**
   * The operation is not allowed here.
   */
  SA_AIS_ERR_BAD_OPERATION = 20,
  /**
   * The operation failed.
   */
  SA_AIS_ERR_FAILED_OPERATION = 21,
  /**
   * A message is invalid.
   */
  SA_AIS_ERR_MESSAGE_ERROR = 22,
  /**
   * A queue is full.
   */
  SA_AIS_ERR_QUEUE_FULL = 23,
  /**
   * A queue is not available.
   */
  SA_AIS_ERR_QUEUE_NOT_AVAILABLE = 24,
  /**
   * Unknown or conflicting flags.
   */
  SA_AIS_ERR_BAD_FLAGS = 25,
  /**
   * The size limit was exceeded.
   */
  SA_AIS_ERR_TOO_BIG = 26,
  /**
   * The iteration has ended.
   */
  SA_AIS_ERR_NO_SECTIONS = 27,
  /**
   * Refused for security reasons.
   */
  SA_AIS_ERR_SECURITY = 29,
};

/**
 * A Boolean value.
 */
enum SaBoolT {
  /**
   * False.
   */
  SA_FALSE = 0,
  /**
   * True.
   */
  SA_TRUE = 1,
};

/**
 * Dispatch mode: how many events a call delivers, and whether it blocks.
 */
enum SaDispatchFlagsT {
  /**
   * Wait for one event and deliver it.
   */
  SA_DISPATCH_ONE = 1,
  /**
   * Deliver all pending events, without waiting for new ones.
   */
  SA_DISPATCH_ALL = 2,
  /**
   * Deliver events until the handle is finalized.
   */
  SA_DISPATCH_BLOCKING = 3,
};

/**
 * A fixed-width numeric type.
 */
typedef int8_t SaInt8T;

/**
 * A fixed-width numeric type.
 */
typedef int16_t SaInt16T;

/**
 * A fixed-width numeric type.
 */
typedef int32_t SaInt32T;

/**
 * A fixed-width numeric type.
 */
typedef int64_t SaInt64T;

/**
 * A fixed-width numeric type.
 */
typedef uint8_t SaUint8T;

/**
 * A fixed-width numeric type.
 */
typedef uint16_t SaUint16T;

/**
 * A fixed-width numeric type.
 */
typedef uint32_t SaUint32T;

/**
 * A fixed-width numeric type.
 */
typedef uint64_t SaUint64T;

/**
 * A fixed-width numeric type.
 */
typedef float SaFloatT;

/**
 * A fixed-width numeric type.
 */
typedef double SaDoubleT;

/**
 * A NUL-terminated string.
 */
typedef char *SaStringT;

/**
 * A timestamp or duration, in nanoseconds.
 */
typedef SaInt64T SaTimeT;

/**
 * Notification id.
 */
typedef SaUint64T SaNtfIdentifierT;

/**
 * A descriptor to poll.
 */
typedef SaUint64T SaSelectionObjectT;

/**
 * Id that links a callback with the asynchronous call or the response that belongs to it.
 */
typedef SaUint64T SaInvocationT;

/**
 * A length in bytes.
 */
typedef SaUint64T SaSizeT;

/**
 * A length-prefixed name.
 */
struct SaNameT {
  /**
   * Length of `value`, in bytes.
   */
  SaUint16T length;
  /**
   * The name, not NUL-terminated.
   */
  SaUint8T value[SA_MAX_NAME_LENGTH];
};

/**
 * A version: a letter and two numbers.
 */
struct SaVersionT {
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

/**
 * The value of an implementation limit.
 */
union SaLimitValueT {
  /**
   * A signed number.
   */
  SaInt64T int64Value;
  /**
   * A count or size.
   */
  SaUint64T uint64Value;
  /**
   * A duration.
   */
  SaTimeT timeValue;
  /**
   * A single-precision number.
   */
  SaFloatT floatValue;
  /**
   * A double-precision number.
   */
  SaDoubleT doubleValue;
};

typedef enum SaBoolT SaBoolT;
typedef struct SaNameT SaNameT;
typedef struct SaVersionT SaVersionT;
typedef union SaLimitValueT SaLimitValueT;
typedef enum SaDispatchFlagsT SaDispatchFlagsT;
typedef enum SaAisErrorT SaAisErrorT;

#endif /* EVENSONG_SAAIS_H */
