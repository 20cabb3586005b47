/* The edge_* wrappers of evs_edge.h, implemented with evensong's header for the release that GENERATION selects. */
#if GENERATION == 2005
/* Clients of that time included these two headers. */
#include "ais_types.h"
#include "evs.h"
#elif HAS_COROTYPES || GENERATION == 92
#include <corosync/evs.h>
#else
#include <openais/saAis.h>
#include <openais/evs.h>
#endif

#if GENERATION == 2005
typedef struct in_addr node_t;
#elif GENERATION == 74
typedef struct evs_address node_t;
#else
typedef unsigned int node_t;
#endif

#if HAS_SIZE_T
typedef size_t count_t, capacity_t;
#elif GENERATION >= 78 && GENERATION <= 95
typedef int count_t;
typedef unsigned int capacity_t;
#else
typedef int count_t, capacity_t;
#endif

#define ONE EVS_DISPATCH_ONE
#define ALL EVS_DISPATCH_ALL
#define BLOCKING EVS_DISPATCH_BLOCKING
#define UNORDERED EVS_TYPE_UNORDERED
#define FIFO EVS_TYPE_FIFO
#define AGREED EVS_TYPE_AGREED
#define SAFE EVS_TYPE_SAFE

static inline const char *error_name(int error)
{
	switch ((int)error) {
	case EVS_OK:
		return "OK";
	case EVS_ERR_LIBRARY:
		return "LIBRARY";
	case EVS_ERR_TIMEOUT:
		return "TIMEOUT";
	case EVS_ERR_TRY_AGAIN:
		return "TRY_AGAIN";
	case EVS_ERR_INVALID_PARAM:
		return "INVALID_PARAM";
	case EVS_ERR_NO_MEMORY:
		return "NO_MEMORY";
	case EVS_ERR_BAD_HANDLE:
		return "BAD_HANDLE";
	case EVS_ERR_ACCESS:
		return "ACCESS";
	case EVS_ERR_NOT_EXIST:
		return "NOT_EXIST";
	case EVS_ERR_EXIST:
		return "EXIST";
	case EVS_ERR_NOT_SUPPORTED:
		return "NOT_SUPPORTED";
	case EVS_ERR_SECURITY:
		return "SECURITY";
	case EVS_ERR_TOO_MANY_GROUPS:
		return "TOO_MANY_GROUPS";
	default:
		return "a number without a name";
	}
}

static inline void text_of(char *text, const node_t *node)
{
#if GENERATION == 2005
	text_of_in_addr(text, &node->s_addr);
#elif GENERATION == 74
	text_of_address(text, node->nodeid, node->family, node->addr);
#else
	text_of_id(text, *node);
#endif
}

static inline struct nodes list_of(const node_t *list, long count)
{
	struct nodes nodes = {.count = count};

	for (long i = 0; i < count && i < NODES; i++)
		text_of(nodes.text[i], &list[i]);
	return nodes;
}

#if GENERATION == 140
static inline void deliver(hdb_handle_t handle, unsigned int node, const void *msg, size_t len)
{
	char text[TEXT];

	(void)handle;
	text_of(text, &node);
	on_message(text, msg, (long)len);
}

static inline void confchg(hdb_handle_t handle, const unsigned int *members, size_t members_count, const unsigned int *left,
		    size_t left_count, const unsigned int *joined, size_t joined_count,
		    const struct evs_ring_id *ring)
{
	struct nodes lists[3] = {list_of(members, (long)members_count), list_of(left, (long)left_count),
				 list_of(joined, (long)joined_count)};

	(void)handle, (void)ring;
	on_configuration(&lists[0], &lists[1], &lists[2]);
}
#else
#if GENERATION == 74
static inline void deliver(struct evs_address *source, void *msg, int len)
#elif GENERATION == 2005
static inline void deliver(struct in_addr node, void *msg, int len)
#elif HAS_SIZE_T
static inline void deliver(unsigned int node, const void *msg, size_t len)
#else
static inline void deliver(unsigned int node, void *msg, int len)
#endif
{
	char text[TEXT];

#if GENERATION == 74
	text_of(text, source);
#else
	text_of(text, &node);
#endif
	on_message(text, msg, len);
}

static inline void confchg(node_t *members, count_t members_count, node_t *left, count_t left_count, node_t *joined,
			   count_t joined_count)
{
	struct nodes lists[3] = {list_of(members, members_count), list_of(left, left_count),
				 list_of(joined, joined_count)};

	on_configuration(&lists[0], &lists[1], &lists[2]);
}
#endif

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
	static evs_callbacks_t both = {deliver, confchg}, none;

	return (int)evs_initialize(handle, which == BOTH ? &both : which == NO_FUNCTIONS ? &none : NULL);
}

static inline int edge_finalize(uint64_t handle)
{
	return (int)evs_finalize(handle);
}

static inline int edge_fd_get(uint64_t handle, int *fd)
{
	return (int)evs_fd_get(handle, fd);
}

static inline int edge_dispatch(uint64_t handle, int types)
{
	return (int)evs_dispatch(handle, types);
}

static inline int edge_join(uint64_t handle, char (*groups)[GROUP], long count)
{
	return (int)evs_join(handle, (struct evs_group *)groups, (count_t)count);
}

static inline int edge_leave(uint64_t handle, char (*groups)[GROUP], long count)
{
	return (int)evs_leave(handle, (struct evs_group *)groups, (count_t)count);
}

static inline int edge_mcast_joined(uint64_t handle, int guarantee, struct iovec *parts, int count)
{
	return (int)evs_mcast_joined(handle, guarantee, parts, count);
}

static inline int edge_mcast_groups(uint64_t handle, int guarantee, char (*groups)[GROUP], long group_count,
			     struct iovec *parts, int count)
{
	return (int)evs_mcast_groups(handle, guarantee, (struct evs_group *)groups, (count_t)group_count, parts, count);
}

/* `capacity` gives the size of the list and receives the number of members. Each pointer may be NULL. */
static inline int edge_membership_get(uint64_t handle, char *local, struct nodes *members, long *capacity)
{
	node_t own, list[NODES];
	capacity_t count = capacity ? (capacity_t)*capacity : 0;
	int error = (int)evs_membership_get(handle, local ? &own : NULL, members ? list : NULL,
					    capacity ? &count : NULL);

	if (error == EVS_OK) {
		if (local)
			text_of(local, &own);
		if (members)
			*members = list_of(list, (long)count);
		*capacity = (long)count;
	}
	return error;
}

#if GENERATION == 140
static inline int edge_context_get(uint64_t handle, void **context)
{
	return (int)evs_context_get(handle, context);
}

static inline int edge_context_set(uint64_t handle, void *context)
{
	return (int)evs_context_set(handle, context);
}
#endif
