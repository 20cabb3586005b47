/*
 * Builds lab/evs.c so that it behaves like a client that is statically linked with the libevs of openais or corosync 1.
 * In place of that library, this file implements the evs functions on top of the IPC protocol of the release that
 * RELEASE selects; see transport.h.
 */
#include "../lab/evs.c"
#include "transport.h"

#include <arpa/inet.h>

/* The capacity of a node list in replies and events. */
#define LIST (RELEASE == 0 ? 16 : RELEASE <= 800 ? 32 : 384)

#if COROSYNC_1
typedef size_t amount;
#else
typedef uint32_t amount;
#endif

static evs_callbacks_t handlers;

/*
 * openais of 2005 identifies a node by its IPv4 address. For that release, this converts the addresses to node ids:
 * test addresses are in 10.0.0.0/8, and their last byte is the node id.
 */
static void to_ids(uint32_t *nodes, uint32_t count)
{
	assert(count <= LIST);
	for (uint32_t at = 0; RELEASE == 0 && at < count; at++) {
		assert(ntohl(nodes[at]) >> 24 == 10);
		nodes[at] = ntohl(nodes[at]) & 0xff;
	}
}

cs_error_t evs_initialize(evs_handle_t *handle, evs_callbacks_t *callbacks)
{
	*handle = 0;
	handlers = *callbacks;
	open_service(0);
	return CS_OK;
}

cs_error_t evs_fd_get(evs_handle_t handle, int *fd)
{
	(void)handle;
	*fd = sockets[1];
	return CS_OK;
}

static cs_error_t submit(const void *request, size_t len, const struct evs_group *groups, size_t group_count,
			 const struct iovec *parts, size_t count)
{
	struct response reply;

	transmit(sockets[0], request, len);
	transmit(sockets[0], groups, group_count * sizeof *groups);
	transmit_parts(sockets[0], parts, count);
	return await(sockets[0], &reply, sizeof reply);
}

cs_error_t evs_join(evs_handle_t handle, const struct evs_group *groups, size_t count)
{
	struct { struct response header; amount count; } request;

	(void)handle;
	START(request, 0, count * sizeof *groups);
	request.count = count;
	return submit(&request, sizeof request, groups, count, NULL, 0);
}

cs_error_t evs_mcast_joined(evs_handle_t handle, evs_guarantee_t guarantee, const struct iovec *parts,
			    unsigned int count)
{
	struct { struct response header; uint32_t guarantee; amount length; } request;

	(void)handle;
	START(request, 2, total(parts, count));
	request.guarantee = guarantee;
	request.length = total(parts, count);
	return submit(&request, sizeof request, NULL, 0, parts, count);
}

cs_error_t evs_mcast_groups(evs_handle_t handle, evs_guarantee_t guarantee, const struct evs_group *groups,
			    size_t group_count, const struct iovec *parts, unsigned int count)
{
	struct { struct response header; uint32_t guarantee; amount length, count; } request;

	(void)handle;
	START(request, 3, group_count * sizeof *groups + total(parts, count));
	request.guarantee = guarantee;
	request.length = total(parts, count);
	request.count = group_count;
	return submit(&request, sizeof request, groups, group_count, parts, count);
}

cs_error_t evs_membership_get(evs_handle_t handle, unsigned int *local, unsigned int *members, size_t *count)
{
	struct { struct request header; } request;
	struct { struct response header; uint32_t local, members[LIST]; amount count; } reply;
	cs_error_t error;

	(void)handle;
	START(request, 4, 0);
	if ((error = CALL(sockets[0], request, reply)) != CS_OK)
		return error;
	assert(reply.count <= *count);
	to_ids(&reply.local, 1);
	to_ids(reply.members, reply.count);
	*local = reply.local;
	*count = reply.count;
	memcpy(members, reply.members, reply.count * sizeof *members);
	return CS_OK;
}

/* Passes an event to its callback. `id` 0 is a message, and 1 is a configuration change. */
static void on_event(uint32_t id, void *event)
{
	struct { struct response header; uint32_t node; amount length; char data[]; } *message = event;
	struct { struct response header; amount counts[3]; uint32_t lists[3][LIST]; } *change = event;
	/* The protocol has no ring ids. */
	static const struct evs_ring_id ring;

	if (id == 0) {
		to_ids(&message->node, 1);
		handlers.evs_deliver_fn(0, message->node, message->data, message->length);
		return;
	}
	assert(id == 1 && change->header.size >= sizeof *change);
	for (int list = 0; list < 3; list++)
		to_ids(change->lists[list], change->counts[list]);
	handlers.evs_confchg_fn(0, change->lists[0], change->counts[0], change->lists[1], change->counts[1],
				change->lists[2], change->counts[2], &ring);
}

cs_error_t evs_dispatch(evs_handle_t handle, cs_dispatch_flags_t how)
{
	(void)handle, (void)how;
	return dispatch_all(sockets[1], on_event);
}
