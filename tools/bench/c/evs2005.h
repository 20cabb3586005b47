/*
 * Implements the evs functions so that evsbench behaves like a client linked statically against openais of July 2005.
 * They use the socket protocol of that version with the same system calls: they read a reply after each message, and
 * make two polls and two reads for each event.
 */
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#define OLD_EVENT_MAX (512 * 1024)

struct old_header {
	uint32_t size, id, error;
};

enum { OLD_JOIN, OLD_LEAVE, OLD_MCAST_JOINED };
/* The two sockets of a client. Each value is both an index into old_sockets and the id of that socket's handshake. */
enum { OLD_CALLS, OLD_EVENTS };

static int old_sockets[2];
static evs_callbacks_t old_callbacks;

/* The alarm that ends a run can cut even a call with MSG_WAITALL short. */
static int old_receive(int fd, void *into, size_t len)
{
	for (size_t done = 0; done < len;) {
		ssize_t count = recv(fd, (char *)into + done, len - done, MSG_WAITALL);

		if (count == 0 || (count < 0 && errno != EINTR))
			return 0;
		done += count > 0 ? (size_t)count : 0;
	}
	return 1;
}

/* Sends a request, whose first field is its size, and a payload. Reads a reply that starts with a header. */
static evs_error_t old_call(int fd, void *request, size_t len, struct iovec payload, void *reply, size_t reply_len)
{
	struct iovec parts[] = {{request, len}, payload};
	struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
	uint32_t size = (uint32_t)(len + payload.iov_len);

	memcpy(request, &size, sizeof(size));
	if (sendmsg(fd, &message, MSG_NOSIGNAL) != (ssize_t)size || !old_receive(fd, reply, reply_len))
		return EVS_ERR_LIBRARY;
	return (evs_error_t)((struct old_header *)reply)->error;
}

static int old_connect(void)
{
	struct sockaddr_un address = {AF_UNIX, "\0libais.socket"};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);

	return connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0 ? fd : -1;
}

evs_error_t evs_initialize(evs_handle_t *handle, evs_callbacks_t *callbacks)
{
	struct { uint32_t size, id, service; } first = {0, OLD_CALLS, 0};
	struct { uint32_t size, id, service; unsigned long cookie; } second = {0, OLD_EVENTS, 0, 0};
	struct { struct old_header header; unsigned long cookie; } reply;
	struct iovec none = {NULL, 0};
	evs_error_t error;

	*handle = 0;
	old_callbacks = *callbacks;
	old_sockets[OLD_CALLS] = old_connect();
	error = old_call(old_sockets[OLD_CALLS], &first, sizeof(first), none, &reply, sizeof(reply));
	if (error != EVS_OK)
		return error;
	second.cookie = reply.cookie;
	old_sockets[OLD_EVENTS] = old_connect();
	return old_call(old_sockets[OLD_EVENTS], &second, sizeof(second), none, &reply, sizeof(reply.header));
}

evs_error_t evs_finalize(evs_handle_t handle)
{
	(void)handle;
	return close(old_sockets[OLD_CALLS]) == 0 && close(old_sockets[OLD_EVENTS]) == 0 ? EVS_OK : EVS_ERR_LIBRARY;
}

static evs_error_t old_groups(uint32_t id, struct evs_group *groups, int count)
{
	struct { struct old_header header; int count; } request = {{0, id, 0}, count};
	struct iovec payload = {groups, (size_t)count * sizeof(*groups)};
	struct old_header reply;

	return old_call(old_sockets[OLD_CALLS], &request, sizeof(request), payload, &reply, sizeof(reply));
}

evs_error_t evs_join(evs_handle_t handle, struct evs_group *groups, int count)
{
	(void)handle;
	return old_groups(OLD_JOIN, groups, count);
}

evs_error_t evs_leave(evs_handle_t handle, struct evs_group *groups, int count)
{
	(void)handle;
	return old_groups(OLD_LEAVE, groups, count);
}

evs_error_t evs_mcast_joined(evs_handle_t handle, evs_guarantee_t guarantee, struct iovec *iov, int count)
{
	struct { struct old_header header; uint32_t guarantee, len; } request = {
		{0, OLD_MCAST_JOINED, 0}, guarantee, (uint32_t)iov->iov_len};
	struct old_header reply;

	(void)handle;
	if (count != 1)
		return EVS_ERR_INVALID_PARAM;
	return old_call(old_sockets[OLD_CALLS], &request, sizeof(request), *iov, &reply, sizeof(reply));
}

/* Dispatches all pending messages, and skips configuration changes. */
evs_error_t evs_dispatch(evs_handle_t handle, evs_dispatch_t how)
{
	static struct { struct old_header header; struct in_addr node; int len; char data[OLD_EVENT_MAX]; } event;
	struct pollfd entry = {old_sockets[OLD_EVENTS], POLLIN, 0};

	(void)handle, (void)how;
	for (;;) {
		poll(&entry, 1, 0);
		if (poll(&entry, 1, 0) != 1)
			return EVS_OK;
		if (!old_receive(entry.fd, &event, sizeof(event.header)) || event.header.size < sizeof(event.header) ||
		    event.header.size > sizeof(event) ||
		    !old_receive(entry.fd, (char *)&event + sizeof(event.header), event.header.size - sizeof(event.header)))
			return EVS_ERR_LIBRARY;
		if (event.header.id == 0)
			old_callbacks.evs_deliver_fn(event.node, event.data, event.len);
	}
}
