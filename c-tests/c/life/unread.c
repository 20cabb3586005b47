/*
 * Sends without dispatching until its backlog makes every send return CS_ERR_TRY_AGAIN. It then kills the daemon and
 * prints the results of further sends, which must be CS_ERR_LIBRARY.
 */
#define _GNU_SOURCE
#include <corosync/cpg.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

/* The number of consecutive retries, 1 ms apart, after which CS_ERR_TRY_AGAIN counts as the final result. */
#define TRIES 1000

static char data[2000000];

/* Keeps sending until a call fails, or until CS_ERR_TRY_AGAIN persists. Returns that error. */
static cs_error_t send_some(cpg_handle_t handle, size_t len)
{
	struct iovec part = { data, len };
	cs_error_t error = CS_OK;
	int tries;

	for (tries = 0; tries < TRIES; tries++) {
		error = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);
		if (error == CS_OK)
			tries = 0;
		else if (error != CS_ERR_TRY_AGAIN)
			break;
		else
			usleep(1000);
	}
	return error;
}

int main(void)
{
	struct cpg_name group = { .length = 6, .value = "unread" };
	cpg_callbacks_t callbacks = { 0 };
	struct ucred peer;
	socklen_t size = sizeof(peer);
	cpg_handle_t handle;
	int fd;

	if (cpg_initialize(&handle, &callbacks) != CS_OK || cpg_join(handle, &group) != CS_OK ||
	    cpg_fd_get(handle, &fd) != CS_OK || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0)
		return 1;
	printf("unread: %d\n", send_some(handle, 1000));
	if (peer.pid < 2 || kill(peer.pid, SIGKILL) != 0)
		return 1;
	printf("killed: %d\n", send_some(handle, 1000));
	printf("a large one: %d\n", send_some(handle, sizeof(data)));
	return 0;
}
