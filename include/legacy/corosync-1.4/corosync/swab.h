/*
 * Byte-swapping macros of corosync 1.
 *
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_SWAB_H
#define EVENSONG_SWAB_H

#include <stdint.h>
#include <sys/types.h>

#define swab16(x) ((uint16_t)((uint16_t)(x) << 8 | (uint16_t)(x) >> 8))
#define swab32(x) ((uint32_t)__builtin_bswap32((uint32_t)(x)))
#define swab64(x) ((uint64_t)__builtin_bswap64((uint64_t)(x)))

#endif /* EVENSONG_SWAB_H */
