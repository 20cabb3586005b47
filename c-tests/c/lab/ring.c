/*
 * Prints "ring REPRESENTATIVE SEQUENCE MEMBER..." for the current ring of this node and for each later one. When the
 * daemon exits, it prints "gone" and waits for a new daemon. It exits when standard input is closed.
 */
#include <corosync/cpg.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
		    size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)msg, (void)len;
}

static void confchg(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		    size_t member_count, const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *added, size_t added_count)
{
	(void)handle, (void)group, (void)members, (void)member_count;
	(void)left, (void)left_count, (void)added, (void)added_count;
}

static void ring(cpg_handle_t handle, struct cpg_ring_id id, uint32_t count, const uint32_t *members)
{
	(void)handle;
	printf("ring %u %llu", id.nodeid, (unsigned long long)id.seq);
	for (uint32_t at = 0; at < count; at++)
		printf(" %u", members[at]);
	printf("\n");
	fflush(stdout);
}

/*
 * Prints the rings for the lifetime of one connection. Returns 0 when standard input is closed, and 1 if the caller
 * should connect again.
 */
static int watch(void)
{
	cpg_model_v1_data_t model = {.cpg_deliver_fn = deliver,
				     .cpg_confchg_fn = confchg,
				     .cpg_totem_confchg_fn = ring,
				     .flags = CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF};
	struct pollfd polled[2] = {{-1, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
	struct cpg_name group = {.length = 8, .value = "lab.ring"};
	cpg_handle_t handle;
	int fd, joined = 0;

	if (cpg_model_initialize(&handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL) != CS_OK)
		return poll(&polled[1], 1, 10) <= 0;
	cpg_fd_get(handle, &fd);
	polled[0].fd = fd;
	for (;;) {
		if (!joined) {
			cs_error_t error = cpg_join(handle, &group);

			joined = error == CS_OK;
			if (error != CS_OK && error != CS_ERR_TRY_AGAIN)
				break;
		}
		if (poll(polled, 2, joined ? 1000 : 5) > 0 && polled[1].revents)
			return 0;
		if (cpg_dispatch(handle, CS_DISPATCH_ALL) != CS_OK)
			break;
	}
	cpg_finalize(handle);
	printf("gone\n");
	fflush(stdout);
	return 1;
}

int main(void)
{
	while (watch())
		;
	return 0;
}
