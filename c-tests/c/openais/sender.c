/* sender GROUP SIZE...: sends one cpg message of each size through evensong's own libcpg, and waits for each. */
#include <assert.h>
#include <corosync/cpg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static size_t delivered;

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message,
		    size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)message;
	delivered = len;
}

int main(int argc, char **argv)
{
	cpg_callbacks_t callbacks = {deliver, NULL};
	struct cpg_name group = {strlen(argv[1]), ""};
	cpg_handle_t handle;
	cs_error_t error;

	memcpy(group.value, argv[1], group.length);
	assert(cpg_initialize(&handle, &callbacks) == CS_OK);
	assert(cpg_join(handle, &group) == CS_OK);
	for (int at = 2; at < argc; at++) {
		struct iovec part = {calloc(1, atol(argv[at])), atol(argv[at])};

		/* The call returns CS_ERR_INTERRUPT if a member is disconnected between two fragments. */
		while ((error = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1)) == CS_ERR_TRY_AGAIN ||
		       error == CS_ERR_INTERRUPT)
			usleep(1000);
		assert(error == CS_OK);
		for (delivered = 0; delivered != part.iov_len;)
			assert(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
		free(part.iov_base);
	}
	return 0;
}
