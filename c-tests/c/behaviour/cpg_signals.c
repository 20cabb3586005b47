/*
 * Tests libcpg with signals. A signal interrupts neither a blocked cpg_dispatch nor any other call, with or without
 * SA_RESTART. A handler may finalize the handle that its thread is dispatching, and then exit.
 */
#include "observe.h"
#include <sys/prctl.h>
#include <sys/time.h>

static cpg_handle_t handle;
static volatile int hits;

static void count(int number)
{
	(void)number;
	/* Only the 20th signal sends the message that ends cpg_dispatch, so the call must stay blocked until then. */
	if (++hits == 20)
		send_text(handle, "after 20 signals");
}

static void set_interval(suseconds_t us)
{
	struct itimerval timer = {{0, us}, {0, us}};

	setitimer(ITIMER_REAL, &timer, NULL);
}

static void interrupted(const char *title, int flags)
{
	struct sigaction action;
	unsigned int node;
	int failed = 0;

	section(title);
	memset(&action, 0, sizeof(action));
	action.sa_handler = count;
	action.sa_flags = flags;
	handle = joined(&both, "signals");
	dispatch_until(handle, &changes, changes + 1);
	hits = 0;
	sigaction(SIGALRM, &action, NULL);
	set_interval(2000);
	SHOW(cpg_dispatch(handle, CS_DISPATCH_ONE));
	set_interval(300);
	while (hits < 200)
		failed += cpg_local_get(handle, &node) != CS_OK;
	set_interval(0);
	signal(SIGALRM, SIG_DFL);
	alarm(25);
	printf("calls that failed: %d\n", failed);
	SHOW(cpg_finalize(handle));
}

static void finish(int number)
{
	(void)number;
	SHOW(cpg_finalize(handle));
	_exit(7);
}

static void handler_ends_the_program(void)
{
	cpg_handle_t watcher = joined(&both, "signals-end");
	int status = 0;
	pid_t child;

	section("finalize and exit in a signal handler");
	dispatch_until(watcher, &changes, changes + 1);
	fflush(stdout);
	child = fork();
	if (child == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		signal(SIGTERM, finish);
		handle = joined(NULL, "signals-end");
		cpg_dispatch(handle, CS_DISPATCH_BLOCKING);
		_exit(1);
	}
	pid_table->pids[1] = child;
	dispatch_until(watcher, &changes, changes + 1);
	/* This call only sleeps, which gives the child time to block in cpg_dispatch. */
	wait_for_disconnect();
	kill(child, SIGTERM);
	waitpid(child, &status, 0);
	printf("ended with %d\n", WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status));
	dispatch_until(watcher, &changes, changes + 1);
	SHOW(cpg_finalize(watcher));
}

int main(void)
{
	begin();
	interrupted("without SA_RESTART", 0);
	interrupted("with SA_RESTART", SA_RESTART);
	handler_ends_the_program();
	return 0;
}
