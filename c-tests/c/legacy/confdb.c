/*
 * Exercises every function and callback of one generation (historical release) of the confdb API, with valid and
 * invalid arguments; see confdb_edge.h. The tests compare its output with the recording for that generation.
 *
 * In the output, "figures" are statistics. In the code, result 1 is CS_OK and 26 is CS_ERR_TOO_BIG.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include "confdb_edge.h"

#include <poll.h>
#include <unistd.h>

#define SAY(text, call) printf("%s: %s\n", text, error_name(call))
#define NAME(text) (text), (long)strlen(text)
/* A handle that belongs to no object. */
#define MISSING 0x123456787ffffff5ul

static uint64_t new_handle(void)
{
	uint64_t handle = 0;

	if (edge_initialize(&handle, ALL_FUNCTIONS) != 1)
		printf("NO HANDLE\n");
	return handle;
}

/* Prints a value, with unprintable bytes as numbers. */
static void print_value(const void *value, size_t len)
{
	const unsigned char *bytes = value;

	printf(" %zu [", len);
	for (size_t i = 0; i < len; i++) {
		if (len > 40 && i == 10) {
			printf("...");
			break;
		}
		printf(bytes[i] >= ' ' && bytes[i] < 127 ? "%c" : "\\%u", bytes[i]);
	}
	printf("]\n");
}

static uint64_t object_of(uint64_t handle, uint64_t parent, const char *name)
{
	uint64_t object = 0;

	if (edge_object_find_start(handle, parent) != 1 || edge_object_find(handle, parent, NAME(name), &object) != 1)
		printf("NO %s\n", name);
	return object;
}

static void show(uint64_t handle, uint64_t object, const char *key)
{
	char value[MAX_LEN];
	long len = 0;
	int error = edge_key_get(handle, object, NAME(key), value, &len);

	printf("  %s: %s", key, error_name(error));
	if (error == 1)
		print_value(value, (size_t)len);
	else
		putchar('\n');
}

/* The settings of corosync.conf appear as strings, in the objects where old releases had them. */
static void file(uint64_t handle)
{
	uint64_t totem = object_of(handle, ROOT, "totem"), logging = object_of(handle, ROOT, "logging");

	printf("== corosync.conf settings\n");
	show(handle, totem, "version");
	show(handle, totem, "cluster_name");
	show(handle, totem, "no_such_key");
	show(handle, logging, "to_syslog");
	show(handle, object_of(handle, totem, "interface"), "bindnetaddr");
	SAY("replace a read-only key", edge_key_create(handle, totem, NAME("version"), "3", 2));
	SAY("a non-numeric token timeout", edge_key_create(handle, totem, NAME("token"), "soon", 5));
	SAY("a number", edge_key_create(handle, totem, NAME("token"), "2000", 5));
	show(handle, totem, "token");
	SAY("enable debug logging", edge_key_create(handle, logging, NAME("debug"), "on", 3));
	show(handle, logging, "debug");
}

/* Whether a search finds the newest of several objects with the same name first, as in openais. */
#define LATEST_FIRST (GENERATION == 80)

static void objects(uint64_t handle)
{
	uint64_t mine = 0, twin = 0, inner = 0, found = 0;

	printf("== objects\n");
	SAY("create", edge_object_create(handle, ROOT, NAME("mine"), &mine));
	SAY("another one", edge_object_create(handle, ROOT, NAME("mine"), &twin));
	printf("they are %s\n", mine == twin ? "one" : "two");
	SAY("create a child", edge_object_create(handle, mine, NAME("inner"), &inner));
	SAY("a name with a dot", edge_object_create(handle, ROOT, NAME("a.b"), &found));
	SAY("no name", edge_object_create(handle, ROOT, "", 0, &found));
	SAY("a null name", edge_object_create(handle, ROOT, NULL, 4, &found));
	SAY("a negative length", edge_object_create(handle, ROOT, "mine", -1, &found));
	SAY("a long name", edge_object_create(handle, ROOT, "mine", 1 << 20, &found));
	SAY("in a missing object", edge_object_create(handle, MISSING, NAME("mine"), &found));
	SAY("null output pointer", edge_object_create(handle, ROOT, NAME("mine"), NULL));
	SAY("look", edge_object_find_start(handle, ROOT));
	SAY("first", edge_object_find(handle, ROOT, NAME("mine"), &found));
	printf("it is %s\n", found == (LATEST_FIRST ? twin : mine) ? "the first" : "ANOTHER");
	SAY("second", edge_object_find(handle, ROOT, NAME("mine"), &found));
	printf("it is %s\n", found == (LATEST_FIRST ? mine : twin) ? "the second" : "ANOTHER");
	SAY("third", edge_object_find(handle, ROOT, NAME("mine"), &found));
	SAY("start a search for a missing object", edge_object_find_start(handle, mine));
	SAY("it is not there", edge_object_find(handle, mine, NAME("stranger"), &found));
	SAY("null output pointer", edge_object_find(handle, mine, NAME("inner"), NULL));
	SAY("without a name", edge_object_find(handle, mine, NULL, 5, &found));
	SAY("key", edge_key_create(handle, mine, NAME("key"), "one", 3));
	SAY("once more", edge_key_create(handle, mine, NAME("key"), "twice", 5));
	show(handle, mine, "key");
	SAY("empty", edge_key_create(handle, mine, NAME("empty"), NULL, 0));
	show(handle, mine, "empty");
	SAY("without a name", edge_key_create(handle, mine, NULL, 3, "x", 1));
	SAY("without a value", edge_key_create(handle, mine, NAME("none"), NULL, 3));
	SAY("with a negative length", edge_key_create(handle, mine, NAME("none"), "x", -1));
	SAY("in a missing object", edge_key_create(handle, MISSING, NAME("key"), "x", 1));
	show(handle, MISSING, "key");
	SAY("get with null output pointers", edge_key_get(handle, mine, NAME("key"), NULL, NULL));
	SAY("destroy", edge_object_destroy(handle, mine));
	show(handle, mine, "key");
	SAY("again", edge_object_destroy(handle, mine));
	SAY("destroy its child", edge_object_destroy(handle, inner));
	SAY("the other one", edge_object_destroy(handle, twin));
	SAY("everything", edge_object_destroy(handle, ROOT));
}

#if GENERATION == 140
static const char *name_of(uint64_t handle, uint64_t object)
{
	static char names[4][MAX_LEN + 1];
	static int turn;
	char *name = names[++turn % 4];
	size_t len = 0;

	if (object == 0)
		return "nothing";
	if (edge_object_name_get(handle, object, name, &len) != 1)
		return "?";
	name[len] = 0;
	return name;
}

static void on_created(uint64_t handle, uint64_t first, uint64_t second, const char *name, size_t len)
{
	printf("  created %.*s: %s, in %s\n", (int)len, name, name_of(handle, first), name_of(handle, second));
}

static void on_destroyed(uint64_t handle, uint64_t parent, const char *name, size_t len)
{
	printf("  destroyed %.*s, in %s\n", (int)len, name, name_of(handle, parent));
}

static void on_key(uint64_t handle, int change, uint64_t first, uint64_t second, const char *object, size_t object_len,
		   const char *key, size_t key_len, const void *value, size_t value_len)
{
	static const char *const changes[] = {"created", "replaced", "deleted"};

	printf("  %s %.*s of %.*s: %s, around it %s,", changes[change], (int)key_len, key, (int)object_len, object,
	       name_of(handle, first), name_of(handle, second));
	print_value(value, value_len);
}

static void on_reload(uint64_t handle, int type)
{
	static const char *const types[] = {"begins", "ends", "has failed"};

	(void)handle;
	printf("  reading the file %s\n", types[type]);
}

static void typed(uint64_t handle)
{
	static const struct {
		const char *name;
		int type;
		size_t len;
	} kinds[] = {
		{"int16", 0, 2}, {"uint16", 1, 2}, {"int32", 2, 4}, {"uint32", 3, 4}, {"int64", 4, 8},
		{"uint64", 5, 8}, {"float", 6, 4}, {"double", 7, 8}, {"text", 8, 5}, {"any", 9, 3}, {"unknown", 77, 3},
	};
	static char big[4000];
	uint64_t mine = 0;
	unsigned int number = 0;
	char name[MAX_LEN + 1], value[MAX_LEN];
	void *memory = NULL;
	size_t len = 0, name_len = 0;
	int type = -1, error;

	printf("== typed keys\n");
	edge_object_create(handle, ROOT, NAME("kinds"), &mine);
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		SAY(kinds[i].name, edge_key_create_typed(handle, mine, kinds[i].name, "text\0xyz", kinds[i].len, kinds[i].type));
		error = edge_key_get_typed(handle, mine, kinds[i].name, value, &len, &type);
		printf("  %s, type %d", error_name(error), type);
		print_value(value, len);
		SAY("  one more", edge_key_increment(handle, mine, NAME(kinds[i].name), &number));
		SAY("  one less", edge_key_decrement(handle, mine, NAME(kinds[i].name), &number));
	}
	SAY("a wrong length", edge_key_create_typed(handle, mine, "int16", "abc", 3, 0));
	SAY("no name", edge_key_create_typed(handle, mine, NULL, "abc", 3, 0));
	SAY("no value", edge_key_create_typed(handle, mine, "int16", NULL, 2, 0));
	number = 41;
	edge_key_create(handle, mine, NAME("plain"), &number, sizeof(number));
	SAY("a number without a type", edge_key_increment(handle, mine, NAME("plain"), &number));
	printf("it is %u\n", number);
	SAY("back", edge_key_decrement(handle, mine, NAME("plain"), &number));
	printf("it is %u\n", number);
	SAY("a missing key", edge_key_increment(handle, mine, NAME("stranger"), &number));
	SAY("a missing key", edge_key_decrement(handle, mine, NAME("stranger"), &number));
	SAY("null output pointer", edge_key_increment(handle, mine, NAME("plain"), NULL));

	SAY("replace", edge_key_replace(handle, mine, NAME("text"), NULL, 0, NAME("other")));
	SAY("a missing key", edge_key_replace(handle, mine, NAME("stranger"), "a", 1, "b", 1));
	SAY("replace with a null value", edge_key_replace(handle, mine, NAME("text"), "a", 1, NULL, 1));
	memset(big, 'b', sizeof(big));
	SAY("a long value", edge_key_create(handle, mine, NAME("big"), big, sizeof(big)));
	SAY("key_get of the long value", edge_key_get(handle, mine, NAME("big"), value, (long *)&len));
	SAY("key_get_typed of the long value", edge_key_get_typed(handle, mine, "big", value, &len, &type));
	SAY("key_get_typed2 of the long value", edge_key_get_typed2(handle, mine, "big", &memory, &len, &type));
	printf("type %d", type);
	print_value(memory, len);
	memset(memory, 0, len + 1);
	SAY("into the same memory", edge_key_get_typed2(handle, mine, "text", &memory, &len, &type));
	print_value(memory, len);
	free(memory);
	SAY("null output pointer", edge_key_get_typed2(handle, mine, "text", NULL, &len, &type));
	SAY("null output pointer", edge_key_get_typed(handle, mine, "text", NULL, &len, &type));
	SAY("a missing key", edge_key_get_typed(handle, mine, "stranger", value, &len, &type));
	SAY("a missing key", edge_key_get_typed2(handle, mine, "stranger", &memory, &len, &type));

	SAY("key_iter without a start", edge_key_iter(handle, mine, name, &name_len, value, &len));
	SAY("keys", edge_key_iter_start(handle, mine));
	while ((error = edge_key_iter(handle, mine, name, &name_len, value, &len)) == 1 || error == 26) {
		if (error == 26) {
			printf("  one that is too long\n");
			continue;
		}
		printf("  %.*s%s", (int)name_len, name, name[name_len] ? " WITHOUT AN END" : "");
		print_value(value, len);
	}
	SAY("the end", error);
	edge_key_iter_start(handle, mine);
	SAY("with its type", edge_key_iter_typed(handle, mine, name, value, &len, &type));
	printf("  %s, type %d\n", name, type);
	memory = NULL;
	SAY("of any length", edge_key_iter_typed2(handle, mine, name, &memory, &len, &type));
	printf("  %s, type %d", name, type);
	print_value(memory, len);
	free(memory);
	SAY("null output pointer", edge_key_iter_typed(handle, mine, NULL, value, &len, &type));
	SAY("null output pointer", edge_key_iter_typed2(handle, mine, name, NULL, &len, &type));
	SAY("delete", edge_key_delete(handle, mine, NAME("text"), "whatever", 8));
	SAY("again", edge_key_delete(handle, mine, NAME("text"), NULL, 0));
	SAY("it is gone", edge_key_get_typed(handle, mine, "text", value, &len, &type));
	edge_object_destroy(handle, mine);
}

static void tree(uint64_t handle)
{
	uint64_t mine = 0, first = 0, second = 0, found = 0, parent = 1;
	char name[MAX_LEN];
	size_t len = 0;

	printf("== object tree traversal\n");
	edge_object_create(handle, ROOT, NAME("tree"), &mine);
	edge_object_create(handle, mine, NAME("left"), &first);
	edge_object_create(handle, mine, NAME("right"), &second);
	SAY("object_iter without a start", edge_object_iter(handle, mine, &found, name, &len));
	SAY("destroy an iterator without a start", edge_object_iter_destroy(handle, mine));
	SAY("object_find without a start", edge_object_find(handle, mine, NAME("left"), &found));
	SAY("destroy an iterator without a start", edge_object_find_destroy(handle, mine));
	SAY("begin", edge_object_iter_start(handle, mine));
	while (edge_object_iter(handle, mine, &found, name, &len) == 1) {
		int error = edge_object_parent_get(handle, found, &parent);

		printf("  %.*s is in %s: %s\n", (int)len, name, name_of(handle, parent), error_name(error));
	}
	SAY("destroy a finished iterator", edge_object_iter_destroy(handle, mine));
	edge_object_iter_start(handle, mine);
	SAY("destroy an unused iterator", edge_object_iter_destroy(handle, mine));
	edge_object_find_start(handle, mine);
	SAY("find", edge_object_find(handle, mine, NAME("right"), &found));
	SAY("end", edge_object_find_destroy(handle, mine));
	SAY("the root's parent", edge_object_parent_get(handle, ROOT, &parent));
	printf("it is %lu; the root is called %s\n", (unsigned long)parent, name_of(handle, ROOT));
	SAY("parent of a missing object", edge_object_parent_get(handle, MISSING, &parent));
	SAY("name of a missing object", edge_object_name_get(handle, MISSING, name, &len));
	SAY("null output pointer", edge_object_parent_get(handle, mine, NULL));
	SAY("null output pointer", edge_object_name_get(handle, mine, NULL, &len));
	SAY("null output pointer", edge_object_iter(handle, mine, NULL, name, &len));
	edge_object_destroy(handle, mine);
}

/* The runtime objects of corosync 1, which tools of that time read. */
static void runtime(uint64_t handle)
{
	static const char *const path[] = {"runtime", "totem", "pg", "mrp", "srp"};
	uint64_t object = ROOT;
	char value[MAX_LEN];
	size_t len = 0;
	int type = -1;

	printf("== runtime objects\n");
	for (size_t i = 0; i < sizeof(path) / sizeof(path[0]); i++)
		object = object_of(handle, object, path[i]);
	SAY("figures", edge_key_get_typed(handle, object, "operational_entered", value, &len, &type));
	printf("type %d, %zu bytes\n", type, len);
	object = object_of(handle, object_of(handle, object, "members"), "1");
	show(handle, object, "status");
	show(handle, object, "ip");
	object = object_of(handle, object_of(handle, ROOT, "runtime"), "connections");
	SAY("connections", edge_key_get_typed(handle, object, "active", value, &len, &type));
	SAY("write a read-only counter", edge_key_create(handle, object, NAME("active"), "x", 1));
}

static int readable(uint64_t handle, int ms)
{
	struct pollfd entry = {-1, POLLIN, 0};

	edge_fd_get(handle, &entry.fd);
	return poll(&entry, 1, ms) == 1;
}

static void changes(uint64_t handle)
{
	uint64_t tracks = new_handle(), mine = 0, inner = 0, deep = 0;
	unsigned int number = 7;
	char text[64] = "";

	printf("== change tracking\n");
	edge_object_create(handle, ROOT, NAME("watched"), &mine);
	edge_object_create(handle, mine, NAME("inner"), &inner);
	SAY("track all", edge_track_changes(tracks, mine, 1));
	SAY("nothing", edge_dispatch(tracks, ALL));
	edge_object_create(handle, inner, NAME("deep"), &deep);
	edge_key_create_typed(handle, deep, "key", &number, sizeof(number), 3);
	edge_key_increment(handle, deep, NAME("key"), &number);
	edge_key_delete(handle, deep, NAME("key"), NULL, 0);
	SAY("one", edge_dispatch(tracks, ONE));
	SAY("the rest", edge_dispatch(tracks, ALL));
	edge_object_destroy(handle, inner);
	SAY("destroyed", edge_dispatch(tracks, ALL));
	SAY("stop", edge_stop_track_changes(tracks));
	SAY("again", edge_stop_track_changes(tracks));
	edge_key_create(handle, mine, NAME("key"), "x", 1);
	printf("there is %s to dispatch\n", readable(tracks, 60) ? "something" : "nothing");

	SAY("track one level", edge_track_changes(tracks, mine, 0));
	edge_object_create(handle, mine, NAME("near"), &inner);
	edge_object_create(handle, inner, NAME("far"), &deep);
	edge_key_create(handle, inner, NAME("far"), "x", 1);
	edge_key_create(handle, mine, NAME("near"), "x", 1);
	SAY("changes at that level", edge_dispatch(tracks, ALL));
	edge_object_destroy(handle, mine);
	SAY("destroyed", edge_dispatch(tracks, ALL));
	SAY("track a missing object", edge_track_changes(tracks, MISSING, 1));
	edge_stop_track_changes(tracks);

	SAY("track the root", edge_track_changes(tracks, ROOT, 1));
	SAY("reload the configuration", edge_reload(handle, 0, text, sizeof(text)));
	while (readable(tracks, 200))
		edge_dispatch(tracks, ONE);
	SAY("write it", edge_write(handle, text, sizeof(text)));
	printf("text: [%s]\n", text);
	edge_finalize(tracks);
}

static void context(uint64_t handle)
{
	const void *got = NULL;

	printf("== context\n");
	SAY("get", edge_context_get(handle, &got));
	printf("it is %s\n", got ? "SOMETHING" : "null");
	SAY("set", edge_context_set(handle, &handle));
	SAY("get", edge_context_get(handle, &got));
	printf("it is %s\n", got == &handle ? "the same" : "ANOTHER");
	SAY("null output pointer", edge_context_get(handle, NULL));
	SAY("fd_get with a null pointer", edge_fd_get(handle, NULL));
}
#else
/* Generation 80 never calls these four functions. They exist because confdb_edge.h declares them. */
static inline void on_created(uint64_t handle, uint64_t first, uint64_t second, const char *name, size_t len)
{
	printf("%d %d %d %p %zu\n", handle != 0, first != 0, second != 0, (const void *)name, len);
}

static inline void on_destroyed(uint64_t handle, uint64_t parent, const char *name, size_t len)
{
	on_created(handle, parent, 0, name, len);
}

static inline void on_key(uint64_t handle, int change, uint64_t first, uint64_t second, const char *object,
			  size_t object_len, const char *key, size_t key_len, const void *value, size_t value_len)
{
	on_created(handle, first, second, object, object_len);
	on_created(handle, (uint64_t)change, 0, key, key_len);
	on_created(handle, 0, 0, value, value_len);
}

static inline void on_reload(uint64_t handle, int type)
{
	on_created(handle, (uint64_t)type, 0, NULL, 0);
}
#endif

static void bad_handles(const char *title, uint64_t handle)
{
	uint64_t object = 0;
	char value[MAX_LEN];
	long len = 0;

	printf("== %s\n", title);
	SAY("finalize", edge_finalize(handle));
	SAY("create", edge_object_create(handle, ROOT, NAME("mine"), &object));
	SAY("destroy", edge_object_destroy(handle, ROOT));
	SAY("set", edge_key_create(handle, ROOT, NAME("key"), "x", 1));
	SAY("get", edge_key_get(handle, ROOT, NAME("key"), value, &len));
	SAY("look", edge_object_find_start(handle, ROOT));
	SAY("find", edge_object_find(handle, ROOT, NAME("mine"), &object));
#if GENERATION == 140
	const void *context;
	void *memory = NULL;
	unsigned int number;
	size_t size, other;
	int fd;

	SAY("descriptor", edge_fd_get(handle, &fd));
	SAY("one", edge_dispatch(handle, ONE));
	SAY("all", edge_dispatch(handle, ALL));
	SAY("blocking dispatch", edge_dispatch(handle, BLOCKING));
	SAY("context", edge_context_get(handle, &context));
	SAY("context", edge_context_set(handle, NULL));
	SAY("write", edge_write(handle, value, sizeof(value)));
	SAY("read again", edge_reload(handle, 1, value, sizeof(value)));
	SAY("track", edge_track_changes(handle, ROOT, 0));
	SAY("stop", edge_stop_track_changes(handle));
	SAY("parent", edge_object_parent_get(handle, ROOT, &object));
	SAY("name", edge_object_name_get(handle, ROOT, value, &size));
	SAY("find_destroy", edge_object_find_destroy(handle, ROOT));
	SAY("begin", edge_object_iter_start(handle, ROOT));
	SAY("go on", edge_object_iter(handle, ROOT, &object, value, &size));
	SAY("end", edge_object_iter_destroy(handle, ROOT));
	SAY("set", edge_key_create_typed(handle, ROOT, "key", "x", 1, 9));
	SAY("delete", edge_key_delete(handle, ROOT, NAME("key"), NULL, 0));
	SAY("replace", edge_key_replace(handle, ROOT, NAME("key"), NULL, 0, "x", 1));
	SAY("one more", edge_key_increment(handle, ROOT, NAME("key"), &number));
	SAY("one less", edge_key_decrement(handle, ROOT, NAME("key"), &number));
	SAY("get", edge_key_get_typed(handle, ROOT, "key", value, &size, &fd));
	SAY("get", edge_key_get_typed2(handle, ROOT, "key", &memory, &size, &fd));
	SAY("keys", edge_key_iter_start(handle, ROOT));
	SAY("next", edge_key_iter(handle, ROOT, value, &size, value, &other));
	SAY("next", edge_key_iter_typed(handle, ROOT, value, value, &size, &fd));
	SAY("next", edge_key_iter_typed2(handle, ROOT, value, &memory, &size, &fd));
#endif
}

int main(void)
{
	uint64_t handle, ended, other = 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	alarm(110);
	handle = new_handle();
	file(handle);
	objects(handle);
#if GENERATION == 140
	typed(handle);
	tree(handle);
	runtime(handle);
	changes(handle);
	context(handle);
#endif
	SAY("finalize", edge_finalize(handle));
	bad_handles("handle 0", 0);
	bad_handles("a handle that was never issued", 0x1234567800000000u);
	ended = new_handle();
	edge_finalize(ended);
	bad_handles("a handle that was finalized", ended);
	printf("== initialize\n");
	SAY("with null callbacks", edge_initialize(&other, NO_FUNCTIONS));
	edge_finalize(other);
	SAY("without callbacks", edge_initialize(&other, NO_STRUCT));
	edge_finalize(other);
	SAY("null handle pointer", edge_initialize(NULL, NO_STRUCT));
	setenv("EVENSONG_RUN_DIR", "/nonexistent", 1);
	SAY("without a daemon", edge_initialize(&other, NO_STRUCT));
	return 0;
}
