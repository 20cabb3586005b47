/*
 * Preloaded into big-endian programs under qemu-user, which passes the control messages of SOL_UDP between guest and
 * host without converting their byte order. Without this, the segment sizes of GSO and GRO arrive swapped.
 */
#define _GNU_SOURCE
#include <netinet/udp.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static void swap_segment_size(const struct msghdr *message)
{
	struct msghdr copy = *message;

	for (struct cmsghdr *control = CMSG_FIRSTHDR(&copy); control; control = CMSG_NXTHDR(&copy, control)) {
		void *data = CMSG_DATA(control);

		if (control->cmsg_level == SOL_UDP && control->cmsg_type == UDP_SEGMENT)
			*(uint16_t *)data = __builtin_bswap16(*(uint16_t *)data);
		if (control->cmsg_level == SOL_UDP && control->cmsg_type == UDP_GRO)
			*(uint32_t *)data = __builtin_bswap32(*(uint32_t *)data);
	}
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
	swap_segment_size(message);
	ssize_t sent = syscall(SYS_sendmsg, fd, message, flags);
	swap_segment_size(message);
	return sent;
}

int recvmmsg(int fd, struct mmsghdr *messages, unsigned int count, int flags, struct timespec *timeout)
{
	int received = syscall(SYS_recvmmsg, fd, messages, count, flags, timeout);

	for (int i = 0; i < received; i++)
		swap_segment_size(&messages[i].msg_hdr);
	return received;
}
