/*
 * Turns and barriers. The two players exchange them in a group of their own, so the ring orders them after all earlier
 * messages of any service.
 */
#include "player.h"

#include <corosync/cpg.h>
#include <sys/uio.h>

enum message { PING = PEER_TASKS, PONG, TURN, FINISHED };

unsigned local_node;
uint32_t ring_node;
uint64_t ring_seq;

static cpg_handle_t control;
static uint32_t peer_pid;
static bool met, ring_known, answered, has_turn, peer_finished, finished;

static void send_message(char message)
{
	struct iovec part = {&message, 1};

	REQUIRE(cpg_mcast_joined(control, CPG_TYPE_AGREED, &part, 1) == CS_OK);
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data,
		       size_t length)
{
	char message = *(char *)data;

	(void)handle, (void)group, (void)pid, (void)length;
	if (node == local_node) {
		finished |= message == FINISHED;
		return;
	}
	if (message == AWAIT_RELOAD)
		await_reload();
	if (message == COPY_DEVICE_VOTE)
		copy_device_vote(node);
	if (message == PING)
		send_message(PONG);
	answered |= message == PONG;
	has_turn |= message == TURN || message == FINISHED;
	peer_finished |= message == FINISHED;
}

static void on_members(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		       size_t count, const struct cpg_address *left, size_t left_count,
		       const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)left, (void)joined, (void)joined_count;
	REQUIRE(left_count == 0 || peer_finished);
	for (size_t i = 0; i < count; i++) {
		if (members[i].nodeid != local_node) {
			peer_pid = members[i].pid;
			met = true;
		}
	}
}

static void on_ring(cpg_handle_t handle, struct cpg_ring_id ring, uint32_t count, const uint32_t *members)
{
	(void)handle, (void)members;
	REQUIRE(count == 2 && (!ring_known || ring.seq == ring_seq));
	ring_node = ring.nodeid;
	ring_seq = ring.seq;
	ring_known = true;
}

static void await(const bool *condition)
{
	while (!*condition) {
		alarm(2 * TIMEOUT_S);
		REQUIRE(cpg_dispatch(control, CS_DISPATCH_ONE) == CS_OK);
	}
}

void meet_peer(void)
{
	cpg_model_v1_data_t model = {CPG_MODEL_V1, on_message, on_members, on_ring,
				     CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF};
	struct cpg_name group = {5, "turns"};
	cs_error_t result;

	alarm(TIMEOUT_S);
	await_both_nodes();
	while ((result = cpg_model_initialize(&control, CPG_MODEL_V1, (void *)&model, NULL)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	REQUIRE(result == CS_OK);
	while ((result = cpg_join(control, &group)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	REQUIRE(result == CS_OK);
	REQUIRE(cpg_local_get(control, &local_node) == CS_OK);
	has_turn = local_node == 1;
	await(&met);
	await(&ring_known);
	record_configured_votes();
	await(&has_turn);
	barrier();
}

void barrier(void)
{
	struct cpg_name group = {0};

	answered = false;
	send_message(PING);
	await(&answered);
	/* A daemon may wake its clients in any order, but has woken all of them before it answers a new request. */
	is_local_member(&group);
}

void run_on_peer(enum peer_task task)
{
	send_message(task);
	barrier();
}

void pass_turn(void)
{
	if (peer_finished)
		return;
	printf("the other node's turn\n");
	has_turn = false;
	send_message(TURN);
	await(&has_turn);
	barrier();
}

void finish_turns(void)
{
	send_message(FINISHED);
	await(&finished);
	await(&peer_finished);
}

const char *process_label(uint32_t node, uint32_t pid)
{
	if (pid == 0)
		return "no process";
	return pid == (node == local_node ? (uint32_t)getpid() : peer_pid) ? "player" : "another process";
}

const char *ring_label(uint32_t node, uint64_t seq)
{
	return node == ring_node && seq == ring_seq ? "current ring" : "another ring";
}

bool is_local_member(struct cpg_name *group)
{
	struct cpg_address members[CPG_MEMBERS_MAX];
	int count = CPG_MEMBERS_MAX;

	REQUIRE(cpg_membership_get(control, group, members, &count) == CS_OK);
	for (int i = 0; i < count; i++) {
		if (members[i].nodeid == local_node)
			return true;
	}
	return false;
}
