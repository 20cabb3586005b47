/*
 * Prints the events that a client on this node receives, with timestamps in SECONDS since 1970:
 *
 *   view SECONDS QUORATE SEQ MEMBER...    a quorum notification for ring number SEQ; the first is the current state
 *   got SECONDS NODE INDEX DELAY          a probe message from NODE, DELAY seconds after it was due to be sent
 *   left SECONDS NODE                     the node of another observer has left the ring
 *
 * A number on standard input makes it send that many probes over cpg, four per second. A probe that gets
 * CS_ERR_TRY_AGAIN is sent later, and the wait counts as delay. The program exits when its input ends or its daemon is
 * gone.
 */
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define INTERVAL 0.25

struct probe {
	double due;
	long index;
};

static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_REALTIME, &time);
	return time.tv_sec + time.tv_nsec / 1e9;
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
		    size_t len)
{
	struct probe probe;

	(void)handle, (void)group, (void)pid;
	if (len != sizeof probe)
		exit(4);
	memcpy(&probe, msg, sizeof probe);
	printf("got %.6f %u %ld %.6f\n", now(), node, probe.index, now() - probe.due);
}

static void confchg(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		    size_t member_count, const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)member_count, (void)joined, (void)joined_count;
	for (size_t at = 0; at < left_count; at++) {
		if (left[at].reason == CPG_REASON_NODEDOWN)
			printf("left %.6f %u\n", now(), left[at].nodeid);
	}
}

static void view(quorum_handle_t handle, uint32_t quorate, uint64_t seq, uint32_t count, uint32_t *members)
{
	(void)handle;
	printf("view %.6f %u %llu", now(), quorate, (unsigned long long)seq);
	for (uint32_t at = 0; at < count; at++)
		printf(" %u", members[at]);
	puts("");
}

/* Sends the probes that are due. Returns the timeout for poll(). */
static int send_due(cpg_handle_t cpg, struct probe *next, long count)
{
	struct iovec iov = {next, sizeof *next};

	for (; next->index < count; next->index++, next->due += INTERVAL) {
		double wait = next->due - now();
		cs_error_t error;

		if (wait > 0)
			return (int)(wait * 1000) + 1;
		error = cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &iov, 1);
		if (error == CS_ERR_TRY_AGAIN)
			return 10;
		if (error != CS_OK)
			exit(5);
	}
	return -1;
}

int main(void)
{
	struct pollfd polled[3] = {{STDIN_FILENO, POLLIN, 0}, {-1, POLLIN, 0}, {-1, POLLIN, 0}};
	struct cpg_name group = {.length = 12, .value = "lab.observer"};
	struct sched_param priority = {.sched_priority = 99};
	cpg_callbacks_t cpg_callbacks = {deliver, confchg};
	quorum_callbacks_t quorum_callbacks = {view};
	struct probe next = {0, 0};
	quorum_handle_t quorum;
	cs_error_t error;
	cpg_handle_t cpg;
	long count = 0;
	uint32_t type;

	setvbuf(stdout, NULL, _IOLBF, 0);
	while ((error = cpg_initialize(&cpg, &cpg_callbacks)) == CS_ERR_TRY_AGAIN)
		usleep(10000);
	if (error != CS_OK)
		return 1;
	while ((error = quorum_initialize(&quorum, &quorum_callbacks, &type)) == CS_ERR_TRY_AGAIN)
		usleep(10000);
	if (error != CS_OK)
		return 1;
	while ((error = cpg_join(cpg, &group)) == CS_ERR_TRY_AGAIN)
		usleep(10000);
	if (error != CS_OK)
		return 2;
	while ((error = quorum_trackstart(quorum, CS_TRACK_CHANGES)) == CS_ERR_TRY_AGAIN)
		usleep(10000);
	if (error != CS_OK)
		return 2;
	cpg_fd_get(cpg, &polled[1].fd);
	quorum_fd_get(quorum, &polled[2].fd);
	/*
	 * Tests compare timestamps from different nodes, and real-time priority keeps them accurate on a busy host. If
	 * this call fails, the timestamps are merely less accurate.
	 */
	sched_setscheduler(0, SCHED_RR, &priority);
	while (poll(polled, 3, send_due(cpg, &next, count)) >= 0) {
		if (polled[0].revents) {
			char line[32] = "";

			if (read(STDIN_FILENO, line, sizeof line - 1) <= 0)
				return 0;
			if (atol(line) > 0) {
				count = next.index + atol(line);
				next.due = now();
			}
		}
		if (quorum_dispatch(quorum, CS_DISPATCH_ALL) != CS_OK || cpg_dispatch(cpg, CS_DISPATCH_ALL) != CS_OK)
			return 3;
		if ((polled[1].revents | polled[2].revents) & (POLLHUP | POLLERR | POLLNVAL))
			return 3;
	}
	return 4;
}
