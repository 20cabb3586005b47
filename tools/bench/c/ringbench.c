/*
 * ringbench - measures the throughput of a ring. NODES instances, usually one per node, join one cpg group. The first
 * SENDERS instances send as fast as they can, and all verify every byte that they receive. A message counts only when
 * all have it: the time runs from the START message until the last member has reported its count.
 *
 * ringbench -i INDEX [-n NODES] [-k SENDERS] [-g GROUP] [-t SECONDS] [-s SIZE,...] [-H] [-m copy|zcb]
 *           [-p MICROSECONDS] [-w MESSAGES] [-j|-J]
 *
 * -H checks only the order and length of messages, and must be given to all members. -m zcb sends from a zero-copy
 * buffer, and needs -i 0. -w limits the number of undelivered messages of a sender. A sender pauses for the time of -p
 * when it reaches that limit or gets CS_ERR_TRY_AGAIN.
 *
 * With several nodes, warm up (-u) for at least 0.25 s. The ring otherwise takes the sender for a light one at first,
 * and keeps its batches small.
 *
 * Index 0 is the leader. It starts each size, prints the results, and finally tells the others to exit. Consecutive
 * runs need different group names, because a run would mistake the exits of the previous run's processes for failures
 * of its own members.
 */
#include "bench.h"
#include <corosync/cpg.h>
#include <pthread.h>
#include <stdatomic.h>

#define NODES_MAX 64
/* Each block of a message starts with a stamp derived from the message's number, to detect another message's data. */
#define BLOCK 512
/*
 * The data between the stamps repeats after this many bytes. The expected data thus stays in the receiver's cache, so
 * that the benchmark measures the ring and not the memory bandwidth of the comparison.
 */
#define PATTERN (8 * BLOCK)
#define GOLDEN 0x9e3779b97f4a7c15u

/*
 * A round measures one message size. The leader sends START, each sender sends DATA and then END, and each member
 * answers with GOT.
 */
enum kind { DATA, START, END, GOT, QUIT };

struct head {
	uint32_t kind, index;
	/* DATA: message number; START: message size; END: messages sent; GOT: messages received intact */
	uint64_t value;
	/* END: calls that returned CS_ERR_TRY_AGAIN; GOT: damaged or misordered messages */
	uint64_t more;
};

static uint32_t own_index, nodes = 3, senders = 1;
static int headers_only, zero_copy;
static long pause_us = 50;
static uint64_t window = UINT64_MAX;
/* The number of this member's DATA messages that were delivered back to it in this round. */
static atomic_ullong returned;
static void *zero_copy_buffer;
static cpg_handle_t handle;
static unsigned char pattern[PATTERN];
static struct cpg_name group = {.length = 9, .value = "ringbench"};

/* The dispatch thread writes `seen` under the lock. It counts in `next`, `received` and `wrong` without the lock. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static struct {
	size_t members;
	/* the START, END and GOT messages received, over all rounds */
	unsigned int started, ended, got;
	unsigned int quit, code;
	size_t size;
	uint64_t sent, refused, missing, wrong;
	/* the first member that left */
	struct cpg_address gone;
} seen;
static uint64_t next[NODES_MAX], received, wrong;

static int is_intact(const struct head *head, const unsigned char *bytes, size_t len)
{
	uint64_t stamp;

	if (len != seen.size)
		return 0;
	for (size_t at = sizeof(*head); !headers_only && at < len; at += BLOCK) {
		size_t end = at + BLOCK < len ? at + BLOCK : len;
		const unsigned char *expected = pattern + (at - sizeof(*head)) % PATTERN;

		if (end - at < sizeof(stamp))
			return memcmp(bytes + at, expected, end - at) == 0;
		memcpy(&stamp, bytes + at, sizeof(stamp));
		if (stamp != (head->value + at) * GOLDEN + head->index ||
		    memcmp(bytes + at + sizeof(stamp), expected + sizeof(stamp), end - at - sizeof(stamp)) != 0)
			return 0;
	}
	return 1;
}

static void stamp(unsigned char *bytes, size_t len, uint64_t number)
{
	struct head head = {DATA, own_index, number, 0};

	memcpy(bytes, &head, sizeof(head));
	for (size_t at = sizeof(head); !headers_only && at + sizeof(number) <= len; at += BLOCK) {
		uint64_t value = (number + at) * GOLDEN + own_index;

		memcpy(bytes + at, &value, sizeof(value));
	}
}

static void control(const struct head *head)
{
	pthread_mutex_lock(&lock);
	if (head->kind == START) {
		memset(next, 0, sizeof(next));
		received = wrong = 0;
		returned = 0;
		seen.sent = seen.refused = seen.missing = seen.wrong = 0;
		seen.size = head->value;
		seen.started++;
	} else if (head->kind == END) {
		seen.ended++;
		seen.sent += head->value;
		seen.refused += head->more;
	} else if (head->kind == GOT) {
		seen.got++;
		seen.missing += seen.sent - head->value;
		seen.wrong += head->more;
	} else {
		seen.quit = 1;
	}
	pthread_cond_broadcast(&changed);
	pthread_mutex_unlock(&lock);
}

static void deliver(cpg_handle_t from, const struct cpg_name *to, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	struct head head;

	(void)from, (void)to, (void)node, (void)pid;
	if (len < sizeof(head)) {
		wrong++;
		return;
	}
	memcpy(&head, msg, sizeof(head));
	if (head.kind != DATA) {
		control(&head);
		return;
	}
	if (head.index >= NODES_MAX || head.value != next[head.index]++ || !is_intact(&head, msg, len))
		wrong++;
	else
		received++;
	if (head.index == own_index)
		atomic_store_explicit(&returned, head.value + 1, memory_order_relaxed);
}

static void confchg(cpg_handle_t from, const struct cpg_name *of, const struct cpg_address *members,
		    size_t member_count, const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *joined, size_t joined_count)
{
	(void)from, (void)of, (void)members, (void)joined, (void)joined_count;
	pthread_mutex_lock(&lock);
	seen.members = member_count;
	if (left_count > 0 && seen.gone.nodeid == 0)
		seen.gone = left[0];
	/* A member leaves only after QUIT or because it failed. Either ends the run. */
	seen.quit |= left_count > 0;
	pthread_cond_broadcast(&changed);
	pthread_mutex_unlock(&lock);
}

static void *dispatch(void *unused)
{
	cs_error_t code = cpg_dispatch(handle, CS_DISPATCH_BLOCKING);

	pthread_mutex_lock(&lock);
	seen.quit = 1;
	seen.code = code;
	pthread_cond_broadcast(&changed);
	pthread_mutex_unlock(&lock);
	return unused;
}

/* Waits until a counter of the dispatch thread reaches `least`. Returns 0 if the run ends first. */
static int await(const struct bench_options *options, const unsigned int *count, unsigned int least, double seconds)
{
	struct timespec until;
	int late = 0, reached;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += (time_t)seconds + 1;
	pthread_mutex_lock(&lock);
	while (*count < least && !seen.quit && !late)
		late = pthread_cond_timedwait(&changed, &lock, &until) == ETIMEDOUT;
	reached = *count >= least;
	pthread_mutex_unlock(&lock);
	if (late)
		bench_fail(options, "%u of %u within %.0f s", *count, least, seconds);
	return reached;
}

/* Exits with the reason why the run ended early. */
static void __attribute__((noreturn)) fail_early_end(const struct bench_options *options)
{
	const char *how = seen.gone.reason == CPG_REASON_NODEDOWN ? "its node is missing" : "it ended";

	if (seen.gone.nodeid == 0)
		bench_fail(options, "the connection ended: %u", seen.code);
	bench_fail(options, "process %u on node %u left: %s", seen.gone.pid, seen.gone.nodeid, how);
}

/* Sends one message, retrying on CS_ERR_TRY_AGAIN. Returns the number of retries. */
static uint64_t put(const struct bench_options *options, void *bytes, size_t len)
{
	struct iovec iov = {bytes, len};
	uint64_t refused = 0;
	cs_error_t code;

	while ((code = bytes == zero_copy_buffer ? cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, bytes, len)
						 : cpg_mcast_joined(handle, CPG_TYPE_AGREED, &iov, 1)) == CS_ERR_TRY_AGAIN) {
		refused++;
		bench_nap(pause_us);
	}
	bench_check(options, "cpg_mcast_joined", code);
	return refused;
}

static void send_control(const struct bench_options *options, enum kind kind, uint64_t value, uint64_t more)
{
	struct head head = {kind, own_index, value, more};

	put(options, &head, sizeof(head));
}

static void flood(const struct bench_options *options, unsigned char *data, size_t size)
{
	uint64_t number = 0, refused = 0;

	bench_start_alarm(options->seconds);
	while (!bench_time_over) {
		if (window != UINT64_MAX && number - returned >= window) {
			bench_nap(pause_us);
			continue;
		}
		stamp(data, size, number++);
		refused += put(options, data, size);
	}
	send_control(options, END, number, refused);
}

static void report(const struct bench_options *options, double seconds)
{
	double rate = (double)seen.sent / seconds;

	if (options->json && !bench_warming)
		printf("{\"program\": \"%s\", \"size\": %zu, \"senders\": %u, \"seconds\": %.6f, \"per_second\": %.3f, "
		       "\"mb_per_second\": %.3f, \"delivered\": %llu, \"refused\": %llu}\n",
		       options->program, seen.size, senders, seconds, rate, rate * (double)seen.size / 1e6,
		       (unsigned long long)seen.sent, (unsigned long long)seen.refused);
	if (options->classic && !bench_warming)
		printf("%5llu messages received %5zu bytes per write %7.3f Seconds runtime %9.3f TP/s %7.3f MB/s.\n",
		       (unsigned long long)seen.sent, seen.size, seconds, rate, rate * (double)seen.size / 1e6);
	fflush(stdout);
	if (seen.missing || seen.wrong)
		bench_fail(options, "%zu bytes: %llu messages missing, %llu wrong", seen.size,
			   (unsigned long long)seen.missing, (unsigned long long)seen.wrong);
}

static int own_option(const struct bench_options *options, int option, const char *value)
{
	uint32_t number;

	if (option == 'H')
		return headers_only = 1;
	if (option == 'm')
		return (zero_copy = strcmp(value, "zcb") == 0) || strcmp(value, "copy") == 0;
	if (option == 'p')
		return (pause_us = (long)bench_number(options, option, value, 1, 1e6)) > 0;
	if (option == 'w')
		return (window = (uint64_t)bench_number(options, option, value, 1, 1e9)) > 0;
	if (option == 'g') {
		group.length = strnlen(value, sizeof(group.value) - 1);
		memcpy(group.value, value, group.length);
		return 1;
	}
	number = (uint32_t)bench_number(options, option, value, 0, NODES_MAX);
	*(option == 'i' ? &own_index : option == 'n' ? &nodes : &senders) = number;
	return 1;
}

static void join(const struct bench_options *options)
{
	static cpg_callbacks_t callbacks = {.cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg};
	double deadline = bench_now() + BENCH_DRAIN_SECONDS;
	sigset_t all, before;
	pthread_t thread;
	cs_error_t code;

	while ((code = cpg_initialize(&handle, &callbacks)) != CS_OK && bench_now() < deadline)
		bench_nap(10000);
	bench_check(options, "cpg_initialize", code);
	/* Block signals in the dispatch thread, so that the sending thread gets the alarm. */
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	if (pthread_create(&thread, NULL, dispatch, NULL) != 0)
		bench_fail(options, "no second thread");
	pthread_detach(thread);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	while ((code = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN && bench_now() < deadline)
		bench_nap(1000);
	bench_check(options, "cpg_join", code);
}

int main(int argc, char **argv)
{
	struct bench_options options;
	unsigned char *data;
	uint64_t random = GOLDEN;
	double start = 0;

	bench_options(&options, argc, argv, "x5", "i:n:k:g:m:p:w:H", own_option);
	data = malloc(BENCH_SIZE_MAX);
	if (data == NULL)
		bench_fail(&options, "no memory");
	for (size_t at = 0; at < PATTERN; at++) {
		random ^= random << 13, random ^= random >> 7, random ^= random << 17;
		pattern[at] = (unsigned char)random;
	}
	for (size_t at = sizeof(struct head); at < bench_largest(&options); at++)
		data[at] = pattern[(at - sizeof(struct head)) % PATTERN];
	join(&options);
	if (zero_copy) {
		size_t capacity = bench_largest(&options);

		if (own_index != 0 || capacity < sizeof(struct head))
			bench_fail(&options, "-m zcb needs -i 0 and at least %zu bytes", sizeof(struct head));
		bench_check(&options, "cpg_zcb_alloc", cpg_zcb_alloc(handle, capacity, &zero_copy_buffer));
		data = memcpy(zero_copy_buffer, data, capacity);
	}
	for (unsigned int round = 1;; round++) {
		if (own_index == 0) {
			if ((int)round > options.size_count) {
				send_control(&options, QUIT, 0, 0);
				return 0;
			}
			while (seen.members < nodes && !seen.quit)
				bench_nap(1000);
			send_control(&options, START, options.sizes[round - 1], 0);
		}
		if (!await(&options, &seen.started, round, 3600))
			return seen.code != 0;
		start = bench_now();
		if (own_index < senders)
			flood(&options, data, seen.size);
		if (!await(&options, &seen.ended, round * senders, options.seconds + BENCH_DRAIN_SECONDS))
			fail_early_end(&options);
		send_control(&options, GOT, received, wrong);
		if (!await(&options, &seen.got, round * nodes, BENCH_DRAIN_SECONDS))
			fail_early_end(&options);
		if (own_index == 0)
			report(&options, bench_now() - start);
	}
}
