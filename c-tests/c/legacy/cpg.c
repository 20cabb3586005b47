/*
 * Exercises every function and callback of one generation (historical release) of the cpg API, with valid and invalid
 * arguments; see cpg_edge.h. The tests compare its output with the recording for that generation.
 */
#include "cpg_edge.h"
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SAY(text, call) printf("%s: %s\n", text, error_name(call))

/* The handle that the deliver callback is to finalize, or 0. */
static uint64_t ended_by_callback;
static int messages, changes;

static const char *pid_label(uint32_t pid)
{
	return pid == (uint32_t)getpid() ? "me" : pid == 0 ? "0" : "somebody";
}

static void on_message(uint64_t handle, const struct name *group, uint32_t node, uint32_t pid, const char *msg,
		       long len)
{
	messages++;
	printf("  message in %.*s from %u:%s, %ld bytes", (int)group->length, group->value, node, pid_label(pid), len);
	if (len > 0 && len < 40)
		printf(": %.*s", (int)len, msg);
	putchar('\n');
	if (ended_by_callback && ended_by_callback == handle) {
		SAY("  finalize in the callback", edge_finalize(handle));
		ended_by_callback = 0;
	}
}

static void print_members(const char *title, const struct member *list, long count)
{
	printf(" %s [", title);
	for (long i = 0; i < count; i++)
		printf("%s%u:%s/%u", i ? " " : "", list[i].node, pid_label(list[i].pid), list[i].reason);
	printf("]");
}

static void on_change(uint64_t handle, const struct name *group, const struct member *members, long members_count,
		      const struct member *left, long left_count, const struct member *joined, long joined_count)
{
	(void)handle;
	changes++;
	printf("  change of %.*s", (int)group->length, group->value);
	print_members("members", members, members_count);
	print_members("left", left, left_count);
	print_members("joined", joined, joined_count);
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

static struct name named(const char *text)
{
	struct name name = {.length = (uint32_t)strlen(text)};

	memcpy(name.value, text, name.length);
	return name;
}

static uint64_t new_handle(void)
{
	uint64_t handle = 0;

	if (strcmp(error_name(edge_initialize(&handle, BOTH)), "OK"))
		printf("NO HANDLE\n");
	changes = messages = 0;
	return handle;
}

static uint64_t joined_to(const char *text)
{
	struct name name = named(text);
	uint64_t handle = new_handle();

	/* An earlier handle of this process may still be leaving the group. */
	while (!strcmp(error_name(edge_join(handle, &name)), "TRY_AGAIN"))
		usleep(1000);
	dispatch_until(handle, &changes, 1);
	return handle;
}

static void initialize(void)
{
	uint64_t first = 0, second = 0, third = 0;
	struct name name = named("i");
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
	SAY("all, nothing there", edge_dispatch(first, ALL));
	SAY("join with null callbacks", edge_join(second, &name));
	SAY("one, null callback", edge_dispatch(second, ONE));
	SAY("finalize", edge_finalize(first));
	SAY("again", edge_finalize(first));
	SAY("the others", edge_finalize(second));
	SAY("the others", edge_finalize(third));
	setenv("EVENSONG_RUN_DIR", "/nonexistent", 1);
	SAY("without a daemon", edge_initialize(&first, BOTH));
}

static void joining(void)
{
	struct name first = named("first"), other = named("other"), empty = named(""), longest = {.length = NAME};
	struct name longer = {.length = NAME + 1}, none = {.length = UINT32_MAX};
	struct iovec part = part_of("x");
	uint64_t handle = new_handle();

	printf("== join and leave\n");
	memset(longest.value, 'l', NAME);
	SAY("leave before a join", edge_leave(handle, &first));
	SAY("send before a join", edge_mcast_joined(handle, AGREED, &part, 1));
	SAY("a null name", edge_join(handle, NULL));
	SAY("a name that is too long", edge_join(handle, &longer));
	SAY("a length of all ones", edge_join(handle, &none));
	SAY("join", edge_join(handle, &first));
	dispatch_until(handle, &changes, 1);
	SAY("join again", edge_join(handle, &first));
	SAY("join another", edge_join(handle, &other));
	SAY("leave another", edge_leave(handle, &other));
	SAY("leave a null name", edge_leave(handle, NULL));
	SAY("leave", edge_leave(handle, &first));
	dispatch_until(handle, &changes, 2);
	SAY("leave again", edge_leave(handle, &first));
	SAY("finalize", edge_finalize(handle));
	handle = new_handle();
	SAY("the longest name", edge_join(handle, &longest));
	dispatch_until(handle, &changes, 1);
	SAY("finalize", edge_finalize(handle));
	handle = new_handle();
	SAY("no name", edge_join(handle, &empty));
	dispatch_until(handle, &changes, 1);
	SAY("finalize", edge_finalize(handle));
}

static void sending(void)
{
	static const int guarantees[] = {UNORDERED, FIFO, AGREED, SAFE, 77, -1};
	static char large[3000000];
	uint64_t handle = joined_to("s");
	struct iovec parts[3] = {part_of("in "), {NULL, 0}, part_of("parts")}, hole = {NULL, 5};
	struct iovec much = {large, sizeof(large)}, letter;
	char title[40];

	printf("== send\n");
	for (int i = 0; i < 6; i++) {
		snprintf(title, sizeof(title), "guarantee %d", guarantees[i]);
		/* The message is the digit i. */
		letter = part_of(&"0\0001\0002\0003\0004\0005"[2 * i]);
		SAY(title, edge_mcast_joined(handle, guarantees[i], &letter, 1));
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
	SAY("three million bytes", edge_mcast_joined(handle, AGREED, &much, 1));
	dispatch_until(handle, &messages, 10);
	SAY("finalize", edge_finalize(handle));
}

static void membership(void)
{
	struct name name = named("m"), unknown = named("unknown");
	struct member list[MEMBERS];
	uint64_t outside = new_handle(), handle = joined_to("m");
	int count = -1;

	printf("== membership\n");
	SAY("of the group", edge_membership_get(handle, &name, list, &count));
	print_members("members", list, count);
	putchar('\n');
	SAY("of a group that is not there", edge_membership_get(handle, &unknown, list, &count));
	printf("members: %d\n", count);
	SAY("asked from outside", edge_membership_get(outside, &name, list, &count));
	SAY("without a name", edge_membership_get(handle, NULL, list, &count));
	SAY("without a list", edge_membership_get(handle, &name, NULL, &count));
	SAY("without a count", edge_membership_get(handle, &name, list, NULL));
	SAY("finalize", edge_finalize(handle));
	SAY("finalize", edge_finalize(outside));
}

static void dispatching(void)
{
	/* The dispatch flags to try. The unknown flags 99 and -1 block until the callback finalizes the handle. */
	static const int ends[] = {ONE, ALL, BLOCKING, 99, -1};
	struct iovec part = part_of("x");
	char title[40];

	printf("== dispatch\n");
	for (int i = 0; i < 5; i++) {
		uint64_t handle = joined_to("d");

		edge_mcast_joined(handle, AGREED, &part, 1);
		edge_mcast_joined(handle, AGREED, &part, 1);
		readable(handle, 20000);
		if (i < 2) {
			/* Delivery is ordered, so both messages are queued once a later join has been delivered. */
			uint64_t later = joined_to("later");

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

#if GENERATION != 78
static void queries(void)
{
	uint64_t handle = new_handle();
	void *context = &handle;
	uint32_t node = 0;
	int state = -1;

	printf("== context, node and flow control\n");
	SAY("context", edge_context_get(handle, &context));
	printf("it is %s\n", context ? "not null" : "null");
	SAY("set", edge_context_set(handle, &handle));
	SAY("context", edge_context_get(handle, &context));
	printf("it is %s\n", context == &handle ? "the one set" : "another");
	SAY("null output pointer", edge_context_get(handle, NULL));
	SAY("node", edge_local_get(handle, &node));
	printf("it is %u\n", node);
	SAY("null output pointer", edge_local_get(handle, NULL));
	SAY("flow control", edge_flow_control_state_get(handle, &state));
	printf("it is %d\n", state);
	SAY("null output pointer", edge_flow_control_state_get(handle, NULL));
	SAY("finalize", edge_finalize(handle));
}
#endif

#if GENERATION == 140
static int rings;

static void on_ring(uint64_t handle, uint32_t node, uint64_t seq, uint32_t count, const uint32_t *members)
{
	(void)handle;
	rings++;
	printf("  ring of %u, number %s, %u members, the first %u\n", node, seq && seq < 1u << 30 ? "good" : "odd",
	       count, members[0]);
}

static void models(void)
{
	struct name name = named("model");
	uint64_t handle = 0;
	void *context;

	printf("== cpg_model_initialize\n");
	/* The arguments are CPG_MODEL_V1 (1) and CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF (1). */
	SAY("with a flag", edge_model_initialize(&handle, 1, 1, &name));
	SAY("context", edge_context_get(handle, &context));
	printf("it is %s\n", context == &name ? "the one given" : "another");
	changes = 0;
	SAY("join", edge_join(handle, &name));
	dispatch_until(handle, &changes, 1);
	dispatch_until(handle, &rings, 1);
	SAY("finalize", edge_finalize(handle));
	SAY("an unknown flag", edge_model_initialize(&handle, 1, 2, NULL));
	SAY("an unknown model", edge_model_initialize(&handle, 2, 0, NULL));
	SAY("null handle pointer", edge_model_initialize(NULL, 1, 0, NULL));
}
#endif

#if HAS_ZERO_COPY
static void buffers(void)
{
	uint64_t handle = joined_to("z");
	void *buffer = NULL;

	printf("== zero-copy buffers\n");
	SAY("get", edge_zcb_alloc(handle, 100, &buffer));
	memcpy(buffer, "zero copy", 9);
	SAY("send", edge_zcb_mcast_joined(handle, AGREED, buffer, 9));
	dispatch_until(handle, &messages, 1);
	SAY("send more than it holds", edge_zcb_mcast_joined(handle, AGREED, buffer, 101));
	SAY("send an invalid buffer", edge_zcb_mcast_joined(handle, AGREED, &handle, 8));
	SAY("free the buffer", edge_zcb_free(handle, buffer));
	SAY("again", edge_zcb_free(handle, buffer));
	SAY("null output pointer", edge_zcb_alloc(handle, 100, NULL));
	SAY("finalize", edge_finalize(handle));
}
#endif

#if GENERATION == 140
static int count_groups(uint64_t handle)
{
	uint64_t iteration = 0;
	uint32_t node, pid;
	struct name found;
	int count = 0;

	/* Type 1 is CPG_ITERATION_NAME_ONLY. */
	edge_iteration_initialize(handle, 1, NULL, &iteration);
	while (!strcmp(error_name(edge_iteration_next(iteration, &found, &node, &pid)), "OK"))
		count++;
	edge_iteration_finalize(iteration);
	return count;
}

static void iterations(void)
{
	uint64_t handle = joined_to("walk"), iteration = 0;
	struct name name = named("walk"), found;
	uint32_t node = 0, pid = 0;

	printf("== iterations\n");
	/* A finalized handle leaves its group only when the daemon sees its connection close, which a later join can
	 * overtake. Wait for the earlier groups to end. One that is left after 20 s shows in the output. */
	for (int tries = 0; tries < 2000 && count_groups(handle) > 1; tries++)
		usleep(10000);
	/* The types are CPG_ITERATION_NAME_ONLY, _ONE_GROUP and _ALL. */
	for (int type = 1; type <= 3; type++) {
		SAY("begin", edge_iteration_initialize(handle, type, type == 2 ? &name : NULL, &iteration));
		while (!strcmp(error_name(edge_iteration_next(iteration, &found, &node, &pid)), "OK"))
			printf("  %.*s %u:%s\n", (int)found.length, found.value, node, pid_label(pid));
		SAY("past the end it begins again", edge_iteration_next(iteration, &found, &node, &pid));
		SAY("end", edge_iteration_finalize(iteration));
		SAY("again", edge_iteration_finalize(iteration));
	}
	SAY("an unknown type", edge_iteration_initialize(handle, 4, NULL, &iteration));
	SAY("a group with a type that takes none", edge_iteration_initialize(handle, 1, &name, &iteration));
	SAY("null output pointer", edge_iteration_initialize(handle, 1, NULL, NULL));
	SAY("next on handle 0", edge_iteration_next(0, &found, &node, &pid));
	SAY("finalize", edge_finalize(handle));
}
#endif

static void bad_handles(const char *title, uint64_t handle)
{
	struct iovec part = part_of("x");
	struct name name = named("b");
	struct member list[MEMBERS];
	int fd, count;

	printf("== %s\n", title);
	SAY("finalize", edge_finalize(handle));
	SAY("descriptor", edge_fd_get(handle, &fd));
	SAY("one", edge_dispatch(handle, ONE));
	SAY("all", edge_dispatch(handle, ALL));
	SAY("blocking dispatch", edge_dispatch(handle, BLOCKING));
	SAY("join", edge_join(handle, &name));
	SAY("leave", edge_leave(handle, &name));
	SAY("send", edge_mcast_joined(handle, AGREED, &part, 1));
	SAY("membership", edge_membership_get(handle, &name, list, &count));
#if GENERATION != 78
	void *context;
	uint32_t node = 0;

	SAY("context", edge_context_get(handle, &context));
	SAY("set context", edge_context_set(handle, &context));
	SAY("node", edge_local_get(handle, &node));
	SAY("flow control", edge_flow_control_state_get(handle, &fd));
#endif
#if GENERATION == 140
	uint64_t iteration;

	SAY("buffer", edge_zcb_alloc(handle, 1, &context));
	SAY("free buffer", edge_zcb_free(handle, &context));
	SAY("send buffer", edge_zcb_mcast_joined(handle, AGREED, &context, 1));
	SAY("iteration", edge_iteration_initialize(handle, 1, NULL, &iteration));
#endif
}

int main(void)
{
	uint64_t ended;

	setvbuf(stdout, NULL, _IOLBF, 0);
	alarm(110);
	joining();
	sending();
	membership();
	dispatching();
#if GENERATION != 78
	queries();
#endif
#if GENERATION == 140
	models();
	buffers();
	iterations();
#elif HAS_ZERO_COPY
	buffers();
#endif
	bad_handles("handle 0", 0);
	bad_handles("a handle that was never issued", 0x1234567800000000u);
	ended = new_handle();
	edge_finalize(ended);
	bad_handles("a handle that was finalized", ended);
	initialize();
	return 0;
}
