/* Kills the daemon at the other end of a client's socket. SO_PEERCRED gives its pid, so no other daemon is affected. */
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>

static void kill_daemon(int fd)
{
	struct ucred peer;
	socklen_t size = sizeof(peer);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 || peer.pid < 2 || kill(peer.pid, SIGKILL) != 0)
		printf("the daemon cannot be killed\n");
}
