/* hello - joins a group, and waits until its own message is delivered. */
#include <corosync/corotypes.h>
#include <corosync/cpg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static unsigned int my_node;
static int done;

static void must(cs_error_t error, const char *call)
{
	if (error == CS_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, cs_strerror(error));
	exit(1);
}

static void on_message(cpg_handle_t handle,
	const struct cpg_name *group, uint32_t node, uint32_t pid,
	void *data, size_t len)
{
	(void)handle, (void)group;
	printf("node %u: %.*s\n", node, (int)len, (const char *)data);
	done |= node == my_node && pid == (uint32_t)getpid();
}

int main(void)
{
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = on_message };
	struct cpg_name group = { .length = 5, .value = "hello" };
	char text[] = "hello, group";
	struct iovec part = { text, sizeof(text) - 1 };
	cpg_handle_t handle;
	cs_error_t error;

	must(cpg_initialize(&handle, &callbacks), "initialize");
	must(cpg_local_get(handle, &my_node), "local_get");
	while ((error = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN)
		usleep(10000);
	must(error, "join");
	while ((error = cpg_mcast_joined(handle, CPG_TYPE_AGREED,
		&part, 1)) == CS_ERR_TRY_AGAIN)
		must(cpg_dispatch(handle, CS_DISPATCH_ALL), "dispatch");
	must(error, "mcast_joined");
	while (!done)
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "dispatch");
	must(cpg_finalize(handle), "finalize");
	return 0;
}
