/* Replaces the C library's allocation functions, so that a test can make them fail. */
#ifndef STARVE_H
#define STARVE_H

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *block, size_t size);
void *__libc_memalign(size_t alignment, size_t size);

/* Success and the lack of memory have these codes in every library. */
enum { SUCCESS = 1, NO_MEMORY = 8 };
enum { UNLIMITED = -1 };

/* How many more allocations succeed, and how many have failed. */
static volatile long allowed = UNLIMITED, refused;

static int may_allocate(void)
{
	if (allowed == 0) {
		refused++;
		errno = ENOMEM;
		return 0;
	}
	if (allowed != UNLIMITED)
		allowed--;
	return 1;
}

void *malloc(size_t size)
{
	return may_allocate() ? __libc_malloc(size) : NULL;
}

void *calloc(size_t count, size_t size)
{
	return may_allocate() ? __libc_calloc(count, size) : NULL;
}

void *realloc(void *block, size_t size)
{
	return may_allocate() ? __libc_realloc(block, size) : NULL;
}

int posix_memalign(void **block, size_t alignment, size_t size)
{
	*block = may_allocate() ? __libc_memalign(alignment, size) : NULL;
	return *block ? 0 : ENOMEM;
}

static void expect(long actual, long expected, const char *what, int line)
{
	if (actual != expected) {
		fprintf(stderr, "line %d: %s is %ld, not %ld\n", line, what, actual, expected);
		_exit(1);
	}
}

#define EXPECT(actual, expected) expect(actual, expected, #actual, __LINE__)
#define OK(call) expect(call, SUCCESS, #call, __LINE__)

/*
 * Checks a call that needs the heap. The heap runs out at each of its allocations in turn, until the call needs no
 * more than it gets. It must fail at least once, and succeed in the end.
 */
#define AT_EACH_ALLOCATION(call) \
	do { \
		int result_, failures_ = 0; \
		long limit_ = 0; \
		do { \
			refused = 0; \
			allowed = limit_++; \
			result_ = (call); \
			allowed = UNLIMITED; \
			if (refused && result_ == NO_MEMORY) \
				failures_++; \
			else \
				expect(result_, SUCCESS, #call, __LINE__); \
		} while (refused); \
		EXPECT(failures_ > 0, 1); \
	} while (0)

/* Checks a call that keeps memory: without a heap it soon fails, and it works again once the heap is back. */
#define UNTIL_REFUSED(call) \
	do { \
		int result_ = SUCCESS; \
		allowed = 0; \
		for (int count_ = 0; count_ < 100 && result_ == SUCCESS; count_++) \
			result_ = (call); \
		allowed = UNLIMITED; \
		expect(result_, NO_MEMORY, #call, __LINE__); \
		expect(call, SUCCESS, #call, __LINE__); \
	} while (0)

#endif
