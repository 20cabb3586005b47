/*
 * The edge_* wrappers of confdb_edge.h, implemented without evensong's headers. They follow the ABI as measured on the
 * historical libraries on x86-64, and pass arguments in guarded memory (see placed.h). Positions are byte offsets.
 *
 * | generation | object handle | length type | root handle | callback structure |
 * |---|---|---|---|---|
 * | 80 (openais 0.80.6) | 4 bytes | int | 0 | 8 bytes: the change callback |
 * | 140 (corosync 1.2.2 to 1.4.10) | 8 bytes | 8 bytes | 0xffffffff00000000 | 32 bytes: see below |
 *
 * Corosync 1 has the callbacks "object created" at 0, "object destroyed" at 8, "key changed" at 16 and "reload" at 24.
 * Functions return an int, and CS_ERR_CONTEXT_NOT_FOUND is 28. The *_typed2 functions allocate the value with malloc;
 * the others limit names and values to 256 bytes. A value type is 4 bytes: int16 is 0, uint16 1, int32 2, uint32 3,
 * int64 4, uint64 5, float 6, double 7, string 8 and any 9.
 */
#include "placed.h"

/* WIDTH is the size of an object handle and of a length. NARROW passes such an argument in that width. */
#if GENERATION == 80
#define ROOT 0ul
#define WIDTH 4
#define CALLBACKS 8
#define NARROW(value) poisoned((long)(value))
#else
#define ROOT 0xffffffff00000000ul
#define WIDTH 8
#define CALLBACKS 32
#define NARROW(value) ((unsigned long)(value))
enum { ONE = 1, ALL = 2, BLOCKING = 3 };
#endif

extern unsigned long confdb_initialize(void *handle, void *callbacks);
extern unsigned long confdb_finalize(unsigned long handle);
extern unsigned long confdb_object_create(unsigned long handle, unsigned long parent, const void *name, unsigned long len,
					  void *object);
extern unsigned long confdb_object_destroy(unsigned long handle, unsigned long object);
extern unsigned long confdb_key_create(unsigned long handle, unsigned long object, const void *key, unsigned long len,
				       const void *value, unsigned long value_len);
extern unsigned long confdb_key_get(unsigned long handle, unsigned long object, const void *key, unsigned long len,
				    void *value, void *value_len);
extern unsigned long confdb_object_find_start(unsigned long handle, unsigned long parent);
extern unsigned long confdb_object_find(unsigned long handle, unsigned long parent, const void *name, unsigned long len,
					void *object);

static inline const char *error_name(int error)
{
	static const char *const names[] = {
		[1] = "OK",
		[2] = "LIBRARY",
		[6] = "TRY_AGAIN",
		[7] = "INVALID_PARAM",
		[9] = "BAD_HANDLE",
		[11] = "ACCESS",
#if GENERATION == 140
		[26] = "TOO_BIG",
		[28] = "CONTEXT_NOT_FOUND",
#endif
	};
	const char *name = (size_t)error < sizeof(names) / sizeof(names[0]) ? names[error] : NULL;

	return name ? name : "a number without a name";
}

#if GENERATION == 80
static inline void changed(unsigned long handle)
{
	printf("NEVER CALLED: %lu\n", handle);
}
#else
static inline void created(unsigned long handle, unsigned long first, unsigned long second, const void *name,
			   unsigned long len)
{
	on_created(handle, first, second, name, len);
}

static inline void destroyed(unsigned long handle, unsigned long parent, const void *name, unsigned long len)
{
	on_destroyed(handle, parent, name, len);
}

static inline void key_changed(unsigned long handle, unsigned long change, unsigned long first, unsigned long second,
			       const void *object, unsigned long object_len, const void *key, unsigned long key_len,
			       const void *value, unsigned long value_len)
{
	on_key(handle, (int)change, first, second, object, object_len, key, key_len, value, value_len);
}

static inline void reloaded(unsigned long handle, unsigned long type)
{
	on_reload(handle, (int)type);
}
#endif

static inline int edge_initialize(uint64_t *handle, enum callbacks which)
{
#if GENERATION == 80
	void *functions[4] = {(void *)changed};
#else
	void *functions[4] = {(void *)created, (void *)destroyed, (void *)key_changed, (void *)reloaded};
#endif
	static const void *none[4];
	void *callbacks = which == NO_STRUCT ? NULL : placed(which == ALL_FUNCTIONS ? (void *)functions : none, CALLBACKS);

	ANSWERED(confdb_initialize(out, callbacks), handle, 8);
}

static inline int edge_finalize(uint64_t handle)
{
	return (int)confdb_finalize(handle);
}

/* Returns the result of `call`, which writes a number of `width` bytes to `out`. Widens that number into `into`. */
#define WRITTEN(call, into, width) \
	do { \
		uint64_t wide = 0; \
		void *out = (into) ? placed(NULL, width) : NULL; \
		int error = (int)(call); \
		if (out) \
			taken(out, &wide, width); \
		if (out && error == 1) \
			*(into) = wide; \
		return error; \
	} while (0)

static inline int edge_object_create(uint64_t handle, uint64_t parent, const char *name, long len, uint64_t *object)
{
	WRITTEN(confdb_object_create(handle, NARROW(parent), name, NARROW(len), out), object, WIDTH);
}

static inline int edge_object_destroy(uint64_t handle, uint64_t object)
{
	return (int)confdb_object_destroy(handle, NARROW(object));
}

static inline int edge_key_create(uint64_t handle, uint64_t object, const char *key, long len, const void *value,
				  long value_len)
{
	return (int)confdb_key_create(handle, NARROW(object), key, NARROW(len), value, NARROW(value_len));
}

/* Returns the result of `call`, which writes a value to `bytes` and its length to `out`. Copies both to the caller. */
#define VALUE(call, value, value_len, width) \
	do { \
		uint64_t wide = 0; \
		void *bytes = (value) ? placed(NULL, MAX_LEN) : NULL, *out = (value_len) ? placed(NULL, width) : NULL; \
		int error = (int)(call); \
		if (bytes) \
			taken(bytes, error == 1 ? (value) : NULL, MAX_LEN); \
		if (out) \
			taken(out, &wide, width); \
		if (out && error == 1) \
			*(value_len) = wide; \
		return error; \
	} while (0)

static inline int edge_key_get(uint64_t handle, uint64_t object, const char *key, long len, void *value, long *value_len)
{
	VALUE(confdb_key_get(handle, NARROW(object), key, NARROW(len), bytes, out), value, value_len, WIDTH);
}

static inline int edge_object_find_start(uint64_t handle, uint64_t parent)
{
	return (int)confdb_object_find_start(handle, NARROW(parent));
}

static inline int edge_object_find(uint64_t handle, uint64_t parent, const char *name, long len, uint64_t *object)
{
	WRITTEN(confdb_object_find(handle, NARROW(parent), name, NARROW(len), out), object, WIDTH);
}

#if GENERATION == 140
#define WORD unsigned long
extern WORD confdb_fd_get(WORD handle, void *fd);
extern WORD confdb_dispatch(WORD handle, WORD flags);
extern WORD confdb_context_get(WORD handle, void *context);
extern WORD confdb_context_set(WORD handle, const void *context);
extern WORD confdb_write(WORD handle, void *text, WORD len);
extern WORD confdb_reload(WORD handle, WORD flush, void *text, WORD len);
extern WORD confdb_track_changes(WORD handle, WORD object, WORD depth);
extern WORD confdb_stop_track_changes(WORD handle);
extern WORD confdb_object_parent_get(WORD handle, WORD object, void *parent);
extern WORD confdb_object_name_get(WORD handle, WORD object, void *name, void *len);
extern WORD confdb_object_find_destroy(WORD handle, WORD parent);
extern WORD confdb_object_iter_start(WORD handle, WORD parent);
extern WORD confdb_object_iter(WORD handle, WORD parent, void *object, void *name, void *len);
extern WORD confdb_object_iter_destroy(WORD handle, WORD parent);
extern WORD confdb_key_create_typed(WORD handle, WORD object, const void *key, const void *value, WORD len, WORD type);
extern WORD confdb_key_delete(WORD handle, WORD object, const void *key, WORD len, const void *value, WORD value_len);
extern WORD confdb_key_replace(WORD handle, WORD object, const void *key, WORD len, const void *old, WORD old_len,
			       const void *new, WORD new_len);
extern WORD confdb_key_increment(WORD handle, WORD object, const void *key, WORD len, void *value);
extern WORD confdb_key_decrement(WORD handle, WORD object, const void *key, WORD len, void *value);
extern WORD confdb_key_iter_start(WORD handle, WORD object);
extern WORD confdb_key_iter(WORD handle, WORD object, void *key, void *len, void *value, void *value_len);
extern WORD confdb_key_get_typed(WORD handle, WORD object, const void *key, void *value, void *len, void *type);
extern WORD confdb_key_get_typed2(WORD handle, WORD object, const void *key, void *value, void *len, void *type);
extern WORD confdb_key_iter_typed(WORD handle, WORD object, void *key, void *value, void *len, void *type);
extern WORD confdb_key_iter_typed2(WORD handle, WORD object, void *key, void *value, void *len, void *type);

#define edge_dispatch(handle, flags) confdb_dispatch(handle, poisoned(flags))
#define edge_context_set confdb_context_set
#define edge_write confdb_write
#define edge_reload(handle, flush, text, len) confdb_reload(handle, poisoned(flush), text, len)
#define edge_track_changes(handle, object, depth) confdb_track_changes(handle, object, poisoned(depth))
#define edge_stop_track_changes confdb_stop_track_changes
#define edge_object_find_destroy confdb_object_find_destroy
#define edge_object_iter_start confdb_object_iter_start
#define edge_object_iter_destroy confdb_object_iter_destroy
#define edge_key_create_typed(handle, object, key, value, len, type) \
	confdb_key_create_typed(handle, object, key, value, len, poisoned(type))
#define edge_key_delete confdb_key_delete
#define edge_key_replace confdb_key_replace
#define edge_key_iter_start confdb_key_iter_start

static inline int edge_fd_get(uint64_t handle, int *fd)
{
	ANSWERED(confdb_fd_get(handle, out), fd, 4);
}

static inline int edge_context_get(uint64_t handle, const void **context)
{
	ANSWERED(confdb_context_get(handle, out), context, 8);
}

static inline int edge_object_parent_get(uint64_t handle, uint64_t object, uint64_t *parent)
{
	ANSWERED(confdb_object_parent_get(handle, object, out), parent, 8);
}

static inline int edge_object_name_get(uint64_t handle, uint64_t object, char *name, size_t *len)
{
	VALUE(confdb_object_name_get(handle, object, bytes, out), name, len, 8);
}

static inline int edge_key_increment(uint64_t handle, uint64_t object, const char *key, size_t len, unsigned int *value)
{
	ANSWERED(confdb_key_increment(handle, object, key, len, out), value, 4);
}

static inline int edge_key_decrement(uint64_t handle, uint64_t object, const char *key, size_t len, unsigned int *value)
{
	ANSWERED(confdb_key_decrement(handle, object, key, len, out), value, 4);
}

/* Guarded buffers for up to four output arguments of a call. A NULL argument stays NULL. */
struct places {
	void *from[4], *in[4];
	size_t size[4];
};

static inline void *place(struct places *places, int at, void *from, size_t size)
{
	places->from[at] = from;
	places->size[at] = size;
	return places->in[at] = from ? placed(from, size) : NULL;
}

static inline int copy_results(struct places *places, unsigned long result)
{
	for (int at = 0; at < 4; at++) {
		if (places->in[at])
			taken(places->in[at], (int)result == 1 ? places->from[at] : NULL, places->size[at]);
	}
	return (int)result;
}

static inline int edge_object_iter(uint64_t handle, uint64_t parent, uint64_t *object, char *name, size_t *len)
{
	struct places p = {0};

	place(&p, 0, object, 8), place(&p, 1, name, MAX_LEN), place(&p, 2, len, 8);
	return copy_results(&p, confdb_object_iter(handle, parent, p.in[0], p.in[1], p.in[2]));
}

static inline int edge_key_iter(uint64_t handle, uint64_t object, char *key, size_t *key_len, void *value, size_t *len)
{
	struct places p = {0};

	place(&p, 0, key, MAX_LEN + 1), place(&p, 1, key_len, 8), place(&p, 2, value, MAX_LEN), place(&p, 3, len, 8);
	return copy_results(&p, confdb_key_iter(handle, object, p.in[0], p.in[1], p.in[2], p.in[3]));
}

static inline int edge_key_get_typed(uint64_t handle, uint64_t object, const char *key, void *value, size_t *len,
				     int *type)
{
	struct places p = {0};

	place(&p, 0, value, MAX_LEN), place(&p, 1, len, 8), place(&p, 2, type, 4);
	return copy_results(&p, confdb_key_get_typed(handle, object, key, p.in[0], p.in[1], p.in[2]));
}

static inline int edge_key_get_typed2(uint64_t handle, uint64_t object, const char *key, void **value, size_t *len,
				      int *type)
{
	struct places p = {0};

	place(&p, 0, value, 8), place(&p, 1, len, 8), place(&p, 2, type, 4);
	return copy_results(&p, confdb_key_get_typed2(handle, object, key, p.in[0], p.in[1], p.in[2]));
}

static inline int edge_key_iter_typed(uint64_t handle, uint64_t object, char *key, void *value, size_t *len, int *type)
{
	struct places p = {0};

	place(&p, 0, key, MAX_LEN + 1), place(&p, 1, value, MAX_LEN), place(&p, 2, len, 8), place(&p, 3, type, 4);
	return copy_results(&p, confdb_key_iter_typed(handle, object, p.in[0], p.in[1], p.in[2], p.in[3]));
}

static inline int edge_key_iter_typed2(uint64_t handle, uint64_t object, char *key, void **value, size_t *len, int *type)
{
	struct places p = {0};

	place(&p, 0, key, MAX_LEN + 1), place(&p, 1, value, 8), place(&p, 2, len, 8), place(&p, 3, type, 4);
	return copy_results(&p, confdb_key_iter_typed2(handle, object, p.in[0], p.in[1], p.in[2], p.in[3]));
}
#endif
