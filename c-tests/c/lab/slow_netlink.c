/* Preloaded into a daemon: while /run/rtnl exists, netlink requests wait, as if another process held the RTNL lock. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <sys/socket.h>
#include <unistd.h>

ssize_t send(int fd, const void *bytes, size_t len, int flags)
{
	ssize_t (*real)(int, const void *, size_t, int) = dlsym(RTLD_NEXT, "send");
	int domain = 0;
	socklen_t size = sizeof(domain);

	getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size);
	while (domain == AF_NETLINK && access("/run/rtnl", F_OK) == 0)
		usleep(10000);
	return real(fd, bytes, len, flags);
}
