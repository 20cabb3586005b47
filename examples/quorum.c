/* quorum - waits until this partition has quorum. */
#include <corosync/corotypes.h>
#include <corosync/quorum.h>
#include <stdio.h>
#include <stdlib.h>

static void must(cs_error_t error, const char *call)
{
	if (error == CS_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, cs_strerror(error));
	exit(1);
}

static void on_change(quorum_handle_t handle, uint32_t quorate,
	uint64_t ring, uint32_t count, uint32_t *nodes)
{
	(void)handle, (void)ring, (void)nodes;
	printf("nodes: %u, quorate: %u\n", count, quorate);
}

int main(void)
{
	quorum_callbacks_t callbacks = { .quorum_notify_fn = on_change };
	quorum_handle_t handle;
	uint32_t type;
	int quorate;

	must(quorum_initialize(&handle, &callbacks, &type), "initialize");
	must(quorum_trackstart(handle,
		CS_TRACK_CURRENT | CS_TRACK_CHANGES), "trackstart");
	do {
		must(quorum_dispatch(handle, CS_DISPATCH_ONE), "dispatch");
		must(quorum_getquorate(handle, &quorate), "getquorate");
	} while (!quorate);
	must(quorum_finalize(handle), "finalize");
	return 0;
}
