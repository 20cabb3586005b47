/*
 * The edge_* wrappers of votequorum_edge.h, implemented without evensong's headers. They follow the ABI as measured on
 * the historical libraries on x86-64, and pass arguments in guarded memory (see placed.h). Positions are byte offsets.
 *
 * | generation | struct votequorum_info | callback structure |
 * |---|---|---|
 * | 140 (corosync 1) | 28 bytes, without a node state | 16 bytes: quorum at 0, expected votes at 8 |
 * | 200 (2.0) | 32 bytes: node id at 0, state at 4, ..., flags at 28 | as in 140 |
 * | 233 (2.1 to 2.3.3) | 292 bytes: adds device votes at 32 and device name at 36 | as in 140 |
 * | 236 (2.3.4 to 2.3.6) | as in 233 | as in 140 |
 * | 241 (2.4.0, 2.4.1) | as in 233 | 24 bytes: adds node list at 16 |
 *
 * The quorum callback receives the handle, context, quorate flag, node count and nodes. Only generation 236 also passes
 * a ring id, after the quorate flag. A ring id is 16 bytes, passed by value in two registers: node id, then sequence
 * number. A node in a list is 8 bytes: id at 0, state at 4. The quorum disk information of corosync 1 is 264 bytes:
 * votes at 0, state at 4, name at 8. Functions return an int.
 */
#include "placed.h"

enum { ONE = 1, ALL = 2, BLOCKING = 3, CURRENT = 1, CHANGES = 2 };
#define INFO_SIZE (GENERATION == 140 ? 28 : GENERATION == 200 ? 32 : 292)

extern unsigned long votequorum_initialize(void *handle, void *callbacks);
extern unsigned long votequorum_finalize(unsigned long handle);
extern unsigned long votequorum_fd_get(unsigned long handle, void *fd);
extern unsigned long votequorum_dispatch(unsigned long handle, unsigned long flags);
extern unsigned long votequorum_getinfo(unsigned long handle, unsigned long node, void *info);
extern unsigned long votequorum_setexpected(unsigned long handle, unsigned long votes);
extern unsigned long votequorum_setvotes(unsigned long handle, unsigned long node, unsigned long votes);
extern unsigned long votequorum_trackstart(unsigned long handle, unsigned long context, unsigned long flags);
extern unsigned long votequorum_trackstop(unsigned long handle);
extern unsigned long votequorum_context_get(unsigned long handle, void *context);
extern unsigned long votequorum_context_set(unsigned long handle, void *context);

#if GENERATION == 236
static inline void quorum_changed(unsigned long handle, unsigned long context, unsigned long quorate,
				  unsigned long node, unsigned long seq, unsigned long count, void *nodes)
{
	struct ring ring = {(uint32_t)node, seq};

	on_quorum(handle, context, (uint32_t)quorate, &ring, (uint32_t)count, nodes);
}
#else
static inline void quorum_changed(unsigned long handle, unsigned long context, unsigned long quorate,
				  unsigned long count, void *nodes)
{
	on_quorum(handle, context, (uint32_t)quorate, NULL, (uint32_t)count, nodes);
}
#endif

static inline void expected_changed(unsigned long handle, unsigned long context, unsigned long votes)
{
	on_expected(handle, context, (uint32_t)votes);
}

#if GENERATION == 241
static inline void members_changed(unsigned long handle, unsigned long context, unsigned long node, unsigned long seq,
				   unsigned long count, void *members)
{
	struct ring ring = {(uint32_t)node, seq};

	on_members(handle, context, &ring, (uint32_t)count, members);
}
#endif

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
	void *functions[3] = {0}, *callbacks = NULL;

	if (which == ALL_FUNCTIONS) {
		functions[0] = (void *)quorum_changed;
		functions[1] = (void *)expected_changed;
#if GENERATION == 241
		functions[2] = (void *)members_changed;
#endif
	}
	if (which != NO_STRUCT)
		callbacks = placed(functions, GENERATION == 241 ? 24 : 16);
	ANSWERED(votequorum_initialize(out, callbacks), handle, 8);
}

static inline int edge_getinfo(uint64_t handle, unsigned int node, struct info *info)
{
	unsigned int words[73], at = 0;
	void *out = info ? placed(NULL, INFO_SIZE) : NULL;
	int error = (int)votequorum_getinfo(handle, poisoned(node), out);

	if (out)
		taken(out, words, INFO_SIZE);
	if (error != 1)
		return error;
	memset(info, 0, sizeof(*info));
	info->node = words[at++];
	if (GENERATION != 140)
		info->state = words[at++];
	info->votes = words[at++];
	info->expected = words[at++];
	info->highest = words[at++];
	info->total = words[at++];
	info->quorum = words[at++];
	info->flags = words[at++];
	if (GENERATION >= 233) {
		info->device_votes = words[at++];
		memcpy(info->device, &words[at], 255);
	}
	return error;
}

static inline int edge_fd_get(uint64_t handle, int *fd)
{
	ANSWERED(votequorum_fd_get(handle, out), fd, 4);
}

static inline int edge_context_get(uint64_t handle, void **context)
{
	ANSWERED(votequorum_context_get(handle, out), context, 8);
}

#define edge_dispatch(handle, flags) votequorum_dispatch(handle, poisoned(flags))
#define edge_setexpected(handle, votes) votequorum_setexpected(handle, poisoned(votes))
#define edge_setvotes(handle, node, votes) votequorum_setvotes(handle, poisoned(node), poisoned(votes))
#define edge_trackstart(handle, context, flags) votequorum_trackstart(handle, context, poisoned(flags))

#if GENERATION == 140
extern unsigned long votequorum_qdisk_register(unsigned long handle, const char *name, unsigned long votes);
extern unsigned long votequorum_qdisk_unregister(unsigned long handle);
extern unsigned long votequorum_qdisk_poll(unsigned long handle, unsigned long state);
extern unsigned long votequorum_qdisk_getinfo(unsigned long handle, void *info);
extern unsigned long votequorum_setstate(unsigned long handle);
extern unsigned long votequorum_leaving(unsigned long handle);

#define edge_register(handle, name, votes) votequorum_qdisk_register(handle, name, poisoned(votes))
#define edge_poll(handle, state) votequorum_qdisk_poll(handle, poisoned(state))

static inline int edge_device(uint64_t handle, unsigned int *votes, unsigned int *state, char *name)
{
	char info[264];
	void *out = votes ? placed(NULL, 264) : NULL;
	int error = (int)votequorum_qdisk_getinfo(handle, out);

	if (out)
		taken(out, info, 264);
	if (error != 1)
		return error;
	memcpy(votes, info, 4);
	memcpy(state, info + 4, 4);
	memcpy(name, info + 8, 255);
	return error;
}
#elif GENERATION >= 233
extern unsigned long votequorum_qdevice_register(unsigned long handle, const char *name);
extern unsigned long votequorum_qdevice_unregister(unsigned long handle, const char *name);
extern unsigned long votequorum_qdevice_update(unsigned long handle, const char *old, const char *new);
extern unsigned long votequorum_qdevice_master_wins(unsigned long handle, const char *name, unsigned long allow);

#define edge_master_wins(handle, name, allow) votequorum_qdevice_master_wins(handle, name, poisoned(allow))

#if GENERATION >= 236
extern unsigned long votequorum_qdevice_poll(unsigned long handle, const char *name, unsigned long vote,
					     unsigned long node, unsigned long seq);
#else
extern unsigned long votequorum_qdevice_poll(unsigned long handle, const char *name, unsigned long vote);
#endif

static inline int edge_poll(uint64_t handle, const char *name, unsigned int vote, const struct ring *ring)
{
#if GENERATION >= 236
	return (int)votequorum_qdevice_poll(handle, name, poisoned(vote), poisoned(ring->node), ring->seq);
#else
	(void)ring;
	return (int)votequorum_qdevice_poll(handle, name, poisoned(vote));
#endif
}
#endif
