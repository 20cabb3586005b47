/*
 * Shared code of the benchmark programs: options, message sizes, timing, result output and errors.
 *
 * "Classic" refers to the benchmarks of openais and corosync, such as cpgbench and evsbench. The "classic line" is
 * their line of text for each message size.
 *
 * Each program is a single C file, so all functions here are inline. Programs that use this header have these options:
 *    -t SECONDS       duration per write size, fractions allowed
 *    -s SIZE[,SIZE]   write sizes in bytes
 *    -S SERIES        sizes by name: classic (100 to 1400), x5 (64, then five times as much each),
 *                     thousands (1000 to 50000), evs (1, 1001, ... 199001), openais (1, 1001, ... 49001)
 *    -d               stop the clock at the last delivery, not the last write
 *                     (cpgbench, cpgbenchzc and evsbench)
 *    -u SECONDS       an unreported warm-up before each size (not in chatbench and cpgflood)
 *    -j               print one JSON line per size instead of the classic line
 *    -J               print both lines
 *    -h, --help       print the options
 * An error prints one line on stderr and exits with status 1. A usage error exits with status 2.
 */
#ifndef BENCH_H
#define BENCH_H

#include <corosync/corotypes.h>
#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

/* An installed program defines these for -h: a line that says what it is, and the lines for its own options. */
#ifndef BENCH_ABOUT
#define BENCH_ABOUT ""
#endif
#ifndef BENCH_OWN_OPTIONS
#define BENCH_OWN_OPTIONS ""
#endif

#define BENCH_NEEDS_DAEMON "start one, or run this under `evensong sandbox --`"
#define BENCH_SERIES "classic, x5, thousands, evs or openais"
#define BENCH_SIZES_MAX 256
#ifndef BENCH_SIZE_MAX
#define BENCH_SIZE_MAX (64u * 1024 * 1024)
#endif
/* How long to wait for the next delivery after sending has ended. It is also the timeout for connecting and joining. */
#define BENCH_DRAIN_SECONDS 20.0

struct bench_options {
	const char *program;
	double seconds;
	/* With -u, each size is listed twice. */
	size_t sizes[2 * BENCH_SIZES_MAX];
	int size_count;
	/* Whether to print the classic line and the JSON line. */
	int classic;
	int json;
	int until_delivered;
};

/* The result for one message size. */
struct bench_result {
	size_t size;
	/* from the first write to the end of sending, or with -d to the last delivery */
	double seconds;
	/* messages that the library accepted */
	uint64_t writes;
	/* messages delivered within `seconds`, which is what the classic programs count */
	uint64_t in_time;
	/* messages delivered in total */
	uint64_t delivered;
	/* calls that returned CS_ERR_TRY_AGAIN */
	uint64_t refused;
};

static inline void __attribute__((noreturn, format(printf, 2, 3)))
bench_fail(const struct bench_options *options, const char *format, ...)
{
	va_list arguments;

	fflush(stdout);
	fprintf(stderr, "%s: ", options->program);
	va_start(arguments, format);
	vfprintf(stderr, format, arguments);
	va_end(arguments);
	fputc('\n', stderr);
	/* Not exit(), because another thread may be inside the library. */
	_exit(1);
}

static inline void __attribute__((noreturn, format(printf, 2, 3)))
bench_usage_error(const struct bench_options *options, const char *format, ...)
{
	va_list arguments;

	fprintf(stderr, "%s: ", options->program);
	va_start(arguments, format);
	vfprintf(stderr, format, arguments);
	va_end(arguments);
	fprintf(stderr, "\n%s -h lists the options.\n", options->program);
	exit(2);
}

/* Names an error code. cs_strerror() is in a library that not every program links. */
static inline const char *bench_error(cs_error_t code)
{
	switch ((int)code) {
	case CS_ERR_LIBRARY:
		return "CS_ERR_LIBRARY (2): no daemon answers; " BENCH_NEEDS_DAEMON;
	case CS_ERR_TIMEOUT:
		return "CS_ERR_TIMEOUT (5)";
	case CS_ERR_TRY_AGAIN:
		return "CS_ERR_TRY_AGAIN (6): no daemon is ready; " BENCH_NEEDS_DAEMON;
	case CS_ERR_INVALID_PARAM:
		return "CS_ERR_INVALID_PARAM (7)";
	case CS_ERR_NO_MEMORY:
		return "CS_ERR_NO_MEMORY (8)";
	case CS_ERR_BAD_HANDLE:
		return "CS_ERR_BAD_HANDLE (9)";
	case CS_ERR_ACCESS:
		return "CS_ERR_ACCESS (11): the daemon does not admit this user";
	case CS_ERR_NO_RESOURCES:
		return "CS_ERR_NO_RESOURCES (18)";
	case CS_ERR_TOO_BIG:
		return "CS_ERR_TOO_BIG (26)";
	default:
		return "an unexpected code";
	}
}

static inline void bench_check(const struct bench_options *options, const char *call, cs_error_t code)
{
	if (code != CS_OK)
		bench_fail(options, "%s returned %d, %s", call, (int)code, bench_error(code));
}

static inline double bench_now(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static inline void bench_nap(long microseconds)
{
	struct timespec nap = {microseconds / 1000000, microseconds % 1000000 * 1000};

	nanosleep(&nap, NULL);
}

/*
 * Set by the alarm that ends the run of each size, as in the classic programs. The alarm avoids reading the clock for
 * every message, which can cost more than sending the message.
 */
static volatile sig_atomic_t bench_time_over;

/*
 * The seconds of -u. With -u, each size is listed twice in the options, and bench_start_alarm() alternates between a
 * warm-up and a measured run.
 */
static double bench_warm_up;
/* Whether the current run is a warm-up. */
static int bench_warming;

static inline void bench_on_alarm(int number)
{
	(void)number;
	bench_time_over = 1;
}

static inline void bench_start_alarm(double seconds)
{
	struct sigaction action;
	struct itimerval timer;

	memset(&action, 0, sizeof(action));
	action.sa_handler = bench_on_alarm;
	action.sa_flags = SA_RESTART;
	sigaction(SIGALRM, &action, NULL);
	memset(&timer, 0, sizeof(timer));
	bench_warming = bench_warm_up > 0 && !bench_warming;
	if (bench_warming)
		seconds = bench_warm_up;
	if (seconds < 1e-6)
		seconds = 1e-6;
	timer.it_value.tv_sec = (time_t)seconds;
	timer.it_value.tv_usec = (suseconds_t)((seconds - (double)timer.it_value.tv_sec) * 1e6);
	if (timer.it_value.tv_sec == 0 && timer.it_value.tv_usec == 0)
		timer.it_value.tv_usec = 1;
	bench_time_over = 0;
	setitimer(ITIMER_REAL, &timer, NULL);
}

/* Converts a message count to messages per second. */
static inline double bench_rate(const struct bench_result *result, uint64_t count)
{
	return result->seconds > 0 ? (double)count / result->seconds : 0;
}

/*
 * Prints a result, unless the run was a warm-up. The classic line shows `count` with the label `what`; the rate in the
 * JSON line is always that of `in_time`. Scripts parse the classic line, so its wording and order must not change.
 */
static inline void bench_print(const struct bench_options *options, const struct bench_result *result,
			       const char *what, uint64_t count)
{
	double rate = bench_rate(result, count);

	if (bench_warming)
		return;
	if (options->classic)
		printf("%5llu %s %5zu bytes per write %7.3f Seconds runtime %9.3f TP/s %7.3f MB/s.\n",
		       (unsigned long long)count, what, result->size, result->seconds, rate,
		       rate * (double)result->size / 1e6);
	if (options->json)
		printf("{\"program\": \"%s\", \"size\": %zu, \"seconds\": %.6f, \"per_second\": %.3f, "
		       "\"mb_per_second\": %.3f, \"writes\": %llu, \"in_time\": %llu, \"delivered\": %llu, "
		       "\"lost\": %llu, \"refused\": %llu}\n",
		       options->program, result->size, result->seconds, bench_rate(result, result->in_time),
		       bench_rate(result, result->in_time) * (double)result->size / 1e6,
		       (unsigned long long)result->writes, (unsigned long long)result->in_time,
		       (unsigned long long)result->delivered,
		       (unsigned long long)(result->writes - result->delivered),
		       (unsigned long long)result->refused);
	fflush(stdout);
}

/* Fails if an accepted message was not delivered. */
static inline void bench_check_lost(const struct bench_options *options, const struct bench_result *result)
{
	if (result->delivered != result->writes)
		bench_fail(options, "%zu bytes: %llu of %llu accepted messages did not come back within %.0f s",
			   result->size, (unsigned long long)(result->writes - result->delivered),
			   (unsigned long long)result->writes, BENCH_DRAIN_SECONDS);
}

static inline void bench_add_size(struct bench_options *options, unsigned long size)
{
	if (size > BENCH_SIZE_MAX)
		bench_usage_error(options, "-s %lu: a write size can be at most %u bytes", size, BENCH_SIZE_MAX);
	if (options->size_count == BENCH_SIZES_MAX)
		bench_usage_error(options, "too many sizes: give at most %d", BENCH_SIZES_MAX);
	options->sizes[options->size_count++] = size;
}

/* Adds the sizes of a named series; returns 0 if the name is unknown. */
static inline int bench_add_series(struct bench_options *options, const char *name)
{
	unsigned long size;

	if (strcmp(name, "classic") == 0) {
		for (size = 100; size <= 1400; size += 100)
			bench_add_size(options, size);
	} else if (strcmp(name, "x5") == 0) {
		for (size = 64; size <= 1000000; size *= 5)
			bench_add_size(options, size);
	} else if (strcmp(name, "thousands") == 0) {
		for (size = 1000; size <= 50000; size += 1000)
			bench_add_size(options, size);
	} else if (strcmp(name, "evs") == 0) {
		for (size = 1; size <= 199001; size += 1000)
			bench_add_size(options, size);
	} else if (strcmp(name, "openais") == 0) {
		for (size = 1; size <= 49001; size += 1000)
			bench_add_size(options, size);
	} else {
		return 0;
	}
	return 1;
}

static inline double bench_number(const struct bench_options *options, int option, const char *text, double least,
				  double most)
{
	char *end;
	double value;

	errno = 0;
	value = strtod(text, &end);
	if (end == text || *end != '\0' || errno != 0 || !(value >= least && value <= most))
		bench_usage_error(options, "-%c %s: expected a number from %g to %g", option, text, least, most);
	return value;
}

static inline void bench_add_sizes(struct bench_options *options, const char *list)
{
	const char *text = list;
	char *end;
	unsigned long size;

	do {
		errno = 0;
		size = strtoul(text, &end, 10);
		if (end == text || errno != 0 || *text == '-' || (*end != ',' && *end != '\0'))
			bench_usage_error(options, "-s %s: expected sizes in bytes, such as 64,1400", list);
		bench_add_size(options, size);
		text = end + 1;
	} while (*end == ',');
}

/* Handles a program's own options; returns 0 for an unknown option or value. */
typedef int (*bench_option_fn)(const struct bench_options *options, int option, const char *value);

static inline void __attribute__((noreturn))
bench_help(const struct bench_options *options, const char *series, const char *more)
{
	printf("%susage: %s [OPTION]...\n"
	       "  -t SECONDS       time for each size (default: 10)\n"
	       "  -s SIZE[,SIZE]   sizes in bytes\n"
	       "  -S SERIES        sizes by name: " BENCH_SERIES " (default: %s)\n"
	       "  -u SECONDS       an unreported warm-up before each size\n"
	       "  -d               stop the clock at the last delivery instead of the last write\n"
	       "  -j, -J           print JSON instead of the text, or beside it\n%s",
	       BENCH_ABOUT, options->program, *series ? series : "none", BENCH_OWN_OPTIONS);
	if (*more && !*BENCH_OWN_OPTIONS)
		printf("The head of the source file describes these further options: %s\n", more);
	exit(0);
}

/*
 * Parses the command line. `series` names the default sizes, and `more` has the program's own options in getopt() form.
 */
static inline void bench_options(struct bench_options *options, int argc, char **argv, const char *series,
				 const char *more, bench_option_fn own)
{
	char letters[64];
	int option;

	options->program = strrchr(argv[0], '/') ? strrchr(argv[0], '/') + 1 : argv[0];
	options->seconds = 10;
	options->size_count = 0;
	options->classic = 1;
	options->json = 0;
	options->until_delivered = 0;
	for (int at = 1; at < argc; at++) {
		if (strcmp(argv[at], "-h") == 0 || strcmp(argv[at], "--help") == 0)
			bench_help(options, series, more);
		/* getopt() would report only the second dash. */
		if (strncmp(argv[at], "--", 2) == 0 && argv[at][2] != '\0')
			bench_usage_error(options, "unknown option %s", argv[at]);
	}
	snprintf(letters, sizeof(letters), ":t:u:s:S:djJ%s", more);
	while ((option = getopt(argc, argv, letters)) != -1) {
		if (option == 't') {
			options->seconds = bench_number(options, option, optarg, 0.001, 86400);
		} else if (option == 'u') {
			bench_warm_up = bench_number(options, option, optarg, 0, 86400);
		} else if (option == 's') {
			bench_add_sizes(options, optarg);
		} else if (option == 'S') {
			if (!bench_add_series(options, optarg))
				bench_usage_error(options, "-S %s: expected " BENCH_SERIES, optarg);
		} else if (option == 'd') {
			options->until_delivered = 1;
		} else if (option == 'j' || option == 'J') {
			options->json = 1;
			options->classic = option == 'J';
		} else if (option == ':') {
			bench_usage_error(options, "-%c needs a value", optopt);
		} else if (option == '?') {
			bench_usage_error(options, "unknown option -%c", optopt);
		} else if (own == NULL || !own(options, option, optarg)) {
			bench_usage_error(options, "-%c %s: unknown value", option, optarg ? optarg : "");
		}
	}
	if (optind < argc)
		bench_usage_error(options, "unexpected argument %s: only options are allowed", argv[optind]);
	if (options->size_count == 0)
		bench_add_series(options, series);
	if (bench_warm_up > 0) {
		options->size_count *= 2;
		for (int at = options->size_count - 1; at > 0; at--)
			options->sizes[at] = options->sizes[at / 2];
	}
	/* Scripts get only the classic output. */
	if (isatty(STDOUT_FILENO))
		fputs(BENCH_ABOUT, stderr);
}

/* The largest size asked for, at least 1. */
static inline size_t bench_largest(const struct bench_options *options)
{
	size_t largest = 1;
	int i;

	for (i = 0; i < options->size_count; i++)
		if (options->sizes[i] > largest)
			largest = options->sizes[i];
	return largest;
}

/* Applies -d. Without -d, a short run understates the rate of a daemon that queues many messages before delivery. */
static inline void bench_include_drain(const struct bench_options *options, struct bench_result *result, double start)
{
	if (options->until_delivered) {
		result->in_time = result->delivered;
		result->seconds = bench_now() - start;
	}
}

/*
 * Call this when sending has ended. It dispatches until all accepted messages are delivered, or until none has arrived
 * for BENCH_DRAIN_SECONDS. It is for programs that send and dispatch in one thread.
 */
static inline void bench_drain(const struct bench_options *options, struct bench_result *result, double start,
			       const uint64_t *delivered,
			       void (*wait_and_dispatch)(const struct bench_options *, uint64_t), uint64_t handle)
{
	double progress = bench_now();
	uint64_t seen;

	result->in_time = *delivered;
	result->seconds = progress - start;
	while (*delivered < result->writes && bench_now() < progress + BENCH_DRAIN_SECONDS) {
		seen = *delivered;
		wait_and_dispatch(options, handle);
		if (*delivered != seen)
			progress = bench_now();
	}
	result->delivered = *delivered;
	bench_include_drain(options, result, start);
}

#endif
