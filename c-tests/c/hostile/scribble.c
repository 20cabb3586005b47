/*
 * scribble SEED ROUNDS GROUP [KIND]
 *
 * Connects to the test's daemon with a valid handshake, and then corrupts the shared memory, with random bytes or with
 * plausible but invalid values. Prints "broken: ..." for each failed check, and exits with 0 if there was none.
 *
 * The rounds cycle through the table `kinds`; with KIND, only the rounds of that kind run. Round N uses the random seed
 * SEED + N, and first prints "round", N, its kind and that seed. To repeat a round, pass the same SEED and its KIND.
 */
#define _GNU_SOURCE
#include "wire.h"
#include <pthread.h>
#include <time.h>

static int broken;
static const char *group;
static volatile int stop;

static void expect(int holds, const char *what)
{
	if (!holds) {
		printf("broken: %s\n", what);
		broken++;
	}
}

static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec + time.tv_nsec / 1e9;
}

/*
 * Appends a request with `len` bytes of body, without publishing it. Every 61st byte of the body is random, starting
 * with the first, and the others are zero.
 */
static void request(struct conn *conn, uint16_t kind, uint16_t flags, uint32_t a, uint32_t b, uint32_t len)
{
	static unsigned char body[2000];

	for (size_t at = 0; at < sizeof body; at += 61)
		body[at] = random32();
	put(conn, (struct record){len, kind, flags, a, b}, body, len < sizeof body ? len : sizeof body);
}

/* Checks that the daemon closes the socket and sets the CLOSED word. `what` is printed if the socket stays open. */
static void must_close(struct conn *conn, const char *what)
{
	expect(hung_up(conn->fd, 3000), what);
	expect(*word(conn, CLOSED) == 1, "the daemon did not set the CLOSED word");
}

static void garbage_in_requests(struct conn *conn)
{
	for (uint32_t at = 0; at < 65536; at++)
		conn->memory[conn->welcome.request_at + at] = random32();
	/* Make sure that the first record is invalid: its kind belongs to no service. */
	memcpy(conn->memory + conn->welcome.request_at, &(struct record){16, 0x7fff, 0, 0, 0}, 16);
	publish(conn, 32768);
	must_close(conn, "the connection stayed open after random bytes in the request ring buffer");
}

static void tail_beyond(struct conn *conn)
{
	uint32_t size = conn->welcome.request_size;
	uint32_t invalid[] = {size + 16, 0x80000000u, 0xfffffff0u, size * 2, 8, 17, size - 1, 0xffffffffu};

	publish(conn, invalid[random_below(8)]);
	must_close(conn, "the connection stayed open after an invalid tail of the request ring buffer");
}

static void forged_length(struct conn *conn)
{
	uint32_t invalid[] = {0xffffffffu, 0x7fffffffu, 0xfffffff0u, conn->welcome.request_size, 4096,
			      65 + random_below(1000)};

	put(conn, (struct record){invalid[random_below(6)], CPG_MCAST, 2, 0, 0}, "x", 1);
	publish(conn, conn->tail);
	must_close(conn, "the connection stayed open after a record that extends beyond the published tail");
}

static void unknown_kinds(struct conn *conn)
{
	static const uint16_t kinds[] = {0x0200, 0x020c, 0xffff, 0x1400, 0x1406, 1, 0x0100, EVS_MCAST, EVS_JOIN, EVS_GROUPS};

	request(conn, kinds[random_below(10)], 2, 0, 1, random_below(100));
	publish(conn, conn->tail);
	must_close(conn, "the connection stayed open after a request of an unknown kind or for another service");
}

static void bad_fields(struct conn *conn)
{
	switch (random_below(9)) {
	case 7: /* a message that extends beyond the zero-copy area */
		request(conn, CPG_MCAST, 2 | LENT, conn->welcome.loan_size - random_below(5000),
			5000 + random_below(900000), 0);
		break;
	case 8: /* a zero-copy message that also has a body */
		request(conn, CPG_MCAST, 2 | LENT, 0, 5000, 1 + random_below(1000));
		break;
	case 0: /* a synchronous request without a sequence number */
		request(conn, CPG_LOCAL, 0, 0, 0, 0);
		break;
	case 1: /* an invalid guarantee */
		request(conn, CPG_MCAST, 4 + random_below(200), 0, 0, 10);
		break;
	case 2: /* an invalid fragment type */
		request(conn, CPG_PARTIAL, 2 | (4 + random_below(200)) << 8, 100, 1, 10);
		break;
	case 3: /* a fragment that is longer than its message */
		request(conn, CPG_PARTIAL, 2 | 1 << 8, 5, 1, 10);
		break;
	case 4: /* truncated arguments */
		request(conn, CPG_JOIN, 0, 0, 1, random_below(140));
		break;
	case 5: /* a group name that is too long */ {
		unsigned char body[140] = {0};
		uint32_t len = 129 + random_below(100000);

		memcpy(body + 8, &len, 4);
		put(conn, (struct record){140, CPG_JOIN, 0, 0, 1}, body, 140);
		break;
	}
	default: /* an invalid iteration type; 1 to 3 are valid */ {
		unsigned char body[140] = {0};
		uint32_t type = 4 + random_below(100000);

		memcpy(body, &type, 4);
		put(conn, (struct record){140, CPG_ITERATE, 0, 0, 1}, body, 140);
	}
	}
	publish(conn, conn->tail);
	must_close(conn, "the connection stayed open after a request with an invalid field");
}

static void groups_beyond(struct conn *conn)
{
	uint32_t counts[] = {2, 513, 0x08000000u, 0x08000001u, 0xffffffffu, 100 + random_below(400)};

	request(conn, EVS_GROUPS, 2, counts[random_below(6)], 0, 32 + random_below(31));
	publish(conn, conn->tail);
	must_close(conn, "the connection stayed open after a group count that exceeds the body of the request");
}

/* Sets the head of the event ring buffer to an invalid position, and then makes the daemon write events. */
static void forged_head(struct conn *conn)
{
	uint32_t size = conn->welcome.event_size;
	uint32_t invalid[] = {size + 16, 8, 0xffffffffu, 0x80000000u};

	*word(conn, EVENT_HEAD) = invalid[random_below(4)];
	join(conn, getpid(), group);
	for (int at = 0; at < 5000 && !hung_up(conn->fd, 0); at++) {
		request(conn, CPG_MCAST, 2, 0, 0, 1500);
		publish(conn, conn->tail);
		if (!wait_consumed(conn, 100))
			break;
	}
	must_close(conn, "the connection stayed open after an invalid head of the event ring buffer");
}

static void *change(void *argument)
{
	struct conn *conn = argument;
	unsigned char *at = conn->memory + conn->welcome.request_at;
	uint64_t bits = 88172645463325252u;

	while (!stop) {
		bits ^= bits << 13, bits ^= bits >> 7, bits ^= bits << 17;
		at[bits % 8192] = bits >> 32;
	}
	return NULL;
}

/* A second thread modifies the requests while the daemon reads them. */
static void changing(struct conn *conn)
{
	pthread_t thread;

	join(conn, getpid(), group);
	wait_consumed(conn, 1000);
	stop = 0;
	pthread_create(&thread, NULL, change, conn);
	for (int at = 0; at < 300 && !hung_up(conn->fd, 0); at++) {
		request(conn, CPG_MCAST, 2, 0, 0, random_below(1000));
		publish(conn, conn->tail);
		*word(conn, EVENT_HEAD) = *word(conn, EVENT_TAIL);
		usleep(random_below(100));
	}
	stop = 1;
	pthread_join(thread, NULL);
}

/* Overwrites random words of the control page. */
static void control_words(struct conn *conn)
{
	join(conn, getpid(), group);
	for (int at = 0; at < 2000 && !hung_up(conn->fd, 0); at++) {
		*word(conn, random_below(1024) * 4) =
			random_below(2) ? random32() : random_below(conn->welcome.size / 16) * 16;
		wake_daemon(conn);
	}
}

static void post(struct conn *conn, uint32_t number, uint32_t kind, uint32_t len)
{
	*word(conn, POSTED_KIND) = kind;
	*word(conn, POSTED_LEN) = len;
	__atomic_store_n(word(conn, POSTED_NUMBER), number, __ATOMIC_SEQ_CST);
	wake_daemon(conn);
}

/* Posts calls in any order without waiting for replies, and then one that cannot be posted. */
static void posted_calls(struct conn *conn)
{
	static const uint32_t valid[][2] = {{CPG_JOIN, 140}, {CPG_LEAVE, 140}, {CPG_LOCAL, 0}, {BARRIER, 0}};
	static const uint32_t invalid[][2] = {{CPG_MCAST, 0}, {CPG_PARTIAL, 8}, {EVS_MEMBERSHIP, 0}, {CPG_LEAVE, 257}};
	const uint32_t *call;

	for (uint32_t at = 1; at < 300; at++) {
		call = valid[random_below(4)];
		request(conn, CPG_MCAST, 2, 0, 0, random_below(1000));
		publish(conn, conn->tail);
		post(conn, random_below(at), call[0], call[1]);
		usleep(random_below(100));
	}
	wait_consumed(conn, 1000);
	call = invalid[random_below(4)];
	post(conn, 5000, call[0], call[1]);
	must_close(conn, "the connection stayed open after an invalid posted call");
}

/* Sends fragments that do not belong together, which the other members will try to reassemble. */
static void bad_fragments(struct conn *conn)
{
	static const uint32_t totals[] = {1, 10, 0xffffffffu, 0x80000000u, 100000, 2000};

	join(conn, getpid(), group);
	wait_consumed(conn, 1000);
	for (int at = 0; at < 200 && !hung_up(conn->fd, 0); at++) {
		uint32_t len = random_below(1500), total = totals[random_below(6)];

		request(conn, CPG_PARTIAL, 2 | (1 + random_below(3)) << 8, total < len ? len : total, 1, len);
		publish(conn, conn->tail);
		if (!wait_consumed(conn, 500))
			break;
		*word(conn, EVENT_HEAD) = *word(conn, EVENT_TAIL);
	}
}

/* Starts many iterations without finalizing them or reading the replies. */
static void leak_iterations(struct conn *conn)
{
	for (int at = 0; at < 20000 && !hung_up(conn->fd, 0); at++) {
		/* 3 is CPG_ITERATION_ALL. */
		unsigned char body[140] = {3};

		put(conn, (struct record){140, CPG_ITERATE, 0, 0, 1 + at}, body, 140);
		if (at % 256 == 255) {
			publish(conn, conn->tail);
			wait_consumed(conn, 1000);
		}
	}
}

/*
 * The client shuts down its socket but keeps the memory mapped, and keeps advancing the tail of a ring buffer that is
 * full of valid requests. The daemon may still process the requests that were queued at the shutdown. They fill at most
 * one ring buffer, and the daemon must then close the connection.
 */
static void after_shutdown(struct conn *conn)
{
	uint32_t size = conn->welcome.request_size, head = 0, before, at;
	uint64_t taken_since = 0;
	double until = now() + 30;

	for (at = 0; at < size; at += 16)
		memcpy(conn->memory + conn->welcome.request_at + at,
		       &(struct record){0, at + 16 == size ? 0 : CPG_LOCAL, 0, 0, 1}, 16);
	publish(conn, 16);
	for (int turn = 0; now() < until && taken_since <= 2 * (uint64_t)size; turn++) {
		before = head;
		head = __atomic_load_n(word(conn, REQUEST_HEAD), __ATOMIC_RELAXED);
		if (turn > 1000)
			taken_since += (head + size - before) % size;
		at = head + size / 4 * 2;
		if (at >= size - 16)
			at = at % size + 16;
		__atomic_store_n(word(conn, REQUEST_TAIL), at, __ATOMIC_RELEASE);
		if (turn == 1000)
			shutdown(conn->fd, SHUT_WR);
		if (turn > 1000 && turn % 1000 == 0 && hung_up(conn->fd, 0))
			return;
	}
	expect(0, "the daemon did not close the connection after the client shut down its socket");
}

/* Fills the socket with bytes, each of which wakes the daemon. The client reads nothing. */
static void flood_wakeups(struct conn *conn)
{
	char bytes[4096];

	memset(bytes, '.', sizeof bytes);
	for (int at = 0; at < 300; at++)
		send(conn->fd, bytes, sizeof bytes, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/*
 * Tries to shrink, grow and seal the shared memory. The daemon has sealed the memfd, so all three must fail. The client
 * then discards the contents of the memory and sends a request.
 */
static void truncate_memory(struct conn *conn)
{
	expect(ftruncate(conn->memory_fd, 0) < 0 && errno == EPERM, "shrinking the memfd did not fail with EPERM");
	expect(ftruncate(conn->memory_fd, 1 << 28) < 0 && errno == EPERM, "growing the memfd did not fail with EPERM");
	expect(fcntl(conn->memory_fd, F_ADD_SEALS, F_SEAL_FUTURE_WRITE) < 0, "adding a seal did not fail");
	fallocate(conn->memory_fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, conn->welcome.size);
	join(conn, getpid(), group);
}

static const struct kind {
	const char *name;
	uint32_t service;
	void (*run)(struct conn *conn);
} kinds[] = {
	{"garbage", CPG, garbage_in_requests},
	{"posted", CPG, posted_calls},
	{"tail", CPG, tail_beyond},
	{"length", CPG, forged_length},
	{"kind", CPG, unknown_kinds},
	{"fields", CPG, bad_fields},
	{"groups", EVS, groups_beyond},
	{"head", CPG, forged_head},
	{"changing", CPG, changing},
	{"control", CPG, control_words},
	{"pieces", CPG, bad_fragments},
	{"hoard", CPG, leak_iterations},
	{"after", CPG, after_shutdown},
	{"bell", CPG, flood_wakeups},
	{"truncate", CPG, truncate_memory},
};
#define KINDS (sizeof kinds / sizeof kinds[0])

int main(int argc, char **argv)
{
	const char *only = argc > 4 ? argv[4] : NULL;
	uint64_t seed;

	if (argc < 4)
		return 2;
	seed = strtoull(argv[1], NULL, 0);
	group = argv[3];
	for (int round = 0; round < atoi(argv[2]); round++) {
		const struct kind *kind = &kinds[round % KINDS];
		struct conn conn;

		if (only && strcmp(only, kind->name))
			continue;
		state = seed + round;
		printf("round %d %s %llu\n", round, kind->name, (unsigned long long)state);
		fflush(stdout);
		if (!open_conn(&conn, kind->service)) {
			printf("broken: a valid handshake failed (%u)\n", conn.welcome.status);
			return 1;
		}
		kind->run(&conn);
		close_conn(&conn);
	}
	printf("end broken %d\n", broken);
	return broken > 0;
}
