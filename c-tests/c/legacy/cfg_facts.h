/*
 * The edge_* wrappers of cfg_edge.h, implemented without evensong's headers. They follow the ABI as measured on the
 * historical libraries on x86-64, and pass arguments in guarded memory (see placed.h). Positions are byte offsets.
 *
 * | generation | function prefix | callback structure | descriptor written by fd_get |
 * |---|---|---|---|
 * | 80 (openais 0.80 to 0.80.6) | openais_cfg_ | 8 bytes: state tracking at 0 | 8 bytes |
 * | 140 (corosync 1.0 to 1.4.10) | corosync_cfg_ | 16 bytes: state tracking at 0, shutdown at 8 | 4 bytes |
 * | 240 (corosync 2.0 to 2.4.6) | corosync_cfg_ | 8 bytes: shutdown at 0 | 4 bytes |
 *
 * A node address is 32 bytes, with the length at 0 and the socket address at 4. Functions return an int, and the
 * dispatch flags start at 1. The library allocates string lists and their strings with malloc.
 */
#include "placed.h"

enum { ONE = 1, ALL = 2, BLOCKING = 3 };

#if GENERATION == 80
#define CFG(name) openais_cfg_##name
#define CALLBACKS 8
#define DESCRIPTOR 8
#else
#define CFG(name) corosync_cfg_##name
#define CALLBACKS (GENERATION == 140 ? 16 : 8)
#define DESCRIPTOR 4
#endif

extern unsigned long CFG(initialize)(void *handle, void *callbacks);
extern unsigned long CFG(finalize)(unsigned long handle);
extern unsigned long CFG(fd_get)(unsigned long handle, void *fd);
extern unsigned long CFG(dispatch)(unsigned long handle, unsigned long flags);
extern unsigned long CFG(ring_status_get)(unsigned long handle, void *names, void *status, void *count);
extern unsigned long CFG(ring_reenable)(unsigned long handle);

static inline const char *error_name(int error)
{
	static const char *const names[] = {
		[1] = "OK",
		[2] = "LIBRARY",
		[6] = "TRY_AGAIN",
		[7] = "INVALID_PARAM",
		[9] = "BAD_HANDLE",
		[10] = "BUSY",
		[12] = "NOT_EXIST",
		[13] = "NAME_TOO_LONG",
		[14] = "EXIST",
		[19] = "NOT_SUPPORTED",
	};
	const char *name = (size_t)error < sizeof(names) / sizeof(names[0]) ? names[error] : NULL;

	return name ? name : "a number without a name";
}

static inline void state_changed(void *states, unsigned long error)
{
	printf("NEVER CALLED: %p %lu\n", states, error);
}

#if GENERATION != 80
static inline void shutdown_asked(unsigned long handle, unsigned long flags)
{
	on_shutdown(handle, (int)flags);
}
#endif

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
#if GENERATION == 80
	void *functions[2] = {(void *)state_changed};
#elif GENERATION == 140
	void *functions[2] = {(void *)state_changed, (void *)shutdown_asked};
#else
	void *functions[2] = {(void *)shutdown_asked};
#endif
	static const void *none[2];
	void *callbacks = which == NO_STRUCT ? NULL : placed(which == ALL_FUNCTIONS ? (void *)functions : none, CALLBACKS);

	ANSWERED(CFG(initialize)(out, callbacks), handle, 8);
}

static inline int edge_finalize(uint64_t handle)
{
	return (int)CFG(finalize)(handle);
}

static inline int edge_fd_get(uint64_t handle, int *fd)
{
	uint64_t wide = 0;
	void *out = fd ? placed(NULL, DESCRIPTOR) : NULL;
	int error = (int)CFG(fd_get)(handle, out);

	if (out)
		taken(out, &wide, DESCRIPTOR);
	if (error == 1)
		/* -2 shows that the upper half of an 8-byte descriptor was not zero. */
		*fd = wide >> 32 ? -2 : (int)wide;
	return error;
}

static inline int edge_dispatch(uint64_t handle, int flags)
{
	return (int)CFG(dispatch)(handle, poisoned(flags));
}

static inline int edge_ring_status_get(uint64_t handle, char ***names, char ***status, unsigned int *count)
{
	void *names_out = names ? placed(NULL, 8) : NULL, *status_out = status ? placed(NULL, 8) : NULL;
	void *count_out = count ? placed(NULL, 4) : NULL;
	int error = (int)CFG(ring_status_get)(handle, names_out, status_out, count_out);

	if (names_out)
		taken(names_out, error == 1 ? names : NULL, 8);
	if (status_out)
		taken(status_out, error == 1 ? status : NULL, 8);
	if (count_out)
		taken(count_out, error == 1 ? count : NULL, 4);
	return error;
}

static inline int edge_ring_reenable(uint64_t handle)
{
	return (int)CFG(ring_reenable)(handle);
}

#if GENERATION != 240
extern unsigned long CFG(state_track)(unsigned long handle, unsigned long flags, void *notification);
extern unsigned long CFG(state_track_stop)(unsigned long handle);

static inline int edge_state_track(uint64_t handle, int flags)
{
	return (int)CFG(state_track)(handle, poisoned(flags), NULL);
}

static inline int edge_state_track_stop(uint64_t handle)
{
	return (int)CFG(state_track_stop)(handle);
}
#endif

#if GENERATION == 80
/* The header declares administrative_state_get and _set, but the library exports them under the shorter names below. */
extern unsigned long CFG(admin_state_get)(unsigned long handle, unsigned long target, void *state);
extern unsigned long CFG(admin_state_set)(unsigned long handle, unsigned long target, unsigned long state);

static inline int edge_admin_state_get(uint64_t handle, int target, int *state)
{
	ANSWERED(CFG(admin_state_get)(handle, poisoned(target), out), state, 4);
}

static inline int edge_admin_state_set(uint64_t handle, int target, int state)
{
	return (int)CFG(admin_state_set)(handle, poisoned(target), poisoned(state));
}
#else
extern unsigned long CFG(local_get)(unsigned long handle, void *node);
extern unsigned long CFG(get_node_addrs)(unsigned long handle, unsigned long node, unsigned long capacity, void *count,
					 void *list);
extern unsigned long CFG(kill_node)(unsigned long handle, unsigned long node, const char *reason);
extern unsigned long CFG(try_shutdown)(unsigned long handle, unsigned long flags);
extern unsigned long CFG(replyto_shutdown)(unsigned long handle, unsigned long answer);

static inline int edge_local_get(uint64_t handle, unsigned int *node)
{
	ANSWERED(CFG(local_get)(handle, out), node, 4);
}

static inline int edge_get_node_addrs(uint64_t handle, unsigned int node, size_t capacity, int *count,
				      struct address *list)
{
	void *list_out = list ? placed(NULL, 32 * capacity) : NULL, *count_out = count ? placed(NULL, 4) : NULL;
	int error = (int)CFG(get_node_addrs)(handle, poisoned(node), capacity, count_out, list_out);

	if (list_out)
		taken(list_out, error == 1 ? list : NULL, 32 * capacity);
	if (count_out)
		taken(count_out, error == 1 ? count : NULL, 4);
	return error;
}

static inline int edge_kill_node(uint64_t handle, unsigned int node, const char *reason)
{
	return (int)CFG(kill_node)(handle, poisoned(node), reason);
}

static inline int edge_try_shutdown(uint64_t handle, int flags)
{
	return (int)CFG(try_shutdown)(handle, poisoned(flags));
}

static inline int edge_replyto_shutdown(uint64_t handle, int answer)
{
	return (int)CFG(replyto_shutdown)(handle, poisoned(answer));
}
#endif

#if GENERATION == 140
extern unsigned long CFG(service_load)(unsigned long handle, const char *name, unsigned long version);
extern unsigned long CFG(service_unload)(unsigned long handle, const char *name, unsigned long version);
extern unsigned long CFG(crypto_set)(unsigned long handle, unsigned long type);

static inline int edge_service_load(uint64_t handle, const char *name, unsigned int version)
{
	return (int)CFG(service_load)(handle, name, poisoned(version));
}

static inline int edge_service_unload(uint64_t handle, const char *name, unsigned int version)
{
	return (int)CFG(service_unload)(handle, name, poisoned(version));
}

static inline int edge_crypto_set(uint64_t handle, unsigned int type)
{
	return (int)CFG(crypto_set)(handle, poisoned(type));
}
#endif

#if GENERATION == 240
extern unsigned long CFG(reload_config)(unsigned long handle);

static inline int edge_reload_config(uint64_t handle)
{
	return (int)CFG(reload_config)(handle);
}
#endif
