/*
 * Checks that the cpg descriptor is readable exactly when a callback is pending. A child sends messages of many sizes,
 * and the parent dispatches one event after each poll. Sometimes the parent also dispatches without polling first,
 * which must not cause a spurious or missed wake-up in the next poll.
 */
#include <corosync/cpg.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define ROUNDS 60
/* Every 50th message is larger than the ring buffers, so its fragments do not all fit at once. */
#define HUGE_EVERY 50
#define HUGE_SIZE 20000000

static const size_t sizes[] = { 1, 1400, 70000, 1 << 20, 1500000, 1900000, 2000000 };
#define SIZES (sizeof(sizes) / sizeof(sizes[0]))

static unsigned int messages, calls;

static size_t size_of(unsigned int number)
{
	return number % HUGE_EVERY == HUGE_EVERY - 1 ? HUGE_SIZE : sizes[number % SIZES];
}

static void must(cs_error_t code, const char *what)
{
	if (code != CS_OK) {
		printf("%s: %d\n", what, code);
		fflush(stdout);
		_exit(1);
	}
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
		    size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)msg;
	if (len != size_of(messages))
		printf("message %u has %zu bytes\n", messages, len);
	messages++;
	calls++;
}

static void change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		   size_t members_count, const struct cpg_address *left, size_t left_count,
		   const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)members_count, (void)left, (void)left_count;
	(void)joined, (void)joined_count;
	calls++;
}

static cpg_handle_t member(void)
{
	static cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver, .cpg_confchg_fn = change };
	struct cpg_name group = { .length = 8, .value = "readable" };
	cpg_handle_t handle;

	must(cpg_initialize(&handle, &callbacks), "cpg_initialize");
	must(cpg_join(handle, &group), "cpg_join");
	return handle;
}

static void send_all(void)
{
	char *data = calloc(1, HUGE_SIZE);
	cpg_handle_t handle = member();
	struct iovec part;
	unsigned int i;

	for (i = 0; i < ROUNDS * SIZES; i++) {
		part.iov_base = data;
		part.iov_len = size_of(i);
		while (cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1) == CS_ERR_TRY_AGAIN)
			cpg_dispatch(handle, CS_DISPATCH_ALL);
		/* Alternate between single messages and bursts. */
		if (i / SIZES % 2)
			usleep(300);
		cpg_dispatch(handle, CS_DISPATCH_ALL);
	}
	_exit(0);
}

int main(void)
{
	cpg_handle_t handle = member();
	unsigned int polls = 0, spurious = 0;
	struct pollfd entry;
	pid_t child;

	must(cpg_fd_get(handle, &entry.fd), "cpg_fd_get");
	entry.events = POLLIN;
	child = fork();
	if (child == 0)
		send_all();
	while (messages < ROUNDS * SIZES) {
		if (poll(&entry, 1, 10000) != 1) {
			printf("nothing in ten seconds after %u messages\n", messages);
			return 1;
		}
		calls = 0;
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
		if (calls != 1)
			spurious++;
		if (++polls % 5 == 0)
			cpg_dispatch(handle, polls % 2 ? CS_DISPATCH_ALL : CS_DISPATCH_ONE_NONBLOCKING);
	}
	waitpid(child, NULL, 0);
	printf("%u messages, readable for nothing %u times\n", messages, spurious);
	return 0;
}
