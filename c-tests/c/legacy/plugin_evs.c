/* A plug-in that uses one generation (historical release) of libevs. plugins.c loads several into one process. */
#define _GNU_SOURCE
#include "evs_edge.h"
#include <dlfcn.h>

static int messages, configurations;
static long length;

static void on_message(const char *from, const char *msg, long len)
{
	(void)from, (void)msg;
	messages++;
	length = len;
}

static void on_configuration(const struct nodes *members, const struct nodes *left, const struct nodes *joined)
{
	(void)members, (void)left, (void)joined;
	configurations++;
}

/*
 * Joins a group, sends a message and receives it, dispatching one event at a time. The dispatch flags differ between
 * generations, so with the wrong library the dispatch would return too early or never.
 */
const char *plugin_run(void)
{
	static char result[200], group[1][GROUP];
	struct iovec part = {"message", 7};
	uint64_t handle = 0;
	/*
	 * `first` is the error of initialize if that fails, and otherwise the result of the first dispatch. `second`
	 * is the same for the join and the second dispatch. `third` is the result of the send. 1 is EVS_OK.
	 */
	int first, second, third;
	Dl_info library = {0};

	snprintf(group[0], GROUP, "plug-in %d", GENERATION);
	messages = configurations = 0;
	first = edge_initialize(&handle, BOTH);
	second = edge_join(handle, group, 1);
	first = first == 1 ? edge_dispatch(handle, ONE) : first;
	third = edge_mcast_joined(handle, AGREED, &part, 1);
	second = second == 1 ? edge_dispatch(handle, ONE) : second;
	snprintf(result, sizeof(result), "%s %s %s, %d messages, %ld bytes", error_name(first), error_name(second),
		 error_name(third), messages, length);
	edge_finalize(handle);
	dladdr((void *)evs_join, &library);
	snprintf(result + strlen(result), sizeof(result) - strlen(result), ", by %s",
		 library.dli_fname ? strrchr(library.dli_fname, '/') + 1 : "nobody");
	return result;
}
