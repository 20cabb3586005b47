/*
 * counter - a counter that is the same on every node. Type a number to add, or an empty line to read.
 *
 * cc -o counter counter.c $(pkg-config --cflags --libs libcpg libvotequorum libcorosync_common)
 *
 * After each change of the group, every member sends its state, and all adopt the latest. A member sends an update
 * only if its partition is quorate, and its group has members on more than half of the cluster's nodes. After a
 * merge, the latest state is therefore that of the quorate side.
 * Unlike the Rust version, this program does not wait until a majority has an update, so an update that is made
 * just as the network fails can be lost.
 */
#include <corosync/corotypes.h>
#include <corosync/cpg.h>
#include <corosync/votequorum.h>
#include <endian.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STATE, ADD };

/*
 * The fields are little-endian on the network. Of two states, the later is the one that was last changed in the later
 * ring or, if the ring is the same, the one with more changes.
 */
struct message {
	uint64_t type, ring, changes, value;
};

static cpg_handle_t group;
static votequorum_handle_t quorum;
static unsigned int my_node;
static struct message state = { .type = STATE }, latest;
static uint64_t ring;
static size_t member_nodes, missing_states;
static int state_is_due, state_in_flight, add_in_flight;

static void must(cs_error_t error, const char *call)
{
	if (error == CS_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, cs_strerror(error));
	exit(1);
}

static void on_message(cpg_handle_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *data,
		       size_t len)
{
	int is_mine = node == my_node && pid == (uint32_t)getpid();
	struct message in;

	(void)handle, (void)name;
	if (len != sizeof(in))
		return;
	memcpy(&in, data, len);
	in = (struct message){ le64toh(in.type), le64toh(in.ring), le64toh(in.changes), le64toh(in.value) };
	if (in.type == STATE) {
		if (in.ring > latest.ring || (in.ring == latest.ring && in.changes > latest.changes))
			latest = in;
		if (is_mine)
			state_is_due = state_in_flight = 0;
		if (missing_states > 0 && --missing_states == 0) {
			state = latest;
			printf("synchronized: %" PRId64 "\n", (int64_t)state.value);
		}
		return;
	}
	/* All members drop an update that arrives while any member's state is still missing. */
	if (missing_states == 0 && in.value != 0)
		state = (struct message){ STATE, ring, state.changes + 1, state.value + in.value };
	if (is_mine && missing_states == 0)
		printf("counter: %" PRId64 "\n", (int64_t)state.value);
	else if (is_mine)
		puts("the group has changed: read the counter before you repeat this");
	if (is_mine)
		add_in_flight = 0;
}

static void on_group(cpg_handle_t handle, const struct cpg_name *name, const struct cpg_address *members,
		     size_t count, const struct cpg_address *left, size_t left_count,
		     const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)name, (void)left, (void)left_count, (void)joined, (void)joined_count;
	member_nodes = 0;
	for (size_t i = 0; i < count; i++)
		member_nodes += i == 0 || members[i].nodeid != members[i - 1].nodeid;
	missing_states = count;
	latest = (struct message){ .type = STATE };
	state_is_due = 1;
}

static void on_ring(cpg_handle_t handle, struct cpg_ring_id id, uint32_t count, const uint32_t *nodes)
{
	(void)handle, (void)count, (void)nodes;
	ring = id.seq;
}

/* Returns 0 under backpressure or while the ring changes. */
static int try_send(struct message out)
{
	struct iovec part = { .iov_base = &out, .iov_len = sizeof(out) };
	cs_error_t error;

	out = (struct message){ htole64(out.type), htole64(out.ring), htole64(out.changes), htole64(out.value) };
	error = cpg_mcast_joined(group, CPG_TYPE_AGREED, &part, 1);
	if (error != CS_ERR_TRY_AGAIN)
		must(error, "cpg_mcast_joined");
	return error == CS_OK;
}

static void add(const char *line)
{
	struct message out = { .type = ADD, .value = (uint64_t)strtoll(line, NULL, 10) };
	struct votequorum_info info;

	/* This assumes one vote per node. */
	must(votequorum_getinfo(quorum, my_node, &info), "votequorum_getinfo");
	if (!(info.flags & VOTEQUORUM_INFO_QUORATE) || 2 * member_nodes <= info.highest_expected)
		puts("no quorum");
	else if (!(add_in_flight = try_send(out)))
		puts("busy: try again");
}

int main(void)
{
	cpg_model_v1_data_t model = { .model = CPG_MODEL_V1, .cpg_deliver_fn = on_message, .cpg_confchg_fn = on_group,
				      .cpg_totem_confchg_fn = on_ring, .flags = CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF };
	struct cpg_name name = { .length = 7, .value = "counter" };
	struct pollfd ready[2] = { { .events = POLLIN }, { .events = POLLIN } };
	cs_error_t error;
	char line[64];

	setvbuf(stdin, NULL, _IONBF, 0);
	setvbuf(stdout, NULL, _IOLBF, 0);
	must(votequorum_initialize(&quorum, NULL), "votequorum_initialize");
	must(cpg_model_initialize(&group, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL), "cpg_model_initialize");
	must(cpg_local_get(group, &my_node), "cpg_local_get");
	must(cpg_fd_get(group, &ready[0].fd), "cpg_fd_get");
	while ((error = cpg_join(group, &name)) == CS_ERR_TRY_AGAIN)
		usleep(10000);
	must(error, "cpg_join");
	for (;;) {
		/*
		 * If the group changes again while this member's state is in flight, that message counts for the new
		 * membership. It is still current, because updates are dropped while any state is missing.
		 */
		if (state_is_due && !state_in_flight)
			state_in_flight = try_send(state);
		ready[1].fd = member_nodes > 0 && missing_states == 0 && !add_in_flight ? STDIN_FILENO : -1;
		if (poll(ready, 2, state_is_due ? 10 : -1) <= 0)
			continue;
		if (ready[0].revents)
			must(cpg_dispatch(group, CS_DISPATCH_ALL), "cpg_dispatch");
		else if (fgets(line, sizeof(line), stdin) != NULL)
			add(line);
		else
			return cpg_finalize(group) != CS_OK;
	}
}
