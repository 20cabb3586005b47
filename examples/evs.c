/* evs - prints the nodes of the ring, sends a message to a group,
 * and waits until that message is delivered. */
#include <corosync/corotypes.h>
#include <corosync/evs.h>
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

/* Unlike cpg, evs names the sender's node but not its process. */
static void on_message(evs_handle_t handle, unsigned int node,
	const void *data, size_t len)
{
	(void)handle;
	printf("node %u: %.*s\n", node, (int)len, (const char *)data);
	done |= node == my_node;
}

int main(void)
{
	evs_callbacks_t callbacks = { .evs_deliver_fn = on_message };
	/* All 32 bytes of a name count; the rest is zero here. */
	struct evs_group group = { .key = "hello" };
	char text[] = "hello, evs";
	struct iovec part = { text, sizeof(text) - 1 };
	unsigned int nodes[384];
	size_t count = sizeof(nodes) / sizeof(nodes[0]);
	evs_handle_t handle;
	cs_error_t error;

	must(evs_initialize(&handle, &callbacks), "initialize");
	while ((error = evs_join(handle, &group, 1)) == CS_ERR_TRY_AGAIN)
		usleep(10000);
	must(error, "join");

	must(evs_membership_get(handle, &my_node, nodes, &count),
		"membership_get");
	printf("ring:");
	for (size_t at = 0; at < count; at++)
		printf(" %u", nodes[at]);
	printf("\n");

	while ((error = evs_mcast_joined(handle, EVS_TYPE_AGREED,
		&part, 1)) == CS_ERR_TRY_AGAIN)
		must(evs_dispatch(handle, CS_DISPATCH_ALL), "dispatch");
	must(error, "mcast_joined");
	while (!done)
		must(evs_dispatch(handle, CS_DISPATCH_ONE), "dispatch");
	must(evs_finalize(handle), "finalize");
	return 0;
}
