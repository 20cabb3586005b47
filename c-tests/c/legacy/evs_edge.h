/*
 * Wraps the evs API of every generation in functions named edge_*, so that one test program serves them all. GENERATION
 * is 2005, 74, 78 or 80 (openais), 140 (corosync 1), or one of the development releases in generation.h.
 *
 * Each program is built twice, and both builds must print the same. One uses evensong's header for the generation
 * (evs_header.h). The other, with -DFACTS, uses only the ABI recorded from the historical library (evs_facts.h).
 */
#ifndef EVS_EDGE_H
#define EVS_EDGE_H

#include <arpa/inet.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>

#include "generation.h"

/* The capacity of a node list. */
#define NODES 8
/* The size of the buffer for a node's text form. */
#define TEXT 64
/* The size of a group name. */
#define GROUP 32

/* The callbacks to pass to the initialize call: a NULL pointer, a structure of NULL pointers, or real functions. */
enum callbacks { NO_STRUCT, NO_FUNCTIONS, BOTH };

/* A node list as text, because the generations identify a node by its id, its address or both. */
struct nodes {
	long count;
	char text[NODES][TEXT];
};

/* The test program defines these, and the library's callbacks forward to them. */
static void on_message(const char *from, const char *msg, long len);
static void on_configuration(const struct nodes *members, const struct nodes *left, const struct nodes *joined);

static inline void text_of_id(char *text, uint32_t id)
{
	snprintf(text, TEXT, "%u", id);
}

static inline void text_of_in_addr(char *text, const void *bytes)
{
	inet_ntop(AF_INET, bytes, text, TEXT);
}

static inline void text_of_address(char *text, uint32_t id, unsigned int family, const void *bytes)
{
	int len = snprintf(text, TEXT, "%u=", id);

	if (!inet_ntop((int)family, bytes, text + len, TEXT - (socklen_t)len))
		snprintf(text, TEXT, "family %u", family);
}

#ifdef FACTS
#include "evs_facts.h"
#else
#include "evs_header.h"
#endif

#endif
