/*
 * chat - multicasts each input line to a process group; all members print the lines in the same order.
 *
 * cc -o chat chat.c $(pkg-config --cflags --libs libcpg libcorosync_common)
 */
#include <corosync/corotypes.h>
#include <corosync/cpg.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void must(cs_error_t error, const char *what)
{
	if (error == CS_OK)
		return;
	fprintf(stderr, "%s: %s\n", what, cs_strerror(error));
	exit(1);
}

static const char *reason_name(uint32_t reason)
{
	switch (reason) {
	case CPG_REASON_JOIN:     return "JOIN";
	case CPG_REASON_LEAVE:    return "LEAVE";
	case CPG_REASON_PROCDOWN: return "PROCDOWN";
	case CPG_REASON_NODEDOWN: return "NODEDOWN";
	case CPG_REASON_NODEUP:   return "NODEUP";
	default:                  return "UNDEFINED";
	}
}

/* Every member gets each message, even its sender. A message has no terminating NUL. */
static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *text,
		       size_t len)
{
	(void)handle, (void)group;
	printf("%u/%u: %.*s\n", node, pid, (int)len, (const char *)text);
}

/* A change of the group has its place in the same order as the messages. */
static void on_change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		      size_t member_count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	size_t i;

	(void)handle, (void)group, (void)members;
	for (i = 0; i < left_count; i++)
		printf("%u/%u has left (%s)\n", left[i].nodeid, left[i].pid, reason_name(left[i].reason));
	for (i = 0; i < joined_count; i++)
		printf("%u/%u is here (%s)\n", joined[i].nodeid, joined[i].pid, reason_name(joined[i].reason));
	printf("%zu in the room\n", member_count);
}

int main(void)
{
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = on_message, .cpg_confchg_fn = on_change };
	struct cpg_name group = { .length = 4, .value = "chat" };
	struct pollfd ready[2] = { { .fd = STDIN_FILENO, .events = POLLIN }, { .events = POLLIN } };
	char line[1024];
	cpg_handle_t handle;
	struct iovec text;
	cs_error_t error;

	/* poll cannot see lines that wait in the buffer of stdio. */
	setvbuf(stdin, NULL, _IONBF, 0);
	setvbuf(stdout, NULL, _IOLBF, 0);
	must(cpg_initialize(&handle, &callbacks), "cpg_initialize");
	must(cpg_fd_get(handle, &ready[1].fd), "cpg_fd_get");
	/* The daemon refuses a join while the ring changes. */
	while ((error = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN)
		usleep(10000);
	must(error, "cpg_join");
	for (;;) {
		if (poll(ready, 2, -1) < 0)
			continue;
		/* The callbacks run only inside cpg_dispatch. */
		if (ready[1].revents)
			must(cpg_dispatch(handle, CS_DISPATCH_ALL), "cpg_dispatch");
		if (!ready[0].revents)
			continue;
		if (fgets(line, sizeof(line), stdin) == NULL)
			break;
		text.iov_base = line;
		text.iov_len = strcspn(line, "\n");
		/* Backpressure: dispatch pending events, then retry. */
		while ((error = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &text, 1)) == CS_ERR_TRY_AGAIN)
			must(cpg_dispatch(handle, CS_DISPATCH_ALL), "cpg_dispatch");
		must(error, "cpg_mcast_joined");
	}
	must(cpg_finalize(handle), "cpg_finalize");
	return 0;
}
