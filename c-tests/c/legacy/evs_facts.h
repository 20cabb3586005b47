/*
 * The edge_* wrappers of evs_edge.h, implemented without evensong's headers. They follow the ABI as measured on the
 * historical libraries on x86-64, and pass arguments in guarded memory (see placed.h).
 *
 * | generation | node | deliver arguments | counts | count of evs_membership_get | dispatch flags |
 * |---|---|---|---|---|---|
 * | 2005 (June 2005 to 0.69, 0.70.1) | IPv4 address, network order | node, msg, int len | int | int * | 0 1 2 |
 * | 74 (0.70, 0.71 to 0.74) | structure, see below | pointer to node, msg, int len | int | int * | 0 1 2 |
 * | 78, 80, 92 (0.75 to 0.92) | 4-byte id | id, msg, int len | int | unsigned * | 0 1 2 |
 * | 93, 95 (corosync 0.93 to 0.95) | 4-byte id | id, msg, int len | int | unsigned * | 1 2 3 |
 * | 904, 97 (8 April 2009 to 0.99) | 4-byte id | id, msg, size_t len | size_t | size_t * | 1 2 3 |
 * | 140 (corosync 1.0 to 1.4.10) | 4-byte id | handle, id, msg, size_t len | size_t | size_t * | 1 2 3 |
 *
 * The dispatch flags are ONE, ALL and BLOCKING, in that order. The node structure of generation 74 is 24 bytes: the id
 * at byte offset 0, the address family at 4, and the address at 6. The callback structure is 16 bytes: deliver at
 * offset 0, and confchg at 8. A group name is 32 bytes. Functions return an int.
 */
#include "placed.h"

#if GENERATION == 92 || GENERATION == 93
/* Binds a function to the symbol version that binaries of these releases require. */
#define VERSIONED(name) __asm__(".symver " #name ", " #name "@COROSYNC_EVS_2.0")
VERSIONED(evs_initialize);
VERSIONED(evs_finalize);
VERSIONED(evs_fd_get);
VERSIONED(evs_dispatch);
VERSIONED(evs_join);
VERSIONED(evs_leave);
VERSIONED(evs_mcast_joined);
VERSIONED(evs_membership_get);
VERSIONED(evs_mcast_groups);
#endif

#if HAS_COROTYPES
enum { ONE = 1, ALL = 2, BLOCKING = 3 };
#else
enum { ONE = 0, ALL = 1, BLOCKING = 2 };
#endif
#if HAS_SIZE_T
#define COUNT_SIZE 8
#define COUNT(n) ((unsigned long)(n))
#else
#define COUNT_SIZE 4
#define COUNT(n) poisoned(n)
#endif
enum { UNORDERED = 0, FIFO = 1, AGREED = 2, SAFE = 3 };

#if GENERATION == 74
#define NODE_SIZE 24
#else
#define NODE_SIZE 4
#endif

extern unsigned long evs_initialize(void *handle, void *callbacks);
extern unsigned long evs_finalize(unsigned long handle);
extern unsigned long evs_fd_get(unsigned long handle, void *fd);
extern unsigned long evs_dispatch(unsigned long handle, unsigned long types);
extern unsigned long evs_join(unsigned long handle, void *groups, unsigned long count);
extern unsigned long evs_leave(unsigned long handle, void *groups, unsigned long count);
extern unsigned long evs_mcast_joined(unsigned long handle, unsigned long guarantee, void *parts, unsigned long count);
extern unsigned long evs_mcast_groups(unsigned long handle, unsigned long guarantee, void *groups,
				      unsigned long group_count, void *parts, unsigned long count);
extern unsigned long evs_membership_get(unsigned long handle, void *local, void *members, void *count);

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
		[19] = "NOT_SUPPORTED",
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

static inline void text_of(char *text, const unsigned char *node)
{
	uint32_t id;
	uint16_t family = 0;

	memcpy(&id, node, 4);
	if (NODE_SIZE == 24)
		memcpy(&family, node + 4, 2);
	if (GENERATION == 2005)
		text_of_in_addr(text, node);
	else if (GENERATION == 74)
		text_of_address(text, id, family, node + 6);
	else
		text_of_id(text, id);
}

static inline struct nodes list_of(const void *list, unsigned long count)
{
	struct nodes nodes = {.count = COUNT_SIZE == 8 ? (long)count : (int32_t)count};

	for (long i = 0; i < nodes.count && i < NODES; i++)
		text_of(nodes.text[i], (const unsigned char *)list + i * NODE_SIZE);
	return nodes;
}

#if GENERATION == 140
static inline void deliver(unsigned long handle, unsigned long node, void *msg, unsigned long len)
{
	char text[TEXT];

	(void)handle;
	text_of(text, (const unsigned char *)&node);
	on_message(text, msg, (long)len);
}

static inline void confchg(unsigned long handle, void *members, unsigned long members_count, void *left,
		    unsigned long left_count, void *joined, unsigned long joined_count, void *ring)
{
	struct nodes lists[3] = {list_of(members, members_count), list_of(left, left_count),
				 list_of(joined, joined_count)};

	(void)handle, (void)ring;
	on_configuration(&lists[0], &lists[1], &lists[2]);
}
#else
static inline void deliver(unsigned long node, void *msg, unsigned long len)
{
	char text[TEXT];

	text_of(text, GENERATION == 74 ? (const unsigned char *)node : (const unsigned char *)&node);
	on_message(text, msg, HAS_SIZE_T ? (long)len : (int32_t)len);
}

static inline void confchg(void *members, unsigned long members_count, void *left, unsigned long left_count, void *joined,
		    unsigned long joined_count)
{
	struct nodes lists[3] = {list_of(members, members_count), list_of(left, left_count),
				 list_of(joined, joined_count)};

	on_configuration(&lists[0], &lists[1], &lists[2]);
}
#endif

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
	void *functions[2] = {which == BOTH ? (void *)deliver : NULL, which == BOTH ? (void *)confchg : NULL};
	void *callbacks = which == NO_STRUCT ? NULL : placed(functions, 16), *out = handle ? placed(NULL, 8) : NULL;
	int error = (int)evs_initialize(out, callbacks);

	if (callbacks)
		taken(callbacks, NULL, 16);
	if (out)
		taken(out, error == 1 ? handle : NULL, 8);
	return error;
}

static inline int edge_finalize(uint64_t handle)
{
	return (int)evs_finalize(handle);
}

static inline int edge_fd_get(uint64_t handle, int *fd)
{
	void *out = fd ? placed(NULL, 4) : NULL;
	int error = (int)evs_fd_get(handle, out);

	if (out)
		taken(out, error == 1 ? fd : NULL, 4);
	return error;
}

static inline int edge_dispatch(uint64_t handle, int types)
{
	return (int)evs_dispatch(handle, poisoned(types));
}

/* Copies exactly `count` groups into guarded memory, or one group if `count` is not positive. */
static inline void *groups_of(char (*groups)[GROUP], long count, size_t *size)
{
	*size = count > 0 ? (size_t)count * GROUP : GROUP;
	return groups ? placed(groups, *size) : NULL;
}

static inline int edge_join(uint64_t handle, char (*groups)[GROUP], long count)
{
	size_t size;
	void *in = groups_of(groups, count, &size);
	int error = (int)evs_join(handle, in, COUNT(count));

	if (in)
		taken(in, NULL, size);
	return error;
}

static inline int edge_leave(uint64_t handle, char (*groups)[GROUP], long count)
{
	size_t size;
	void *in = groups_of(groups, count, &size);
	int error = (int)evs_leave(handle, in, COUNT(count));

	if (in)
		taken(in, NULL, size);
	return error;
}

static inline int edge_mcast_joined(uint64_t handle, int guarantee, struct iovec *parts, int count)
{
	size_t size = count > 0 ? (size_t)count * 16 : 16;
	void *in = parts ? placed(parts, size) : NULL;
	int error = (int)evs_mcast_joined(handle, poisoned(guarantee), in, poisoned(count));

	if (in)
		taken(in, NULL, size);
	return error;
}

static inline int edge_mcast_groups(uint64_t handle, int guarantee, char (*groups)[GROUP], long group_count,
			     struct iovec *parts, int count)
{
	size_t size, parts_size = count > 0 ? (size_t)count * 16 : 16;
	void *in = groups_of(groups, group_count, &size), *also = parts ? placed(parts, parts_size) : NULL;
	int error = (int)evs_mcast_groups(handle, poisoned(guarantee), in, COUNT(group_count), also, poisoned(count));

	if (in)
		taken(in, NULL, size);
	if (also)
		taken(also, NULL, parts_size);
	return error;
}

static inline int edge_membership_get(uint64_t handle, char *local, struct nodes *members, long *capacity)
{
	unsigned char own[NODE_SIZE] = {0}, list[NODES * NODE_SIZE];
	/* The list has exactly the stated capacity, so writing one entry too many hits the guard page. */
	size_t size = capacity && *capacity > 0 && *capacity <= NODES ? (size_t)*capacity * NODE_SIZE : 0;
	void *own_out = local ? placed(NULL, NODE_SIZE) : NULL, *list_out = members ? placed(NULL, size) : NULL;
	void *count_out = capacity ? placed(capacity, COUNT_SIZE) : NULL;
	int error = (int)evs_membership_get(handle, own_out, list_out, count_out);
	unsigned long count = 0;

	if (own_out)
		taken(own_out, own, NODE_SIZE);
	if (list_out)
		taken(list_out, list, size);
	if (count_out)
		taken(count_out, &count, COUNT_SIZE);
	if (error == 1) {
		if (local)
			text_of(local, own);
		if (members)
			*members = list_of(list, count);
		*capacity = (long)count;
	}
	return error;
}

#if GENERATION == 140
extern unsigned long evs_context_get(unsigned long handle, void *context);
extern unsigned long evs_context_set(unsigned long handle, void *context);

static inline int edge_context_get(uint64_t handle, void **context)
{
	void *out = context ? placed(NULL, 8) : NULL;
	int error = (int)evs_context_get(handle, out);

	if (out)
		taken(out, error == 1 ? context : NULL, 8);
	return error;
}

static inline int edge_context_set(uint64_t handle, void *context)
{
	return (int)evs_context_set(handle, context);
}
#endif
