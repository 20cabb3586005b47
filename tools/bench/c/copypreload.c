/* For LD_PRELOAD: replaces memcpy with the routine of copy.h that COPY_ROUTINE names. */
#undef _FORTIFY_SOURCE
#include "copy.h"
#include <stdio.h>
#include <stdlib.h>

static copy_fn *routine = copy_libc;

static __attribute__((constructor)) void choose(void)
{
	const char *name = getenv("COPY_ROUTINE");
	copy_fn *named = name ? copy_named(name) : NULL;

	if (named == NULL) {
		fputs("COPY_ROUTINE does not name a routine that this CPU can run\n", stderr);
		exit(2);
	}
	routine = named;
}

void *memcpy(void *to, const void *from, size_t len)
{
	if (len < STEP)
		return libc_copy(to, from, len);
	routine(to, from, len);
	return to;
}
