/* Calls cpg_initialize in a process that has 0, 1 and 8 file descriptors left. */
#include "observe.h"
#include <fcntl.h>
#include <sys/resource.h>

int main(void)
{
	static const int counts[] = {0, 1, 8};
	struct rlimit limit = {64, 64};
	cpg_callbacks_t callbacks = {NULL, NULL};
	cpg_handle_t handle;

	setrlimit(RLIMIT_NOFILE, &limit);
	while (dup(0) >= 0)
		;
	for (size_t i = 0, given = 0; i < sizeof counts / sizeof *counts; i++) {
		for (; given < (size_t)counts[i]; given++)
			close((int)(limit.rlim_cur - 1 - given));
		printf("%d free: %s\n", counts[i], code(cpg_initialize(&handle, &callbacks)));
	}
	return 0;
}
