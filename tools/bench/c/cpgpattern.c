/*
 * cpgpattern -g GROUP -n MEMBERS -k SENDERS [-m listen|send|ask|answer] [OPTION]... - one member of a cpg group whose
 * members send in the patterns of real programs.
 *
 * The members start once all MEMBERS have joined, and exit once all SENDERS have finished. Each node can have one
 * member. A sender sends in rounds. By default it pauses, sends one message, and waits until that is delivered.
 *
 *    -m listen        only receives; every other mode counts as a sender
 *    -m ask           waits for a message from another node after each round
 *    -m answer        sends one message for each round of another node
 *    -b MESSAGES      the length of a round; with 0, a round lasts until the time is over
 *    -w MESSAGES      the most messages outstanding; 0 means no limit
 *    -p MICROSECONDS  the pause before each round
 *    -r RATE          starts this many rounds per second, and does not wait for their delivery. The intervals vary by
 *                     a tenth, so that sending is not synchronized with the token.
 *    -x               with -r, starts the rounds at random times, as a Poisson process
 *    -y MICROSECONDS  the sleep after CS_ERR_TRY_AGAIN
 *    -c ROUNDS        the least number of rounds, even if they take longer than -t
 *    -e               sends until all other senders have finished, instead of for -t
 *    -a               sends safe messages
 *
 * Each member prints one JSON line: the number of messages that it has sent, the start of each of its rounds, and for
 * each sending node, when the last message of each round was delivered here. Rounds of the warm-up (-u) are left out.
 * The times are seconds of the monotonic clock, which the nodes of a lab share.
 */
#define _GNU_SOURCE
#include "bench.h"
#include <corosync/cpg.h>
#include <poll.h>

#define NODE_MAX 256
/* A sender dispatches after this many messages at the latest. */
#define DISPATCH_INTERVAL 16

/* The first byte of a message. */
enum kind { WITHIN_ROUND, ENDS_WARM_UP_ROUND, ENDS_ROUND, FINISHED };
enum mode { LISTEN, SEND, ASK, ANSWER, MODES };

struct times {
	double *at;
	size_t count, capacity;
};

static struct bench_options options;
static enum mode mode;
static struct cpg_name group;
static uint64_t members = 1, senders = 1, round_length = 1, least_rounds = 1, window;
static double pause_seconds, rate;
static long retry_microseconds = 200;
static int outlasts_others, is_random;
static cpg_guarantee_t guarantee = CPG_TYPE_AGREED;

static cpg_handle_t handle;
static int fd;
static unsigned int own_node;
static char *buffer;
static uint64_t present, finished, outstanding, measured_messages;
/* The number of rounds of other nodes that have been delivered, and the kind of the latest one's last message. */
static uint64_t foreign_rounds;
static enum kind foreign_kind;
static struct times started, delivered[NODE_MAX + 1];

static void record(struct times *times, double now)
{
	if (times->count == times->capacity) {
		times->capacity = times->capacity * 2 + 1024;
		times->at = realloc(times->at, times->capacity * sizeof(*times->at));
		if (times->at == NULL)
			bench_fail(&options, "no memory");
	}
	times->at[times->count++] = now;
}

static void deliver(cpg_handle_t from, const struct cpg_name *name, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	enum kind kind;

	(void)from, (void)name, (void)pid;
	if (len == 0 || node > NODE_MAX)
		bench_fail(&options, "unexpected message of %zu bytes from node %u", len, node);
	kind = *(unsigned char *)msg;
	if (kind == ENDS_ROUND)
		record(&delivered[node], bench_now());
	finished += kind == FINISHED;
	if (node == own_node) {
		outstanding--;
	} else if (kind != WITHIN_ROUND) {
		foreign_rounds++;
		foreign_kind = kind;
	}
}

static void confchg(cpg_handle_t from, const struct cpg_name *name, const struct cpg_address *list, size_t count,
		    const struct cpg_address *left, size_t left_count, const struct cpg_address *joined,
		    size_t joined_count)
{
	(void)from, (void)name, (void)list, (void)left, (void)joined, (void)joined_count;
	if (left_count > 0 && finished < senders)
		bench_fail(&options, "a member left before the end");
	if (count > present)
		present = count;
}

static void dispatch(void)
{
	cs_error_t code = cpg_dispatch(handle, CS_DISPATCH_ALL);

	if (code != CS_ERR_TRY_AGAIN)
		bench_check(&options, "cpg_dispatch", code);
}

/* Waits for events and dispatches them. Returns 0 if there were none. */
static int dispatch_within(double seconds)
{
	struct pollfd polled = {.fd = fd, .events = POLLIN};
	struct timespec timeout = {(time_t)seconds, (long)((seconds - (double)(time_t)seconds) * 1e9)};

	if (ppoll(&polled, 1, &timeout, NULL) == 0)
		return 0;
	dispatch();
	return 1;
}

static void await_event(void)
{
	if (!dispatch_within(BENCH_DRAIN_SECONDS))
		bench_fail(&options, "nothing was delivered within %.0f s", BENCH_DRAIN_SECONDS);
}

static void dispatch_until(double time)
{
	double now;

	while ((now = bench_now()) < time)
		dispatch_within(time - now);
}

static void send_message(enum kind kind)
{
	struct iovec iov = {buffer, kind == FINISHED ? 1 : options.sizes[0]};
	cs_error_t code;

	buffer[0] = (char)kind;
	while ((code = cpg_mcast_joined(handle, guarantee, &iov, 1)) == CS_ERR_TRY_AGAIN)
		dispatch_until(bench_now() + (double)retry_microseconds / 1e6);
	bench_check(&options, "cpg_mcast_joined", code);
	outstanding++;
}

/* Sends one round and returns its length. `end` limits a round that has no fixed length. */
static uint64_t send_round(enum kind last, double end)
{
	for (uint64_t count = 1;; count++) {
		int is_last;

		while (window > 0 && outstanding >= window)
			await_event();
		is_last = round_length > 0 ? count == round_length : bench_now() >= end;
		send_message(is_last ? last : WITHIN_ROUND);
		if (is_last)
			return count;
		if (count % DISPATCH_INTERVAL == 0)
			dispatch();
	}
}

/* The time between two rounds of -r. In the random case, each hundredth of the mean starts one with 1 % probability. */
static double interval(void)
{
	int hundredths = 1;

	if (!is_random)
		return (0.9 + 0.2 * drand48()) / rate;
	while (drand48() >= 0.01)
		hundredths++;
	return hundredths / (100 * rate);
}

/* Sends rounds for `seconds`. `last` is the kind of each round's last message. */
static void send_rounds(enum kind last, double seconds)
{
	int is_measured = last == ENDS_ROUND, is_over;
	double next = bench_now(), end = next + seconds;

	do {
		uint64_t answers = foreign_rounds, count;

		next = rate > 0 ? next + interval() : bench_now() + pause_seconds;
		dispatch_until(next);
		if (is_measured)
			record(&started, bench_now());
		count = send_round(last, end);
		measured_messages += is_measured ? count : 0;
		while (rate == 0 && (outstanding > 0 || (mode == ASK && foreign_rounds == answers)))
			await_event();
		is_over = is_measured && outlasts_others ? finished + 1 >= senders : bench_now() >= end;
	} while (!is_over || (is_measured && started.count < least_rounds));
}

static void answer(void)
{
	for (uint64_t answered = 0;; answered++) {
		while (foreign_rounds == answered)
			await_event();
		if (foreign_kind == FINISHED)
			return;
		send_message(foreign_kind);
	}
}

static void join(void)
{
	static cpg_callbacks_t callbacks = {.cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg};
	double deadline = bench_now() + BENCH_DRAIN_SECONDS;
	cs_error_t code;

	while ((code = cpg_initialize(&handle, &callbacks)) == CS_ERR_TRY_AGAIN && bench_now() < deadline)
		bench_nap(10000);
	bench_check(&options, "cpg_initialize", code);
	bench_check(&options, "cpg_local_get", cpg_local_get(handle, &own_node));
	bench_check(&options, "cpg_fd_get", cpg_fd_get(handle, &fd));
	while ((code = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN && bench_now() < deadline)
		bench_nap(1000);
	bench_check(&options, "cpg_join", code);
	while (present < members)
		await_event();
}

static void print_times(const struct times *times)
{
	putchar('[');
	for (size_t i = 0; i < times->count; i++)
		printf("%s%.6f", i > 0 ? ", " : "", times->at[i]);
	putchar(']');
}

static void print_result(void)
{
	const char *separator = "";

	printf("{\"messages\": %llu, \"started\": ", (unsigned long long)measured_messages);
	print_times(&started);
	printf(", \"delivered\": {");
	for (unsigned int node = 0; node <= NODE_MAX; node++) {
		if (delivered[node].count > 0) {
			printf("%s\"%u\": ", separator, node);
			print_times(&delivered[node]);
			separator = ", ";
		}
	}
	puts("}}");
}

static int own_option(const struct bench_options *parsed, int option, const char *value)
{
	static const char *const modes[MODES] = {"listen", "send", "ask", "answer"};

	switch (option) {
	case 'm':
		for (mode = LISTEN; mode < MODES && strcmp(value, modes[mode]) != 0;)
			mode++;
		return mode < MODES;
	case 'g':
		group.length = (uint32_t)snprintf(group.value, sizeof(group.value), "%s", value);
		return group.length < sizeof(group.value);
	case 'n':
		members = (uint64_t)bench_number(parsed, option, value, 1, NODE_MAX);
		return 1;
	case 'k':
		senders = (uint64_t)bench_number(parsed, option, value, 1, NODE_MAX);
		return 1;
	case 'b':
		round_length = (uint64_t)bench_number(parsed, option, value, 0, 1e9);
		return 1;
	case 'w':
		window = (uint64_t)bench_number(parsed, option, value, 0, 1e9);
		return 1;
	case 'c':
		least_rounds = (uint64_t)bench_number(parsed, option, value, 1, 1e9);
		return 1;
	case 'p':
		pause_seconds = bench_number(parsed, option, value, 0, 1e7) / 1e6;
		return 1;
	case 'r':
		rate = bench_number(parsed, option, value, 0.1, 1e6);
		return 1;
	case 'y':
		retry_microseconds = (long)bench_number(parsed, option, value, 1, 1e7);
		return 1;
	case 'e':
		outlasts_others = 1;
		return 1;
	case 'x':
		is_random = 1;
		return 1;
	case 'a':
		guarantee = CPG_TYPE_SAFE;
		return 1;
	default:
		return 0;
	}
}

int main(int argc, char **argv)
{
	bench_options(&options, argc, argv, "classic", "m:g:n:k:b:w:c:p:r:y:exa", own_option);
	if (group.length == 0 || options.sizes[0] == 0)
		bench_fail(&options, "-g must name a group, and -s must be at least 1");
	buffer = calloc(1, options.sizes[0]);
	if (buffer == NULL)
		bench_fail(&options, "no memory");
	join();
	srand48((long)(bench_now() * 1e3) * NODE_MAX + (long)own_node);
	if (mode == ANSWER) {
		answer();
	} else if (mode != LISTEN) {
		if (bench_warm_up > 0)
			send_rounds(ENDS_WARM_UP_ROUND, bench_warm_up);
		send_rounds(ENDS_ROUND, options.seconds);
	}
	if (mode != LISTEN)
		send_message(FINISHED);
	while (finished < senders)
		await_event();
	print_result();
	bench_check(&options, "cpg_finalize", cpg_finalize(handle));
	return 0;
}
