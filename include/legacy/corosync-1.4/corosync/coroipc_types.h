/*
 * Request and response headers of corosync 1 IPC; see coroipcc.h.
 *
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_COROIPC_TYPES_H
#define EVENSONG_COROIPC_TYPES_H

#include <corosync/corotypes.h>

typedef struct {
	int size __attribute__((aligned(8)));
	int id __attribute__((aligned(8)));
} coroipc_request_header_t __attribute__((aligned(8)));

typedef struct {
	int size __attribute__((aligned(8)));
	int id __attribute__((aligned(8)));
	cs_error_t error __attribute__((aligned(8)));
} coroipc_response_header_t __attribute__((aligned(8)));

#endif /* EVENSONG_COROIPC_TYPES_H */
