/*
 * While the daemon is stopped, a child queues many messages and exits, and then its parent queues one.
 *
 * leaver DAEMON_PID. Prints "queued N before N": the child's messages, and those that were delivered before the
 * parent's. It ends once all have been delivered.
 */
#include <assert.h>
#include <corosync/cpg.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define MESSAGES 20000

static unsigned delivered, before;

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message,
		    size_t len)
{
	(void)handle, (void)group, (void)node, (void)message, (void)len;
	if (pid == (uint32_t)getpid())
		before = delivered;
	delivered++;
}

static cpg_handle_t join(void)
{
	static cpg_callbacks_t callbacks = {deliver, NULL};
	static const struct cpg_name group = {6, "leaver"};
	cpg_handle_t handle;

	assert(cpg_initialize(&handle, &callbacks) == CS_OK);
	assert(cpg_join(handle, &group) == CS_OK);
	return handle;
}

static void send_one(cpg_handle_t handle)
{
	assert(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &(struct iovec){"message", 7}, 1) == CS_OK);
}

int main(int argc, char **argv)
{
	cpg_handle_t handle = join();
	pid_t daemon;
	int status;

	assert(argc == 2);
	daemon = atoi(argv[1]);
	if (!fork()) {
		handle = join();
		assert(!kill(daemon, SIGSTOP));
		for (int sent = 0; sent < MESSAGES; sent++)
			send_one(handle);
		_exit(0);
	}
	assert(wait(&status) > 0);
	send_one(handle);
	assert(!kill(daemon, SIGCONT));
	assert(status == 0);
	while (delivered < MESSAGES + 1)
		assert(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
	printf("queued %d before %u\n", MESSAGES, before);
	return 0;
}
