/*
 * The loop that sends and times replicated updates, which replicabench and raftbench share.
 *
 * A program runs one member of a group, and answers each line of its standard input with one line:
 *    OUTSTANDING SECONDS   It keeps that many updates in flight for that time, and prints the result as JSON.
 *    check                 It prints "ready" if the member still works.
 */
#ifndef UPDATES_H
#define UPDATES_H

#include "bench.h"

#define UPDATE_SIZE 100
#define OUTSTANDING_MAX 4096
/* The warm-up takes a quarter of the measuring time, up to this limit. */
#define WARM_UP_SECONDS 0.1

/* What a program provides. It calls updates_succeeded() once for each update, in the order of their starts. */
struct updates_member {
	const struct bench_options *bench;
	/* Starts an update. If `outstanding` is 1, it may also wait for the result. */
	void (*start)(int outstanding);
	/* Waits for the next event. */
	void (*wait)(void);
	/* Ends the program if the member no longer works. */
	void (*check)(void);
};

static struct {
	const struct updates_member *member;
	uint64_t started;
	uint64_t succeeded;
	/* The start of each update in flight, by its number modulo the size. */
	double starts[OUTSTANDING_MAX];
	/* The seconds that each update of the current measurement took. */
	double *times;
	size_t time_count;
	size_t time_capacity;
} updates;

static inline void updates_succeeded(void)
{
	if (updates.time_count == updates.time_capacity) {
		updates.time_capacity = 2 * updates.time_capacity + 4096;
		updates.times = realloc(updates.times, updates.time_capacity * sizeof(*updates.times));
		if (updates.times == NULL)
			bench_fail(updates.member->bench, "out of memory");
	}
	updates.times[updates.time_count++] = bench_now() - updates.starts[updates.succeeded % OUTSTANDING_MAX];
	updates.succeeded++;
}

static inline int updates_in_flight(void)
{
	return (int)(updates.started - updates.succeeded);
}

/* Keeps `outstanding` updates in flight for `seconds`, and waits for the last ones. Returns the updates per second. */
static inline double updates_send(int outstanding, double seconds)
{
	double start = bench_now();

	updates.time_count = 0;
	do {
		for (int missing = outstanding - updates_in_flight(); missing > 0; missing--) {
			updates.starts[updates.started % OUTSTANDING_MAX] = bench_now();
			updates.started++;
			updates.member->start(outstanding);
		}
		if (updates_in_flight() > 0)
			updates.member->wait();
	} while (bench_now() - start < seconds);
	while (updates_in_flight() > 0)
		updates.member->wait();
	return (double)updates.time_count / (bench_now() - start);
}

static inline int updates_compare_times(const void *left, const void *right)
{
	double first = *(const double *)left;
	double second = *(const double *)right;

	return (first > second) - (first < second);
}

/* The field `updates` of the result includes the warm-up, as does a count of packets that the caller makes. */
static inline void updates_measure(const struct updates_member *member, int outstanding, double seconds)
{
	uint64_t before = updates.succeeded;
	double warm_up = seconds / 4 < WARM_UP_SECONDS ? seconds / 4 : WARM_UP_SECONDS;
	double per_second;

	if (outstanding < 1 || outstanding > OUTSTANDING_MAX)
		bench_fail(member->bench, "OUTSTANDING must be a number from 1 to %d", OUTSTANDING_MAX);
	if (!(seconds >= 0.001 && seconds <= 86400))
		bench_fail(member->bench, "SECONDS must be a number from 0.001 to 86400");
	updates.member = member;
	updates_send(outstanding, warm_up);
	per_second = updates_send(outstanding, seconds);
	qsort(updates.times, updates.time_count, sizeof(*updates.times), updates_compare_times);
	printf("{\"p50_us\": %.1f, \"per_second\": %.1f, \"updates\": %llu}\n",
	       updates.times[updates.time_count / 2] * 1e6, per_second,
	       (unsigned long long)(updates.succeeded - before));
}

/* Reads one line of standard input, and answers it. Returns 0 at the end of the input. */
static inline int updates_answer(const struct updates_member *member)
{
	char line[64];
	int outstanding;
	double seconds;

	if (fgets(line, sizeof(line), stdin) == NULL)
		return 0;
	if (strcmp(line, "check\n") == 0) {
		member->check();
		puts("ready");
		return 1;
	}
	if (sscanf(line, "%d %lf", &outstanding, &seconds) != 2)
		bench_fail(member->bench, "a line of input must be OUTSTANDING SECONDS, or the word check");
	updates_measure(member, outstanding, seconds);
	return 1;
}

#endif
