/*
 * The stopwatch of callbench. TIME() and its variants make one call, check its result and record its duration under a
 * name. print_medians() then reports each name.
 */
#include <corosync/corotypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define NAMES_MAX 64
/* A name keeps its first samples. A fast call reaches this number long before its time is up. */
#define SAMPLES_MAX 4096
/* How long a call is repeated while it returns CS_ERR_TRY_AGAIN, and how long an event may take. */
#define TIMEOUT_SECONDS 20

static struct series {
	const char *name;
	size_t count;
	double seconds[SAMPLES_MAX];
} all_series[NAMES_MAX];
static pthread_mutex_t series_lock = PTHREAD_MUTEX_INITIALIZER;

static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void expect(const char *what, int result, int expected)
{
	if (result == expected)
		return;
	fprintf(stderr, "callbench: %s returned %d instead of %d\n", what, result, expected);
	exit(1);
}

/* Records the time since `start`. The name must stay valid until the program ends. */
static void record(const char *name, double start)
{
	double seconds = now() - start;
	struct series *series = all_series;

	pthread_mutex_lock(&series_lock);
	while (series->name && strcmp(series->name, name)) {
		series++;
		expect("the check for a free series", series < all_series + NAMES_MAX, 1);
	}
	series->name = name;
	if (series->count < SAMPLES_MAX)
		series->seconds[series->count++] = seconds;
	pthread_mutex_unlock(&series_lock);
}

/* A program must repeat a call that returns CS_ERR_TRY_AGAIN, so the repetitions count as part of the call. */
#define REPEAT(call, expected) \
	do { \
		cs_error_t result_ = (call); \
		double first_ = result_ == CS_ERR_TRY_AGAIN ? now() : 0; \
		while (result_ == CS_ERR_TRY_AGAIN && now() - first_ < TIMEOUT_SECONDS) \
			result_ = (call); \
		expect(#call, result_, expected); \
	} while (0)

/* Makes a call without timing it. */
#define CALL(call) REPEAT(call, CS_OK)

/* Times a call under a name that describes its circumstances. */
#define TIME_AS(name, call, expected) \
	do { \
		double start_ = now(); \
		REPEAT(call, expected); \
		record(name, start_); \
	} while (0)

/* Times a call under the name of its function. */
#define TIME(function, ...) TIME_AS(#function, function(__VA_ARGS__), CS_OK)

static int compare_times(const void *one, const void *other)
{
	double difference = *(const double *)one - *(const double *)other;

	return (difference > 0) - (difference < 0);
}

/* Prints one JSON line for each name, in the order of their first use. */
static void print_medians(void)
{
	for (struct series *series = all_series; series < all_series + NAMES_MAX && series->name; series++) {
		qsort(series->seconds, series->count, sizeof series->seconds[0], compare_times);
		printf("{\"name\": \"%s\", \"us\": %.3f}\n", series->name, series->seconds[series->count / 2] * 1e6);
	}
}
