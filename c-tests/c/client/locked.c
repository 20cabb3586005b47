/*
 * Forks while another thread keeps allocating and freeing zero-copy buffers on a cpg handle. No child may block forever
 * on a lock that this thread held at the time of the fork.
 */
#include <corosync/cpg.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHILDREN 40

static cpg_handle_t handle;
static volatile int stop;

static void *busy(void *argument)
{
	void *buffer;

	while (!stop)
		if (cpg_zcb_alloc(handle, 1000, &buffer) == CS_OK)
			cpg_zcb_free(handle, buffer);
	return argument;
}

static int child(void)
{
	void *buffer;
	cs_error_t error;

	alarm(10);
	error = cpg_zcb_alloc(handle, 1000, &buffer);
	if (error == CS_OK)
		error = cpg_zcb_free(handle, buffer);
	return error != CS_OK && error != CS_ERR_TRY_AGAIN;
}

int main(void)
{
	cpg_callbacks_t callbacks = { 0 };
	int i, status, wrong = 0;
	pthread_t thread;
	pid_t pid;

	if (cpg_initialize(&handle, &callbacks) != CS_OK || pthread_create(&thread, NULL, busy, NULL) != 0)
		return 1;
	for (i = 0; i < CHILDREN; i++) {
		pid = fork();
		if (pid == 0)
			_exit(child());
		wrong += waitpid(pid, &status, 0) != pid || status != 0;
	}
	stop = 1;
	pthread_join(thread, NULL);
	printf("%d children, %d wrong\n", CHILDREN, wrong);
	return 0;
}
