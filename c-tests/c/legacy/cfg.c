/*
 * Exercises every function and callback of one generation (historical release) of the cfg API, with valid and invalid
 * arguments; see cfg_edge.h. The tests compare its output with the recording for that generation. With the argument
 * "shutdown" or "kill", it stops the daemon in that way instead.
 */
#include "cfg_edge.h"
#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#define SAY(text, call) printf("%s: %s\n", text, error_name(call))

static uint64_t new_handle(void)
{
	uint64_t handle = 0;

	if (strcmp(error_name(edge_initialize(&handle, ALL_FUNCTIONS)), "OK"))
		printf("NO HANDLE\n");
	return handle;
}

#if GENERATION == 140
static int readable(uint64_t handle, int ms)
{
	struct pollfd entry = {-1, POLLIN, 0};

	edge_fd_get(handle, &entry.fd);
	return poll(&entry, 1, ms) == 1;
}
#endif

static void initialize(void)
{
	uint64_t first = 0, second = 0, third = 0;
	int fd = -1;

	printf("== initialize\n");
	SAY("with callbacks", edge_initialize(&first, ALL_FUNCTIONS));
	SAY("with null callbacks", edge_initialize(&second, NO_FUNCTIONS));
	SAY("without callbacks", edge_initialize(&third, NO_STRUCT));
	SAY("null handle pointer", edge_initialize(NULL, ALL_FUNCTIONS));
	SAY("descriptor", edge_fd_get(first, &fd));
	printf("it is %s\n", fd > 2 ? "one" : "none");
	SAY("fd_get with a null pointer", edge_fd_get(first, NULL));
	SAY("all, nothing there", edge_dispatch(first, ALL));
	SAY("finalize", edge_finalize(first));
	SAY("again", edge_finalize(first));
	SAY("the others", edge_finalize(second));
	SAY("the others", edge_finalize(third));
}

static void links(uint64_t handle)
{
	char **names = NULL, **status = NULL;
	unsigned int count = 0;

	printf("== ring status\n");
	SAY("links", edge_ring_status_get(handle, &names, &status, &count));
	for (unsigned int i = 0; i < count; i++) {
		printf("  %s: %s\n", names[i], status[i]);
		free(names[i]);
		free(status[i]);
	}
	free(names);
	free(status);
	SAY("null output pointer", edge_ring_status_get(handle, NULL, &status, &count));
	SAY("null output pointer", edge_ring_status_get(handle, &names, NULL, &count));
	SAY("null output pointer", edge_ring_status_get(handle, &names, &status, NULL));
	SAY("re-enable the rings", edge_ring_reenable(handle));
}

#if GENERATION != 80
static int asked, answer_to_give;

static void on_shutdown(uint64_t handle, int flags)
{
	asked++;
	printf("  may the node stop? flags %d\n", flags);
	SAY("  answer", edge_replyto_shutdown(handle, answer_to_give));
}

static void addresses(uint64_t handle, const char *of, unsigned int node, size_t capacity)
{
	struct address list[4];
	int count = -1, error = edge_get_node_addrs(handle, node, capacity, &count, list);

	printf("addresses of %s, room for %zu: %s, %d\n", of, capacity, error_name(error), count);
	for (int i = 0; i < count && i < (int)capacity; i++) {
		struct sockaddr_in in;

		memcpy(&in, list[i].socket, sizeof(in));
		printf("  %d bytes, %s\n", list[i].length, in.sin_family == AF_INET ? inet_ntoa(in.sin_addr) : "not IPv4");
	}
}

static void nodes(uint64_t handle)
{
	char reason[300] = "";
	unsigned int node = 0;
	int count;

	printf("== node id, addresses and kill_node\n");
	SAY("this node", edge_local_get(handle, &node));
	printf("it is %u\n", node);
	SAY("null output pointer", edge_local_get(handle, NULL));
	addresses(handle, "this node", 0, 4);
	addresses(handle, "this node by its id", node, 1);
	addresses(handle, "this node", 0, 0);
	addresses(handle, "an unknown node", 4711, 4);
	SAY("null output pointer", edge_get_node_addrs(handle, 0, 4, &count, NULL));
	SAY("without a count", edge_get_node_addrs(handle, 0, 0, NULL, NULL));
	SAY("kill an unknown node", edge_kill_node(handle, 4711, "a test"));
	SAY("kill without a reason", edge_kill_node(handle, 4711, NULL));
	memset(reason, 'r', 256);
	SAY("kill with a long reason", edge_kill_node(handle, 4711, reason));
}

/* A shutdown request on `handle`. `answer` receives the result of corosync_cfg_try_shutdown. */
struct question {
	uint64_t handle;
	int answer;
};

/* Requests a shutdown on which the other clients may vote (flags 0). */
static void *ask(void *of)
{
	struct question *question = of;

	question->answer = edge_try_shutdown(question->handle, 0);
	return NULL;
}
#endif

#if GENERATION == 140
/* One handle requests a shutdown, and another vetoes it. */
static void votes(void)
{
	struct question question = {new_handle(), 0};
	uint64_t answers = new_handle();
	pthread_t thread;

	printf("== shutdown veto\n");
	SAY("track", edge_state_track(answers, 0));
	SAY("again", edge_state_track(answers, 0xff));
	answer_to_give = 0;
	pthread_create(&thread, NULL, ask, &question);
	SAY("one", edge_dispatch(answers, ONE));
	pthread_join(thread, NULL);
	SAY("shutdown", question.answer);
	SAY("stop", edge_state_track_stop(answers));
	SAY("again", edge_state_track_stop(answers));
	printf("there is %s to dispatch\n", readable(answers, 60) ? "something" : "nothing");
	SAY("reply without a shutdown request", edge_replyto_shutdown(answers, 1));
	edge_finalize(question.handle);
	edge_finalize(answers);
}

static void services(uint64_t handle)
{
	printf("== service load and unload, crypto_set\n");
	SAY("load", edge_service_load(handle, "corosync_cpg", 0));
	SAY("load nothing", edge_service_load(handle, NULL, 0));
	SAY("unload", edge_service_unload(handle, "corosync_cpg", 0));
	SAY("unload nothing", edge_service_unload(handle, NULL, 0));
	SAY("crypto_set", edge_crypto_set(handle, 1));
}
#endif

#if GENERATION == 80
/* openais declared these functions, but they never worked. */
static void states(uint64_t handle)
{
	int state = -1;

	printf("== state tracking and administrative state\n");
	SAY("track", edge_state_track(handle, 1));
	SAY("stop", edge_state_track_stop(handle));
	SAY("get", edge_admin_state_get(handle, 3, &state));
	SAY("set", edge_admin_state_set(handle, 3, 1));
}
#endif

static void bad_handles(const char *title, uint64_t handle)
{
	char **names, **status;
	unsigned int count;
	int fd;

	printf("== %s\n", title);
	SAY("finalize", edge_finalize(handle));
	SAY("descriptor", edge_fd_get(handle, &fd));
	SAY("one", edge_dispatch(handle, ONE));
	SAY("all", edge_dispatch(handle, ALL));
	SAY("blocking dispatch", edge_dispatch(handle, BLOCKING));
	SAY("links", edge_ring_status_get(handle, &names, &status, &count));
	SAY("re-enable the rings", edge_ring_reenable(handle));
#if GENERATION != 240
	SAY("track", edge_state_track(handle, 0));
	SAY("stop", edge_state_track_stop(handle));
#endif
#if GENERATION == 80
	SAY("get state", edge_admin_state_get(handle, 0, &fd));
	SAY("set state", edge_admin_state_set(handle, 0, 0));
#else
	SAY("this node", edge_local_get(handle, &count));
	SAY("addresses", edge_get_node_addrs(handle, 0, 0, &fd, NULL));
	SAY("kill", edge_kill_node(handle, 4711, ""));
	SAY("shutdown", edge_try_shutdown(handle, 0));
	SAY("answer", edge_replyto_shutdown(handle, 0));
#endif
#if GENERATION == 140
	SAY("load", edge_service_load(handle, "", 0));
	SAY("unload", edge_service_unload(handle, "", 0));
	SAY("crypto_set", edge_crypto_set(handle, 0));
#endif
#if GENERATION == 240
	SAY("read again", edge_reload_config(handle));
#endif
}

#if GENERATION != 80
/* Stops the daemon, and prints how calls fail afterwards. */
static int end(const char *how)
{
	struct question question = {new_handle(), 0};
	uint64_t handle = question.handle;
	unsigned int node = 0;

	edge_local_get(handle, &node);
	if (!strcmp(how, "kill")) {
		SAY("kill this node", edge_kill_node(handle, node, "a test"));
	} else {
		ask(&question);
		SAY("shutdown", question.answer);
	}
	SAY("blocking dispatch", edge_dispatch(handle, BLOCKING));
	SAY("this node", edge_local_get(handle, &node));
	SAY("finalize", edge_finalize(handle));
	return 0;
}
#endif

int main(int argc, char **argv)
{
	uint64_t handle, ended;

	setvbuf(stdout, NULL, _IOLBF, 0);
	alarm(110);
#if GENERATION != 80
	if (argc > 1)
		return end(argv[1]);
#endif
	(void)argc;
	(void)argv;
	handle = new_handle();
	links(handle);
#if GENERATION == 80
	states(handle);
#else
	nodes(handle);
#endif
#if GENERATION == 140
	votes();
	services(handle);
#endif
#if GENERATION == 240
	printf("== configuration reload\n");
	SAY("the file", edge_reload_config(handle));
#endif
	SAY("finalize", edge_finalize(handle));
	bad_handles("handle 0", 0);
	bad_handles("a handle that was never issued", 0x1234567800000000u);
	ended = new_handle();
	edge_finalize(ended);
	bad_handles("a handle that was finalized", ended);
	initialize();
	setenv("EVENSONG_RUN_DIR", "/nonexistent", 1);
	SAY("without a daemon", edge_initialize(&handle, NO_STRUCT));
	return 0;
}
