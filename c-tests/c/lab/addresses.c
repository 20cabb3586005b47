/*
 * Preloaded into boothd, so that it can find its own address. boothd reads the kernel's address list from netlink until
 * NLMSG_DONE arrives in a datagram of its own. Newer kernels append NLMSG_DONE to the last addresses, so boothd would
 * wait forever. This wrapper returns NLMSG_DONE from a separate recvmsg call.
 */
#define _GNU_SOURCE
#include <linux/netlink.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_netlink(int fd)
{
	struct sockaddr_storage own;
	socklen_t length = sizeof(own);

	return getsockname(fd, (struct sockaddr *)&own, &length) == 0 && own.ss_family == AF_NETLINK;
}

ssize_t recvmsg(int fd, struct msghdr *message, int flags)
{
	static char end[64];
	static ssize_t kept;
	char *start = message->msg_iov[0].iov_base;
	ssize_t got, at = 0;

	if (is_netlink(fd) && kept > 0) {
		got = kept;
		kept = 0;
		memcpy(start, end, got);
		return got;
	}
	got = syscall(SYS_recvmsg, fd, message, flags);
	if (!is_netlink(fd))
		return got;
	while (at + (ssize_t)sizeof(struct nlmsghdr) <= got) {
		struct nlmsghdr *part = (struct nlmsghdr *)(start + at);

		if (part->nlmsg_type == NLMSG_DONE && at > 0 && got - at <= (ssize_t)sizeof(end)) {
			kept = got - at;
			memcpy(end, part, kept);
			return at;
		}
		at += NLMSG_ALIGN(part->nlmsg_len);
	}
	return got;
}
