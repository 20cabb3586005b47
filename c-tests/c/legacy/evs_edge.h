/*
 * The evs interface of every generation under common names. GENERATION is 2005, 74, 78, 80 (openais)
 * or 140 (corosync 1). With FACTS the programs know no header of ours but only what is written in
 * evs_facts.h; both builds must see the same.
 */
#ifndef EVS_EDGE_H
#define EVS_EDGE_H

#include <arpa/inet.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>

#include "generation.h"

#define NODES 8
#define TEXT 64
#define GROUP 32

/* Which callbacks evs_initialize is given. */
enum callbacks { NO_STRUCT, NO_FUNCTIONS, BOTH };

/* Nodes as the program sees them, printed as it would print them. */
struct nodes {
	long count;
	char text[NODES][TEXT];
};

/* Called by the callbacks; written by the program. */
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
