/* Locks its memory, opens one handle of each library, and prints how many KiB each has made resident. */
#include <assert.h>
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/evs.h>
#include <corosync/votequorum.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

static long resident_kib(void)
{
	FILE *file = fopen("/proc/self/statm", "r");
	long pages;

	assert(file && fscanf(file, "%*d %ld", &pages) == 1);
	fclose(file);
	return pages * (getpagesize() / 1024);
}

#define MEASURE(call) \
	do { \
		long before = resident_kib(); \
		assert(call == CS_OK); \
		printf("%ld\n", resident_kib() - before); \
	} while (0)

int main(void)
{
	uint64_t handle;

	assert(!mlockall(MCL_CURRENT | MCL_FUTURE));
	MEASURE(cpg_initialize(&handle, NULL));
	MEASURE((int)evs_initialize(&handle, NULL));
	MEASURE(cmap_initialize(&handle));
	MEASURE(corosync_cfg_initialize(&handle, NULL));
	MEASURE(votequorum_initialize(&handle, NULL));
	return 0;
}
