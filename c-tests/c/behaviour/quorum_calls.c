/*
 * Tests libquorum on a single node: models V0 and V1, the notifications for each tracking flag, and invalid arguments.
 * In the output, "n" is a non-zero ring sequence number.
 */
#include "observe.h"

#include <corosync/quorum.h>

static void print_nodes(const char *title, uint32_t count, const uint32_t *nodes)
{
	printf(" %s [", title);
	for (uint32_t i = 0; i < count; i++)
		printf("%s%u", i ? " " : "", nodes[i]);
	printf("]");
}

static void on_old(quorum_handle_t handle, uint32_t quorate, uint64_t seq, uint32_t count, uint32_t *nodes)
{
	(void)handle;
	printf("  quorate %u, ring %s,", quorate, seq ? "n" : "0");
	print_nodes("members", count, nodes);
	putchar('\n');
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring, uint32_t count,
		      const uint32_t *nodes)
{
	(void)handle;
	printf("  quorate %u, ring %u.%s,", quorate, ring.nodeid, ring.seq ? "n" : "0");
	print_nodes("members", count, nodes);
	putchar('\n');
}

static void on_nodes(quorum_handle_t handle, struct quorum_ring_id ring, uint32_t count, const uint32_t *nodes,
		     uint32_t joined_count, const uint32_t *joined, uint32_t left_count, const uint32_t *left)
{
	(void)handle;
	printf("  nodes of ring %u.%s,", ring.nodeid, ring.seq ? "n" : "0");
	print_nodes("members", count, nodes);
	print_nodes("joined", joined_count, joined);
	print_nodes("left", left_count, left);
	putchar('\n');
}

static int ready(quorum_handle_t handle, int ms)
{
	struct pollfd entry = {-1, POLLIN, 0};

	quorum_fd_get(handle, &entry.fd);
	return poll(&entry, 1, ms) == 1;
}

static void track(quorum_handle_t handle, unsigned int flags)
{
	printf("flags %u: %s\n", flags, code(quorum_trackstart(handle, flags)));
	printf("fd: %s\n", ready(handle, QUIET_MS) ? "readable" : "quiet");
	SHOW(quorum_dispatch(handle, CS_DISPATCH_ALL));
	printf("again: %s\n", code(quorum_trackstart(handle, CS_TRACK_CHANGES_ONLY)));
	SHOW(quorum_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(quorum_trackstop(handle));
	SHOW(quorum_trackstop(handle));
}

int main(void)
{
	quorum_callbacks_t callbacks = {on_old};
	quorum_model_v0_data_t old_model = {QUORUM_MODEL_V0, on_old};
	quorum_model_v1_data_t model = {QUORUM_MODEL_V1, on_quorum, on_nodes};
	quorum_handle_t handle = 0, other = 0, silent = 0;
	const void *context = NULL;
	uint32_t type = 77;
	int quorate = 77, fd = -1;

	begin();
	section("QUORUM_MODEL_V0");
	SHOW(quorum_initialize(&handle, &callbacks, &type));
	printf("type %u\n", type);
	SHOW(quorum_getquorate(handle, &quorate));
	printf("quorate %d\n", quorate);
	SHOW(quorum_fd_get(handle, &fd));
	printf("fd is valid: %d\n", fd > 2);
	for (unsigned int flags = 0; flags < 8; flags++)
		track(handle, flags);

	section("QUORUM_MODEL_V1");
	type = 77;
	SHOW(quorum_model_initialize(&other, QUORUM_MODEL_V1, (quorum_model_data_t *)&model, &type, &model));
	printf("type %u\n", type);
	SHOW(quorum_context_get(other, &context));
	printf("context is kept: %d\n", context == &model);
	SHOW(quorum_context_set(other, &type));
	SHOW(quorum_context_get(other, &context));
	printf("context is kept: %d\n", context == &type);
	track(other, CS_TRACK_CURRENT);
	track(other, CS_TRACK_CHANGES);
	track(other, CS_TRACK_CHANGES_ONLY);
	SHOW(quorum_finalize(other));

	section("V0 through quorum_model_initialize, and NULL callbacks");
	SHOW(quorum_model_initialize(&other, QUORUM_MODEL_V0, (quorum_model_data_t *)&old_model, NULL, NULL));
	SHOW(quorum_trackstart(other, CS_TRACK_CURRENT));
	SHOW(quorum_dispatch(other, CS_DISPATCH_ONE));
	SHOW(quorum_initialize(&silent, NULL, NULL));
	SHOW(quorum_trackstart(silent, CS_TRACK_CURRENT));
	SHOW(quorum_dispatch(silent, CS_DISPATCH_ONE));
	SHOW(quorum_dispatch(silent, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(quorum_finalize(silent));

	section("invalid arguments");
	SHOW(quorum_model_initialize(&silent, (quorum_model_t)2, NULL, NULL, NULL));
	SHOW(quorum_dispatch(handle, CS_DISPATCH_ALL));
	SHOW(quorum_finalize(handle));
	SHOW(quorum_finalize(handle));
	SHOW(quorum_finalize(0));
	SHOW(quorum_getquorate(handle, &quorate));
	SHOW(quorum_trackstart(handle, CS_TRACK_CHANGES));
	SHOW(quorum_trackstop(handle));
	SHOW(quorum_dispatch(handle, CS_DISPATCH_ALL));
	SHOW(quorum_fd_get(handle, &fd));
	SHOW(quorum_context_get(handle, &context));
	SHOW(quorum_context_set(handle, NULL));
	SHOW(quorum_finalize(other));
	return 0;
}
