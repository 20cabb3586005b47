/*
 * A signal handler calls cpg_leave and cpg_finalize and exits, while the interrupted thread is sending or querying on
 * the same handle. On corosync this can deadlock a client that sends continuously.
 */
#include "../behaviour/observe.h"
#include <sys/prctl.h>
#include <sys/time.h>

static cpg_handle_t handle;
static struct cpg_name group;

static volatile sig_atomic_t in_handler;

/*
 * A handler that allocates corrupts the heap if it has interrupted malloc. That is too rare for a test to catch, so
 * these wrappers fail the test, with exit status 8, on any call of malloc or calloc in the handler.
 */
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);

void *malloc(size_t size)
{
	if (in_handler)
		_exit(8);
	return __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
	if (in_handler)
		_exit(8);
	return __libc_calloc(count, size);
}

/* The signal handler. Exit status 7 tells the parent that both calls have returned. */
static void finish(int number)
{
	(void)number;
	in_handler = 1;
	cpg_leave(handle, &group);
	cpg_finalize(handle);
	_exit(7);
}

static void sends(void)
{
	static char message[5000];

	for (;;) {
		struct iovec part = {message, sizeof(message)};

		cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);
		cpg_dispatch(handle, CS_DISPATCH_ALL);
	}
}

static void queries(void)
{
	unsigned int node;

	for (;;)
		cpg_local_get(handle, &node);
}

static void rounds(const char *title, void (*busy)(void))
{
	struct itimerval timer = {{0, 0}, {0, 0}};
	int status, odd = 0;

	section(title);
	for (int i = 0; i < 40; i++) {
		pid_t child = fork();

		if (child == 0) {
			prctl(PR_SET_PDEATHSIG, SIGKILL);
			handle = joined(NULL, "handler");
			signal(SIGALRM, finish);
			/* Interrupt the loop at a different point in each round. */
			timer.it_value.tv_usec = 500 + 37 * i;
			setitimer(ITIMER_REAL, &timer, NULL);
			busy();
		}
		waitpid(child, &status, 0);
		if (!WIFEXITED(status) || WEXITSTATUS(status) != 7) {
			fprintf(stderr, "%s, round %d: wait status %#x\n", title, i, (unsigned int)status);
			odd++;
		}
	}
	printf("ended otherwise: %d\n", odd);
}

int main(void)
{
	struct cpg_address list[CPG_MEMBERS_MAX];
	int count = CPG_MEMBERS_MAX;

	begin();
	group = named("handler");
	rounds("signal during mcast and dispatch", sends);
	rounds("signal during cpg_local_get", queries);
	cpg_initialize(&handle, NULL);
	wait_for_disconnect();
	SHOW(cpg_membership_get(handle, &group, list, &count));
	printf("members left: %d\n", count);
	return 0;
}
