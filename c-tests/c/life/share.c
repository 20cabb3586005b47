/*
 * share OTHERS
 *
 * Measures how many messages one connection may have queued, which depends on the number of connections. The program
 * joins a group, opens OTHERS further connections, prints "ready" and waits for a line on standard input. The test
 * sends that line once it has stopped the daemon with SIGSTOP. The program then sends 64-byte messages until it gets
 * CS_ERR_TRY_AGAIN, and prints "took N", where N is the number of accepted messages.
 */
#include <corosync/cpg.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv)
{
	cpg_callbacks_t none = {NULL, NULL};
	struct cpg_name group = {5, "share"};
	char data[64] = "", line[16];
	struct iovec iov = {data, sizeof data};
	int others = argc > 1 ? atoi(argv[1]) : 0, took = 0;
	cpg_handle_t handle, other;

	if (cpg_initialize(&handle, &none) != CS_OK || cpg_join(handle, &group) != CS_OK)
		return 1;
	for (int at = 0; at < others; at++)
		if (cpg_initialize(&other, &none) != CS_OK)
			return 1;
	printf("ready\n");
	fflush(stdout);
	if (!fgets(line, sizeof line, stdin))
		return 1;
	while (cpg_mcast_joined(handle, CPG_TYPE_AGREED, &iov, 1) == CS_OK)
		took++;
	printf("took %d\n", took);
	return 0;
}
