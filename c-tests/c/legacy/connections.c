/*
 * Tests the runtime statistics in the confdb of corosync 1, on which monitoring tools of that time depend. Each IPC
 * connection is an object below runtime.connections with its own counters, and trackers see it being created and
 * destroyed. With an argument, the program instead waits for a change of the Totem statistics, which needs a ring of
 * several nodes.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include "confdb_edge.h"

#include <poll.h>
#include <unistd.h>

#define NAME(text) (text), (long)strlen(text)

/* The key that wait_for() is waiting for, and the number of notifications about it. */
static char wanted[64];
static int notifications;
/* The name of the key that on_key() printed last, or "created" if on_created() has run since. */
static char last[64];

/* Replaces the name of this program's own connection, which differs between runs, with fixed text. */
static const char *normalized(const char *name, size_t len)
{
	static char out[MAX_LEN + 1], own[64];
	char comm[32] = "";
	FILE *file = fopen("/proc/self/comm", "r");

	if (!file || fscanf(file, "%31s", comm) != 1)
		printf("NO NAME\n");
	if (file)
		fclose(file);
	snprintf(out, sizeof(out), "%.*s", (int)len, name);
	snprintf(own, sizeof(own), "%s:CONFDB:%d:", comm, (int)getpid());
	return strncmp(out, own, strlen(own)) == 0 && atoi(out + strlen(own)) > 0 ? "this program's" : out;
}

static const char *name_of(uint64_t handle, uint64_t object)
{
	static char name[MAX_LEN + 1];
	size_t len = 0;

	return edge_object_name_get(handle, object, name, &len) == 1 ? normalized(name, len) : "?";
}

static void on_created(uint64_t handle, uint64_t first, uint64_t second, const char *name, size_t len)
{
	printf("  created %s", normalized(name, len));
	printf(" in %s,", name_of(handle, second));
	printf(" which is %s\n", name_of(handle, first));
	strcpy(last, "created");
}

static void on_destroyed(uint64_t handle, uint64_t parent, const char *name, size_t len)
{
	printf("  destroyed %s", normalized(name, len));
	printf(" in %s\n", name_of(handle, parent));
}

static void on_key(uint64_t handle, int change, uint64_t first, uint64_t second, const char *object, size_t object_len,
		   const char *key, size_t key_len, const void *value, size_t value_len)
{
	static const char *const changes[] = {"created", "replaced", "deleted"};
	uint64_t number = 0;

	(void)handle, (void)first, (void)second;
	if (*wanted) {
		notifications += key_len == strlen(wanted) && memcmp(key, wanted, key_len) == 0;
		return;
	}
	/* Skip replacements (change 1) of a connection's counters, whose values differ between runs. */
	if (change == 1 && strncmp(object, "connections", object_len) != 0)
		return;
	memcpy(&number, value, value_len < 8 ? value_len : 8);
	printf("  %s %.*s of %s: ", changes[change], (int)key_len, key, normalized(object, object_len));
	snprintf(last, sizeof(last), "%.*s", (int)key_len, key);
	printf(number == (uint64_t)getpid() ? "this process\n" : "%lu\n", (unsigned long)number);
}

static void on_reload(uint64_t handle, int type)
{
	printf("  READ AGAIN %d %d\n", handle != 0, type);
}

static uint64_t new_handle(void)
{
	uint64_t handle = 0;

	if (edge_initialize(&handle, ALL_FUNCTIONS) != 1)
		printf("NO HANDLE\n");
	return handle;
}

static uint64_t find(uint64_t handle, const char *const *path)
{
	uint64_t object = ROOT;

	for (; *path; path++) {
		if (edge_object_find_start(handle, object) != 1 || edge_object_find(handle, object, NAME(*path), &object) != 1)
			printf("NO %s\n", *path);
	}
	return object;
}

static int dispatch(uint64_t handle)
{
	struct pollfd entry = {-1, POLLIN, 0};

	edge_fd_get(handle, &entry.fd);
	return poll(&entry, 1, 20000) == 1 && edge_dispatch(handle, ONE) == 1;
}

/* Dispatches until `last` equals `what`. */
static void until(uint64_t handle, const char *what)
{
	*last = 0;
	while (strcmp(last, what) != 0) {
		if (!dispatch(handle)) {
			printf("NOTHING COMES\n");
			return;
		}
	}
}

/* Prints every connection object, with the name, type and size of each of its keys. */
static void list(uint64_t handle, uint64_t connections)
{
	char name[MAX_LEN + 1], value[MAX_LEN];
	uint64_t object = 0;
	size_t len = 0;
	int type = -1;

	edge_object_iter_start(handle, connections);
	while (edge_object_iter(handle, connections, &object, name, &len) == 1) {
		printf("%s\n", normalized(name, len));
		edge_key_iter_start(handle, object);
		while (edge_key_iter_typed(handle, object, name, value, &len, &type) == 1)
			printf("  %s: type %d, %zu bytes\n", name, type, len);
	}
}

/* Waits for a change of the given counter. The daemon polls tracked statistics every 1.5 s. */
static void wait_for(uint64_t handle, const char *key)
{
	snprintf(wanted, sizeof(wanted), "%s", key);
	while (notifications == 0 && dispatch(handle))
		;
	printf("%s: %s\n", key, notifications ? "told" : "NOT TOLD");
	notifications = 0;
	*wanted = 0;
}

int main(int argc, char **argv)
{
	static const char *const all[] = {"runtime", "connections", NULL};
	static const char *const srp[] = {"runtime", "totem", "pg", "mrp", "srp", NULL};
	uint64_t handle = new_handle(), other, connections = find(handle, all);

	(void)argv;
	setvbuf(stdout, NULL, _IOLBF, 0);
	alarm(110);
	if (argc > 1) {
		edge_track_changes(handle, find(handle, srp), 1);
		wait_for(handle, "orf_token_rx");
		return 0;
	}
	list(handle, connections);
	printf("one level: %d\n", (int)edge_track_changes(handle, connections, 0));
	other = new_handle();
	until(handle, "created");
	edge_finalize(other);
	until(handle, "closed");
	edge_stop_track_changes(handle);
	printf("all of it: %d\n", (int)edge_track_changes(handle, connections, 1));
	other = new_handle();
	until(handle, "flow_control_count");
	edge_finalize(other);
	until(handle, "closed");
	wait_for(handle, "requests");
	edge_finalize(handle);
	return 0;
}
