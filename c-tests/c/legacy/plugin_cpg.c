/* A plug-in that uses one generation (historical release) of libcpg. plugins.c loads several into one process. */
#define _GNU_SOURCE
#include "cpg_edge.h"
#include <dlfcn.h>

static int messages;
static long length;

static void on_message(uint64_t handle, const struct name *group, uint32_t node, uint32_t pid, const char *msg,
		       long len)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)msg;
	messages++;
	length = len;
}

static void on_change(uint64_t handle, const struct name *group, const struct member *members, long members_count,
		      const struct member *left, long left_count, const struct member *joined, long joined_count)
{
	(void)handle, (void)group, (void)members, (void)members_count, (void)left, (void)left_count, (void)joined;
	(void)joined_count;
}

#if GENERATION == 140
static void on_ring(uint64_t handle, uint32_t node, uint64_t seq, uint32_t count, const uint32_t *members)
{
	(void)handle, (void)node, (void)seq, (void)count, (void)members;
}
#endif

/*
 * Joins a group, sends a message and receives it, dispatching one event at a time. The dispatch flags differ between
 * generations, so with the wrong library the dispatch would return too early or never.
 */
const char *plugin_run(void)
{
	static char result[200];
	struct name group = {.length = (uint32_t)snprintf(group.value, NAME, "plug-in %d", GENERATION)};
	struct iovec part = {"message", 7};
	uint64_t handle = 0;
	/*
	 * `first` is the error of initialize, or else the result of the first dispatch. `second` is the error of the
	 * join, or else the result of the second dispatch. `third` is the result of the send.
	 */
	int first, second, third;
	Dl_info library = {0};

	messages = 0;
	first = edge_initialize(&handle, BOTH);
	second = edge_join(handle, &group);
	first = first == 1 ? edge_dispatch(handle, ONE) : first;
	third = edge_mcast_joined(handle, AGREED, &part, 1);
	second = second == 1 ? edge_dispatch(handle, ONE) : second;
	snprintf(result, sizeof(result), "%s %s %s, %d messages, %ld bytes", error_name(first), error_name(second),
		 error_name(third), messages, length);
	edge_finalize(handle);
	dladdr((void *)cpg_join, &library);
	snprintf(result + strlen(result), sizeof(result) - strlen(result), ", by %s",
		 library.dli_fname ? strrchr(library.dli_fname, '/') + 1 : "nobody");
	return result;
}
