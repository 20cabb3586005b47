/*
 * Guarded memory for the builds with -DFACTS, which call a library through its recorded ABI instead of its header. A
 * structure or output buffer is placed just before an inaccessible page, and the bytes before the buffer are filled
 * with a pattern. A library that assumes another size or layout then crashes or damages the pattern.
 */
#ifndef PLACED_H
#define PLACED_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define PAGE 4096ul
#define GUARD 0xe7

static int guard_damaged;

/* The size of the accessible pages before the guard page: they hold `size` bytes and at least 64 of the pattern. */
static inline size_t mapped_size(size_t size)
{
	return (size + 64 + PAGE - 1) / PAGE * PAGE;
}

/* Allocates `size` bytes that end at a guard page, and copies `from` there unless it is NULL. */
static inline void *placed(const void *from, size_t size)
{
	size_t room = mapped_size(size);
	char *start = mmap(NULL, room + PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (start == MAP_FAILED || mprotect(start + room, PAGE, PROT_NONE))
		abort();
	memset(start, GUARD, room);
	if (from)
		memcpy(start + room - size, from, size);
	return start + room - size;
}

/* Checks the pattern before a buffer from placed(), copies the buffer to `into` unless that is NULL, and frees it. */
static inline void taken(void *place, void *into, size_t size)
{
	size_t room = mapped_size(size), i;
	unsigned char *start = (unsigned char *)place - (room - size);

	for (i = 0; i < room - size; i++)
		guard_damaged |= start[i] != GUARD;
	if (into)
		memcpy(into, place, size);
	munmap(start, room + PAGE);
	if (guard_damaged) {
		printf("BYTES BEFORE A STRUCTURE WERE WRITTEN\n");
		exit(3);
	}
}

/* Puts garbage into the upper half of a 32-bit argument's register, which the library must ignore. */
static inline unsigned long poisoned(long value)
{
	return 0xa5c3e1f700000000ul | (uint32_t)value;
}

/*
 * Makes the enclosing function return the result of `call`, which writes to the guarded buffer `out`. If the result is
 * 1 (CS_OK), `out` is copied to `into`.
 */
#define ANSWERED(call, into, size) \
	do { \
		void *out = (into) ? placed(NULL, size) : NULL; \
		int error = (int)(call); \
		if (out) \
			taken(out, error == 1 ? (into) : NULL, size); \
		return error; \
	} while (0)

/* Makes the enclosing function return the result of `call`, which reads `in`, a guarded copy of `from`. */
#define GIVEN(call, from, size) \
	do { \
		void *in = (from) ? placed(from, size) : NULL; \
		int error = (int)(call); \
		if (in) \
			taken(in, NULL, size); \
		return error; \
	} while (0)

#endif
