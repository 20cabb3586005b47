/*
 * The main loop and the check macros of the SA Forum test clients. A client defines test steps with STEP(NAME). A line
 * "NAME [NUMBER]" on standard input runs that step with NUMBER as `n`, and prints "done". A failed check exits the
 * process.
 *
 * GENERATION selects the openais release whose API is used: 5 (June 2005), 74, 78 or 80 (0.74 to 0.80), 110
 * (libSaMsg.so.3) or 114 (1.1.4). The last two implement version B.03 of the lock and message APIs.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <saAis.h>

/* SaTimeT counts nanoseconds. MS is one millisecond, and LONG is a timeout of 30 s. */
#define MS 1000000LL
#define LONG (30000 * MS)
#define B03 (GENERATION >= 110)
#define VERSION(release, number) (&(SaVersionT){ release, number, 1 })
#define NAME(text) (&(SaNameT){ sizeof(text) - 1, text })
#define OVERLONG (&(SaNameT){ SA_MAX_NAME_LENGTH + 1, "" })

#define STEP(name) void step_##name(int n __attribute__((unused)))
#define EQUAL(actual, expected) equal(actual, expected, #actual, __LINE__)
#define CHECK(condition) equal(!!(condition), 1, #condition, __LINE__)
#define OK(call) equal(call, SA_AIS_OK, #call, __LINE__)
#define FAILS(error, call) equal(call, SA_AIS_ERR_##error, #call, __LINE__)
#define EVENTUALLY(condition) for (SaTimeT end = now() + LONG; !(condition); usleep(2000)) CHECK(now() < end)

/* Dispatches whenever the selection object is readable, until the condition holds. */
#define DISPATCH_UNTIL(Api, handle, condition) \
	while (!(condition)) { \
		SaSelectionObjectT fd; \
		OK(sa##Api##SelectionObjectGet(handle, &fd)); \
		CHECK(readable(fd, LONG)); \
		OK(sa##Api##Dispatch(handle, SA_DISPATCH_ALL)); \
	}

/*
 * Defines the thread function dispatcher(), and the step life_cycle. That step tests the four functions that every
 * service has: Initialize, SelectionObjectGet, Dispatch and Finalize. `release` is the release code of the API, and
 * `newest` is the highest major version that the library supports.
 */
#define LIFE_CYCLE(Api, release, newest) \
	static void *dispatcher(void *handle) \
	{ \
		return (void *)(long)sa##Api##Dispatch(*(SaUint64T *)handle, SA_DISPATCH_BLOCKING); \
	} \
	STEP(life_cycle) \
	{ \
		SaUint64T handle; \
		SaSelectionObjectT fd; \
		SaVersionT version = { release, newest + 1, 9 }; \
		FAILS(VERSION, sa##Api##Initialize(&handle, NULL, VERSION('Z', 1))); \
		FAILS(VERSION, sa##Api##Initialize(&handle, NULL, VERSION(release, 0))); \
		FAILS(VERSION, sa##Api##Initialize(&handle, NULL, &version)); \
		CHECK(!memcmp(&version, VERSION(release, newest), sizeof(version))); \
		FAILS(INVALID_PARAM, sa##Api##Initialize(NULL, NULL, &version)); \
		FAILS(INVALID_PARAM, sa##Api##Initialize(&handle, NULL, NULL)); \
		OK(sa##Api##Initialize(&handle, NULL, &version)); \
		FAILS(INVALID_PARAM, sa##Api##SelectionObjectGet(handle, NULL)); \
		OK(sa##Api##SelectionObjectGet(handle, &fd)); \
		CHECK(!readable(fd, 0)); \
		FAILS(INVALID_PARAM, sa##Api##Dispatch(handle, 4)); \
		OK(sa##Api##Dispatch(handle, SA_DISPATCH_ALL)); \
		pthread_t cancelled = spawn(dispatcher, &handle); \
		pthread_cancel(cancelled); \
		EQUAL(join(cancelled), (long)PTHREAD_CANCELED); \
		OK(sa##Api##Finalize(handle)); \
		FAILS(BAD_HANDLE, sa##Api##Finalize(handle)); \
		FAILS(BAD_HANDLE, sa##Api##Dispatch(handle, SA_DISPATCH_ALL)); \
		FAILS(BAD_HANDLE, sa##Api##SelectionObjectGet(0, &fd)); \
	}

static inline void equal(long long actual, long long expected, const char *what, int line)
{
	if (actual != expected) {
		fprintf(stderr, "%s:%d (generation %d): %s is %lld, not %lld\n", __BASE_FILE__, line, GENERATION, what,
			actual, expected);
		_exit(1);
	}
}

static inline SaTimeT now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_REALTIME, &time);
	return time.tv_sec * 1000 * MS + time.tv_nsec;
}

/* Returns whether the time lies within the last ten minutes. */
static inline int recent(SaTimeT time)
{
	return time <= now() && time > now() - 20 * LONG;
}

static inline int readable(SaSelectionObjectT fd, SaTimeT timeout)
{
	return poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, timeout / MS) == 1;
}

static inline int named(const SaNameT *name, const char *text)
{
	return name->length == strlen(text) && !memcmp(name->value, text, name->length);
}

/* Allocates test data. Its period of 251 bytes divides no fragment size, so misplaced fragments are detected. */
static inline char *patterned(size_t size)
{
	char *data = malloc(size);

	for (size_t i = 0; i < size; i++)
		data[i] = i % 251;
	return data;
}

static inline pthread_t spawn(void *(*function)(void *), void *argument)
{
	pthread_t thread;

	EQUAL(pthread_create(&thread, NULL, function, argument), 0);
	return thread;
}

static inline long join(pthread_t thread)
{
	void *result;

	EQUAL(pthread_join(thread, &result), 0);
	return (long)result;
}

/* The last asynchronous call that completed. */
struct {
	SaInvocationT invocation;
	SaUint64T value;
	SaAisErrorT error;
} completed;

/* Records the completion of any asynchronous call, not only of an open, in `completed`. */
static inline void on_open(SaInvocationT invocation, SaUint64T value, SaAisErrorT error)
{
	completed.invocation = invocation;
	completed.value = value;
	completed.error = error;
}

static inline void on_done(SaInvocationT invocation, SaAisErrorT error)
{
	on_open(invocation, 0, error);
}

int main(void)
{
	char line[64], symbol[80] = "step_";

	while (fgets(line, sizeof(line), stdin)) {
		int number = 0;

		sscanf(line, "%s %d", symbol + 5, &number);
		void (*step)(int) = dlsym(RTLD_DEFAULT, symbol);
		CHECK(step);
		step(number);
		puts("done");
		fflush(stdout);
	}
	return 0;
}
