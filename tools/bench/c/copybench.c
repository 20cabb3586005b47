/*
 * copybench SECONDS SPAN SIZE[,SIZE]... ROUTINE... - measures the throughput of the copy routines in copy.h.
 *
 * Messages of SIZE bytes are copied between two buffers of SPAN bytes, laid out as in a ring buffer. The output has
 * one JSON line for each size and routine.
 */
#include "copy.h"
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

/* The size of a record header in a ring buffer. Records are aligned to it too. */
#define HEADER 16

static char *from, *to;
static size_t span;

/* CPU time, so that other processes do not count. */
static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
	return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static int is_correct(copy_fn *copy, size_t size)
{
	memset(to, 0, size + 2);
	for (size_t i = 0; i <= size; i++)
		from[i] = (char)(1 + i % 251);
	copy(to + 1, from, size);
	return to[0] == 0 && memcmp(to + 1, from, size) == 0 && to[size + 1] == 0;
}

static double bytes_per_second(copy_fn *copy, size_t size, double seconds)
{
	/* Each call continues where the last one ended, so that it finds no cached data if the span is large. */
	static size_t at;
	size_t stride = HEADER + (size + HEADER - 1) / HEADER * HEADER, batch = 1 + 1000000 / stride;
	double start = now(), bytes = 0, elapsed;

	do {
		for (size_t i = 0; i < batch; i++, at += stride) {
			if (at + stride > span)
				at = 0;
			copy(to + at, from + at, size);
		}
		bytes += (double)(batch * size);
	} while ((elapsed = now() - start) < seconds);
	return bytes / elapsed;
}

int main(int argc, char **argv)
{
	const size_t size_max = 1 << 20, skew = 1040;
	size_t total;

	if (argc < 5) {
		fputs("usage: copybench SECONDS SPAN SIZE[,SIZE]... ROUTINE...\n", stderr);
		return 2;
	}
	span = strtoul(argv[2], NULL, 10);
	total = 2 * (span + 2 * size_max);
	from = mmap(NULL, total, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
	if (from == MAP_FAILED) {
		perror("copybench: mmap");
		return 1;
	}
	/* Shift the destination by `skew`, because two real ring buffers rarely have the same page or line offset. */
	to = from + total / 2 + skew;
	for (char *word = strtok(argv[3], ","); word != NULL; word = strtok(NULL, ",")) {
		size_t size = strtoul(word, NULL, 10);

		for (int i = 4; i < argc; i++) {
			copy_fn *copy = copy_named(argv[i]);

			if (copy == NULL || size > size_max || !is_correct(copy, size)) {
				fprintf(stderr, "copybench: %s cannot copy %zu bytes on this CPU\n", argv[i], size);
				return 1;
			}
			printf("{\"routine\": \"%s\", \"size\": %zu, \"mb_per_second\": %.1f}\n", argv[i], size,
			       bytes_per_second(copy, size, atof(argv[1])) / 1e6);
		}
	}
	return 0;
}
