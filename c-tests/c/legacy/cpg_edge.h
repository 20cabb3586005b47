/*
 * Wraps the cpg API of every generation in functions named edge_*, so that one test program serves them all. GENERATION
 * is 78 (openais 0.73 to 0.78), 80 (0.79 to 0.80.6), 140 (corosync 1), or one of the development releases in
 * generation.h.
 *
 * Each program is built twice, and both builds must print the same. One uses evensong's header for the generation
 * (cpg_header.h). The other, with -DFACTS, uses only the ABI recorded from the historical library (cpg_facts.h).
 */
#ifndef CPG_EDGE_H
#define CPG_EDGE_H

#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>

#include "generation.h"

/* The capacity of a member list. */
#define MEMBERS 128
/* The maximum length of a group name. */
#define NAME 128

/* The callbacks to pass to the initialize call: a NULL pointer, a structure of NULL pointers, or real functions. */
enum callbacks { NO_STRUCT, NO_FUNCTIONS, BOTH };

struct name {
	uint32_t length;
	char value[NAME];
};

struct member {
	uint32_t node;
	uint32_t pid;
	uint32_t reason;
};

/* The test program defines these, and the library's callbacks forward to them. */
static void on_message(uint64_t handle, const struct name *group, uint32_t node, uint32_t pid, const char *msg,
		       long len);
static void on_change(uint64_t handle, const struct name *group, const struct member *members, long members_count,
		      const struct member *left, long left_count, const struct member *joined, long joined_count);
#if GENERATION == 140
static void on_ring(uint64_t handle, uint32_t node, uint64_t seq, uint32_t count, const uint32_t *members);
#endif

#ifdef FACTS
#include "cpg_facts.h"
#else
#include "cpg_header.h"
#endif

#endif
