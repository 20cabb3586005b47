/*
 * Tests libcpg across fork. A child can open its own connection, its exit does not affect the parent's connection, and
 * it can send on the parent's handle while the parent is not using it.
 */
#include "observe.h"

static cpg_handle_t handle;

/* Runs a function in a child process, and prints how the child exited. */
static void in_child(const char *title, int (*body)(void))
{
	int status = 0;
	pid_t pid;

	section(title);
	fflush(stdout);
	pid = fork();
	if (pid == 0)
		_exit(body());
	waitpid(pid, &status, 0);
	if (WIFSIGNALED(status))
		printf("child: signal %d\n", WTERMSIG(status));
	else
		printf("child: %d\n", WEXITSTATUS(status));
}

/* Checks that the parent's handle can still send and receive. */
static void parent_works(void)
{
	int before = messages;

	SHOW(send_text(handle, "from the parent"));
	dispatch_until(handle, &messages, before + 1);
}

static int nothing(void)
{
	return 0;
}

static int own_connection(void)
{
	struct cpg_name group = named("fork-child");
	cpg_handle_t own;

	pid_table->pids[1] = getpid();
	SOON(cpg_initialize(&own, &both));
	SOON(cpg_join(own, &group));
	dispatch_until(own, &changes, changes + 1);
	SHOW(send_text(own, "from the child"));
	dispatch_until(own, &messages, messages + 1);
	SHOW(cpg_finalize(own));
	return 4;
}

static int sends(void)
{
	SHOW(send_text(handle, "by the child on the parent's handle"));
	return 5;
}

static int same_group(void)
{
	struct cpg_name group = named("fork");
	cpg_handle_t own;

	pid_table->pids[2] = getpid();
	SOON(cpg_initialize(&own, &both));
	SOON(cpg_join(own, &group));
	dispatch_until(own, &changes, changes + 1);
	return 6;
}

int main(void)
{
	begin();
	pid_table->pids[0] = getpid();
	handle = joined(&both, "fork");
	dispatch_until(handle, &changes, 1);
	in_child("a child that exits immediately", nothing);
	parent_works();
	in_child("a child with a connection of its own", own_connection);
	parent_works();
	in_child("a child in the parent's group", same_group);
	dispatch_until(handle, &changes, 3);
	parent_works();
	in_child("a child that sends on the parent's handle", sends);
	dispatch_until(handle, &messages, messages + 1);
	parent_works();
	SHOW(cpg_finalize(handle));
	return 0;
}
