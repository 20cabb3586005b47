/* A member of the cpg group "stream" that can be built for every historical libcpg. See stream.h for its commands. */
#include "cpg_edge.h"
#include "stream.h"

static uint64_t handle;

static void on_message(uint64_t from_handle, const struct name *group, uint32_t node, uint32_t pid, const char *msg,
		       long len)
{
	(void)from_handle;
	printf("in %.*s from %u/%u: %.*s\n", (int)group->length, group->value, node, pid, (int)len, msg);
}

static void print_members(const char *title, const struct member *list, long count)
{
	printf("%s", title);
	for (long i = 0; i < count; i++)
		printf(" %u/%u/%u", list[i].node, list[i].pid, list[i].reason);
}

static void on_change(uint64_t of_handle, const struct name *group, const struct member *members, long members_count,
		      const struct member *left, long left_count, const struct member *joined, long joined_count)
{
	(void)of_handle;
	printf("%.*s:", (int)group->length, group->value);
	print_members(" members", members, members_count);
	print_members(", left", left, left_count);
	print_members(", joined", joined, joined_count);
	putchar('\n');
}

#if GENERATION == 140
static void on_ring(uint64_t of_handle, uint32_t node, uint64_t seq, uint32_t count, const uint32_t *members)
{
	(void)of_handle, (void)node, (void)seq, (void)count, (void)members;
}
#endif

static void dispatch(void)
{
	const char *error = error_name(edge_dispatch(handle, ALL));

	if (strcmp(error, "OK"))
		stop("dispatch", error);
}

static int send_text(const char *text)
{
	struct iovec part = {(void *)(uintptr_t)text, strlen(text)};
	const char *error = error_name(edge_mcast_joined(handle, AGREED, &part, 1));

	if (strcmp(error, "OK") && strcmp(error, "TRY_AGAIN"))
		stop("send", error);
	return !strcmp(error, "OK");
}

static void finish(void)
{
	edge_finalize(handle);
}

int main(void)
{
	struct name group = {6, "stream"};
	const char *error = error_name(edge_initialize(&handle, BOTH));
	int fd;

	setvbuf(stdout, NULL, _IOLBF, 0);
	if (strcmp(error, "OK"))
		stop("initialize", error);
	error = error_name(edge_join(handle, &group));
	if (strcmp(error, "OK"))
		stop("join", error);
	edge_fd_get(handle, &fd);
	printf("ready\n");
	main_loop(fd);
}
