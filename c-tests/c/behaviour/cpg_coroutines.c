/*
 * Coroutines of one thread yield in their deliver callbacks. Each must get the messages of its own handle, in order,
 * and find them intact when it continues, also after it has finalized the handle.
 */
#include "coroutines.h"

/* corosync's dispatch function has a buffer of 1 MiB on the stack. */
enum { WORKERS = 3, COUNT = 20, STACK = 1536 << 10 };

static struct worker {
	struct coroutine coroutine;
	cpg_handle_t handle;
	char group[16];
	int received, wrong;
	cs_error_t result;
} workers[WORKERS];

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	struct worker *self = (struct worker *)running;
	char expected[32];

	(void)node, (void)pid;
	snprintf(expected, sizeof expected, "%s %d", self->group, self->received);
	if (++self->received == COUNT)
		cpg_finalize(handle);
	yield();
	self->wrong += handle != self->handle || len != strlen(expected) || memcmp(msg, expected, len) ||
		       memcmp(group->value, self->group, group->length);
}

static void work(struct coroutine *coroutine)
{
	struct worker *self = (struct worker *)coroutine;

	self->result = cpg_dispatch(self->handle, CS_DISPATCH_BLOCKING);
}

static void run(const char *title, char stacks[][STACK], int shared)
{
	cpg_callbacks_t callbacks = {deliver, NULL};
	static int round;
	int busy = 1;

	section(title);
	for (int i = 0; i < WORKERS; i++) {
		struct worker *worker = &workers[i];

		memset(worker, 0, sizeof(*worker));
		snprintf(worker->group, sizeof worker->group, "turns-%c%c", 'a' + round, 'a' + i);
		worker->handle = joined(&callbacks, worker->group);
		prepare(&worker->coroutine, work, stacks[shared ? 0 : i], STACK, shared);
		for (int n = 0; n < COUNT; n++) {
			char text[32];

			snprintf(text, sizeof text, "%s %d", worker->group, n);
			send_text(worker->handle, text);
		}
	}
	round++;
	while (busy) {
		busy = 0;
		for (int i = 0; i < WORKERS; i++)
			busy |= resume(&workers[i].coroutine);
	}
	for (int i = 0; i < WORKERS; i++)
		printf("%d received, %d wrong, %s\n", workers[i].received, workers[i].wrong, code(workers[i].result));
}

int main(void)
{
	char stacks[WORKERS][STACK];

	begin();
	run("stacks that are local arrays", stacks, 0);
	run("one stack that is copied", stacks, 1);
	return 0;
}
