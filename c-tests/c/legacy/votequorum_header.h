/*
 * The edge_* wrappers of votequorum_edge.h, implemented with evensong's header for the release that GENERATION selects.
 */
#include <corosync/corotypes.h>
#include <corosync/votequorum.h>

enum { ONE = CS_DISPATCH_ONE, ALL = CS_DISPATCH_ALL, BLOCKING = CS_DISPATCH_BLOCKING };
enum { CURRENT = CS_TRACK_CURRENT, CHANGES = CS_TRACK_CHANGES };

static inline void quorum_changed(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
#if GENERATION == 236
				  votequorum_ring_id_t ring_id,
#endif
				  uint32_t count, votequorum_node_t *nodes)
{
#if GENERATION == 236
	struct ring ring = {ring_id.nodeid, ring_id.seq};

	on_quorum(handle, context, quorate, &ring, count, (const struct node *)nodes);
#else
	on_quorum(handle, context, quorate, NULL, count, (const struct node *)nodes);
#endif
}

static inline void expected_changed(votequorum_handle_t handle, uint64_t context, uint32_t votes)
{
	on_expected(handle, context, votes);
}

#if GENERATION == 241
static inline void members_changed(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring_id,
				   uint32_t count, uint32_t *members)
{
	struct ring ring = {ring_id.nodeid, ring_id.seq};

	on_members(handle, context, &ring, count, members);
}
#endif

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
	static votequorum_callbacks_t none, all = {
#if GENERATION == 241
		.votequorum_quorum_notify_fn = quorum_changed,
		.votequorum_nodelist_notify_fn = members_changed,
#else
		.votequorum_notify_fn = quorum_changed,
#endif
		.votequorum_expectedvotes_notify_fn = expected_changed,
	};

	return (int)votequorum_initialize(handle, which == NO_STRUCT ? NULL : which == ALL_FUNCTIONS ? &all : &none);
}

static inline int edge_getinfo(uint64_t handle, unsigned int node, struct info *info)
{
	struct votequorum_info got;
	int error = (int)votequorum_getinfo(handle, node, info ? &got : NULL);

	if (error != CS_OK)
		return error;
	*info = (struct info){.node = got.node_id, .votes = got.node_votes, .expected = got.node_expected_votes,
			      .highest = got.highest_expected, .total = got.total_votes, .quorum = got.quorum,
			      .flags = got.flags};
#if GENERATION != 140
	info->state = got.node_state;
#endif
#if GENERATION >= 233
	info->device_votes = got.qdevice_votes;
	memcpy(info->device, got.qdevice_name, VOTEQUORUM_QDEVICE_MAX_NAME_LEN);
#endif
	return error;
}

#define edge_fd_get votequorum_fd_get
#define edge_dispatch(handle, flags) votequorum_dispatch(handle, (cs_dispatch_flags_t)(flags))
#define edge_setexpected votequorum_setexpected
#define edge_setvotes votequorum_setvotes
#define edge_trackstart votequorum_trackstart
#define edge_context_get votequorum_context_get

#if GENERATION == 140
#define edge_register votequorum_qdisk_register
#define edge_poll votequorum_qdisk_poll

static inline int edge_device(uint64_t handle, unsigned int *votes, unsigned int *state, char *name)
{
	struct votequorum_qdisk_info info = {0};
	int error = (int)votequorum_qdisk_getinfo(handle, votes ? &info : NULL);

	if (error != CS_OK)
		return error;
	*votes = info.votes;
	*state = info.state;
	memcpy(name, info.name, VOTEQUORUM_MAX_QDISK_NAME_LEN);
	return error;
}
#elif GENERATION >= 233
#define edge_master_wins votequorum_qdevice_master_wins

static inline int edge_poll(uint64_t handle, const char *name, unsigned int vote, const struct ring *ring)
{
#if GENERATION >= 236
	votequorum_ring_id_t ring_id = {.nodeid = ring->node, .seq = ring->seq};

	return (int)votequorum_qdevice_poll(handle, name, vote, ring_id);
#else
	(void)ring;
	return (int)votequorum_qdevice_poll(handle, name, vote);
#endif
}
#endif
