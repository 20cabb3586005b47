/*
 * flow GROUP ID: a single-threaded cpg client, or with -DEVS an evs client, for flow-control tests. It checks the order
 * and content of each sender's messages, and answers every command on standard input with its counters. ID is a number
 * that identifies this client in its messages.
 *
 *   join                     one attempt to join the group
 *   leave                    one attempt to leave it
 *   watch GROUP              also read this group, on a second connection (cpg only)
 *   query                    ask for the membership
 *   send COUNT SIZE GAP_US   send, and keep dispatching
 *   ping COUNT SIZE          send each message when the previous one has come back
 *   transfer COUNT SIZE      send from a deliver callback, retrying without dispatching, as pmxcfs does
 *   reply SIZE               answer each message of another client from the callback, retrying like "transfer";
 *                            replies are not answered
 *   stall                    stop dispatching
 *   read DELAY_US            dispatch, spending this long on each message
 *   state                    only print the counters
 *
 * The answer is "state PID SENT RECEIVED REFUSED DAMAGED MEMBERS RESULT FAILURE FLOW_CONTROL". REFUSED counts the sends
 * that returned CS_ERR_TRY_AGAIN. DAMAGED counts the messages that arrived corrupt or out of order. RESULT is the code
 * of the last join, leave, watch or query. FAILURE is the error of a send or a dispatch that failed with something
 * other than CS_ERR_TRY_AGAIN, or 0. With evs, MEMBERS and FLOW_CONTROL are always 0.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { IDS = 256, SIZE_MAX_BYTES = 4 << 20 };
/* A client sends a TRIGGER to itself to get into the deliver callback for the command "transfer". */
enum kind { DATA, REPLY, TRIGGER };
struct head {
	unsigned int id, kind, seq, size;
};

static unsigned int self, expected[IDS];
static long sent, received, refused, damaged, members, result, failure;
static long pending, size, gap_us, due_us, delay_us, transfer, reply_size;
static int stalled, pinging;
static struct pollfd polled[3] = {{STDIN_FILENO, POLLIN, 0}, {-1, POLLIN, 0}, {-1, POLLIN, 0}};

static void on_message(const void *message, size_t len);

#ifdef EVS
#include <corosync/evs.h>

static evs_handle_t handle;
static struct evs_group group;

static void deliver(evs_handle_t h, unsigned int node, const void *message, size_t len)
{
	(void)h, (void)node;
	on_message(message, len);
}

static int initialize(const char *name, int *fd)
{
	struct evs_callbacks_t callbacks = {deliver, NULL};

	snprintf(group.key, sizeof group.key, "%s", name);
	return evs_initialize(&handle, &callbacks) == CS_OK && evs_fd_get(handle, fd) == CS_OK;
}

static int query(void)
{
	unsigned int node, list[16];
	size_t count = 16;

	return evs_membership_get(handle, &node, list, &count);
}

static int join(void) { return evs_join(handle, &group, 1); }
static int leave(void) { return evs_leave(handle, &group, 1); }
static int dispatch(void) { return evs_dispatch(handle, CS_DISPATCH_ALL); }
static int mcast(struct iovec *part) { return evs_mcast_joined(handle, EVS_TYPE_AGREED, part, 1); }
static int watch(const char *name) { return (void)name, CS_ERR_NOT_SUPPORTED; }
/* evs has no flow-control state */
static int flow_control(void) { return 0; }
#else
#include <corosync/cpg.h>

static cpg_handle_t handle, watched;
static struct cpg_name group;

static void deliver(cpg_handle_t h, const struct cpg_name *name, uint32_t node, uint32_t pid, void *message, size_t len)
{
	(void)h, (void)name, (void)node, (void)pid;
	on_message(message, len);
}

static void confchg(cpg_handle_t h, const struct cpg_name *name, const struct cpg_address *all, size_t count,
		    const struct cpg_address *left, size_t left_count, const struct cpg_address *joined,
		    size_t joined_count)
{
	(void)h, (void)name, (void)all, (void)left, (void)left_count, (void)joined, (void)joined_count;
	members = count;
}

static int initialize(const char *name, int *fd)
{
	cpg_callbacks_t callbacks = {deliver, confchg};

	group.length = snprintf(group.value, sizeof group.value, "%s", name);
	return cpg_initialize(&handle, &callbacks) == CS_OK && cpg_fd_get(handle, fd) == CS_OK;
}

static int query(void)
{
	struct cpg_address list[CPG_MEMBERS_MAX];
	int count = CPG_MEMBERS_MAX;

	return cpg_membership_get(handle, &group, list, &count);
}

static int flow_control(void)
{
	cpg_flow_control_state_t state;

	return cpg_flow_control_state_get(handle, &state) == CS_OK && state == CPG_FLOW_CONTROL_ENABLED;
}

static int watch(const char *name)
{
	struct cpg_name other;

	other.length = snprintf(other.value, sizeof other.value, "%s", name);
	if (cpg_initialize(&watched, &(cpg_callbacks_t){deliver, NULL}) != CS_OK)
		return CS_ERR_LIBRARY;
	cpg_fd_get(watched, &polled[2].fd);
	return cpg_join(watched, &other);
}

static int dispatch(void) { return cpg_dispatch(polled[1].revents ? handle : watched, CS_DISPATCH_ALL); }
static int join(void) { return cpg_join(handle, &group); }
static int leave(void) { return cpg_leave(handle, &group); }
static int mcast(struct iovec *part) { return cpg_mcast_joined(handle, CPG_TYPE_AGREED, part, 1); }
#endif

static long now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static int succeeded(int error)
{
	if (error != CS_OK && error != CS_ERR_TRY_AGAIN)
		failure = error;
	return error == CS_OK;
}

static int send_one(enum kind kind, size_t len)
{
	static char buffer[SIZE_MAX_BYTES];
	struct head head = {self, kind, sent, len};
	int error;

	memset(buffer, (int)sent, len);
	memcpy(buffer, &head, sizeof head);
	error = mcast(&(struct iovec){buffer, len});
	refused += error == CS_ERR_TRY_AGAIN;
	sent += error == CS_OK && kind != TRIGGER;
	return succeeded(error);
}

/* Executes a command if one arrives within the timeout. The test sends one at a time. */
static void command(int timeout_ms)
{
	char line[128], name[64];

	if (poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1, timeout_ms) <= 0)
		return;
	if (!fgets(line, sizeof line, stdin))
		exit(0);
	if (sscanf(line, "send %ld %ld %ld", &pending, &size, &gap_us) == 3)
		pinging = 0, due_us = now_us();
	else if (sscanf(line, "ping %ld %ld", &pending, &size) == 2)
		pinging = 1, gap_us = 0;
	else if (sscanf(line, "transfer %ld %ld", &transfer, &size) == 2)
		while (!send_one(TRIGGER, sizeof(struct head)) && !failure)
			usleep(1000);
	else if (sscanf(line, "read %ld", &delay_us) == 1)
		stalled = 0;
	else if (!strcmp(line, "stall\n"))
		stalled = 1;
	else if (!strcmp(line, "join\n"))
		result = join();
	else if (!strcmp(line, "leave\n"))
		result = leave();
	else if (sscanf(line, "watch %63s", name) == 1)
		result = watch(name);
	else if (!strcmp(line, "query\n"))
		result = query();
	else if (sscanf(line, "reply %ld", &reply_size) != 1 && strcmp(line, "state\n"))
		exit(2);
	printf("state %d %ld %ld %ld %ld %ld %ld %ld %d\n", getpid(), sent, received, refused, damaged, members, result,
	       failure, flow_control());
	fflush(stdout);
}

static void send_from_callback(enum kind kind, long count, size_t len)
{
	while (count && !failure) {
		int accepted = send_one(kind, len);

		count -= accepted;
		command(accepted ? 0 : 2);
	}
}

static void on_message(const void *message, size_t len)
{
	const unsigned char *body = (const unsigned char *)message + sizeof(struct head);
	struct head head;

	memcpy(&head, message, sizeof head);
	if (head.kind == TRIGGER) {
		if (head.id == self)
			send_from_callback(DATA, transfer, size);
		return;
	}
	received++;
	damaged += head.id >= IDS || head.seq != expected[head.id]++ || head.size != len ||
		   body[0] != (head.seq & 0xff) || memcmp(body, body + 1, len - sizeof head - 1);
	if (reply_size && head.kind == DATA && head.id != self)
		send_from_callback(REPLY, 1, reply_size);
	if (delay_us) {
		usleep(delay_us);
		command(0);
	}
	while (stalled)
		command(-1);
}

int main(int argc, char **argv)
{
	if (argc != 3 || !initialize(argv[1], &polled[1].fd))
		return 2;
	self = atoi(argv[2]) % IDS;
	while (!failure) {
		int due = pending && now_us() >= due_us && (!pinging || expected[self] == sent);
		int accepted = due && send_one(DATA, size);

		if (accepted)
			pending--, due_us += gap_us;
		poll(polled, stalled ? 1 : 3, accepted ? 0 : pending ? 2 : -1);
		if (polled[0].revents)
			command(0);
		if (!stalled && (polled[1].revents || polled[2].revents))
			succeeded(dispatch());
	}
	for (;;)
		command(-1);
}
