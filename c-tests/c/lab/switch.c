/*
 * Moves a cpg handle from group to group, and joins each directly after it has left the previous one. The daemon lets
 * such a join wait for the leave, so the library repeats it at most once in 20 ms. Prints "ok" if that was so.
 */
#include <assert.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define MOVES 200
#define WAIT_MS 20

static unsigned own_node;
static int own_joins, own_leaves;
/* The calls of this program that reach the daemon, without the library's repetitions. */
static uint64_t calls;

#define CALL(call) \
	do { \
		cs_error_t result; \
		while (calls++, (result = (call)) == CS_ERR_TRY_AGAIN) \
			usleep(1000); \
		assert(result == CS_OK); \
	} while (0)

static void on_change(cpg_handle_t handle, const struct cpg_name *name, const struct cpg_address *members,
		      size_t member_count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)name, (void)members, (void)member_count, (void)left, (void)joined;
	own_leaves += (int)left_count;
	own_joins += (int)joined_count;
	/* A join follows the previous leave. */
	assert(own_joins == own_leaves + (int)joined_count);
}

static uint64_t milliseconds(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_nsec / 1000000;
}

/* The number of requests that the daemon has counted for the cpg connection of this process. */
static uint64_t counted_requests(void)
{
	char prefix[64], key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t iteration;
	cmap_handle_t stats;
	uint64_t count;

	snprintf(prefix, sizeof prefix, "stats.ipcs.service2.%d.", getpid());
	assert(cmap_initialize_map(&stats, CMAP_MAP_STATS) == CS_OK);
	assert(cmap_iter_init(stats, prefix, &iteration) == CS_OK);
	do
		assert(cmap_iter_next(stats, iteration, key, NULL, NULL) == CS_OK);
	while (!strstr(key, ".requests"));
	assert(cmap_get_uint64(stats, key, &count) == CS_OK);
	return count;
}

int main(void)
{
	cpg_handle_t handle;
	uint64_t start, repetitions;

	assert(cpg_initialize(&handle, &(cpg_callbacks_t){NULL, on_change}) == CS_OK);
	start = milliseconds();
	CALL(cpg_local_get(handle, &own_node));
	for (int move = 0; move < MOVES; move++) {
		struct cpg_name group = {0};

		group.length = (uint32_t)snprintf(group.value, sizeof group.value, "%u.%d", own_node, move);
		CALL(cpg_join(handle, &group));
		while (own_joins <= move)
			assert(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
		CALL(cpg_leave(handle, &group));
	}
	repetitions = counted_requests() - calls;
	if (repetitions * WAIT_MS > milliseconds() - start)
		printf("%d repetitions in %d ms\n", (int)repetitions, (int)(milliseconds() - start));
	else
		puts("ok");
	return 0;
}
