/*
 * leaver DAEMON_PID
 *
 * Checks that the queued messages of a client that has exited do not hold up other clients. While the daemon is
 * stopped, a child queues many messages and exits, and then its parent queues half as many. Prints "parent" and "child"
 * in the order in which their last messages are delivered. The test expects "parent" first.
 */
#include <assert.h>
#include <corosync/evs.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/*
 * The number of messages that the parent queues. The daemon needs two polls of its descriptors to notice the child's
 * exit, and cannot process this many messages in that time.
 */
#define MESSAGES 25000

/*
 * The filler messages go to `unheard`. That group has no members, so backpressure never interrupts the child's queue.
 */
static const struct evs_group heard = {"heard"}, unheard = {"unheard"};
static int delivered;

static void deliver(hdb_handle_t handle, unsigned int node, const void *message, size_t len)
{
	(void)handle, (void)node;
	printf("%.*s\n", (int)len, (const char *)message);
	delivered++;
}

static evs_handle_t connect_to_daemon(void)
{
	static evs_callbacks_t callbacks = {deliver, NULL};
	evs_handle_t handle;

	assert(evs_initialize(&handle, &callbacks) == EVS_OK);
	return handle;
}

static void send_text(evs_handle_t handle, const struct evs_group *group, char *text)
{
	assert(evs_mcast_groups(handle, EVS_TYPE_AGREED, group, 1, &(struct iovec){text, strlen(text)}, 1) == EVS_OK);
}

static void queue(evs_handle_t handle, int fillers, char *last)
{
	for (int sent = 0; sent < fillers; sent++)
		send_text(handle, &unheard, "filler");
	send_text(handle, &heard, last);
}

static void await_stop(pid_t pid)
{
	char path[32], state = 0;

	snprintf(path, sizeof path, "/proc/%d/stat", pid);
	while (state != 'T') {
		FILE *file;

		usleep(10000);
		assert((file = fopen(path, "r")) && fscanf(file, "%*d %*s %c", &state) == 1);
		fclose(file);
	}
}

int main(int argc, char **argv)
{
	evs_handle_t handle = connect_to_daemon();
	pid_t daemon;
	int status;

	assert(argc == 2);
	daemon = atoi(argv[1]);
	assert(evs_join(handle, &heard, 1) == EVS_OK);
	if (!fork()) {
		handle = connect_to_daemon();
		assert(!kill(daemon, SIGSTOP));
		await_stop(daemon);
		queue(handle, 2 * MESSAGES, "child");
		_exit(0);
	}
	assert(wait(&status) > 0);
	queue(handle, MESSAGES, "parent");
	assert(!kill(daemon, SIGCONT));
	assert(status == 0);
	while (delivered < 2)
		assert(evs_dispatch(handle, EVS_DISPATCH_ONE) == EVS_OK);
	return 0;
}
