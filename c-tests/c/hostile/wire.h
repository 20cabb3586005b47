/*
 * A minimal client of evensong's IPC protocol that bypasses the library, so that tests can send malformed input. The
 * client sends a hello over the socket. The daemon replies with a welcome and a memfd, which holds a control page and
 * the ring buffers for requests and events. The constants are those of layout.rs and request.rs in ipc/proto/src.
 */
#ifndef WIRE_H
#define WIRE_H

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define MAGIC 0x65767331u
/* The flags of a hello that every client must set. */
#define REQUIRED 25u
#define CPG 2u
#define EVS 20u
/* The byte offsets of words in the control page. CONTROL is the size of that page. */
enum { REQUEST_TAIL = 64, REQUEST_HEAD = 128, REQUEST_ASLEEP = 192, EVENT_TAIL = 320, EVENT_HEAD = 384,
       EVENT_ARMED = 448, REPLY_SEQ = 512, CLOSED = 704, POSTED_NUMBER = 2048, POSTED_KIND = 2052,
       POSTED_LEN = 2056, CONTROL = 4096 };
enum { CPG_JOIN = 0x0201, CPG_LEAVE, CPG_MCAST, CPG_PARTIAL, CPG_MEMBERSHIP, CPG_LOCAL, CPG_ITERATE, CPG_NEXT,
       CPG_END, CPG_FINALIZE, EVS_JOIN = 0x1401, EVS_LEAVE, EVS_MCAST, EVS_GROUPS, EVS_MEMBERSHIP, BARRIER = 0xffff };

/* Flag of a CPG_MCAST: the message is in the client's zero-copy area, which loan_at and loan_size describe. */
#define LENT 0x100

/* The reply to a hello. `status` is a cs_error_t, so 1 is CS_OK. The *_at fields are offsets into the memfd. */
struct welcome {
	uint32_t magic, version, status, size, request_at, request_size, event_at, event_size, reply_at, reply_size,
		max_atomic, loan_at, loan_size, features, zero[2];
};

/*
 * The header of a request or event. request.rs lists the meaning of `flags`, `a` and `b` for each kind of request. In a
 * message, the low byte of `flags` is the guarantee, and 2 means agreed. In a synchronous request, `b` is its sequence
 * number.
 */
struct record {
	uint32_t len;
	uint16_t kind, flags;
	uint32_t a, b;
};

struct conn {
	int fd, memory_fd;
	unsigned char *memory;
	struct welcome welcome;
	uint32_t tail;
};

/* The state of random32(). A program seeds it by assignment. */
static uint64_t state;

/* splitmix64, so that a seed gives the same run on every platform. */
static inline uint32_t random32(void)
{
	uint64_t z = (state += 0x9e3779b97f4a7c15u);

	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
	z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
	return (z ^ (z >> 31)) >> 16;
}

static inline uint32_t random_below(uint32_t limit)
{
	return random32() % limit;
}

static inline int connect_socket(void)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	snprintf(address.sun_path, sizeof address.sun_path, "%s/ipc.sock", getenv("EVENSONG_RUN_DIR"));
	if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof address)) {
		printf("cannot connect: %s\n", strerror(errno));
		exit(1);
	}
	return fd;
}

/* Whether the daemon closes the connection within `ms` milliseconds. */
static inline int hung_up(int fd, int ms)
{
	struct pollfd polled = {fd, POLLIN, 0};
	char bytes[4096];

	while (poll(&polled, 1, ms) > 0) {
		if (polled.revents & (POLLHUP | POLLERR))
			return 1;
		if (recv(fd, bytes, sizeof bytes, MSG_DONTWAIT) <= 0)
			return 1;
	}
	return 0;
}

/* Reads the daemon's reply to a hello. The result is all zeros if there is none. */
static inline struct welcome read_welcome(int fd, int *memory_fd)
{
	struct welcome welcome = {0};
	char control[CMSG_SPACE(sizeof(int))];
	struct iovec part = {&welcome, sizeof welcome};
	struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = control,
				 .msg_controllen = sizeof control};
	struct pollfd polled = {fd, POLLIN, 0};
	struct cmsghdr *rights;

	*memory_fd = -1;
	if (poll(&polled, 1, 5000) != 1 || recvmsg(fd, &message, MSG_CMSG_CLOEXEC) <= 0)
		return welcome;
	rights = CMSG_FIRSTHDR(&message);
	if (rights && rights->cmsg_type == SCM_RIGHTS)
		memcpy(memory_fd, CMSG_DATA(rights), sizeof(int));
	return welcome;
}

/* The words of a hello are MAGIC, the lowest and highest supported version, the service, the pid and the flags. */
static inline struct welcome send_hello(int fd, const uint32_t words[16], int *memory_fd)
{
	send(fd, words, 64, MSG_NOSIGNAL);
	return read_welcome(fd, memory_fd);
}

/* Opens a connection as the library does. Returns 0 if the daemon rejects it. */
static inline int open_conn(struct conn *conn, uint32_t service)
{
	uint32_t words[16] = {MAGIC, 1, 1, service, (uint32_t)getpid(), REQUIRED};

	conn->fd = connect_socket();
	conn->tail = 0;
	conn->welcome = send_hello(conn->fd, words, &conn->memory_fd);
	if (conn->welcome.status != 1 || conn->memory_fd < 0) {
		close(conn->fd);
		return 0;
	}
	conn->memory = mmap(NULL, conn->welcome.size, PROT_READ | PROT_WRITE, MAP_SHARED, conn->memory_fd, 0);
	return conn->memory != MAP_FAILED;
}

static inline void close_conn(struct conn *conn)
{
	munmap(conn->memory, conn->welcome.size);
	close(conn->memory_fd);
	close(conn->fd);
}

/* The control word at byte offset `at`. */
static inline uint32_t *word(struct conn *conn, int at)
{
	return (uint32_t *)(conn->memory + at);
}

static inline void wake_daemon(struct conn *conn)
{
	send(conn->fd, ".", 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* Publishes the tail of the request ring buffer, and wakes the daemon even if it is not asleep. */
static inline void publish(struct conn *conn, uint32_t tail)
{
	__atomic_store_n(word(conn, REQUEST_TAIL), tail, __ATOMIC_SEQ_CST);
	wake_daemon(conn);
}

/* Appends a record with `bytes` bytes of body. The header is written as given, even if its length disagrees. */
static inline void put(struct conn *conn, struct record record, const void *body, uint32_t bytes)
{
	uint32_t step = (16 + bytes + 15) & ~15u;

	if (conn->tail + step + 16 > conn->welcome.request_size) {
		/* A record of kind 0 sends the reader back to the start of the ring buffer. */
		struct record jump = {0, 0, 0, 0, 0};

		memcpy(conn->memory + conn->welcome.request_at + conn->tail, &jump, 16);
		conn->tail = 0;
	}
	memcpy(conn->memory + conn->welcome.request_at + conn->tail, &record, 16);
	if (bytes)
		memcpy(conn->memory + conn->welcome.request_at + conn->tail + 16, body, bytes);
	conn->tail += step;
}

/* Waits until the daemon has read all requests. Returns 0 on a timeout or a closed connection. */
static inline int wait_consumed(struct conn *conn, int ms)
{
	while (__atomic_load_n(word(conn, REQUEST_HEAD), __ATOMIC_ACQUIRE) != conn->tail) {
		if (ms-- <= 0 || hung_up(conn->fd, 0))
			return 0;
		usleep(1000);
	}
	return 1;
}

/* Sends a valid cpg_join request. */
static inline void join(struct conn *conn, uint32_t pid, const char *group)
{
	unsigned char body[140] = {0};
	uint32_t len = strlen(group);

	memcpy(body, &pid, 4);
	memcpy(body + 8, &len, 4);
	memcpy(body + 12, group, len);
	put(conn, (struct record){140, CPG_JOIN, 0, 0, 1}, body, 140);
	publish(conn, conn->tail);
}

#endif
