/*
 * A signal handler leaves and finalizes, as in cpg_handler.c, at the points of a call that a timer rarely hits: inside
 * the allocator, and just before the call wakes the daemon. Wrappers of the C library's functions raise the signal.
 */
#include "../behaviour/observe.h"
#include <sys/prctl.h>

/* The exit status of a child. */
enum { NOT_INTERRUPTED = 0, FINISHED = 7, ALLOCATED = 8, FREED_IN_ALLOCATOR = 9, FAILED = 10 };

static cpg_handle_t handle;
static struct cpg_name group;

static volatile sig_atomic_t in_handler;
static volatile sig_atomic_t in_allocator;
/* The signal arrives in the call of the allocator that counts this down to 0. */
static volatile sig_atomic_t countdown;
static volatile sig_atomic_t interrupts_wake_up;

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void __libc_free(void *block);

static void enter_allocator(void)
{
	if (countdown > 0 && --countdown == 0) {
		in_allocator = 1;
		raise(SIGUSR1);
	}
}

void *malloc(size_t size)
{
	if (in_handler)
		_exit(ALLOCATED);
	enter_allocator();
	return __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
	if (in_handler)
		_exit(ALLOCATED);
	enter_allocator();
	return __libc_calloc(count, size);
}

void free(void *block)
{
	if (in_allocator)
		_exit(FREED_IN_ALLOCATOR);
	enter_allocator();
	__libc_free(block);
}

/* The library calls this after it has found the daemon asleep, and before it sends the wake-up. */
int sched_getcpu(void)
{
	if (interrupts_wake_up && !in_handler)
		raise(SIGUSR1);
	return 0;
}

static void finish(int number)
{
	(void)number;
	in_handler = 1;
	if (cpg_leave(handle, &group) != CS_OK || cpg_finalize(handle) != CS_OK)
		_exit(FAILED);
	_exit(FINISHED);
}

/* Runs `body` in a child that has joined the group, and returns the status of waitpid. SIGALRM ends a deadlock. */
static int in_child(void (*body)(int), int argument)
{
	pid_t child = fork();
	int status;

	if (child == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		handle = joined(NULL, "handler");
		signal(SIGUSR1, finish);
		alarm(10);
		body(argument);
		_exit(NOT_INTERRUPTED);
	}
	waitpid(child, &status, 0);
	return status;
}

static int exited_with(int status, int expected)
{
	return WIFEXITED(status) && WEXITSTATUS(status) == expected;
}

static void show_end(int status)
{
	if (exited_with(status, FINISHED))
		printf("the handler has finished\n");
	else if (WIFEXITED(status))
		printf("exit status %d\n", WEXITSTATUS(status));
	else
		printf("signal %d\n", WTERMSIG(status));
}

/* The first dispatch call of a thread allocates its state, and registers the cleanup for the thread's exit. */
static void dispatch_first(int allocation)
{
	countdown = allocation;
	cpg_dispatch(handle, CS_DISPATCH_ALL);
}

enum call { SEND, QUERY };

/* Repeats a call until it finds the daemon asleep. */
static void call_idle_daemon(int call)
{
	unsigned int node;

	interrupts_wake_up = 1;
	for (;;) {
		usleep(10000);
		if (call == SEND)
			send_text(handle, "text");
		else
			cpg_local_get(handle, &node);
	}
}

int main(void)
{
	int finished = 0;

	begin();
	group = named("handler");

	section("signal in each call of the allocator by the first cpg_dispatch");
	for (int allocation = 1;; allocation++) {
		int status = in_child(dispatch_first, allocation);

		if (exited_with(status, NOT_INTERRUPTED))
			break;
		if (exited_with(status, FINISHED))
			finished++;
		else
			show_end(status);
	}
	printf("handlers have finished: %s\n", finished > 0 ? "yes" : "no");

	section("signal before cpg_mcast_joined wakes the daemon");
	show_end(in_child(call_idle_daemon, SEND));

	section("signal before cpg_local_get wakes the daemon");
	show_end(in_child(call_idle_daemon, QUERY));
	return 0;
}
