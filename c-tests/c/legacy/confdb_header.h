/* The edge_* wrappers of confdb_edge.h, implemented with evensong's header for the release that GENERATION selects. */
#if GENERATION == 80
#include <openais/confdb.h>
typedef unsigned int object_t;
typedef int length_t;
typedef confdb_error_t result_t;
#else
#include <corosync/confdb.h>
typedef hdb_handle_t object_t;
typedef size_t length_t;
typedef cs_error_t result_t;
enum { ONE = CONFDB_DISPATCH_ONE, ALL = CONFDB_DISPATCH_ALL, BLOCKING = CONFDB_DISPATCH_BLOCKING };
#endif
#define ROOT ((uint64_t)OBJECT_PARENT_HANDLE)

static inline const char *error_name(int error)
{
	switch (error) {
	case CONFDB_OK:
		return "OK";
	case CONFDB_ERR_LIBRARY:
		return "LIBRARY";
	case CONFDB_ERR_TRY_AGAIN:
		return "TRY_AGAIN";
	case CONFDB_ERR_INVALID_PARAM:
		return "INVALID_PARAM";
	case CONFDB_ERR_BAD_HANDLE:
		return "BAD_HANDLE";
	case CONFDB_ERR_ACCESS:
		return "ACCESS";
#if GENERATION == 140
	case CS_ERR_TOO_BIG:
		return "TOO_BIG";
	case CS_ERR_CONTEXT_NOT_FOUND:
		return "CONTEXT_NOT_FOUND";
#endif
	default:
		return "a number without a name";
	}
}

#if GENERATION == 80
static inline void changed(confdb_handle_t handle, unsigned int parent, unsigned int object, void *name, int name_len,
			   void *key, int key_len, void *value, int value_len)
{
	printf("NEVER CALLED: %d %u %u %p %d %p %d %p %d\n", handle != 0, parent, object, name, name_len, key, key_len,
	       value, value_len);
}
#define FUNCTIONS {changed}
#else
/*
 * Despite their names, `parent` receives the object that the event concerns and `object` receives a parent, as in
 * corosync 1. The same holds in key_changed(); see confdb_edge.h.
 */
static inline void created(confdb_handle_t handle, hdb_handle_t parent, hdb_handle_t object, const void *name, size_t len)
{
	on_created(handle, parent, object, name, len);
}

static inline void destroyed(confdb_handle_t handle, hdb_handle_t parent, const void *name, size_t len)
{
	on_destroyed(handle, parent, name, len);
}

static inline void key_changed(confdb_handle_t handle, confdb_change_type_t change, hdb_handle_t parent,
			       hdb_handle_t object, const void *name, size_t name_len, const void *key, size_t key_len,
			       const void *value, size_t value_len)
{
	on_key(handle, (int)change, parent, object, name, name_len, key, key_len, value, value_len);
}

static inline void reloaded(confdb_handle_t handle, confdb_reload_type_t type)
{
	on_reload(handle, (int)type);
}
#define FUNCTIONS {created, destroyed, key_changed, reloaded}
#endif

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
	static confdb_callbacks_t all = FUNCTIONS, none;

	return (int)confdb_initialize(handle, which == ALL_FUNCTIONS ? &all : which == NO_FUNCTIONS ? &none : NULL);
}

static inline int edge_finalize(uint64_t handle)
{
	return (int)confdb_finalize(handle);
}

/*
 * Makes the enclosing function return the result of `call`. The macro declares `to`, which `call` must pass as its
 * output pointer for a number of the generation's `type`. On success, that number is widened into `*place`.
 */
#define WIDENED(type, place, call) \
	do { \
		type got = 0, *to = (place) ? &got : NULL; \
		int error = (int)(call); \
		if ((place) && error == CONFDB_OK) \
			*(place) = got; \
		return error; \
	} while (0)

static inline int edge_object_create(uint64_t handle, uint64_t parent, const char *name, long len, uint64_t *object)
{
	WIDENED(object_t, object, confdb_object_create(handle, (object_t)parent, (void *)name, (length_t)len, to));
}

static inline int edge_object_destroy(uint64_t handle, uint64_t object)
{
	return (int)confdb_object_destroy(handle, (object_t)object);
}

static inline int edge_key_create(uint64_t handle, uint64_t object, const char *key, long len, const void *value,
				  long value_len)
{
	return (int)confdb_key_create(handle, (object_t)object, (void *)key, (length_t)len, (void *)value,
				      (length_t)value_len);
}

static inline int edge_key_get(uint64_t handle, uint64_t object, const char *key, long len, void *value, long *value_len)
{
	WIDENED(length_t, value_len, confdb_key_get(handle, (object_t)object, (void *)key, (length_t)len, value, to));
}

static inline int edge_object_find_start(uint64_t handle, uint64_t parent)
{
	return (int)confdb_object_find_start(handle, (object_t)parent);
}

static inline int edge_object_find(uint64_t handle, uint64_t parent, const char *name, long len, uint64_t *object)
{
	WIDENED(object_t, object, confdb_object_find(handle, (object_t)parent, (void *)name, (length_t)len, to));
}

#if GENERATION == 140
#define edge_fd_get confdb_fd_get
#define edge_dispatch(handle, flags) confdb_dispatch(handle, (cs_dispatch_flags_t)(flags))
#define edge_context_get confdb_context_get
#define edge_context_set confdb_context_set
#define edge_write confdb_write
#define edge_reload confdb_reload
#define edge_track_changes confdb_track_changes
#define edge_stop_track_changes confdb_stop_track_changes
#define edge_object_parent_get confdb_object_parent_get
#define edge_object_name_get confdb_object_name_get
#define edge_object_find_destroy confdb_object_find_destroy
#define edge_object_iter_start confdb_object_iter_start
#define edge_object_iter confdb_object_iter
#define edge_object_iter_destroy confdb_object_iter_destroy
#define edge_key_create_typed(handle, object, key, value, len, type) \
	confdb_key_create_typed(handle, object, key, value, len, (confdb_value_types_t)(type))
#define edge_key_delete confdb_key_delete
#define edge_key_replace confdb_key_replace
#define edge_key_increment confdb_key_increment
#define edge_key_decrement confdb_key_decrement
#define edge_key_iter_start confdb_key_iter_start
#define edge_key_iter confdb_key_iter
#define edge_key_get_typed(handle, object, key, value, len, type) \
	confdb_key_get_typed(handle, object, key, value, len, (confdb_value_types_t *)(type))
#define edge_key_get_typed2(handle, object, key, value, len, type) \
	confdb_key_get_typed2(handle, object, key, value, len, (confdb_value_types_t *)(type))
#define edge_key_iter_typed(handle, object, key, value, len, type) \
	confdb_key_iter_typed(handle, object, key, value, len, (confdb_value_types_t *)(type))
#define edge_key_iter_typed2(handle, object, key, value, len, type) \
	confdb_key_iter_typed2(handle, object, key, value, len, (confdb_value_types_t *)(type))
#endif
