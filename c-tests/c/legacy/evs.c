/*
 * Exercises every function and callback of one generation (historical release) of the evs API, with valid and invalid
 * arguments; see evs_edge.h. The tests compare its output with the recording for that generation.
 */
#include "evs_edge.h"
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SAY(text, call) printf("%s: %s\n", text, error_name(call))

/* The handle that the deliver callback is to finalize, or 0. */
static uint64_t ended_by_callback;
static int messages, configurations;
static char groups[60][GROUP];

static void on_message(const char *from, const char *msg, long len)
{
	messages++;
	printf("  message from %s, %ld bytes", from, len);
	if (len > 0 && len < 40)
		printf(": %.*s", (int)len, msg);
	putchar('\n');
	if (ended_by_callback) {
		SAY("  finalize in the callback", edge_finalize(ended_by_callback));
		ended_by_callback = 0;
	}
}

static void print_nodes(const char *title, const struct nodes *nodes)
{
	printf(" %s [", title);
	for (long i = 0; i < nodes->count && i < NODES; i++)
		printf("%s%s", i ? " " : "", nodes->text[i]);
	printf("]");
}

static void on_configuration(const struct nodes *members, const struct nodes *left, const struct nodes *joined)
{
	configurations++;
	printf("  configuration");
	print_nodes("members", members);
	print_nodes("left", left);
	print_nodes("joined", joined);
	putchar('\n');
}

static int readable(uint64_t handle, int ms)
{
	struct pollfd entry = {-1, POLLIN, 0};

	edge_fd_get(handle, &entry.fd);
	return poll(&entry, 1, ms) == 1;
}

/* Dispatches until a counter has reached a value. */
static void dispatch_until(uint64_t handle, const int *counter, int value)
{
	while (*counter < value && readable(handle, 20000))
		if (strcmp(error_name(edge_dispatch(handle, ONE)), "OK"))
			break;
	if (*counter < value)
		printf("  NOTHING COMES\n");
}

static struct iovec part_of(const char *text)
{
	return (struct iovec){(void *)(uintptr_t)text, strlen(text)};
}

static uint64_t new_handle(void)
{
	uint64_t handle = 0;

	if (strcmp(error_name(edge_initialize(&handle, BOTH)), "OK"))
		printf("NO HANDLE\n");
	configurations = messages = 0;
	dispatch_until(handle, &configurations, 1);
	return handle;
}

static void initialize(void)
{
	uint64_t first = 0, second = 0, third = 0;
	struct stat status;
	int fd = -1;

	printf("== initialize\n");
	SAY("with callbacks", edge_initialize(&first, BOTH));
	SAY("with null callbacks", edge_initialize(&second, NO_FUNCTIONS));
	SAY("without callbacks", edge_initialize(&third, NO_STRUCT));
	SAY("null handle pointer", edge_initialize(NULL, BOTH));
	SAY("descriptor", edge_fd_get(first, &fd));
	printf("it is %s\n", fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? "a socket" : "something else");
	SAY("fd_get with a null pointer", edge_fd_get(first, NULL));
	printf("there is %s to dispatch\n", readable(first, 20000) ? "something" : "nothing");
	SAY("one", edge_dispatch(first, ONE));
	SAY("one, null callback", edge_dispatch(second, ONE));
	SAY("one, no callbacks", edge_dispatch(third, ONE));
	SAY("all, nothing left", edge_dispatch(first, ALL));
	printf("there is %s to dispatch\n", readable(first, 60) ? "something" : "nothing");
	SAY("finalize", edge_finalize(first));
	SAY("again", edge_finalize(first));
	SAY("the others", edge_finalize(second));
	SAY("the others", edge_finalize(third));
	setenv("EVENSONG_RUN_DIR", "/nonexistent", 1);
	SAY("without a daemon", edge_initialize(&first, BOTH));
}

static void joining(void)
{
	uint64_t handle = new_handle();

	printf("== join and leave\n");
	SAY("leave before a join", edge_leave(handle, groups, 1));
	SAY("join none", edge_join(handle, groups, 0));
	SAY("join none, null", edge_join(handle, NULL, 0));
	SAY("join one", edge_join(handle, groups, 1));
	SAY("join it again", edge_join(handle, groups, 1));
	SAY("leave it", edge_leave(handle, groups, 1));
	SAY("leave it again", edge_leave(handle, groups, 1));
	SAY("and again", edge_leave(handle, groups, 1));
	SAY("join 50", edge_join(handle, groups, 50));
	SAY("join 51", edge_join(handle, groups, 51));
	SAY("leave 50 and one that was not joined", edge_leave(handle, groups, 51));
	SAY("leave none", edge_leave(handle, groups, 0));
	SAY("join a null group", edge_join(handle, NULL, 1));
	SAY("leave a null group", edge_leave(handle, NULL, 1));
	SAY("join -1", edge_join(handle, groups, -1));
	SAY("leave -1", edge_leave(handle, groups, -1));
	SAY("join the most negative", edge_join(handle, groups, INT32_MIN));
	SAY("finalize", edge_finalize(handle));
}

static void sending(void)
{
	static const int guarantees[] = {UNORDERED, FIFO, AGREED, SAFE, 77, -1};
	static char large[1100000];
	uint64_t handle = new_handle(), other = new_handle();
	struct iovec parts[3] = {part_of("in "), {NULL, 0}, part_of("parts")}, hole = {NULL, 5};
	struct iovec much = {large, sizeof(large)}, most = {large, 1000000}, letters[6];
	char title[40];

	printf("== send\n");
	edge_join(handle, groups, 3);
	edge_join(other, &groups[5], 1);
	for (int i = 0; i < 6; i++) {
		snprintf(title, sizeof(title), "guarantee %d", guarantees[i]);
		/* The message is the digit i. */
		letters[i] = part_of(&"0\0001\0002\0003\0004\0005"[2 * i]);
		SAY(title, edge_mcast_joined(handle, guarantees[i], &letters[i], 1));
	}
	dispatch_until(handle, &messages, 6);
	SAY("parts", edge_mcast_joined(handle, AGREED, parts, 3));
	SAY("no parts", edge_mcast_joined(handle, AGREED, parts, 0));
	SAY("no parts, null", edge_mcast_joined(handle, AGREED, NULL, 0));
	dispatch_until(handle, &messages, 9);
	SAY("a null part", edge_mcast_joined(handle, AGREED, &hole, 1));
	SAY("null parts", edge_mcast_joined(handle, AGREED, NULL, 1));
#if !HAS_SIZE_T
	/* This is skipped in later generations, whose unsigned count would turn -1 into a huge array. */
	SAY("-1 parts", edge_mcast_joined(handle, AGREED, parts, -1));
#endif
	SAY("a million bytes", edge_mcast_joined(handle, AGREED, &most, 1));
	dispatch_until(handle, &messages, 10);
	SAY("too many bytes", edge_mcast_joined(handle, AGREED, &much, 1));
	printf("== evs_mcast_groups\n");
	messages = 0;
	SAY("to the other's", edge_mcast_groups(handle, AGREED, &groups[5], 1, parts, 3));
	dispatch_until(other, &messages, 1);
	SAY("to several, own ones among them", edge_mcast_groups(other, SAFE, groups, 6, letters, 6));
	dispatch_until(other, &messages, 2);
	dispatch_until(handle, &messages, 3);
	SAY("to 60", edge_mcast_groups(handle, AGREED, groups, 60, letters, 1));
	dispatch_until(handle, &messages, 4);
	dispatch_until(other, &messages, 5);
	SAY("to none", edge_mcast_groups(handle, AGREED, groups, 0, letters, 1));
	SAY("to a null group", edge_mcast_groups(handle, AGREED, NULL, 1, letters, 1));
	SAY("to -1", edge_mcast_groups(handle, AGREED, groups, -1, letters, 1));
	SAY("null parts", edge_mcast_groups(handle, AGREED, groups, 1, NULL, 1));
#if !HAS_SIZE_T
	SAY("-1 parts", edge_mcast_groups(handle, AGREED, groups, 1, letters, -1));
#endif
	SAY("too many bytes", edge_mcast_groups(handle, AGREED, groups, 1, &much, 1));
	printf("there is %s to dispatch\n", readable(handle, 60) ? "something" : "nothing");
	SAY("finalize", edge_finalize(handle));
	SAY("finalize", edge_finalize(other));
}

static void membership(void)
{
	static const long capacities[] = {NODES, 1, 0};
	uint64_t handle = new_handle();
	struct nodes members = {0};
	char own[TEXT] = "";
	long capacity;

	printf("== membership\n");
	for (int i = 0; i < 3; i++) {
		capacity = capacities[i];
		printf("room for %ld: ", capacity);
		printf("%s", error_name(edge_membership_get(handle, own, &members, &capacity)));
		printf(", own %s, %ld", own, capacity);
		print_nodes("members", &members);
		putchar('\n');
	}
	capacity = NODES;
	SAY("own alone", edge_membership_get(handle, own, NULL, &capacity));
	SAY("members alone", edge_membership_get(handle, NULL, &members, &capacity));
	SAY("null count pointer", edge_membership_get(handle, own, &members, NULL));
	SAY("finalize", edge_finalize(handle));
}

static void dispatching(void)
{
	/* The dispatch flags to try. The unknown flags 99 and -1 block until the callback finalizes the handle. */
	static const int ends[] = {ONE, ALL, BLOCKING, 99, -1};
	struct iovec part = part_of("x");
	char title[40];

	printf("== dispatch\n");
	for (int i = 0; i < 5; i++) {
		uint64_t handle = new_handle();

		edge_join(handle, groups, 1);
		edge_mcast_joined(handle, AGREED, &part, 1);
		edge_mcast_joined(handle, AGREED, &part, 1);
		readable(handle, 20000);
		if (i < 2) {
			/* Delivery is ordered, so both messages are queued once a later message has been delivered. */
			uint64_t later = new_handle();

			/* Messages of different handles are ordered only across a call that waits for the daemon. */
			edge_join(handle, &groups[2], 1);
			edge_join(later, &groups[1], 1);
			edge_mcast_joined(later, AGREED, &part, 1);
			dispatch_until(later, &messages, 1);
			edge_finalize(later);
			SAY(i ? "all" : "one", edge_dispatch(handle, ends[i]));
			printf("there is %s to dispatch\n", readable(handle, 60) ? "something" : "nothing");
			edge_finalize(handle);
		} else {
			ended_by_callback = handle;
			snprintf(title, sizeof(title), i == 2 ? "blocking dispatch" : "flag %d", ends[i]);
			SAY(title, edge_dispatch(handle, ends[i]));
		}
	}
}

static void bad_handles(const char *title, uint64_t handle)
{
	struct iovec part = part_of("x");
	struct nodes members;
	long capacity = NODES;
	char own[TEXT] = "";
	int fd;

	printf("== %s\n", title);
	SAY("finalize", edge_finalize(handle));
	SAY("descriptor", edge_fd_get(handle, &fd));
	SAY("one", edge_dispatch(handle, ONE));
	SAY("all", edge_dispatch(handle, ALL));
	SAY("blocking dispatch", edge_dispatch(handle, BLOCKING));
	SAY("join", edge_join(handle, groups, 1));
	SAY("leave", edge_leave(handle, groups, 1));
	SAY("send", edge_mcast_joined(handle, AGREED, &part, 1));
	SAY("send to groups", edge_mcast_groups(handle, AGREED, groups, 1, &part, 1));
	SAY("membership", edge_membership_get(handle, own, &members, &capacity));
#if GENERATION == 140
	void *context;

	SAY("context", edge_context_get(handle, &context));
	SAY("set context", edge_context_set(handle, &context));
#endif
}

#if GENERATION == 140
static void contexts(void)
{
	uint64_t handle = new_handle();
	void *context = &handle;

	printf("== context\n");
	SAY("get", edge_context_get(handle, &context));
	printf("it is %s\n", context ? "not null" : "null");
	SAY("set", edge_context_set(handle, &handle));
	SAY("get", edge_context_get(handle, &context));
	printf("it is %s\n", context == &handle ? "the one set" : "another");
	SAY("null output pointer", edge_context_get(handle, NULL));
	SAY("finalize", edge_finalize(handle));
}
#endif

int main(void)
{
	uint64_t ended;

	setvbuf(stdout, NULL, _IOLBF, 0);
	alarm(110);
	for (int i = 0; i < 60; i++)
		snprintf(groups[i], GROUP, "group %d", i);
	joining();
	sending();
	membership();
	dispatching();
#if GENERATION == 140
	contexts();
#endif
	bad_handles("handle 0", 0);
	bad_handles("a handle that was never issued", 0x1234567800000000u);
	ended = new_handle();
	edge_finalize(ended);
	bad_handles("a handle that was finalized", ended);
	initialize();
	return 0;
}
