/*
 * Wraps the confdb API of both generations (see generation.h) in functions named edge_*, so that one test program
 * serves both. GENERATION is 80 (openais 0.80.6, where confdb is part of libcfg.so.2) or 140 (corosync 1).
 *
 * Each program is built twice, and both builds must print the same. One uses evensong's header for the generation
 * (confdb_header.h). The other, with -DFACTS, uses only the ABI recorded from the historical library (confdb_facts.h).
 */
#ifndef CONFDB_EDGE_H
#define CONFDB_EDGE_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The callbacks to pass to the initialize call: a NULL pointer, a structure of NULL pointers, or real functions. */
enum callbacks { NO_STRUCT, NO_FUNCTIONS, ALL_FUNCTIONS };

/* The maximum size of a name or value, except for the values that the *_typed2 functions allocate. */
#define MAX_LEN 256

/*
 * The test program defines these, and the library's callbacks forward to them. In on_created, `first` is the new object
 * and `second` is its parent. In on_key, `first` is the object that holds the key, and `second` is the parent of the
 * tracked object.
 */
static void on_created(uint64_t handle, uint64_t first, uint64_t second, const char *name, size_t len);
static void on_destroyed(uint64_t handle, uint64_t parent, const char *name, size_t len);
static void on_key(uint64_t handle, int change, uint64_t first, uint64_t second, const char *object, size_t object_len,
		   const char *key, size_t key_len, const void *value, size_t value_len);
static void on_reload(uint64_t handle, int type);

#ifdef FACTS
#include "confdb_facts.h"
#else
#include "confdb_header.h"
#endif

#endif
