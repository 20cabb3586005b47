/*
 * Helpers for the votequorum test programs: they print the result of votequorum_getinfo and the notifications. A
 * notification starts with its tracking context in brackets, and "n" stands for a non-zero ring sequence number.
 */
#ifndef VOTES_H
#define VOTES_H

#include "observe.h"

#include <corosync/votequorum.h>

UNUSED static void show_info(votequorum_handle_t handle, unsigned int node)
{
	struct votequorum_info info;
	cs_error_t error;

	memset(&info, 0xee, sizeof(info));
	error = votequorum_getinfo(handle, node, &info);
	printf("info of node %u: %s\n", node, code(error));
	if (error != CS_OK)
		return;
	printf("  node %u state %u votes %u expects %u, highest %u, total %u, quorum %u, flags %#x, device %u '%s'\n",
	       info.node_id, info.node_state, info.node_votes, info.node_expected_votes, info.highest_expected,
	       info.total_votes, info.quorum, info.flags, info.qdevice_votes, info.qdevice_name);
}

UNUSED static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
			     votequorum_node_t nodes[])
{
	(void)handle;
	printf("  [%llu] quorate %u, nodes", (unsigned long long)context, quorate);
	for (uint32_t i = 0; i < count; i++)
		printf(" %u/%u", nodes[i].nodeid, nodes[i].state);
	putchar('\n');
}

UNUSED static void on_expected(votequorum_handle_t handle, uint64_t context, uint32_t expected)
{
	(void)handle;
	printf("  [%llu] expected %u\n", (unsigned long long)context, expected);
}

static votequorum_ring_id_t last_ring;

UNUSED static void on_nodes(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring, uint32_t count,
			    uint32_t nodes[])
{
	(void)handle;
	last_ring = ring;
	printf("  [%llu] nodes of ring %u.%s:", (unsigned long long)context, ring.nodeid, ring.seq ? "n" : "0");
	for (uint32_t i = 0; i < count; i++)
		printf(" %u", nodes[i]);
	putchar('\n');
}

/* Callbacks that print all three kinds of notification. */
static votequorum_callbacks_t all UNUSED = {on_quorum, on_expected, on_nodes};

/* Dispatches until no event has arrived for QUIET_MS. */
UNUSED static void settle(votequorum_handle_t handle)
{
	struct pollfd entry = {-1, POLLIN, 0};

	votequorum_fd_get(handle, &entry.fd);
	while (poll(&entry, 1, QUIET_MS) == 1) {
		cs_error_t error = votequorum_dispatch(handle, CS_DISPATCH_ALL);

		if (error != CS_OK) {
			printf("  dispatch: %s\n", code(error));
			return;
		}
	}
}

#endif
