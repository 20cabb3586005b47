/* A member of the evs group "stream" that can be built for every historical libevs. See stream.h for its commands. */
#include "evs_edge.h"
#include "stream.h"

static uint64_t handle;

/* Old generations identify a node by address. In these tests, the last number of the address is the node id. */
static const char *number_of(const char *text)
{
	const char *dot = strrchr(text, '.');

	return dot ? dot + 1 : text;
}

static void on_message(const char *from, const char *msg, long len)
{
	printf("from %s: %.*s\n", number_of(from), (int)len, msg);
}

static void print_nodes(const char *title, const struct nodes *nodes)
{
	printf("%s", title);
	for (long i = 0; i < nodes->count; i++)
		printf(" %s", number_of(nodes->text[i]));
}

static void on_configuration(const struct nodes *members, const struct nodes *left, const struct nodes *joined)
{
	print_nodes("members", members);
	print_nodes(", left", left);
	print_nodes(", joined", joined);
	putchar('\n');
}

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
	static char group[1][GROUP] = {"stream"};
	const char *error = error_name(edge_initialize(&handle, BOTH));
	int fd;

	setvbuf(stdout, NULL, _IOLBF, 0);
	if (strcmp(error, "OK"))
		stop("initialize", error);
	error = error_name(edge_join(handle, group, 1));
	if (strcmp(error, "OK"))
		stop("join", error);
	edge_fd_get(handle, &fd);
	printf("ready\n");
	main_loop(fd);
}
