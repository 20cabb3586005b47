/*
 * The client side of the shared-memory IPC of openais 0.80.6 and corosync 1. It is included by transport.h, and defines
 * the same functions as sockets.h. There is one buffer and one semaphore each for requests, responses and events. The
 * semaphores are System V up to corosync 1.0, and POSIX in later releases.
 */
#include <errno.h>
#include <semaphore.h>
#include <sys/mman.h>
#include <sys/sem.h>
#include <sys/shm.h>

#define BUFFER (COROSYNC_1 ? 1 << 20 : 1000000)
#define SYSTEM_V (RELEASE <= 1000)

enum { REQUEST, RESPONSE, EVENT };

/* The shared control block. `read` and `write` are positions in the event buffer, which is a ring buffer. */
static struct {
	volatile uint32_t read, write;
#if RELEASE >= 1270
	volatile int flow_control;
	sem_t wake, event, request, response;
	volatile int closed;
#else
	sem_t request, response, event;
#endif
} *control;

/* The handshake request. `segment` and `set` are the keys of a System V memory segment and semaphore set. */
static struct {
	header_field service;
#if COROSYNC_1
	header_field set;
	char paths[4][RELEASE >= 1260 ? 4096 : 64] ALIGNED_SINCE(0);
	struct ALIGNED_SINCE(0) { size_t bytes; } sizes[4];
#else
	header_field segment, set;
#endif
} setup;

static char *buffers[3];
/* The number of bytes of the current request that are in the request buffer. */
static size_t filled;
/* The id of the System V semaphore set. */
static int set;
/* The descriptors of the files of corosync 1: the control block, then the request, response and event buffers. */
int files[4];

/*
 * Posts the semaphore of `role` if `amount` is 1, and waits for it if `amount` is -1. Returns 0 on failure. EACCES from
 * semop means that this process has changed its user. The function then asks the daemon to make that user the owner of
 * the System V semaphore set, and retries.
 */
static int change(int role, int amount)
{
	sem_t *posix[] = {&control->request, &control->response, &control->event};
	struct { header_field uid, gid; } owner = {geteuid(), getegid()};

	if (!SYSTEM_V)
		return !(amount > 0 ? sem_post : sem_wait)(posix[role]);
	for (int asked = 0; semop(set, &(struct sembuf){role, amount, 0}, 1); asked = 1, usleep(1000)) {
		if (errno != EACCES)
			return 0;
		if (!asked)
			assert(write(sockets[0], "\1", 1) == 1 && write(sockets[0], &owner, 16) == 16);
	}
	return 1;
}

static void transmit(int fd, const void *bytes, size_t len)
{
	(void)fd;
	if (len)
		memcpy(buffers[REQUEST] + filled, bytes, len);
	filled += len;
}

static void post_request(void)
{
	filled = 0;
	change(REQUEST, 1);
#if RELEASE >= 1270
	sem_post(&control->wake);
#endif
}

static cs_error_t await(int fd, void *reply, size_t len)
{
	(void)fd;
	post_request();
	if (!change(RESPONSE, -1))
		return CS_ERR_LIBRARY;
	memcpy(reply, buffers[RESPONSE], len);
	return ((struct response *)reply)->error;
}

void *map_file(char *path, const char *name, size_t len, int *fd)
{
	sprintf(path, "/dev/shm/%s-XXXXXX", name);
	assert(!ftruncate(*fd = mkstemp(path), len));
	return mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_SHARED, *fd, 0);
}

static void create_objects(uint32_t service)
{
	memset(&setup, 0xa5, sizeof setup);
	setup.service = service;
#if COROSYNC_1
	const char *names[] = {"request_buffer", "response_buffer", "dispatch_buffer"};

	control = map_file(setup.paths[0], "control_buffer", setup.sizes[0].bytes = 8192, files);
	for (int at = 1; at < 4; at++)
		buffers[at - 1] = map_file(setup.paths[at], names[at - 1], setup.sizes[at].bytes = BUFFER, files + at);
#else
	char *memory = shmat(shmget(setup.segment = getpid(), 3 * BUFFER + 8, IPC_CREAT | IPC_EXCL | 0600), NULL, 0);

	for (int at = 0; at < 3; at++)
		buffers[at] = memory + at * BUFFER;
	control = (void *)(memory + 3 * BUFFER);
#endif
	if (SYSTEM_V) {
		set = semget(setup.set = getpid(), 3, IPC_CREAT | IPC_EXCL | 0600);
		return;
	}
	sem_init(&control->request, 1, 0);
	sem_init(&control->response, 1, 0);
	sem_init(&control->event, 1, 0);
#if RELEASE >= 1270
	sem_init(&control->wake, 1, 0);
#endif
}

static cs_error_t handshake(void)
{
	struct { header_field error; } reply;

	sockets[0] = sockets[1] = dial();
	assert(write(sockets[0], &setup, sizeof setup) == sizeof setup);
	return receive(sockets[0], &reply, sizeof reply) ? reply.error : CS_ERR_LIBRARY;
}

/* Connects to a service, and exits the program on failure. */
static void open_service(uint32_t service)
{
	create_objects(service);
	require(handshake());
}

static cs_error_t dispatch_all(int fd, void (*handle)(uint32_t id, void *event))
{
	static union { struct response header; char bytes[COROSYNC_1 ? BUFFER : 512000]; } event;
	struct pollfd polled = {fd, POLLIN, 0};

#if RELEASE >= 1270
	sem_post(&control->wake);
#endif
	while (poll(&polled, 1, 0) > 0) {
		uint32_t at = control->read, size, first;
		char byte;

		if (polled.revents & POLLHUP || !receive(fd, &byte, 1))
			return CS_ERR_LIBRARY;
		memcpy(&size, buffers[EVENT] + at, sizeof size);
		assert(byte == 0 && at != control->write && size <= sizeof event);
		first = size < BUFFER - at ? size : BUFFER - at;
		memcpy(event.bytes, buffers[EVENT] + at, first);
		memcpy(event.bytes + first, buffers[EVENT], size - first);
		handle(event.header.id, &event);
		if (!change(EVENT, -1))
			return CS_ERR_LIBRARY;
		control->read = (at + (RELEASE >= 1310 ? (size + 7) & ~7u : size)) % BUFFER;
	}
	return CS_OK;
}
