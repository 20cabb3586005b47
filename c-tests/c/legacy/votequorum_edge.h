/*
 * Wraps the votequorum API of every generation (see generation.h) in functions named edge_*, so that one test program
 * serves them all. GENERATION is 140 (corosync 1), 200 (2.0), 233 (2.1 to 2.3.3), 236 (2.3.4 to 2.3.6) or 241 (2.4.0
 * and 2.4.1).
 *
 * Each program is built twice, and both builds must print the same. One uses evensong's header for the generation
 * (votequorum_header.h). The other, with -DFACTS, uses only the ABI recorded from the historical library
 * (votequorum_facts.h).
 */
#ifndef VOTEQUORUM_EDGE_H
#define VOTEQUORUM_EDGE_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The callbacks to pass to the initialize call: a NULL pointer, a structure of NULL pointers, or real functions. */
enum callbacks { NO_STRUCT, NO_FUNCTIONS, ALL_FUNCTIONS };

/* The result of votequorum_getinfo, with the fields of all generations. */
struct info {
	unsigned int node, state, votes, expected, highest, total, quorum, flags, device_votes;
	char device[256];
};

struct node {
	uint32_t id, state;
};

struct ring {
	uint32_t node;
	uint64_t seq;
};

/*
 * The test program defines these, and the library's callbacks forward to them. `ring` is NULL in generations whose
 * callback has no ring id.
 */
static void on_quorum(uint64_t handle, uint64_t context, uint32_t quorate, const struct ring *ring, uint32_t count,
		      const struct node *nodes);
static void on_expected(uint64_t handle, uint64_t context, uint32_t votes);
#if GENERATION == 241
static void on_members(uint64_t handle, uint64_t context, const struct ring *ring, uint32_t count,
		       const uint32_t *members);
#endif

#ifdef FACTS
#include "votequorum_facts.h"
#else
#include "votequorum_header.h"
#endif

#endif
