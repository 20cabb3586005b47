/*
 * The edge_* wrappers of cpg_edge.h, implemented without evensong's headers. They follow the ABI as measured on the
 * historical libraries on x86-64, and pass arguments in guarded memory (see placed.h). Positions are byte offsets.
 *
 * A group name is 132 bytes, with a 4-byte length at 0 and the value at 4. A member is 12 bytes: node id at 0, pid at
 * 4, reason at 8. The callback structure is 16 bytes: deliver at 0, confchg at 8. Functions return an int. The lengths
 * and counts that callbacks receive are size_t if HAS_SIZE_T is set, as in corosync 1, and int otherwise. The count of
 * cpg_membership_get is always an int.
 *
 * corosync 1 adds the model data of 40 bytes: model at 0, deliver at 8, confchg at 16, totem confchg at 24, flags at
 * 32. The totem callback receives the ring id by value in two registers: node id, then sequence number. An iteration
 * entry is 140 bytes: group name at 0, node id at 132, pid at 136.
 */
#include "placed.h"

#if GENERATION == 92 || GENERATION == 93
/* Binds a function to the symbol version that binaries of these releases require. */
#define VERSIONED(name) __asm__(".symver " #name ", " #name "@COROSYNC_CPG_1.0")
VERSIONED(cpg_initialize);
VERSIONED(cpg_finalize);
VERSIONED(cpg_fd_get);
VERSIONED(cpg_dispatch);
VERSIONED(cpg_join);
VERSIONED(cpg_leave);
VERSIONED(cpg_mcast_joined);
VERSIONED(cpg_membership_get);
VERSIONED(cpg_context_get);
VERSIONED(cpg_context_set);
#endif

#if HAS_COROTYPES
enum { ONE = 1, ALL = 2, BLOCKING = 3 };
#else
enum { ONE = 0, ALL = 1, BLOCKING = 2 };
#endif
#if HAS_SIZE_T
#define LENGTH(n) ((long)(n))
#else
#define LENGTH(n) ((int32_t)(n))
#endif
enum { UNORDERED = 0, FIFO = 1, AGREED = 2, SAFE = 3 };

extern unsigned long cpg_initialize(void *handle, void *callbacks);
extern unsigned long cpg_finalize(unsigned long handle);
extern unsigned long cpg_fd_get(unsigned long handle, void *fd);
extern unsigned long cpg_dispatch(unsigned long handle, unsigned long types);
extern unsigned long cpg_join(unsigned long handle, void *group);
extern unsigned long cpg_leave(unsigned long handle, void *group);
extern unsigned long cpg_mcast_joined(unsigned long handle, unsigned long guarantee, void *parts, unsigned long count);
extern unsigned long cpg_membership_get(unsigned long handle, void *group, void *list, void *count);

static inline const char *error_name(int error)
{
	static const char *const names[] = {
		[1] = "OK",
		[2] = "LIBRARY",
		[5] = "TIMEOUT",
		[6] = "TRY_AGAIN",
		[7] = "INVALID_PARAM",
		[8] = "NO_MEMORY",
		[9] = "BAD_HANDLE",
		[11] = "ACCESS",
		[12] = "NOT_EXIST",
		[14] = "EXIST",
#if HAS_COROTYPES
		[13] = "NAME_TOO_LONG",
		[19] = "NOT_SUPPORTED",
		[26] = "TOO_BIG",
		[27] = "NO_SECTIONS",
		[100] = "SECURITY",
#else
		[20] = "NOT_SUPPORTED",
		[29] = "SECURITY",
#endif
		[30] = "TOO_MANY_GROUPS",
	};
	const char *name = (size_t)error < sizeof(names) / sizeof(names[0]) ? names[error] : NULL;

	return name ? name : "a number without a name";
}

static inline void deliver(unsigned long handle, void *group, unsigned long node, unsigned long pid, void *msg,
		    unsigned long len)
{
	on_message(handle, group, (uint32_t)node, (uint32_t)pid, msg, LENGTH(len));
}

static inline void confchg(unsigned long handle, void *group, void *members, unsigned long members_count, void *left,
		    unsigned long left_count, void *joined, unsigned long joined_count)
{
	on_change(handle, group, members, LENGTH(members_count), left, LENGTH(left_count), joined,
		  LENGTH(joined_count));
}

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
	void *functions[2] = {which == BOTH ? (void *)deliver : NULL, which == BOTH ? (void *)confchg : NULL};
	void *callbacks = which == NO_STRUCT ? NULL : placed(functions, 16);

	ANSWERED(cpg_initialize(out, callbacks), handle, 8);
}

static inline int edge_finalize(uint64_t handle)
{
	return (int)cpg_finalize(handle);
}

static inline int edge_fd_get(uint64_t handle, int *fd)
{
	ANSWERED(cpg_fd_get(handle, out), fd, 4);
}

static inline int edge_dispatch(uint64_t handle, int types)
{
	return (int)cpg_dispatch(handle, poisoned(types));
}

static inline int edge_join(uint64_t handle, struct name *group)
{
	GIVEN(cpg_join(handle, in), group, 132);
}

static inline int edge_leave(uint64_t handle, struct name *group)
{
	GIVEN(cpg_leave(handle, in), group, 132);
}

static inline int edge_mcast_joined(uint64_t handle, int guarantee, struct iovec *parts, int count)
{
	size_t size = count > 0 ? (size_t)count * 16 : 16;

	GIVEN(cpg_mcast_joined(handle, poisoned(guarantee), in, poisoned(count)), parts, size);
}

static inline int edge_membership_get(uint64_t handle, struct name *group, struct member *list, int *count)
{
	void *in = group ? placed(group, 132) : NULL, *list_out = list ? placed(NULL, 12 * MEMBERS) : NULL;
	void *count_out = count ? placed(count, 4) : NULL;
	int error = (int)cpg_membership_get(handle, in, list_out, count_out);

	if (in)
		taken(in, NULL, 132);
	if (list_out)
		taken(list_out, error == 1 ? list : NULL, 12 * MEMBERS);
	if (count_out)
		taken(count_out, error == 1 ? count : NULL, 4);
	return error;
}

#if GENERATION != 78
extern unsigned long cpg_context_get(unsigned long handle, void *context);
extern unsigned long cpg_context_set(unsigned long handle, void *context);
extern unsigned long cpg_local_get(unsigned long handle, void *node);
extern unsigned long cpg_flow_control_state_get(unsigned long handle, void *state);

static inline int edge_context_get(uint64_t handle, void **context)
{
	ANSWERED(cpg_context_get(handle, out), context, 8);
}

static inline int edge_context_set(uint64_t handle, void *context)
{
	return (int)cpg_context_set(handle, context);
}

static inline int edge_local_get(uint64_t handle, uint32_t *node)
{
	ANSWERED(cpg_local_get(handle, out), node, 4);
}

static inline int edge_flow_control_state_get(uint64_t handle, int *state)
{
	ANSWERED(cpg_flow_control_state_get(handle, out), state, 4);
}
#endif

#if GENERATION == 140
extern unsigned long cpg_model_initialize(void *handle, unsigned long model, void *data, void *context);
extern unsigned long cpg_iteration_initialize(unsigned long handle, unsigned long type, void *group, void *iteration);
extern unsigned long cpg_iteration_next(unsigned long iteration, void *item);
extern unsigned long cpg_iteration_finalize(unsigned long iteration);

static inline void ring_change(unsigned long handle, unsigned long node, unsigned long seq, unsigned long count,
			const void *members)
{
	on_ring(handle, (uint32_t)node, seq, (uint32_t)count, members);
}

static inline int edge_model_initialize(uint64_t *handle, int model, unsigned int flags, void *context)
{
	unsigned long data[5] = {poisoned(1), (unsigned long)deliver, (unsigned long)confchg,
				 (unsigned long)ring_change, poisoned(flags)};
	void *in = placed(data, 40);

	ANSWERED(cpg_model_initialize(out, poisoned(model), in, context), handle, 8);
}
#endif

#if HAS_ZERO_COPY
extern unsigned long cpg_zcb_alloc(unsigned long handle, unsigned long size, void *buffer);
extern unsigned long cpg_zcb_free(unsigned long handle, void *buffer);
extern unsigned long cpg_zcb_mcast_joined(unsigned long handle, unsigned long guarantee, void *msg, unsigned long len);

static inline int edge_zcb_alloc(uint64_t handle, size_t size, void **buffer)
{
	ANSWERED(cpg_zcb_alloc(handle, size, out), buffer, 8);
}

static inline int edge_zcb_free(uint64_t handle, void *buffer)
{
	return (int)cpg_zcb_free(handle, buffer);
}

static inline int edge_zcb_mcast_joined(uint64_t handle, int guarantee, void *msg, size_t len)
{
	return (int)cpg_zcb_mcast_joined(handle, poisoned(guarantee), msg, len);
}
#endif

#if GENERATION == 140
static inline int edge_iteration_initialize(uint64_t handle, int type, struct name *group, uint64_t *iteration)
{
	void *in = group ? placed(group, 132) : NULL;

	ANSWERED(cpg_iteration_initialize(handle, poisoned(type), in, out), iteration, 8);
}

static inline int edge_iteration_next(uint64_t iteration, struct name *group, uint32_t *node, uint32_t *pid)
{
	char item[140];
	void *out = placed(NULL, 140);
	int error = (int)cpg_iteration_next(iteration, out);

	taken(out, item, 140);
	if (error == 1) {
		memcpy(group, item, 132);
		memcpy(node, item + 132, 4);
		memcpy(pid, item + 136, 4);
	}
	return error;
}

static inline int edge_iteration_finalize(uint64_t iteration)
{
	return (int)cpg_iteration_finalize(iteration);
}
#endif
