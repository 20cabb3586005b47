/*
 * Tests fragmented cpg messages. The descriptor must not become readable for each fragment, one dispatch must deliver
 * the complete message, and a handle without a deliver callback must discard the fragments.
 */
#include "../behaviour/observe.h"
#include <pthread.h>

#define LARGE (10u << 20)

static unsigned char *data;

/* Dispatches `wanted` callbacks, and counts how often the descriptor was readable without a pending callback. */
static void count_wakeups(cpg_handle_t handle, int wanted)
{
	int empty = 0, calls = 0;

	while (calls < wanted) {
		int before = messages + changes;

		if (!readable(handle, TIMEOUT_MS)) {
			printf("NOTHING COMES: %d of %d\n", calls, wanted);
			return;
		}
		if (cpg_dispatch(handle, CS_DISPATCH_ONE) != CS_OK)
			printf("dispatch failed\n");
		if (messages + changes == before)
			empty++;
		calls += messages + changes - before;
	}
	printf("calls %d, readable without a call %d times\n", calls, empty);
}

static void *send_large(void *argument)
{
	cpg_handle_t handle = *(cpg_handle_t *)argument;

	if (send_bytes(handle, data, 1900000) != CS_OK)
		printf("not sent\n");
	send_text(handle, "small, behind a large one");
	return NULL;
}

static void readable_when_whole(void)
{
	cpg_handle_t handle = joined(&both, "large");
	pthread_t thread;

	section("fd readable only when a complete message is pending");
	dispatch_until(handle, &changes, 1);
	for (int i = 0; i < 4; i++) {
		pthread_create(&thread, NULL, send_large, &handle);
		messages = changes = 0;
		count_wakeups(handle, 2);
		pthread_join(thread, NULL);
	}
	show_readable(handle, 0);
	SHOW(cpg_finalize(handle));
}

static void without_deliver_callback(void)
{
	cpg_callbacks_t change = {NULL, on_change};
	cpg_handle_t handle = joined(&change, "large-no");
	int rounds = 0;

	section("without a deliver callback");
	dispatch_until(handle, &changes, changes + 1);
	SHOW(send_bytes(handle, data, LARGE));
	while (readable(handle, rounds == 0 ? TIMEOUT_MS : 300) && rounds++ < 1000) {
		if (cpg_dispatch(handle, CS_DISPATCH_ALL) != CS_OK)
			break;
	}
	printf("passed over: %s\n", rounds == 0 ? "nothing came" : rounds < 1000 ? "yes" : "no");
	show_readable(handle, 0);
	SHOW(cpg_finalize(handle));
}

/* Message lengths have 32 bits. 512 parts that all point to the same 8 MiB add up to 4 GiB, which is too long. */
static void too_long(void)
{
	struct iovec parts[512];
	cpg_handle_t handle = joined(&both, "large-most");

	section("message over the size limit");
	for (int i = 0; i < 512; i++)
		parts[i] = (struct iovec){data, 8u << 20};
	SHOW(cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, 512));
	SHOW(cpg_finalize(handle));
}

/* The number of damaged messages. Only the parent reports it. */
static int corrupt;

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
		       size_t len)
{
	/* The parent's messages are one byte longer than the child's. `wanted` is correct only in the parent. */
	size_t wanted = pid == (uint32_t)getpid() ? 3000001 : 3000000;

	(void)handle, (void)group, (void)node;
	messages++;
	corrupt += len != wanted || memcmp(msg, data, len) != 0;
}

/* The join or leave of either process can interrupt a message, which must then be repeated. */
static void send_whole(cpg_handle_t handle, size_t len)
{
	while (send_bytes(handle, data, len) == CS_ERR_INTERRUPT)
		;
}

static void *send_three(void *argument)
{
	for (int i = 0; i < 3; i++)
		send_whole(*(cpg_handle_t *)argument, 3000001);
	return NULL;
}

/* Runs in the child: sends three messages, and returns 0 once it has received three from either sender. */
static int other_process(void)
{
	cpg_callbacks_t callbacks = {on_message, NULL};
	cpg_handle_t handle = joined(&callbacks, "large-two");

	for (int i = 0; i < 3; i++) {
		send_whole(handle, 3000000);
		cpg_dispatch(handle, CS_DISPATCH_ALL);
	}
	for (long until = now_ms() + TIMEOUT_MS; messages < 3 && now_ms() < until; usleep(1000))
		cpg_dispatch(handle, CS_DISPATCH_ALL);
	cpg_finalize(handle);
	return messages < 3;
}

static void two_senders(void)
{
	cpg_callbacks_t callbacks = {on_message, NULL};
	cpg_handle_t handle;
	pthread_t thread;
	pid_t child = fork();
	int status = -1;

	messages = 0;
	if (child == 0)
		_exit(other_process());
	section("two senders of large messages at a time");
	handle = joined(&callbacks, "large-two");
	pthread_create(&thread, NULL, send_three, &handle);
	/* The parent receives its own three messages, and those of the child that were sent after the parent joined. */
	while (waitpid(child, &status, WNOHANG) == 0 || messages < 3) {
		if (readable(handle, 10))
			cpg_dispatch(handle, CS_DISPATCH_ALL);
	}
	pthread_join(thread, NULL);
	printf("cut: %d, child ended with %d\n", corrupt, WEXITSTATUS(status));
	SHOW(cpg_finalize(handle));
}

int main(void)
{
	begin();
	data = malloc(LARGE + 10);
	fill(data, LARGE + 10, 13);
	readable_when_whole();
	without_deliver_callback();
	too_long();
	two_senders();
	free(data);
	return 0;
}
