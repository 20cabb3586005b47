/*
 * Kills the daemon, and prints the result of each cpg call afterwards: on a handle that has joined a group, on one that
 * has not, in threads that were inside a call, and with undispatched events.
 */
#include "observe.h"
#include "kill.h"
#include <pthread.h>

static cpg_handle_t waiting;
static struct cpg_name group;

static void *waiter(void *argument)
{
	(void)argument;
	return (void *)(intptr_t)cpg_dispatch(waiting, CS_DISPATCH_BLOCKING);
}

static void *caller(void *argument)
{
	unsigned int node;
	cs_error_t error;

	do
		error = cpg_local_get(*(cpg_handle_t *)argument, &node);
	while (error == CS_OK);
	return (void *)(intptr_t)error;
}

static void all_calls(const char *title, cpg_handle_t handle)
{
	struct iovec part = {"x", 1};
	struct cpg_address list[CPG_MEMBERS_MAX];
	cpg_iteration_handle_t iteration;
	cpg_flow_control_state_t state;
	int fd, count = CPG_MEMBERS_MAX;
	unsigned int node;
	uint32_t size;
	void *pointer;

	section(title);
	SHOW(cpg_fd_get(handle, &fd));
	SHOW(cpg_max_atomic_msgsize_get(handle, &size));
	SHOW(cpg_context_set(handle, NULL));
	SHOW(cpg_context_get(handle, &pointer));
	SHOW(cpg_flow_control_state_get(handle, &state));
	SHOW(cpg_dispatch(handle, CS_DISPATCH_ONE));
	SHOW(cpg_dispatch(handle, CS_DISPATCH_ALL));
	SHOW(cpg_dispatch(handle, CS_DISPATCH_BLOCKING));
	SHOW(cpg_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(cpg_join(handle, &group));
	SHOW(cpg_leave(handle, &group));
	SHOW(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1));
	SHOW(cpg_membership_get(handle, &group, list, &count));
	SHOW(cpg_local_get(handle, &node));
	SHOW(cpg_zcb_alloc(handle, 100, &pointer));
	SHOW(cpg_iteration_initialize(handle, CPG_ITERATION_ALL, NULL, &iteration));
}

int main(void)
{
	struct cpg_iteration_description_t step;
	cpg_iteration_handle_t iteration;
	cpg_handle_t inside, outside, unread, calling;
	struct pollfd polled;
	pthread_t threads[2];
	unsigned int node;
	void *buffer, *result;

	begin();
	group = named("gone");
	inside = joined(&both, "gone");
	dispatch_until(inside, &changes, 1);
	waiting = joined(&both, "gone-waiting");
	dispatch_until(waiting, &changes, 2);
	unread = joined(&both, "gone-unread");
	send_text(unread, "unread");
	readable(unread, TIMEOUT_MS);
	cpg_local_get(unread, &node);
	cpg_initialize(&outside, &both);
	cpg_initialize(&calling, &both);
	SHOW(cpg_zcb_alloc(inside, 100, &buffer));
	SHOW(cpg_iteration_initialize(inside, CPG_ITERATION_ALL, NULL, &iteration));
	pthread_create(&threads[0], NULL, waiter, NULL);
	pthread_create(&threads[1], NULL, caller, &calling);

	section("daemon killed during calls");
	kill_daemon(fd_of(inside));
	for (int i = 0; i < 2; i++) {
		pthread_join(threads[i], &result);
		SAY(i ? "a thread that calls" : "a thread that waits", (cs_error_t)(intptr_t)result);
	}
	polled = (struct pollfd){fd_of(inside), POLLIN, 0};
	while (poll(&polled, 1, TIMEOUT_MS) == 1 && !(polled.revents & POLLHUP))
		usleep(1000);
	printf("hangs up: %s\n", polled.revents & POLLHUP ? "yes" : "no");
	all_calls("in a group", inside);
	SHOW(cpg_zcb_mcast_joined(inside, CPG_TYPE_AGREED, buffer, 10));
	SHOW(cpg_zcb_free(inside, buffer));
	SHOW(cpg_iteration_next(iteration, &step));
	SHOW(cpg_iteration_finalize(iteration));
	all_calls("outside of a group", outside);

	section("dispatch with events pending");
	for (int i = 0; i < 3; i++)
		SHOW(cpg_dispatch(unread, CS_DISPATCH_ONE_NONBLOCKING));

	section("finalize and initialize without a daemon");
	SHOW(cpg_finalize(inside));
	SHOW(cpg_finalize(inside));
	SHOW(cpg_iteration_next(iteration, &step));
	SHOW(cpg_finalize(outside));
	SHOW(cpg_finalize(unread));
	SHOW(cpg_initialize(&inside, &both));
	return 0;
}
