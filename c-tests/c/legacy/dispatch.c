/*
 * Checks the rules of docs/programming/DISPATCH.md with any generation of libcpg, or with -DEVS of libevs. Each
 * argument names a scenario, and is printed when that has passed. The scenarios that transfer data send more than the
 * ring buffers hold. $MEMBERS is the number of instances that run the scenario "transfer" together.
 */
#define _GNU_SOURCE
#ifdef EVS
#include "evs_edge.h"
#else
#include "cpg_edge.h"
#endif

#include <assert.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "../behaviour/waiting.h"

#define LARGE 1000000
#define SMALL 1000
/* A stream has 10 MB in small messages, followed by 20 MB in large ones. */
#define STREAM_SMALL 10000
#define STREAM (STREAM_SMALL + 20)
#define OK(call) assert(!strcmp(error_name(call), "OK"))

static uint64_t handle;
static int members_wanted = 1;
static _Atomic int received, changes;
/* What the next callback of each kind does. */
static void (*_Atomic in_message)(void), (*in_change)(void);

/* All bytes of a message are equal, and differ from those of its neighbours. */
static void check_message(const char *msg, long len)
{
	void (*action)(void) = in_message;
	char byte = msg[0];

	assert((uintptr_t)msg % 8 == 0);
	assert(members_wanted > 1 || byte == (char)received);
	received++;
	in_message = NULL;
	if (action)
		action();
	assert(msg[0] == byte && !memcmp(msg, msg + 1, len - 1));
}

static void check_change(long members)
{
	void (*action)(void) = in_change;

	if (members == members_wanted && changes++ == 0 && action)
		action();
}

#ifdef EVS
static char group[1][GROUP];
#define GROUP_NAME group[0]
#define JOIN() edge_join(handle, group, 1)

static void on_message(const char *from, const char *msg, long len)
{
	(void)from;
	check_message(msg, len);
}

static void on_configuration(const struct nodes *members, const struct nodes *left, const struct nodes *joined)
{
	(void)left, (void)joined;
	check_change(members->count);
}
#else
static struct name group = {16, ""};
#define GROUP_NAME group.value
#define JOIN() edge_join(handle, &group)

static void on_message(uint64_t own, const struct name *name, uint32_t node, uint32_t pid, const char *msg, long len)
{
	(void)own, (void)name, (void)node, (void)pid;
	check_message(msg, len);
}

static void on_change(uint64_t own, const struct name *name, const struct member *members, long members_count,
		      const struct member *left, long left_count, const struct member *joined, long joined_count)
{
	(void)own, (void)name, (void)members, (void)left, (void)left_count, (void)joined, (void)joined_count;
	check_change(members_count);
}

#if GENERATION == 140
static void on_ring(uint64_t own, uint32_t node, uint64_t seq, uint32_t count, const uint32_t *members)
{
	(void)own, (void)node, (void)seq, (void)count, (void)members;
}
#endif
#endif

static int sent;

static void dispatch_all(void)
{
	OK(edge_dispatch(handle, ALL));
}

static void nap(void)
{
	usleep(200);
}

static void send_message(size_t len, void (*on_backpressure)(void))
{
	static char data[LARGE];
	struct iovec part = {memset(data, sent++, len), len};
	int error;

	while (!strcmp(error_name(error = edge_mcast_joined(handle, AGREED, &part, 1)), "TRY_AGAIN"))
		on_backpressure();
	OK(error);
}

static void send_stream(void (*on_backpressure)(void))
{
	for (int i = 0; i < STREAM; i++)
		send_message(i < STREAM_SMALL ? SMALL : LARGE, on_backpressure);
}

static void receive_until(int count)
{
	while (received < count) {
		assert(is_readable(TIMEOUT_MS));
		OK(edge_dispatch(handle, ONE));
	}
}

static void exchange_stream(void)
{
	send_stream(dispatch_all);
	receive_until(sent * members_wanted);
}

static void expect_nothing(void)
{
	assert(!is_readable(0));
}

static void expect_only_own_message(void)
{
	expect_nothing();
	send_message(1, nap);
	assert(is_readable(TIMEOUT_MS));
	in_message = expect_nothing;
}

static void expect_another(void)
{
	assert(is_readable(TIMEOUT_MS));
	in_message = expect_only_own_message;
}

/* In a callback, the descriptor shows only the events after the callback's own. */
static void readable(void)
{
	for (int round = 0; round < 200; round++) {
		send_message(round % 3 ? 1 : 5000, nap);
		send_message(1, nap);
		in_message = expect_another;
		while (received < sent)
			OK(edge_dispatch(handle, round / 50 % 2 ? ALL : ONE));
	}
}

/* A message callback sends and dispatches a stream. */
static void nested(void)
{
	in_message = exchange_stream;
	send_message(LARGE, nap);
	receive_until(1);
}

/* Twenty callbacks are active at once, each with a large message. */
static void deep(void)
{
	in_message = sent < 19 ? deep : NULL;
	send_message(LARGE, nap);
	receive_until(sent);
}

static sem_t entered, released;

static void block(void)
{
	sem_post(&entered);
	sem_wait(&released);
}

static void *receive_one(void *unused)
{
	OK(edge_dispatch(handle, ONE));
	return unused;
}

/* One thread stays in a callback while another receives a stream. */
static void stuck(void)
{
	pthread_t thread;

	assert(!sem_init(&entered, 0, 0) && !sem_init(&released, 0, 0));
	in_message = block;
	send_message(SMALL, nap);
	assert(!pthread_create(&thread, NULL, receive_one, NULL));
	sem_wait(&entered);
	exchange_stream();
	sem_post(&released);
	pthread_join(thread, NULL);
}

/* Each new event wakes an edge-triggered waiter, even one that is always an event behind. */
static void behind(void)
{
	watch(EPOLL_CTL_ADD, EPOLLET);
	for (int round = 0; round < 100; round++) {
		send_message(1, nap);
		wait_in_epoll();
		receive_until(round);
	}
	receive_until(sent);
}

static void *send_in_thread(void *unused)
{
	send_stream(nap);
	return unused;
}

static void receive_stream(void (*wait)(void), int flag)
{
	pthread_t thread;

	assert(!pthread_create(&thread, NULL, send_in_thread, NULL));
	while (received < STREAM) {
		if (wait)
			wait();
		OK(edge_dispatch(handle, flag));
	}
	pthread_join(thread, NULL);
}

static void with_select(void)
{
	receive_stream(wait_in_select, ONE);
}

static void with_edges(void)
{
	watch(EPOLL_CTL_ADD, EPOLLET);
	receive_stream(wait_in_epoll, ALL);
}

static void with_one_shot(void)
{
	watch(EPOLL_CTL_ADD, EPOLLONESHOT);
	receive_stream(wait_once, ONE);
}

static void with_signals(void)
{
	request_signals();
	receive_stream(wait_for_signal, ALL);
}

static void blocking(void)
{
	receive_stream(NULL, ONE);
}

/* Gives the following scenarios the small buffers of a process that locks its memory. */
static void lock(void)
{
	assert(!mlockall(MCL_FUTURE));
}

static const struct scenario {
	const char *name;
	/* Runs in the callback that reports the complete group, and after that callback. */
	void (*on_join)(void), (*run)(void);
} scenarios[] = {
	{"readable", expect_nothing, readable},
	{"transfer", exchange_stream, NULL},
	{"nested", NULL, nested},
	{"deep", NULL, deep},
	{"stuck", NULL, stuck},
	{"behind", NULL, behind},
	{"select", NULL, with_select},
	{"edges", NULL, with_edges},
	{"one-shot", NULL, with_one_shot},
	{"signals", NULL, with_signals},
	{"blocking", NULL, blocking},
	{"lock", NULL, lock},
};

static void play(const struct scenario *scenario)
{
	sent = received = changes = 0;
	in_change = scenario->on_join;
	epoll = epoll_create1(0);
	snprintf(GROUP_NAME, 16, "%-15s", scenario->name);
	OK(edge_initialize(&handle, BOTH));
	OK(edge_fd_get(handle, &fd));
	while (!strcmp(error_name(JOIN()), "TRY_AGAIN"))
		nap();
	while (!changes)
		OK(edge_dispatch(handle, ONE));
	if (scenario->run) {
		scenario->run();
		expect_nothing();
	}
	assert(received == sent * members_wanted);
	OK(edge_finalize(handle));
	close(epoll);
	puts(scenario->name);
}

int main(int argc, char **argv)
{
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (getenv("MEMBERS"))
		members_wanted = atoi(getenv("MEMBERS"));
	for (int at = 1; at < argc; at++)
		for (size_t i = 0; i < sizeof(scenarios) / sizeof(scenarios[0]); i++)
			if (!strcmp(argv[at], scenarios[i].name))
				play(&scenarios[i]);
	return 0;
}
