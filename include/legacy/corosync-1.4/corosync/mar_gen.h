/*
 * Marshalling types of corosync 1. All functions are inline.
 *
 * `swab_TYPE` byte-swaps a value received from a host of the other byte order.
 *
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_MAR_GEN_H
#define EVENSONG_MAR_GEN_H

#include <stdint.h>
#include <string.h>

#include <corosync/coroipc_types.h>
#include <corosync/corotypes.h>
#include <corosync/swab.h>

typedef int8_t mar_int8_t;
typedef int16_t mar_int16_t;
typedef int32_t mar_int32_t;
typedef int64_t mar_int64_t;
typedef uint8_t mar_uint8_t;
typedef uint16_t mar_uint16_t;
typedef uint32_t mar_uint32_t;
typedef uint64_t mar_uint64_t;

/* Nanoseconds since 1970, or a duration. */
typedef mar_uint64_t mar_time_t;
typedef mar_uint64_t mar_invocation_t;
typedef mar_uint64_t mar_size_t;

typedef enum { MAR_FALSE = 0, MAR_TRUE = 1 } mar_bool_t;

/* A name, not necessarily NUL-terminated. */
typedef struct {
	mar_uint16_t length __attribute__((aligned(8)));
	mar_uint8_t value[CS_MAX_NAME_LENGTH] __attribute__((aligned(8)));
} mar_name_t;

#define MAR_TIME_BEGIN 0ULL
#define MAR_TIME_END ((int64_t)0x7fffffffffffffffLL)
#define MAR_TIME_MAX CS_TIME_END
#define MAR_TIME_UNKNOWN 0x8000000000000000ULL
#define MAR_TIME_ONE_MICROSECOND 1000ULL
#define MAR_TIME_ONE_MILLISECOND 1000000ULL
#define MAR_TIME_ONE_SECOND 1000000000ULL
#define MAR_TIME_ONE_MINUTE 60000000000ULL
#define MAR_TIME_ONE_HOUR 3600000000000ULL
#define MAR_TIME_ONE_DAY 86400000000000ULL

#define MAR_TRACK_CURRENT 1
#define MAR_TRACK_CHANGES 2
#define MAR_TRACK_CHANGES_ONLY 4

/* Single bytes need no swapping. */
static inline void swab_mar_int8_t(mar_int8_t *value)
{
	(void)value;
}

static inline void swab_mar_uint8_t(mar_uint8_t *value)
{
	(void)value;
}

static inline void swab_mar_uint16_t(mar_uint16_t *value)
{
	*value = swab16(*value);
}

static inline void swab_mar_int16_t(mar_int16_t *value)
{
	*value = (mar_int16_t)swab16(*value);
}

static inline void swab_mar_uint32_t(mar_uint32_t *value)
{
	*value = swab32(*value);
}

static inline void swab_mar_int32_t(mar_int32_t *value)
{
	*value = (mar_int32_t)swab32(*value);
}

static inline void swab_mar_uint64_t(mar_uint64_t *value)
{
	*value = swab64(*value);
}

static inline void swab_mar_int64_t(mar_int64_t *value)
{
	*value = (mar_int64_t)swab64(*value);
}

static inline void swab_mar_time_t(mar_time_t *value)
{
	swab_mar_uint64_t(value);
}

static inline void swab_mar_invocation_t(mar_invocation_t *value)
{
	swab_mar_uint64_t(value);
}

static inline void swab_mar_size_t(mar_size_t *value)
{
	swab_mar_uint64_t(value);
}

static inline void swab_mar_name_t(mar_name_t *name)
{
	swab_mar_uint16_t(&name->length);
}

static inline void swab_coroipc_request_header_t(coroipc_request_header_t *header)
{
	swab_mar_int32_t(&header->size);
	swab_mar_int32_t(&header->id);
}

static inline const char *get_mar_name_t(const mar_name_t *name)
{
	return (const char *)name->value;
}

/* Returns 1 if the names are equal, otherwise 0. */
static inline int mar_name_match(const mar_name_t *one, const mar_name_t *other)
{
	return one->length == other->length &&
	       strncmp(get_mar_name_t(one), get_mar_name_t(other), one->length) == 0;
}

static inline void marshall_to_mar_name_t(mar_name_t *to, const cs_name_t *from)
{
	to->length = from->length;
	memcpy(to->value, from->value, sizeof(to->value));
}

static inline void marshall_from_mar_name_t(cs_name_t *to, const mar_name_t *from)
{
	to->length = from->length;
	memcpy(to->value, from->value, sizeof(to->value));
}

#endif /* EVENSONG_MAR_GEN_H */
