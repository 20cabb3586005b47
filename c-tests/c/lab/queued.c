/*
 * queued GROUP: a cpg client that makes calls behind its own queued messages, or watches such a client. It dispatches
 * whenever it has nothing else to do, and answers each command on standard input with "done RESULT MS SENT RECEIVED".
 *
 *   send COUNT SIZE   send, retrying on CS_ERR_TRY_AGAIN, until COUNT messages are accepted or an error occurs
 *   try SIZE          one attempt to send
 *   join, leave, query, finalize, initialize, state
 *
 * A change of the group prints "joined RECEIVED" or "left RECEIVED REASON" to standard error, unless it concerns this
 * process. A message out of sequence ends the program.
 */
#include "../behaviour/observe.h"

static cpg_handle_t handle;
static struct cpg_name group;
static int sent, fd = -1;

static void deliver(cpg_handle_t own, const struct cpg_name *name, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	(void)own, (void)name, (void)node, (void)pid, (void)len;
	if (!sent && memcmp(msg, &messages, sizeof messages))
		exit(3);
	messages++;
}

static void change(cpg_handle_t own, const struct cpg_name *name, const struct cpg_address *all, size_t count,
		   const struct cpg_address *left, size_t left_count, const struct cpg_address *new, size_t new_count)
{
	uint32_t node;

	(void)name, (void)all, (void)count;
	if (sent || cpg_local_get(own, &node) != CS_OK)
		return;
	if (left_count && left->nodeid != node)
		fprintf(stderr, "left %d %u\n", messages, left->reason);
	if (new_count && new->nodeid != node)
		fprintf(stderr, "joined %d\n", messages);
}

static cs_error_t initialize(void)
{
	cs_error_t result = cpg_initialize(&handle, &(cpg_callbacks_t){deliver, change});

	return result == CS_OK ? cpg_fd_get(handle, &fd) : result;
}

static cs_error_t send_one(size_t size)
{
	static char payload[4 << 20];
	cs_error_t result;

	memcpy(payload, &sent, sizeof sent);
	result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &(struct iovec){payload, size}, 1);
	sent += result == CS_OK;
	return result;
}

static cs_error_t send_many(int count, size_t size)
{
	cs_error_t result = CS_OK;

	for (int end = sent + count; sent < end && (result == CS_OK || result == CS_ERR_TRY_AGAIN);) {
		if ((result = send_one(size)) == CS_ERR_TRY_AGAIN && readable(handle, 2))
			result = cpg_dispatch(handle, CS_DISPATCH_ALL);
	}
	return result;
}

static cs_error_t execute(const char *line)
{
	struct cpg_address list[CPG_MEMBERS_MAX];
	int count = CPG_MEMBERS_MAX;
	size_t size;

	if (sscanf(line, "send %d %zu", &count, &size) == 2)
		return send_many(count, size);
	if (sscanf(line, "try %zu", &size) == 1)
		return send_one(size);
	if (!strcmp(line, "join\n"))
		return cpg_join(handle, &group);
	if (!strcmp(line, "leave\n"))
		return cpg_leave(handle, &group);
	if (!strcmp(line, "query\n"))
		return cpg_membership_get(handle, &group, list, &count);
	if (!strcmp(line, "finalize\n"))
		return fd = -1, cpg_finalize(handle);
	if (!strcmp(line, "initialize\n"))
		return initialize();
	return strcmp(line, "state\n") ? CS_ERR_INVALID_PARAM : CS_OK;
}

int main(int argc, char **argv)
{
	char line[64];

	if (argc != 2 || initialize() != CS_OK)
		return 2;
	group = named(argv[1]);
	setvbuf(stdout, NULL, _IOLBF, 0);
	for (;;) {
		struct pollfd polled[] = {{STDIN_FILENO, POLLIN, 0}, {fd, POLLIN, 0}};
		cs_error_t result;
		long start;

		poll(polled, 2, -1);
		if (polled[1].revents && cpg_dispatch(handle, CS_DISPATCH_ALL) != CS_OK)
			fd = -1;
		if (!polled[0].revents)
			continue;
		if (!fgets(line, sizeof line, stdin))
			return 0;
		start = now_ms();
		result = execute(line);
		printf("done %d %ld %d %d\n", result, now_ms() - start, sent, messages);
	}
}
