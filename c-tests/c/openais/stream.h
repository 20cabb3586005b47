/*
 * The client side of the openais stream protocol, for statically linked test clients.
 *
 * Like the real libraries it reads replies by their expected size and leaves garbage in padding. The
 * compiler lays out the structures, independently of the daemon's offsets. RELEASE selects the format:
 * 0 for July 2005, 760 for 0.76, 803 for 0.80.3 and so on.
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

#define ALIGNED_SINCE(release) __attribute__((aligned(RELEASE >= (release) ? 8 : 4)))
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

static void transmit(int fd, const void *bytes, size_t len)
{
	/* The read that follows reports a failure. */
	for (ssize_t sent; len && (sent = send(fd, bytes, len, MSG_NOSIGNAL)) > 0; len -= sent)
		bytes = (const char *)bytes + sent;
}

static size_t total(const struct iovec *parts, size_t count)
{
	return count ? parts->iov_len + total(parts + 1, count - 1) : 0;
}

static void transmit_parts(int fd, const struct iovec *parts, size_t count)
{
	for (size_t at = 0; at < count; at++)
		transmit(fd, parts[at].iov_base, parts[at].iov_len);
}

static cs_error_t await(int fd, void *reply, size_t len)
{
	return receive(fd, reply, len) ? ((struct response *)reply)->error : CS_ERR_LIBRARY;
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
	struct sockaddr_un address = {AF_UNIX, "\0libais.socket"};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);

	require(connect(fd, (struct sockaddr *)&address, sizeof address) ? CS_ERR_TRY_AGAIN : CS_OK);
	return fd;
}

/* Exits on failure. COOKIE in the environment replaces the cookie that the daemon issued. */
static void open_service(uint32_t service)
{
	struct { struct request header; header_field service; } first;
	struct { struct response header; unsigned long cookie; } opened;
	struct { struct request header; header_field service; unsigned long cookie ALIGNED_SINCE(760); } second;
	struct response attached;

	START(first, 0, 0);
	START(second, 1, 0);
	first.service = second.service = service;
	sockets[0] = dial();
	require(CALL(sockets[0], first, opened));
	second.cookie = getenv("COOKIE") ? strtoul(getenv("COOKIE"), NULL, 10) : opened.cookie;
	sockets[1] = dial();
	require(CALL(sockets[1], second, attached));
}

static cs_error_t dispatch_all(int fd, void (*handle)(uint32_t id, void *event))
{
	static union { struct response header; char bytes[512000]; } event;
	struct pollfd polled = {fd, POLLIN, 0};

	while (poll(&polled, 1, 0) > 0) {
		if (!receive(fd, &event, sizeof event.header))
			return CS_ERR_LIBRARY;
		assert(event.header.size >= sizeof event.header && event.header.size <= sizeof event);
		if (!receive(fd, event.bytes + sizeof event.header, event.header.size - sizeof event.header))
			return CS_ERR_LIBRARY;
		handle(event.header.id, &event);
	}
	return CS_OK;
}
