/*
 * The evs counterpart of member.c: it joins two groups and validates the messages that it receives. It accepts the
 * commands "rate" and "mark" of member.c, prints the same kinds of lines, and ignores its arguments.
 *
 * evs identifies nodes but not processes, so every pid is printed as 0, and each configuration change is printed as
 * both a "v" and an "r" line. Messages are sent alternately with evs_mcast_joined and evs_mcast_groups. When the number
 * of members changes, evs_membership_get must agree with the callback; otherwise the program prints "differs" and both
 * counts. The "gone" line has only the error code. The "sent" line has the next message number instead of a count.
 */
#include <corosync/evs.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define LONGEST 20000
#define MAGIC 0x65767321u
#define NODES 128

struct head {
	uint32_t magic, node, length, sum;
	uint64_t number;
	char mark[32];
};

static unsigned char buffer[LONGEST];
static char mark[32];
static uint64_t sent;
static long rate;
static unsigned int self, reported[NODES];
static size_t reported_count;

static uint32_t sum(const unsigned char *bytes, size_t len)
{
	uint32_t value = 2166136261u;

	while (len--)
		value = (value ^ *bytes++) * 16777619u;
	return value;
}

static void deliver(hdb_handle_t handle, unsigned int node, const void *msg, size_t len)
{
	struct head head;

	(void)handle;
	if (len < sizeof head) {
		printf("bad %u 0 0 short\n", node);
		return;
	}
	memcpy(&head, msg, sizeof head);
	if (head.magic != MAGIC || head.node != node || head.length != len ||
	    head.sum != sum((const unsigned char *)msg + sizeof head, len - sizeof head))
		printf("bad %u 0 %llu content\n", node, (unsigned long long)head.number);
	else if (head.mark[0])
		printf("mark %u 0 %s\n", node, head.mark);
	else
		printf("m %u 0 %llu 1\n", node, (unsigned long long)head.number);
}

static void confchg(hdb_handle_t handle, const unsigned int *members, size_t member_count, const unsigned int *left,
		    size_t left_count, const unsigned int *joined, size_t joined_count, const struct evs_ring_id *ring)
{
	(void)handle;
	/* The reasons are those of cpg: 4 is CPG_REASON_NODEUP, and 3 is CPG_REASON_NODEDOWN. */
	printf("v");
	for (size_t at = 0; at < member_count; at++)
		printf(" %u:0", members[at]);
	for (size_t at = 0; at < joined_count; at++)
		printf(" +%u:0:4", joined[at]);
	for (size_t at = 0; at < left_count; at++)
		printf(" -%u:0:3", left[at]);
	printf("\nr %u %llu", ring->nodeid, (unsigned long long)ring->seq);
	for (size_t at = 0; at < member_count; at++)
		printf(" %u", members[at]);
	printf("\n");
	reported_count = member_count < NODES ? member_count : NODES;
	memcpy(reported, members, reported_count * sizeof *reported);
}

/*
 * Checks that evs_membership_get agrees with the last confchg callback. Once the reply has arrived, all earlier events
 * are pending, so one dispatch catches up with the reply. If the callback's list then differs, the ring may have
 * changed after the reply, so the query is repeated.
 */
static void compare(evs_handle_t handle)
{
	unsigned int queried[NODES], node;
	size_t count;

	for (int changes = 0; changes < 100; changes++) {
		count = NODES;
		/* A failure means that the connection is lost, which the next dispatch reports. */
		if (evs_membership_get(handle, &node, queried, &count) != CS_OK)
			return;
		if (node != self)
			printf("bad %u 0 0 membership\n", node);
		evs_dispatch(handle, CS_DISPATCH_ALL);
		if (count == reported_count && !memcmp(queried, reported, count * sizeof *reported))
			return;
	}
	printf("differs %zu %zu\n", count, reported_count);
}

static cs_error_t send_one(evs_handle_t handle, const struct evs_group *groups)
{
	struct head head = {MAGIC, self, 0, 0, sent, ""};
	struct iovec parts[2] = {{&head, sizeof head}, {buffer, 0}};
	cs_error_t error;

	if (mark[0])
		memcpy(head.mark, mark, sizeof mark);
	else
		parts[1].iov_len = sent % 20 ? sent * 37 % 3000 : LONGEST - 100;
	buffer[0] = (unsigned char)sent;
	head.length = sizeof head + parts[1].iov_len;
	head.sum = sum(buffer, parts[1].iov_len);
	error = sent % 2 ? evs_mcast_joined(handle, EVS_TYPE_AGREED, parts, 2)
			 : evs_mcast_groups(handle, EVS_TYPE_AGREED, groups, 1, parts, 2);
	if (error == CS_OK && mark[0])
		mark[0] = 0;
	else if (error == CS_OK)
		sent++;
	return error;
}

static void run_command(char *line)
{
	if (!strncmp(line, "rate ", 5))
		rate = atol(line + 5);
	else if (!strncmp(line, "mark ", 5))
		snprintf(mark, sizeof mark, "%.31s", line + 5);
}

int main(void)
{
	struct evs_callbacks_t callbacks = {deliver, confchg};
	struct evs_group groups[2] = {{"one"}, {"two"}};
	struct pollfd polled[2] = {{-1, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}}, end = {STDIN_FILENO, 0, 0};
	static char input[4096];
	struct timespec gap = {0, 0};
	size_t have = 0, count = NODES;
	unsigned int list[NODES];
	evs_handle_t handle;
	cs_error_t error;

	/* The daemon may still be starting. Retry until standard input is closed. */
	while (evs_initialize(&handle, &callbacks) != CS_OK)
		if (poll(&end, 1, 1) > 0)
			return 3;
	evs_fd_get(handle, &polled[0].fd);
	evs_membership_get(handle, &self, list, &count);
	printf("self %u 0\n", self);
	/* Keep the message numbers distinct from those of other processes on this node. */
	sent = getpid() * 1000000ull;
	while ((error = evs_join(handle, groups, 2)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	while (error == CS_OK || error == CS_ERR_TRY_AGAIN) {
		fflush(stdout);
		poll(polled, 2, rate || mark[0] ? 1 : 1000);
		if (polled[1].revents) {
			ssize_t got = read(STDIN_FILENO, input + have, sizeof input - 1 - have);

			if (got <= 0)
				break;
			have += got;
			input[have] = 0;
			for (char *end; (end = strchr(input, '\n'));) {
				*end = 0;
				run_command(input);
				have -= end + 1 - input;
				memmove(input, end + 1, have + 1);
			}
		}
		if (polled[0].revents) {
			size_t before = reported_count;

			error = evs_dispatch(handle, CS_DISPATCH_ALL);
			if (error == CS_OK && reported_count != before)
				compare(handle);
		}
		if (error == CS_OK && (rate || mark[0])) {
			error = send_one(handle, groups);
			gap.tv_nsec = rate ? 1000000000 / rate : 0;
			nanosleep(&gap, NULL);
		}
	}
	printf("sent %llu 0\n", (unsigned long long)sent);
	if (polled[1].revents == 0 && error != CS_OK)
		printf("gone %d\n", error);
	return 0;
}
