/*
 * The client side of the IPC protocols of openais and corosync 1. Test clients use it in place of the historical
 * libraries, to act as statically linked programs of that time.
 *
 * Like those libraries, this code reads replies by their expected size and leaves garbage in padding. The compiler lays
 * out the structures, independently of the daemon's offsets. RELEASE selects the format: 0 for July 2005, 760 for 0.76,
 * 803 for 0.80.3, 920 for corosync 0.92, 1270 for corosync 1.2.7 and so on.
 */
#include <assert.h>
#include <corosync/corotypes.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define COROSYNC_1 (RELEASE >= 1000)
#define SHARED_MEMORY (RELEASE == 806 || COROSYNC_1)
/* Aligns to 8 bytes from `release` on, and to 4 bytes in earlier releases. ALIGNED_SINCE(0) always aligns to 8. */
#define ALIGNED_SINCE(release) __attribute__((aligned(RELEASE >= (release) ? 8 : 4)))
/*
 * Fills a request with garbage and sets its header. The id is `number`. The size covers the request and the `extra`
 * bytes that the caller sends after it.
 */
#define START(request, number, extra) \
	(memset(&(request), 0xa5, sizeof(request)), (request).header.size = sizeof(request) + (extra), \
	 (request).header.id = (number))

typedef uint32_t header_field ALIGNED_SINCE(770);
struct ALIGNED_SINCE(760) request { header_field size, id; };
struct ALIGNED_SINCE(760) response { header_field size, id, error; };

static int sockets[2];

static int receive(int fd, void *into, size_t len)
{
	for (ssize_t got; len; into = (char *)into + got, len -= got)
		if ((got = recv(fd, into, len, MSG_WAITALL)) <= 0)
			return 0;
	return 1;
}

static size_t total(const struct iovec *parts, size_t count)
{
	return count ? parts->iov_len + total(parts + 1, count - 1) : 0;
}

#define CALL(fd, request, reply) (transmit(fd, &(request), sizeof(request)), await(fd, &(reply), sizeof(reply)))

static void require(cs_error_t error)
{
	if (error != CS_OK) {
		printf("gone initialize %d\n", error);
		exit(3);
	}
}

static int dial(void)
{
	struct sockaddr_un address = {AF_UNIX, ""};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);

	strcpy(address.sun_path + 1, COROSYNC_1 ? "corosync.ipc" : RELEASE == 920 ? "libcorosync.socket" : "libais.socket");
	require(connect(fd, (struct sockaddr *)&address, sizeof address) ? CS_ERR_TRY_AGAIN : CS_OK);
	return fd;
}

#if SHARED_MEMORY
#include "shm.h"
#else
#include "sockets.h"
#endif

static void transmit_parts(int fd, const struct iovec *parts, size_t count)
{
	for (size_t at = 0; at < count; at++)
		transmit(fd, parts[at].iov_base, parts[at].iov_len);
}
