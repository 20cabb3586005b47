/*
 * Wraps the cfg API of every generation (see generation.h) in functions named edge_*, so that one test program serves
 * them all. GENERATION is 80 (openais 0.80), 140 (corosync 1) or 240 (corosync 2).
 *
 * Each program is built twice, and both builds must print the same. One uses evensong's header for the generation
 * (cfg_header.h). The other, with -DFACTS, uses only the ABI recorded from the historical library (cfg_facts.h).
 */
#ifndef CFG_EDGE_H
#define CFG_EDGE_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The callbacks to pass to the initialize call: a NULL pointer, a structure of NULL pointers, or real functions. */
enum callbacks { NO_STRUCT, NO_FUNCTIONS, ALL_FUNCTIONS };

struct address {
	int length;
	char socket[28];
};

#if GENERATION != 80
/* The test program defines this function, and the library's shutdown callback forwards to it. */
static void on_shutdown(uint64_t handle, int flags);
#endif

#ifdef FACTS
#include "cfg_facts.h"
#else
#include "cfg_header.h"
#endif

#endif
