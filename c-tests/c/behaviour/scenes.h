/*
 * Helpers for the libsam tests. A process can register with libsam only once, so each scenario runs in its own child
 * process, and the exit status of that process is part of the output.
 */
#ifndef SCENES_H
#define SCENES_H

#include "observe.h"

#include <corosync/sam.h>

UNUSED static void scenario(const char *title, int (*body)(void))
{
	int status = 0;
	pid_t pid;

	section(title);
	fflush(stdout);
	pid = fork();
	if (pid == 0) {
		alarm(20);
		exit(body());
	}
	waitpid(pid, &status, 0);
	if (WIFSIGNALED(status))
		printf("ended by signal %d\n", WTERMSIG(status));
	else
		printf("ended with %d\n", WEXITSTATUS(status));
}

/* Calls sam_initialize and sam_register, and returns the instance id, which is 1 until the first restart. */
UNUSED static unsigned int init_and_register(int interval, int policy)
{
	unsigned int instance = 0;

	SHOW(sam_initialize(interval, (sam_recovery_policy_t)policy));
	SAY("sam_register", sam_register(&instance));
	printf("instance %u\n", instance);
	return instance;
}

/* Waits for a signal that ends the process, or for the alarm. */
UNUSED static void wait_for_signal(void)
{
	for (;;)
		pause();
}

#endif
