/*
 * Builds lab/member.c so that it behaves like a client that is statically linked with the libcpg of openais or
 * corosync 1. In place of that library, this file implements the cpg functions on top of the IPC protocol of the
 * release that RELEASE selects; see transport.h.
 */
#include "../lab/member.c"
#include "transport.h"

/* Up to openais 0.80.3 and in corosync 0.92, cpg uses the second socket for calls and the first for events. */
#define SWAPPED (RELEASE < 804 || RELEASE == 920)
#define CALLS sockets[SWAPPED]
#define EVENTS sockets[!SWAPPED]
/* Whether deliveries and the replies to a send have an 8-byte field for the flow-control state. */
#define FLOW_CONTROL (RELEASE >= 802 && !SHARED_MEMORY)

typedef uint32_t field ALIGNED_SINCE(780);
struct name { field length; char text[128] ALIGNED_SINCE(780); };
struct process { field node, pid, reason; };

static cpg_model_v1_data_t callbacks;

cs_error_t cpg_model_initialize(cpg_handle_t *handle, cpg_model_t model, cpg_model_data_t *data, void *context)
{
	(void)model, (void)context;
	*handle = 0;
	callbacks = *(cpg_model_v1_data_t *)data;
	/* The service number of cpg changed in openais 0.75. */
	open_service(RELEASE < 750 ? 9 : 8);
	return CS_OK;
}

cs_error_t cpg_finalize(cpg_handle_t handle)
{
	(void)handle;
	close(CALLS);
	close(EVENTS);
	return CS_OK;
}

cs_error_t cpg_fd_get(cpg_handle_t handle, int *fd)
{
	(void)handle;
	*fd = EVENTS;
	return CS_OK;
}

/*
 * Sends a request that names a group. `id` 0 is join and 1 is leave. In the socket protocols, 4 starts the tracking of
 * the group's membership.
 */
static cs_error_t group_call(int fd, uint32_t id, const struct cpg_name *group)
{
	struct { struct request header; struct name name; field pid; } request;
	struct { field value; } flags = {callbacks.flags};
	size_t extra = id == 0 && RELEASE >= 1300 ? sizeof flags : 0;
	struct response reply;

	START(request, id, extra);
	request.name.length = group->length;
	memcpy(request.name.text, group->value, group->length);
	request.pid = getpid();
	transmit(fd, &request, sizeof request);
	transmit(fd, &flags, extra);
	return await(fd, &reply, sizeof reply);
}

cs_error_t cpg_join(cpg_handle_t handle, const struct cpg_name *group)
{
	cs_error_t error = SHARED_MEMORY ? CS_OK : group_call(sockets[0], 4, group);

	(void)handle;
	return error == CS_OK ? group_call(CALLS, 0, group) : error;
}

cs_error_t cpg_leave(cpg_handle_t handle, const struct cpg_name *group)
{
	(void)handle;
	return group_call(CALLS, 1, group);
}

cs_error_t cpg_local_get(cpg_handle_t handle, unsigned int *node)
{
	struct { struct request header; } request;
	struct { struct response header; field node; } reply;
	cs_error_t error;

	(void)handle;
	/* Releases before 0.80.3 lack this request, so take the node id from the host name of the test node. */
	if (RELEASE < 803) {
		char host[64];

		return !gethostname(host, sizeof host) && sscanf(host, "node%u", node) == 1 ? CS_OK : CS_ERR_LIBRARY;
	}
	/* The request id of cpg_local_get differs between the two transports. */
	START(request, SHARED_MEMORY ? 4 : 6, 0);
	error = CALL(CALLS, request, reply);
	*node = reply.node;
	return error;
}

cs_error_t cpg_mcast_joined(cpg_handle_t handle, cpg_guarantee_t guarantee, const struct iovec *parts,
			    unsigned int count)
{
	struct { struct response header; field guarantee, length; } request;
	struct { struct response header; char flow_control[8 * FLOW_CONTROL]; } reply;

	(void)handle;
	START(request, 2, total(parts, count));
	request.guarantee = guarantee;
	request.length = total(parts, count);
	transmit(CALLS, &request, sizeof request);
	transmit_parts(CALLS, parts, count);
	return await(CALLS, &reply, sizeof reply);
}

/* Passes an event to its callback. `id` 5 is a message, 4 a change of the group, and 13 a change of the Totem ring. */
static void on_event(uint32_t id, void *event)
{
	struct {
		struct response header;
		struct name name;
		field length, node, pid;
		char flow_control[8 * FLOW_CONTROL] ALIGNED_SINCE(780), data[];
	} *message = event;
	struct { struct response header; struct name name; field members, joined, left; struct process list[]; } *change = event;
	struct cpg_address list[3 * CPG_MEMBERS_MAX];

	if (id == 5) {
		callbacks.cpg_deliver_fn(0, NULL, message->node, message->pid, message->data, message->length);
		return;
	}
	if (id == 13 && RELEASE >= 1300) {
		struct { struct response header; field node; uint64_t seq ALIGNED_SINCE(0); uint32_t count, nodes[]; } *totem = event;

		callbacks.cpg_totem_confchg_fn(0, (struct cpg_ring_id){totem->node, totem->seq}, totem->count, totem->nodes);
		return;
	}
	assert(id == 4);
	for (uint32_t at = 0; at < change->members + change->left + change->joined; at++)
		list[at] = (struct cpg_address){change->list[at].node, change->list[at].pid, change->list[at].reason};
	callbacks.cpg_confchg_fn(0, NULL, list, change->members, list + change->members, change->left,
				 list + change->members + change->left, change->joined);
}

cs_error_t cpg_dispatch(cpg_handle_t handle, cs_dispatch_flags_t how)
{
	(void)handle, (void)how;
	return dispatch_all(EVENTS, on_event);
}
