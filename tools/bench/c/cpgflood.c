/*
 * cpgflood -m send|receive [-t SECONDS] [-s SIZE] [-w MESSAGES] - steady-state throughput of a cpg group.
 *
 * The sender floods until it is killed. Every member prints "joined". It prints "warm" once it has received messages
 * for WARM_UP_SECONDS, and at least MESSAGES of them. It then prints the delivery rate of the next SECONDS as JSON, and
 * keeps reading. Unlike ringbench, cpgflood does not wait for queued messages to drain, which takes many seconds on a
 * slow link.
 */
#include "bench.h"
#include <corosync/cpg.h>
#include <pthread.h>

#define WARM_UP_SECONDS 0.3

static struct bench_options options;
static cpg_handle_t handle;
static int sends;
static uint64_t warm_up_messages;

static void deliver(cpg_handle_t from, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	static enum { WARMING, MEASURING, DONE } phase;
	static uint64_t next, first;
	static double start;
	double now = bench_now();

	(void)from, (void)group, (void)node, (void)pid;
	if (len != options.sizes[0] || memcmp(msg, &next, sizeof(next)) != 0)
		bench_fail(&options, "message %llu is missing or damaged", (unsigned long long)next);
	if (next++ == 0)
		start = now;
	if (phase == WARMING && now - start >= WARM_UP_SECONDS && next >= warm_up_messages) {
		phase = MEASURING, start = now, first = next;
		puts("warm");
	} else if (phase == MEASURING && now - start >= options.seconds) {
		phase = DONE;
		printf("{\"per_second\": %.3f}\n", (double)(next - first) / (now - start));
	}
}

static void confchg(cpg_handle_t from, const struct cpg_name *group, const struct cpg_address *members,
		    size_t member_count, const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *joined, size_t joined_count)
{
	static int changes;

	(void)from, (void)group, (void)members, (void)member_count;
	(void)left, (void)left_count, (void)joined, (void)joined_count;
	if (changes++ == 0)
		puts("joined");
}

static void *flood(void *buffer)
{
	struct iovec iov = {buffer, options.sizes[0]};
	cs_error_t code;

	for (uint64_t number = 0;; number++) {
		memcpy(buffer, &number, sizeof(number));
		while ((code = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &iov, 1)) == CS_ERR_TRY_AGAIN)
			bench_nap(200);
		bench_check(&options, "cpg_mcast_joined", code);
	}
	return NULL;
}

static int own_option(const struct bench_options *parsed, int option, const char *value)
{
	if (option == 'w') {
		warm_up_messages = (uint64_t)bench_number(parsed, option, value, 0, 1e9);
		return 1;
	}
	if (option != 'm')
		return 0;
	sends = strcmp(value, "send") == 0;
	return sends || strcmp(value, "receive") == 0;
}

int main(int argc, char **argv)
{
	static cpg_callbacks_t callbacks = {.cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg};
	static char buffer[BENCH_SIZE_MAX];
	struct cpg_name group = {.length = 8, .value = "cpgflood"};
	double deadline = bench_now() + BENCH_DRAIN_SECONDS;
	pthread_t thread;
	cs_error_t code;

	setvbuf(stdout, NULL, _IOLBF, 0);
	bench_options(&options, argc, argv, "", "m:w:", own_option);
	if (options.size_count != 1 || options.sizes[0] < sizeof(uint64_t))
		bench_fail(&options, "-s takes one size of at least 8 bytes");
	bench_check(&options, "cpg_initialize", cpg_initialize(&handle, &callbacks));
	while ((code = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN && bench_now() < deadline)
		bench_nap(1000);
	bench_check(&options, "cpg_join", code);
	if (sends && pthread_create(&thread, NULL, flood, buffer) != 0)
		bench_fail(&options, "cannot start the sending thread");
	bench_check(&options, "cpg_dispatch", cpg_dispatch(handle, CS_DISPATCH_BLOCKING));
	return 0;
}
