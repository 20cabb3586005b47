/* Preloaded into the daemon: on SIGWINCH, its main thread fails in the way that $FAULT names. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int *volatile null_pointer;

static int recurse(volatile char *caller)
{
	volatile char frame[1024] = { 1 };

	return *caller ? recurse(frame) + frame[1] : 0;
}

static void fail(int number)
{
	const char *fault = getenv("FAULT");
	char start = 1;

	if (strcmp(fault, "abort") == 0)
		abort();
	if (strcmp(fault, "null") == 0)
		*null_pointer = number;
	if (strcmp(fault, "overflow") == 0)
		recurse(&start);
	/* Any other value is a path: hang until that file exists. */
	fputs("hanging\n", stderr);
	while (access(fault, F_OK) != 0)
		usleep(10000);
}

__attribute__((constructor)) static void install(void)
{
	signal(SIGWINCH, fail);
}
