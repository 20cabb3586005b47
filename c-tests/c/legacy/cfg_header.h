/* The edge_* wrappers of cfg_edge.h, implemented with evensong's header for the release that GENERATION selects. */
#if GENERATION == 80
#include <openais/cfg.h>
#define CFG(name) openais_cfg_##name
enum { ONE = SA_DISPATCH_ONE, ALL = SA_DISPATCH_ALL, BLOCKING = SA_DISPATCH_BLOCKING };
#define ERROR(name) SA_AIS_ERR_##name
#define OK SA_AIS_OK
#else
#include <corosync/cfg.h>
#define CFG(name) corosync_cfg_##name
enum { ONE = CS_DISPATCH_ONE, ALL = CS_DISPATCH_ALL, BLOCKING = CS_DISPATCH_BLOCKING };
#define ERROR(name) CS_ERR_##name
#define OK CS_OK
#endif

static inline const char *error_name(int error)
{
	switch (error) {
	case OK:
		return "OK";
	case ERROR(LIBRARY):
		return "LIBRARY";
	case ERROR(TRY_AGAIN):
		return "TRY_AGAIN";
	case ERROR(INVALID_PARAM):
		return "INVALID_PARAM";
	case ERROR(BAD_HANDLE):
		return "BAD_HANDLE";
	case ERROR(BUSY):
		return "BUSY";
	case ERROR(NOT_EXIST):
		return "NOT_EXIST";
	case ERROR(NAME_TOO_LONG):
		return "NAME_TOO_LONG";
	case ERROR(EXIST):
		return "EXIST";
	case ERROR(NOT_SUPPORTED):
		return "NOT_SUPPORTED";
	default:
		return "a number without a name";
	}
}

#if GENERATION == 80
static inline void state_changed(OpenaisCfgStateNotificationBufferT *states, SaAisErrorT error)
{
	printf("NEVER CALLED: %u %d\n", states->numberOfItems, error);
}
#define FUNCTIONS {.openaisCfgStateTrackCallback = state_changed}
typedef OpenaisCfgCallbacksT functions_t;
#else
static inline void shutdown_asked(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags)
{
	on_shutdown(handle, flags);
}
#define FUNCTIONS {.corosync_cfg_shutdown_callback = shutdown_asked}
typedef corosync_cfg_callbacks_t functions_t;
#endif

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
	static const functions_t all = FUNCTIONS, none;

	return (int)CFG(initialize)(handle, which == ALL_FUNCTIONS ? &all : which == NO_FUNCTIONS ? &none : NULL);
}

static inline int edge_finalize(uint64_t handle)
{
	return (int)CFG(finalize)(handle);
}

static inline int edge_fd_get(uint64_t handle, int *fd)
{
#if GENERATION == 80
	SaSelectionObjectT object = 0;
	int error = (int)CFG(fd_get)(handle, fd ? &object : NULL);

	if (error == OK)
		*fd = (int)object;
	return error;
#else
	return (int)CFG(fd_get)(handle, fd);
#endif
}

static inline int edge_dispatch(uint64_t handle, int flags)
{
	return (int)CFG(dispatch)(handle, flags);
}

static inline int edge_ring_status_get(uint64_t handle, char ***names, char ***status, unsigned int *count)
{
	return (int)CFG(ring_status_get)(handle, names, status, count);
}

static inline int edge_ring_reenable(uint64_t handle)
{
	return (int)CFG(ring_reenable)(handle);
}

#if GENERATION != 240
static inline int edge_state_track(uint64_t handle, int flags)
{
	return (int)CFG(state_track)(handle, (uint8_t)flags, NULL);
}

static inline int edge_state_track_stop(uint64_t handle)
{
	return (int)CFG(state_track_stop)(handle);
}
#endif

#if GENERATION == 80
static inline int edge_admin_state_get(uint64_t handle, int target, int *state)
{
	OpenaisCfgAdministrativeStateT now = 0;
	int error = (int)CFG(administrative_state_get)(handle, target, state ? &now : NULL);

	if (error == OK)
		*state = (int)now;
	return error;
}

static inline int edge_admin_state_set(uint64_t handle, int target, int state)
{
	return (int)CFG(administrative_state_set)(handle, target, state);
}
#else
static inline int edge_local_get(uint64_t handle, unsigned int *node)
{
	return (int)CFG(local_get)(handle, node);
}

static inline int edge_get_node_addrs(uint64_t handle, unsigned int node, size_t capacity, int *count,
				      struct address *list)
{
	return (int)CFG(get_node_addrs)(handle, node, capacity, count, (corosync_cfg_node_address_t *)list);
}

static inline int edge_kill_node(uint64_t handle, unsigned int node, const char *reason)
{
	return (int)CFG(kill_node)(handle, node, reason);
}

static inline int edge_try_shutdown(uint64_t handle, int flags)
{
	return (int)CFG(try_shutdown)(handle, flags);
}

static inline int edge_replyto_shutdown(uint64_t handle, int answer)
{
	return (int)CFG(replyto_shutdown)(handle, answer);
}
#endif

#if GENERATION == 140
static inline int edge_service_load(uint64_t handle, const char *name, unsigned int version)
{
	return (int)CFG(service_load)(handle, name, version);
}

static inline int edge_service_unload(uint64_t handle, const char *name, unsigned int version)
{
	return (int)CFG(service_unload)(handle, name, version);
}

static inline int edge_crypto_set(uint64_t handle, unsigned int type)
{
	return (int)CFG(crypto_set)(handle, type);
}
#endif

#if GENERATION == 240
static inline int edge_reload_config(uint64_t handle)
{
	return (int)CFG(reload_config)(handle);
}
#endif
