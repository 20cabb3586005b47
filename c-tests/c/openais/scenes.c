/*
 * scenes NAME [NUMBER]
 *
 * A cpg client that uses the shared-memory IPC of openais 0.80.6 or corosync 1 (see shm.h). It runs the scenario NAME
 * in the group "g"; main() lists the scenarios. Several of them misuse the protocol on purpose. cpg.c includes
 * lab/member.c, whose main() is renamed because it is not used here.
 */
#define main member_main
#include "cpg.c"
#undef main

#include <sys/stat.h>

#define SCENE(name) (!strcmp(argv[1], name))
/*
 * The size of the largest message that the daemon accepts from this release. For corosync 1 it is 1 MiB less 1024
 * bytes. For openais it is the library's event buffer less the headers of a delivery.
 */
#define LARGEST (COROSYNC_1 ? 1047552 : 512000 - 184)

static const struct cpg_name test_group = {1, "g"};
/* The bytes 0 to 250, repeated. Message n starts at offset n % 251, so consecutive messages differ. */
static unsigned char pattern[1 << 20];
static size_t deliveries, changes, last_size, callback_us;

/* Counts changes of the group (`id` 4) and messages (5), and checks the content of this client's own messages. */
static void check_event(uint32_t id, void *event)
{
	struct { struct response header; struct name name; field length, node, pid; } *message = event;

	changes += id == 4;
	if (id != 5)
		return;
	assert(message->pid != (uint32_t)getpid() || !memcmp(message + 1, pattern + deliveries % 251, message->length));
	deliveries++;
	last_size = message->length;
	if (callback_us)
		usleep(callback_us);
}

static void dispatch_until(const size_t *counter, size_t count)
{
	while (*counter < count)
		assert(poll(&(struct pollfd){EVENTS, POLLIN, 0}, 1, -1) == 1 && dispatch_all(EVENTS, check_event) == CS_OK);
}

static cs_error_t send_pattern(size_t number, size_t len)
{
	return cpg_mcast_joined(0, CPG_TYPE_AGREED, &(struct iovec){pattern + number % 251, len}, 1);
}

static void echo(size_t len)
{
	cs_error_t error;

	while ((error = send_pattern(deliveries, len)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	assert(error == CS_OK);
	dispatch_until(&deliveries, deliveries + 1);
	assert(last_size == len);
}

static void join(void)
{
	while (cpg_join(0, &test_group) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	dispatch_until(&changes, 1);
}

static void expect_closed(void)
{
	assert(poll(&(struct pollfd){EVENTS, 0, 0}, 1, -1) == 1);
}

/* Sends without reading until backpressure, then receives every message. */
static void lag(size_t len)
{
	size_t accepted = 0;
	cs_error_t error;

	while ((error = send_pattern(accepted, len)) == CS_OK)
		assert(++accepted * len < 200000000);
	assert(error == CS_ERR_TRY_AGAIN && accepted);
	/*
	 * Make the callbacks for large events slow. The space of such an event is then freed long after its
	 * notification byte was read from the socket.
	 */
	callback_us = len > BUFFER / 2 ? 20000 : 0;
	dispatch_until(&deliveries, accepted);
	echo(1);
}

/* Sends the requests for the membership (id 3), and for the start (5), next step (6) and end (7) of an iteration. */
static void queries(void)
{
	struct { struct request header; struct name name; } query;
	struct { struct response header; field count; struct process list[384]; } members;
	struct { struct request header; struct name name; field type; } start;
	struct { struct response header; uint64_t handle; } started;
	struct { struct request header; uint64_t handle; } next;
	struct { struct response header; struct name name; int node, pid; } item;

	START(query, 3, 0);
	assert(CALL(CALLS, query, members) == CS_OK && members.count == 1 && (int)members.list[0].pid == getpid());
	START(start, 5, 0);
	start.type = CPG_ITERATION_ALL;
	assert(CALL(CALLS, start, started) == CS_OK);
	START(next, 6, 0);
	next.handle = started.handle;
	assert(CALL(CALLS, next, item) == CS_OK && item.name.text[0] == 'g' && item.node == 1 && item.pid == getpid());
	assert(CALL(CALLS, next, item) == CS_ERR_NO_SECTIONS);
	next.header.id = 7;
	assert(CALL(CALLS, next, item.header) == CS_OK);
}

/*
 * Maps a zero-copy buffer (request id -1), sends a message from it (-3) and unmaps it (-2). With `truncated`, the file
 * is cut short before the send, which must then fail.
 */
static void zero_copy(int truncated)
{
	struct { struct request header; field size; char path[128] ALIGNED_SINCE(0); } map;
	struct { struct request header; uint64_t size, key; } unmap;
	struct { struct request header; uint64_t key; } execute;
	struct { struct response header; field guarantee, length; } request;
	struct { int size; uint64_t key; char data[]; } *buffer;
	struct response reply;
	int fd;

	START(map, -1, 0);
	START(unmap, -2, 0);
	START(execute, -3, 0);
	START(request, 2, 5000);
	request.length = 5000;
	buffer = map_file(map.path, "corosync_zerocopy", map.size = sizeof *buffer + request.header.size, &fd);
	/* Early releases, such as corosync 1.0.0, leave the headers out of the size of the file. */
	assert(RELEASE > 1000 || !ftruncate(fd, 5000));
	assert(CALL(CALLS, map, reply) == CS_OK);
	unmap.key = execute.key = buffer->key;
	memcpy(buffer->data, &request, sizeof request);
	memcpy(buffer->data + sizeof request, pattern + deliveries % 251, 5000);
	if (truncated) {
		assert(!ftruncate(fd, 4096) && CALL(CALLS, execute, reply) == CS_ERR_LIBRARY);
		return;
	}
	assert(CALL(CALLS, execute, reply) == CS_OK);
	dispatch_until(&deliveries, deliveries + 1);
	assert(last_size == 5000 && CALL(CALLS, unmap, reply) == CS_OK);
	assert(CALL(CALLS, execute, reply) == CS_ERR_INVALID_PARAM);
}

static void calls(void)
{
	struct { struct request header; } finalize;
	struct response reply;

	if (COROSYNC_1) {
		queries();
		zero_copy(0);
	}
	assert(send_pattern(0, LARGEST + 1) == CS_ERR_INVALID_PARAM);
	echo(LARGEST);
	/* The connection must keep working after the client has changed its user. */
	assert(!seteuid(4000));
	echo(0);
	/* Request 8 is the cpg_finalize of corosync 1. */
	START(finalize, 8, 0);
	assert((COROSYNC_1 ? CALL(CALLS, finalize, reply) : cpg_leave(0, &test_group)) == CS_OK);
	assert(send_pattern(0, 1) == CS_ERR_NOT_EXIST);
}

/*
 * Names an invalid object in the handshake. The daemon must reject the connection, and must not modify or remove the
 * object. For corosync 1, `how` selects a symlink (0), an unrelated file (1) or a FIFO (2) as the event buffer. For
 * openais, it selects a segment of the wrong size (0), a semaphore that is not zero (1) or a set of four semaphores
 * instead of three (2).
 */
static void pass_invalid_object(int how)
{
#if COROSYNC_1
	char *path = setup.paths[3];
	const char *canary = "/run/canary";
	FILE *file = fopen(canary, "w");
	struct stat status;

	assert(file && !ftruncate(fileno(file), BUFFER) && !unlink(path));
	if (how == 0)
		assert(!symlink(canary, path));
	else if (how == 1)
		strcpy(path, canary);
	else
		assert(!mkfifo(path, 0600));
	assert(handshake() == CS_ERR_LIBRARY && !stat(canary, &status) && !status.st_blocks && !unlink(path));
#else
	if (how == 0) {
		int other;

		assert(!shmctl(shmget(setup.segment, 0, 0), IPC_RMID, NULL));
		other = shmget(setup.segment, 4096, IPC_CREAT | 0600);
		assert(handshake() == CS_ERR_LIBRARY && !shmctl(other, IPC_RMID, NULL));
	} else {
		if (how == 1)
			assert(change(EVENT, 1));
		else
			assert(!semctl(set, 0, IPC_RMID) && (set = semget(setup.set, 4, IPC_CREAT | 0600)) >= 0);
		assert(handshake() == CS_ERR_LIBRARY);
	}
	assert(!semctl(set, 0, IPC_RMID));
#endif
}

/*
 * Corrupts the connection, which the daemon must then close. `how` selects an invalid request size (0 to 3), an unknown
 * request id (4), an invalid read position (5, 6) or a stray byte on the socket (7). 8 removes the semaphores if they
 * are System V, and otherwise truncates the control file. 9 to 11 truncate the request, response or event buffer.
 */
static void damage(int how)
{
	struct { struct response header; field guarantee, length; } request = {{sizeof request, 2, 0}, 2, 0};
	uint32_t sizes[] = {0, 48, BUFFER + 8, UINT32_MAX};

	if (how < 4)
		request.header.size = sizes[how];
	else if (how == 4)
		request.header.id = 99;
	transmit(CALLS, &request, sizeof request);
	if (how == 5)
		control->read = UINT32_MAX;
	else if (how == 6)
		control->read += 8;
	else if (how == 7)
		assert(write(CALLS, "?", 1) == 1);
	else if (how == 8 && SYSTEM_V)
		assert(!semctl(set, 0, IPC_RMID));
	else if (how >= 8)
		assert(!usleep(50000) && !ftruncate(files[how - 8], 0));
	/* The truncated control file held the semaphores that wake the daemon's thread, so no request can be posted. */
	if (how == 8 && !SYSTEM_V)
		return;
	post_request();
	expect_closed();
}

int main(int argc, char **argv)
{
	int number = argc > 2 ? atoi(argv[2]) : 0;

	setbuf(stdout, NULL);
	for (size_t at = 0; at < sizeof pattern; at++)
		pattern[at] = at % 251;
	/* The argument is the service number; 8 is cpg. */
	create_objects(SCENE("connect") ? number : 8);
	if (SCENE("connect"))
		return printf("%d\n", handshake()) < 0;
	if (SCENE("misname"))
		return pass_invalid_object(number), 0;
	require(handshake());
	join();
	puts("joined");
	if (SCENE("calls")) {
		calls();
	} else if (SCENE("lag")) {
		lag(number);
	} else if (SCENE("damage")) {
		damage(number);
	} else if (SCENE("stray-byte")) {
		/*
		 * After a series of calls the daemon busy-polls for the next one. The stray byte arrives during that
		 * time.
		 */
		for (int call = 0; call < 300; call++)
			assert(send_pattern(0, 0) == CS_OK);
		assert(write(CALLS, "?", 1) == 1);
		expect_closed();
	} else if (SCENE("truncate-buffer")) {
		zero_copy(1);
	} else if (SCENE("poll")) {
		while (dispatch_all(EVENTS, check_event) == CS_OK)
			usleep(5000);
	} else {
		assert(SCENE("receive"));
		dispatch_until(&deliveries, number);
		printf("received %zu\n", last_size);
		expect_closed();
	}
	return 0;
}
