/*
 * Exercises every function and callback of one generation (historical release) of the votequorum API, with valid and
 * invalid arguments; see votequorum_edge.h. The tests compare its output with the recording for that generation. With
 * the argument "look", it only prints the state of a three-node cluster.
 */
#include "votequorum_edge.h"
#include <poll.h>
#include <unistd.h>

static int notifications;
#if GENERATION >= 233
static struct ring last_ring;
#endif

static const char *error_name(int error)
{
	static const char *const names[] = {[1] = "OK", [2] = "LIBRARY", [6] = "TRY_AGAIN", [7] = "INVALID_PARAM",
					    [9] = "BAD_HANDLE", [11] = "ACCESS", [12] = "NOT_EXIST", [14] = "EXIST",
					    [17] = "NAME_NOT_FOUND", [22] = "MESSAGE_ERROR"};
	const char *name = (size_t)error < sizeof(names) / sizeof(names[0]) ? names[error] : NULL;

	return name ? name : "a number without a name";
}

#define SAY(text, call) printf("%s: %s\n", text, error_name((int)(call)))

static void show_ring(const struct ring *ring)
{
	if (ring)
		printf(", ring of %u, number %s", ring->node, ring->seq && ring->seq < 1u << 30 ? "good" : "odd");
}

static void on_quorum(uint64_t handle, uint64_t context, uint32_t quorate, const struct ring *ring, uint32_t count,
		      const struct node *nodes)
{
	(void)handle;
	notifications++;
	printf("  context %llx, quorate %u", (unsigned long long)context, quorate);
	show_ring(ring);
#if GENERATION == 236
	last_ring = *ring;
#endif
	printf(", nodes [");
	for (uint32_t i = 0; i < count; i++)
		printf("%s%u:%u", i ? " " : "", nodes[i].id, nodes[i].state);
	printf("]\n");
}

static void on_expected(uint64_t handle, uint64_t context, uint32_t votes)
{
	(void)handle;
	notifications++;
	printf("  context %llx, %u votes expected\n", (unsigned long long)context, votes);
}

#if GENERATION == 241
static void on_members(uint64_t handle, uint64_t context, const struct ring *ring, uint32_t count,
		       const uint32_t *members)
{
	(void)handle;
	printf("  context %llx", (unsigned long long)context);
	show_ring(ring);
	last_ring = *ring;
	printf(", members [");
	for (uint32_t i = 0; i < count; i++)
		printf("%s%u", i ? " " : "", members[i]);
	printf("]\n");
}
#endif

static int readable(uint64_t handle, int ms)
{
	struct pollfd entry = {-1, POLLIN, 0};

	edge_fd_get(handle, &entry.fd);
	return poll(&entry, 1, ms) == 1;
}

/*
 * Dispatches until `count` quorum or expected-votes notifications have arrived since the previous call, and then until
 * no more events arrive.
 */
static void await_events(uint64_t handle, int count)
{
	while (notifications < count && readable(handle, 20000))
		edge_dispatch(handle, ALL);
	while (readable(handle, 60))
		edge_dispatch(handle, ALL);
	if (notifications < count)
		printf("  NOTHING COMES\n");
	notifications = 0;
}

static void show_info(uint64_t handle, unsigned int node)
{
	struct info info;
	int error = edge_getinfo(handle, node, &info);

	printf("node %u: %s", node, error_name(error));
	if (!strcmp(error_name(error), "OK"))
		printf(", id %u state %u votes %u expected %u highest %u total %u quorum %u flags %u device %u '%s'",
		       info.node, info.state, info.votes, info.expected, info.highest, info.total, info.quorum,
		       info.flags, info.device_votes, info.device);
	putchar('\n');
}

/*
 * Waits until the node has `votes` votes, because a change takes effect only when the ring delivers it. If `device` is
 * 1, the total must also include a vote of the quorum device; if it is 0, the total must not.
 */
static void await_votes(uint64_t handle, unsigned int votes, int device)
{
	struct info info = {0};

	for (int i = 0; i < 500; i++) {
		edge_getinfo(handle, 0, &info);
		if (info.votes == votes && (info.total > info.votes) == device)
			return;
		usleep(10000);
	}
	printf("  IT STAYS AS IT WAS\n");
}

static void votes(uint64_t handle)
{
	printf("== votes\n");
	show_info(handle, 0);
	show_info(handle, 1);
	show_info(handle, 4711);
	SAY("null output pointer", edge_getinfo(handle, 0, NULL));
	SAY("track", edge_trackstart(handle, 0x123456789abcul, CHANGES));
	await_events(handle, 1);
	SAY("expect 100", edge_setexpected(handle, 100));
	SAY("votes of an unknown node", edge_setvotes(handle, 4711, 1));
	SAY("three votes", edge_setvotes(handle, 1, 3));
	await_votes(handle, 3, 0);
	await_events(handle, 1);
	SAY("expect 1", edge_setexpected(handle, 1));
	SAY("stop", votequorum_trackstop(handle));
	SAY("again", votequorum_trackstop(handle));
	SAY("track the current state", edge_trackstart(handle, 2, CURRENT));
	await_events(handle, 1);
	SAY("stop", votequorum_trackstop(handle));
}

#if GENERATION == 140
static void show_device(uint64_t handle)
{
	unsigned int votes = 0, state = 0;
	char name[256] = "";
	int error = edge_device(handle, &votes, &state, name);

	printf("device: %s, %u votes, state %u, '%s'\n", error_name(error), votes, state, name);
}

static void device(uint64_t handle)
{
	printf("== quorum device\n");
	show_device(handle);
	SAY("poll", edge_poll(handle, 1));
	SAY("unregister", votequorum_qdisk_unregister(handle));
	SAY("register without a name", edge_register(handle, NULL, 1));
	SAY("register", edge_register(handle, "a disk", 1));
	SAY("another", edge_register(handle, "another", 1));
	show_device(handle);
	SAY("poll", edge_poll(handle, 1));
	await_votes(handle, 3, 1);
	SAY("track", edge_trackstart(handle, 3, CURRENT));
	await_events(handle, 1);
	show_device(handle);
	show_info(handle, 0);
	SAY("null output pointer", edge_device(handle, NULL, NULL, NULL));
	SAY("poll without a vote", edge_poll(handle, 0));
	await_votes(handle, 3, 0);
	SAY("unregister", votequorum_qdisk_unregister(handle));
	SAY("has state", votequorum_setstate(handle));
	SAY("leaving", votequorum_leaving(handle));
	SAY("four votes for the local node", edge_setvotes(handle, 0, 4));
	await_votes(handle, 4, 0);
}
#elif GENERATION >= 233
static void device(uint64_t handle)
{
	/* A ring id that is not the current one. */
	struct ring old = {last_ring.node, last_ring.seq + 4};

	printf("== quorum device\n");
	SAY("poll", edge_poll(handle, "one", 1, &last_ring));
	SAY("unregister", votequorum_qdevice_unregister(handle, "one"));
	SAY("register without a name", votequorum_qdevice_register(handle, NULL));
	SAY("register", votequorum_qdevice_register(handle, "one"));
	SAY("another", votequorum_qdevice_register(handle, "two"));
	SAY("a vote for it", edge_setvotes(handle, 0, 1));
	SAY("rename", votequorum_qdevice_update(handle, "one", "two"));
	SAY("poll on another ring", edge_poll(handle, "two", 1, &old));
	SAY("poll", edge_poll(handle, "two", 1, &last_ring));
	SAY("its vote is enough", edge_master_wins(handle, "two", 1));
	SAY("its vote is not enough", edge_master_wins(handle, "two", 0));
	await_votes(handle, 3, 1);
	SAY("track", edge_trackstart(handle, 3, CURRENT));
	await_events(handle, 1);
	show_info(handle, 0);
	SAY("unregister", votequorum_qdevice_unregister(handle, "two"));
	await_votes(handle, 3, 0);
}
#endif

static void bad_handles(const char *title, uint64_t handle)
{
	struct info info;
	void *context;
	int fd;

	printf("== %s\n", title);
	SAY("finalize", votequorum_finalize(handle));
	SAY("descriptor", edge_fd_get(handle, &fd));
	SAY("one", edge_dispatch(handle, ONE));
	SAY("blocking dispatch", edge_dispatch(handle, BLOCKING));
	SAY("info", edge_getinfo(handle, 0, &info));
	SAY("expect", edge_setexpected(handle, 1));
	SAY("votes", edge_setvotes(handle, 0, 1));
	SAY("track", edge_trackstart(handle, 0, CURRENT));
	SAY("stop", votequorum_trackstop(handle));
	SAY("context", edge_context_get(handle, &context));
	SAY("set context", votequorum_context_set(handle, NULL));
#if GENERATION == 140
	SAY("register", edge_register(handle, "x", 1));
	SAY("unregister", votequorum_qdisk_unregister(handle));
	SAY("poll", edge_poll(handle, 1));
	show_device(handle);
	SAY("has state", votequorum_setstate(handle));
	SAY("leaving", votequorum_leaving(handle));
#elif GENERATION >= 233
	SAY("register", votequorum_qdevice_register(handle, "x"));
	SAY("unregister", votequorum_qdevice_unregister(handle, "x"));
	SAY("rename", votequorum_qdevice_update(handle, "x", "y"));
	SAY("poll", edge_poll(handle, "x", 1, &last_ring));
	SAY("its vote is enough", edge_master_wins(handle, "x", 1));
#endif
}

/* Prints the state of a three-node cluster without changing it. */
static int show_cluster(void)
{
	uint64_t handle = 0;

	SAY("initialize", edge_initialize(&handle, ALL_FUNCTIONS));
	show_info(handle, 0);
	show_info(handle, 3);
	SAY("track", edge_trackstart(handle, 3, CHANGES));
	await_events(handle, 1);
	SAY("finalize", votequorum_finalize(handle));
	return 0;
}

int main(int argc, char **argv)
{
	uint64_t handle = 0, none = 0, silent = 0;
	void *context = &handle;

	setvbuf(stdout, NULL, _IOLBF, 0);
	alarm(110);
	if (argc > 1 && !strcmp(argv[1], "look"))
		return show_cluster();
	SAY("initialize", edge_initialize(&handle, ALL_FUNCTIONS));
	SAY("with null callbacks", edge_initialize(&silent, NO_FUNCTIONS));
	SAY("without callbacks", edge_initialize(&none, NO_STRUCT));
	SAY("null handle pointer", edge_initialize(NULL, ALL_FUNCTIONS));
	SAY("context", edge_context_get(handle, &context));
	printf("it is %s\n", context ? "not null" : "null");
	SAY("set", votequorum_context_set(handle, &handle));
	SAY("context", edge_context_get(handle, &context));
	printf("it is %s\n", context == &handle ? "the one set" : "another");
	votes(handle);
#if GENERATION != 200
	device(handle);
#endif
	SAY("flag 0", edge_dispatch(handle, 0));
	SAY("flag -1", edge_dispatch(handle, -1));
	SAY("track with null callbacks", edge_trackstart(silent, 0, CURRENT));
	SAY("one", edge_dispatch(silent, ONE));
	SAY("finalize", votequorum_finalize(silent));
	SAY("finalize", votequorum_finalize(none));
	SAY("finalize", votequorum_finalize(handle));
	bad_handles("handle 0", 0);
	bad_handles("a handle that was never issued", 0x1234567800000000u);
	bad_handles("a handle that was finalized", handle);
	setenv("EVENSONG_RUN_DIR", "/nonexistent", 1);
	SAY("without a daemon", edge_initialize(&handle, ALL_FUNCTIONS));
	return 0;
}
