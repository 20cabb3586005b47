/*
 * Dispatch calls that do not return, or that return much later, all at one stack address. The library cannot tell the
 * two kinds apart. It must bound the memory of the first, and lose no message of the second.
 */
#include "../behaviour/coroutines.h"
#include <setjmp.h>

enum { STACK = 64 << 10, WORKERS = 100, LARGE = 900000 };

static cpg_handle_t handle;
static unsigned char payload[LARGE];
static jmp_buf back;
static int wrong, checks_later;

static void jump(cpg_handle_t own, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	(void)own, (void)group, (void)node, (void)pid, (void)msg, (void)len;
	longjmp(back, 1);
}

static void send_and_jump(size_t len)
{
	send_bytes(handle, payload, len);
	if (setjmp(back) == 0)
		cpg_dispatch(handle, CS_DISPATCH_BLOCKING);
}

static long mapped_mib(void)
{
	FILE *file = fopen("/proc/self/statm", "r");
	long pages = 0;

	if (fscanf(file, "%ld", &pages) != 1)
		exit(1);
	fclose(file);
	return pages * (sysconf(_SC_PAGESIZE) >> 10) >> 10;
}

/* After a first series, a second one must need no more memory. */
static void jump_often(const char *title, int count, size_t len, int reconnects)
{
	long before = 0;

	for (int i = 0; i < 2 * count; i++) {
		if (i == count)
			before = mapped_mib();
		if (i == 0 || reconnects)
			handle = joined(&(cpg_callbacks_t){jump, NULL}, "unfinished");
		send_and_jump(len);
		if (i == 2 * count - 1 || reconnects)
			cpg_finalize(handle);
	}
	printf("%s: memory %s\n", title, mapped_mib() <= before + 2 ? "is bounded" : "grows");
}

static void suspend(cpg_handle_t own, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	int number = messages++;

	(void)own, (void)group, (void)node, (void)pid, (void)len;
	wrong += memcmp(msg, &number, sizeof number) != 0;
	yield();
	wrong += checks_later && memcmp(msg, &number, sizeof number);
}

static void work(struct coroutine *self)
{
	(void)self;
	wrong += cpg_dispatch(handle, CS_DISPATCH_ALL) != CS_OK;
}

/* Each of many coroutines takes a message of one handle and yields. Then they take as many again. */
static void suspend_many(const char *title, size_t len, int is_within_limit)
{
	static struct coroutine workers[WORKERS];
	static char stack[STACK];
	int sent = 0;

	handle = joined(&(cpg_callbacks_t){suspend, NULL}, "suspended");
	messages = wrong = 0, checks_later = is_within_limit;
	cpg_dispatch(handle, CS_DISPATCH_ONE);
	for (int i = 0; i < WORKERS; i++)
		prepare(&workers[i], work, stack, STACK, 1);
	for (int round = 0; round < 3; round++) {
		for (int i = 0; i < WORKERS; i++) {
			if (round < 2) {
				memcpy(payload, &sent, sizeof sent);
				sent += send_bytes(handle, payload, len) == CS_OK;
				readable(handle, TIMEOUT_MS);
			}
			resume(&workers[i]);
		}
	}
	for (int i = 0; i < WORKERS; i++)
		wrong += !workers[i].done;
	printf("%s: %d of %d messages, %d wrong\n", title, messages, sent, wrong);
	cpg_finalize(handle);
}

int main(void)
{
	begin();
	suspend_many("suspended with small messages", 1000, 1);
	suspend_many("suspended beyond the limit", LARGE, 0);
	jump_often("longjmp with small messages", 2000, 3000, 0);
	jump_often("longjmp with large messages", 100, LARGE, 0);
	jump_often("longjmp and a new handle", 25, 100, 1);
	return 0;
}
