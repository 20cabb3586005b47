/*
 * A cpg call that waits for the daemon must complete even if the client has unread events, which only the waiting
 * thread could dispatch. This is tested with a single client, with two clients that send large messages to each other,
 * and with several threads.
 */
#include <corosync/cpg.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define SMALL 60000
#define LARGE (3 << 20)

static struct cpg_name group = { .length = 4, .value = "wait" };
static char *data;
static volatile int stop;
static unsigned int received, large;
static size_t members;

static void must(cs_error_t code, const char *what)
{
	if (code != CS_OK) {
		printf("%s: %d\n", what, code);
		fflush(stdout);
		_exit(1);
	}
}

static void deliver(cpg_handle_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *msg,
		    size_t len)
{
	(void)handle, (void)name, (void)node, (void)pid, (void)msg;
	received++;
	large += len == LARGE;
}

static void change(cpg_handle_t handle, const struct cpg_name *name, const struct cpg_address *list, size_t count,
		   const struct cpg_address *left, size_t left_count, const struct cpg_address *joined,
		   size_t joined_count)
{
	(void)handle, (void)name, (void)list, (void)left, (void)left_count, (void)joined, (void)joined_count;
	members = count;
}

static cpg_handle_t member(void)
{
	static cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver, .cpg_confchg_fn = change };
	cpg_handle_t handle;

	must(cpg_initialize(&handle, &callbacks), "cpg_initialize");
	must(cpg_join(handle, &group), "cpg_join");
	return handle;
}

static cs_error_t send_one(cpg_handle_t handle, size_t len)
{
	struct iovec part = { data, len };

	return cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);
}

/* Sends until flow control refuses further messages, queries the membership, and only then dispatches. */
static void alone(void)
{
	struct cpg_address list[CPG_MEMBERS_MAX];
	cpg_handle_t handle = member();
	unsigned int sent = 0;
	int count = 0;

	for (int refused = 0; refused < 100;) {
		if (send_one(handle, SMALL) == CS_OK)
			sent++;
		else
			refused++;
	}
	must(cpg_membership_get(handle, &group, list, &count), "cpg_membership_get");
	/*
	 * At the hard limit of its backlog, a client must read before it sends. Dispatch to get below that limit, but
	 * leave 40 MB unread.
	 */
	while (received + 40000000 / SMALL < sent)
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
	for (int number = 0; number < 20; number++)
		must(send_one(handle, LARGE), "cpg_mcast_joined");
	while (received < sent + 20)
		must(cpg_dispatch(handle, CS_DISPATCH_ALL), "cpg_dispatch");
	printf("alone: %d member, %u large messages, %s\n", count, large, received == sent + 20 ? "all came" : "wrong");
	must(cpg_finalize(handle), "cpg_finalize");
}

/* Runs in two processes at once. Neither dispatches while it sends, which must not deadlock them. */
static void send_to_each_other(void)
{
	cpg_handle_t handle = member();

	while (members < 2)
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
	received = large = 0;
	for (int number = 0; number < 30; number++) {
		must(send_one(handle, LARGE), "cpg_mcast_joined");
	}
	while (large < 60)
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
	_exit(0);
}

static void *flood(void *handle)
{
	while (!stop)
		if (send_one(*(cpg_handle_t *)handle, SMALL) != CS_OK)
			usleep(500);
	return NULL;
}

/*
 * Large messages must get through while two other threads keep the request ring buffer full. This thread dispatches far
 * less than they send.
 */
static void among_threads(void)
{
	cpg_handle_t handle = member();
	pthread_t threads[2];

	for (int number = 0; number < 2; number++)
		pthread_create(&threads[number], NULL, flood, &handle);
	for (int number = 0; number < 20; number++) {
		while (send_one(handle, LARGE) == CS_ERR_TRY_AGAIN)
			must(cpg_dispatch(handle, CS_DISPATCH_ALL), "cpg_dispatch");
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
	}
	stop = 1;
	for (int number = 0; number < 2; number++)
		pthread_join(threads[number], NULL);
	large = 0;
	must(cpg_finalize(handle), "cpg_finalize");
	printf("among threads: done\n");
}

int main(void)
{
	pid_t children[2];
	int status, wrong = 0;

	data = calloc(1, LARGE);
	alone();
	fflush(stdout);
	for (int number = 0; number < 2; number++) {
		children[number] = fork();
		if (children[number] == 0)
			send_to_each_other();
	}
	for (int number = 0; number < 2; number++) {
		waitpid(children[number], &status, 0);
		wrong += status != 0;
	}
	printf("two at once: %d wrong\n", wrong);
	among_threads();
	return 0;
}
