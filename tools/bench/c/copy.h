/*
 * The memcpy variants that the benchmark section `copy` compares. All use libc for copies below 256 bytes, and the
 * vector routines also use it for the last partial block.
 */
#ifndef COPY_H
#define COPY_H

#include <stdint.h>
#include <string.h>

/* The size in bytes of the block that one loop iteration copies. */
#define STEP 256
/* The size of a cache line in bytes. */
#define LINE 64
/* The prefetch distance in bytes. */
#define AHEAD 2048

typedef void copy_fn(char *to, const char *from, size_t len);

/* copypreload.c replaces memcpy, so libc's routine is called as memmove, which in glibc is the same code. */
static void *(*volatile libc_copy)(void *, const void *, size_t) = memmove;

static void copy_libc(char *to, const char *from, size_t len)
{
	libc_copy(to, from, len);
}

#ifdef __x86_64__
/* The vector types are defined here, because compiling <immintrin.h> would take longer than a quick benchmark run. */
typedef long long xmm __attribute__((vector_size(16), aligned(1), may_alias));
typedef long long ymm __attribute__((vector_size(32), aligned(1), may_alias));

/*
 * Defines a routine that aligns the destination to a cache line, and then copies vectors with the instruction `store`.
 * `prefetches` is 1 or 0, and `finish` is a statement that runs after the loop.
 */
#define VECTOR_COPY(name, features, vector, store, prefetches, finish)                                  \
	static __attribute__((target(features))) void name(char *to, const char *from, size_t len)      \
	{                                                                                               \
		if (len >= STEP) {                                                                      \
			size_t skip = -(uintptr_t)to % LINE;                                            \
			__builtin_memcpy(to, from, LINE);                                               \
			to += skip, from += skip, len -= skip;                                          \
			for (; len >= STEP; to += STEP, from += STEP, len -= STEP) {                    \
				_Pragma("GCC unroll 4") for (int at = 0; at < (prefetches) * STEP; at += LINE) { \
					__builtin_prefetch(from + AHEAD + at, 0);                       \
					__builtin_prefetch(to + AHEAD + at, 1);                         \
				}                                                                       \
				_Pragma("GCC unroll 16") for (size_t at = 0; at < STEP; at += sizeof(vector)) \
					__asm__(store " %1, %0" : "=m"(*(vector *)(to + at))            \
						: "x"(*(const vector *)(from + at)));                   \
			}                                                                               \
			finish;                                                                         \
		}                                                                                       \
		libc_copy(to, from, len);                                                               \
	}

VECTOR_COPY(copy_sse2_prefetch, "prfchw", xmm, "movdqa", 1, )
VECTOR_COPY(copy_avx2, "avx2", ymm, "vmovdqa", 0, )
VECTOR_COPY(copy_avx2_prefetch, "avx2,prfchw", ymm, "vmovdqa", 1, )
VECTOR_COPY(copy_non_temporal, "avx2", ymm, "vmovntdq", 0, __asm__ volatile("sfence" : : : "memory"))

static void copy_movsb(char *to, const char *from, size_t len)
{
	if (len < STEP)
		libc_copy(to, from, len);
	else
		__asm__ volatile("rep movsb" : "+D"(to), "+S"(from), "+c"(len) : : "memory");
}
#endif

/* The routine with this name, or NULL if the name is unknown or the CPU cannot run the routine. */
static copy_fn *copy_named(const char *name)
{
#ifdef __x86_64__
	__builtin_cpu_init();
	if (strcmp(name, "sse2-prefetch") == 0)
		return copy_sse2_prefetch;
	if (strcmp(name, "rep-movsb") == 0)
		return copy_movsb;
	if (__builtin_cpu_supports("avx2")) {
		if (strcmp(name, "avx2") == 0)
			return copy_avx2;
		if (strcmp(name, "avx2-prefetch") == 0)
			return copy_avx2_prefetch;
		if (strcmp(name, "non-temporal") == 0)
			return copy_non_temporal;
	}
#endif
	return strcmp(name, "libc") == 0 ? copy_libc : NULL;
}

#endif
