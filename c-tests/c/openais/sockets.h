/* The client side of the socket IPC of openais, included by transport.h: one socket for calls and one for events. */

static void transmit(int fd, const void *bytes, size_t len)
{
	/* A send error is ignored here, because reading the reply then fails too. */
	for (ssize_t sent; len && (sent = send(fd, bytes, len, MSG_NOSIGNAL)) > 0; len -= sent)
		bytes = (const char *)bytes + sent;
}

static cs_error_t await(int fd, void *reply, size_t len)
{
	return receive(fd, reply, len) ? ((struct response *)reply)->error : CS_ERR_LIBRARY;
}

/*
 * Opens both sockets, and exits on failure. The daemon's reply on the first contains a cookie, which the second
 * presents to attach to the same connection. The environment variable COOKIE overrides the cookie.
 */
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
