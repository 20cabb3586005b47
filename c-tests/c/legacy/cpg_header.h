/* The edge_* wrappers of cpg_edge.h, implemented with evensong's header for the release that GENERATION selects. */
#include <assert.h>
#include <stddef.h>
#if HAS_SIZE_T
#include <corosync/cpg.h>
typedef size_t count_t;
#define CONST const
#elif GENERATION == 92 || GENERATION == 95
#include <corosync/cpg.h>
typedef int count_t;
#define CONST
#else
/* Clients of that time included saAis.h first. */
#include <openais/saAis.h>
#include <openais/cpg.h>
typedef int count_t;
#define CONST
#endif

#if GENERATION == 904
typedef const void message_t;
#else
typedef void message_t;
#endif

/* The wrappers cast between the test's structures and those of the header, so the layouts must match. */
_Static_assert(sizeof(struct name) == sizeof(struct cpg_name), "struct cpg_name has another size");
_Static_assert(offsetof(struct name, value) == offsetof(struct cpg_name, value), "cpg_name.value has moved");
_Static_assert(sizeof(struct member) == sizeof(struct cpg_address), "struct cpg_address has another size");
_Static_assert(offsetof(struct member, pid) == offsetof(struct cpg_address, pid), "cpg_address.pid has moved");
_Static_assert(offsetof(struct member, reason) == offsetof(struct cpg_address, reason), "cpg_address.reason has moved");

#define ONE CPG_DISPATCH_ONE
#define ALL CPG_DISPATCH_ALL
#define BLOCKING CPG_DISPATCH_BLOCKING
#define UNORDERED CPG_TYPE_UNORDERED
#define FIFO CPG_TYPE_FIFO
#define AGREED CPG_TYPE_AGREED
#define SAFE CPG_TYPE_SAFE

static inline const char *error_name(int error)
{
	switch ((int)error) {
	case CPG_OK:
		return "OK";
	case CPG_ERR_LIBRARY:
		return "LIBRARY";
	case CPG_ERR_TIMEOUT:
		return "TIMEOUT";
	case CPG_ERR_TRY_AGAIN:
		return "TRY_AGAIN";
	case CPG_ERR_INVALID_PARAM:
		return "INVALID_PARAM";
	case CPG_ERR_NO_MEMORY:
		return "NO_MEMORY";
	case CPG_ERR_BAD_HANDLE:
		return "BAD_HANDLE";
	case CPG_ERR_ACCESS:
		return "ACCESS";
	case CPG_ERR_NOT_EXIST:
		return "NOT_EXIST";
	case CPG_ERR_EXIST:
		return "EXIST";
	case CPG_ERR_NOT_SUPPORTED:
		return "NOT_SUPPORTED";
	case CPG_ERR_SECURITY:
		return "SECURITY";
	case CPG_ERR_TOO_MANY_GROUPS:
		return "TOO_MANY_GROUPS";
#if HAS_COROTYPES
	case CS_ERR_NAME_TOO_LONG:
		return "NAME_TOO_LONG";
	case CS_ERR_TOO_BIG:
		return "TOO_BIG";
	case CS_ERR_NO_SECTIONS:
		return "NO_SECTIONS";
#endif
	default:
		return "a number without a name";
	}
}

static inline void deliver(cpg_handle_t handle, CONST struct cpg_name *group, uint32_t node, uint32_t pid, message_t *msg,
		    count_t len)
{
	on_message(handle, (const struct name *)group, node, pid, msg, (long)len);
}

static inline void confchg(cpg_handle_t handle, CONST struct cpg_name *group, CONST struct cpg_address *members,
		    count_t members_count, CONST struct cpg_address *left, count_t left_count,
		    CONST struct cpg_address *joined, count_t joined_count)
{
	on_change(handle, (const struct name *)group, (const struct member *)members, (long)members_count,
		  (const struct member *)left, (long)left_count, (const struct member *)joined, (long)joined_count);
}

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
	static cpg_callbacks_t both = {.cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg}, none;

	return (int)cpg_initialize(handle, which == BOTH ? &both : which == NO_FUNCTIONS ? &none : NULL);
}

static inline int edge_finalize(uint64_t handle)
{
	return (int)cpg_finalize(handle);
}

static inline int edge_fd_get(uint64_t handle, int *fd)
{
	return (int)cpg_fd_get(handle, fd);
}

static inline int edge_dispatch(uint64_t handle, int types)
{
	return (int)cpg_dispatch(handle, types);
}

static inline int edge_join(uint64_t handle, struct name *group)
{
	return (int)cpg_join(handle, (struct cpg_name *)group);
}

static inline int edge_leave(uint64_t handle, struct name *group)
{
	return (int)cpg_leave(handle, (struct cpg_name *)group);
}

static inline int edge_mcast_joined(uint64_t handle, int guarantee, struct iovec *parts, int count)
{
	return (int)cpg_mcast_joined(handle, guarantee, parts, count);
}

static inline int edge_membership_get(uint64_t handle, struct name *group, struct member *list, int *count)
{
	return (int)cpg_membership_get(handle, (struct cpg_name *)group, (struct cpg_address *)list, count);
}

#if GENERATION != 78
static inline int edge_context_get(uint64_t handle, void **context)
{
	return (int)cpg_context_get(handle, context);
}

static inline int edge_context_set(uint64_t handle, void *context)
{
	return (int)cpg_context_set(handle, context);
}

static inline int edge_local_get(uint64_t handle, uint32_t *node)
{
	return (int)cpg_local_get(handle, node);
}

static inline int edge_flow_control_state_get(uint64_t handle, int *state)
{
	cpg_flow_control_state_t now = 0;
	int error = (int)cpg_flow_control_state_get(handle, state ? &now : NULL);

	if (error == CPG_OK)
		*state = now == CPG_FLOW_CONTROL_DISABLED ? 0 : now == CPG_FLOW_CONTROL_ENABLED ? 1 : -1;
	return error;
}
#endif

#if GENERATION == 140
static inline void ring_change(cpg_handle_t handle, struct cpg_ring_id ring, uint32_t count, const uint32_t *members)
{
	on_ring(handle, ring.nodeid, ring.seq, count, members);
}

static inline int edge_model_initialize(uint64_t *handle, int model, unsigned int flags, void *context)
{
	cpg_model_v1_data_t data = {.cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg};

	data.cpg_totem_confchg_fn = ring_change;
	data.flags = flags;
	return (int)cpg_model_initialize(handle, model, (cpg_model_data_t *)&data, context);
}
#endif

#if HAS_ZERO_COPY
static inline int edge_zcb_alloc(uint64_t handle, size_t size, void **buffer)
{
	return (int)cpg_zcb_alloc(handle, size, buffer);
}

static inline int edge_zcb_free(uint64_t handle, void *buffer)
{
	return (int)cpg_zcb_free(handle, buffer);
}

static inline int edge_zcb_mcast_joined(uint64_t handle, int guarantee, void *msg, size_t len)
{
	return (int)cpg_zcb_mcast_joined(handle, guarantee, msg, len);
}
#endif

#if GENERATION == 140
static inline int edge_iteration_initialize(uint64_t handle, int type, struct name *group, uint64_t *iteration)
{
	return (int)cpg_iteration_initialize(handle, type, (struct cpg_name *)group, iteration);
}

static inline int edge_iteration_next(uint64_t iteration, struct name *group, uint32_t *node, uint32_t *pid)
{
	struct cpg_iteration_description_t item;
	int error = (int)cpg_iteration_next(iteration, &item);

	if (error == CPG_OK) {
		memcpy(group, &item.group, sizeof(*group));
		*node = item.nodeid;
		*pid = item.pid;
	}
	return error;
}

static inline int edge_iteration_finalize(uint64_t iteration)
{
	return (int)cpg_iteration_finalize(iteration);
}
#endif
