/* starved_initialize SONAME FUNCTION: opens handles of any library while malloc fails. */
#include "starve.h"

#include <dlfcn.h>
#include <stdint.h>

int main(int argc, char **argv)
{
	/* Some functions ignore the last arguments. The third is an SA Forum version, or receives the quorum type. */
	int (*initialize)(uint64_t *handle, void *callbacks, uint32_t *version);
	static void *callbacks[16];
	uint32_t version = 0;
	uint64_t handle;

	EXPECT(argc, 3);
	initialize = dlsym(dlopen(argv[1], RTLD_NOW), argv[2]);
	EXPECT(initialize != NULL, 1);
	/* An SA Forum library rejects this call, and stores the version that it supports. */
	initialize(&handle, callbacks, &version);
	UNTIL_REFUSED(initialize(&handle, callbacks, &version));
	return 0;
}
