/*
 * Subscribes to cpg, libquorum (both models) and libvotequorum in one process, and prints each notification. The first
 * word of a line names the callback. REP.SEQ is the ring id (representative and sequence number). "+" marks a node that
 * joined, and "-" one that left:
 *
 *   cpg MEMBER... +NODE:REASON... -NODE:REASON...
 *   cpg.ring REP.SEQ MEMBER...
 *   quorum.nodes REP.SEQ MEMBER... +NODE... -NODE...
 *   quorum REP.SEQ QUORATE MEMBER...
 *   quorum.v0 .SEQ QUORATE MEMBER...
 *   votes.nodes REP.SEQ MEMBER...
 *   votes QUORATE NODE:STATE...
 *
 * A line on standard input makes it leave the cpg group. When standard input is closed, it exits without cpg_leave.
 */
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void list(const char *mark, uint32_t count, const uint32_t *nodes)
{
	for (uint32_t at = 0; at < count; at++)
		printf(" %s%u", mark, nodes[at]);
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
		    size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)msg, (void)len;
}

static void confchg(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		    size_t member_count, const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group;
	printf("cpg");
	for (size_t at = 0; at < member_count; at++)
		printf(" %u", members[at].nodeid);
	for (size_t at = 0; at < joined_count; at++)
		printf(" +%u:%u", joined[at].nodeid, joined[at].reason);
	for (size_t at = 0; at < left_count; at++)
		printf(" -%u:%u", left[at].nodeid, left[at].reason);
	puts("");
}

static void cpg_ring(cpg_handle_t handle, struct cpg_ring_id id, uint32_t count, const uint32_t *members)
{
	(void)handle;
	printf("cpg.ring %u.%llu", id.nodeid, (unsigned long long)id.seq);
	list("", count, members);
	puts("");
}

static void quorum_nodes(quorum_handle_t handle, struct quorum_ring_id id, uint32_t count, const uint32_t *members,
			 uint32_t joined_count, const uint32_t *joined, uint32_t left_count, const uint32_t *left)
{
	(void)handle;
	printf("quorum.nodes %u.%llu", id.nodeid, (unsigned long long)id.seq);
	list("", count, members);
	list("+", joined_count, joined);
	list("-", left_count, left);
	puts("");
}

static void quorum_state(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id id, uint32_t count,
			 const uint32_t *members)
{
	(void)handle;
	printf("quorum %u.%llu %u", id.nodeid, (unsigned long long)id.seq, quorate);
	list("", count, members);
	puts("");
}

static void quorum_old(quorum_handle_t handle, uint32_t quorate, uint64_t seq, uint32_t count, uint32_t *members)
{
	(void)handle;
	printf("quorum.v0 .%llu %u", (unsigned long long)seq, quorate);
	list("", count, members);
	puts("");
}

static void votes_state(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
			votequorum_node_t nodes[])
{
	(void)handle, (void)context;
	printf("votes %u", quorate);
	for (uint32_t at = 0; at < count; at++)
		printf(" %u:%u", nodes[at].nodeid, nodes[at].state);
	puts("");
}

static void votes_nodes(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t id, uint32_t count,
			uint32_t nodes[])
{
	(void)handle, (void)context;
	printf("votes.nodes %u.%llu", id.nodeid, (unsigned long long)id.seq);
	list("", count, nodes);
	puts("");
}

int main(void)
{
	cpg_model_v1_data_t cpg_model = {.cpg_deliver_fn = deliver,
					 .cpg_confchg_fn = confchg,
					 .cpg_totem_confchg_fn = cpg_ring,
					 .flags = CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF};
	quorum_model_v1_data_t model = {QUORUM_MODEL_V1, quorum_state, quorum_nodes};
	quorum_callbacks_t old_callbacks = {quorum_old};
	votequorum_callbacks_t vote_callbacks = {votes_state, NULL, votes_nodes};
	struct cpg_name group = {.length = 4, .value = "news"};
	quorum_handle_t quorum, old;
	struct pollfd polled[5];
	votequorum_handle_t votes;
	cs_error_t error;
	cpg_handle_t cpg;
	uint32_t type;
	char line[64];

	setvbuf(stdout, NULL, _IOLBF, 0);
	if (cpg_model_initialize(&cpg, CPG_MODEL_V1, (cpg_model_data_t *)&cpg_model, NULL) != CS_OK ||
	    quorum_model_initialize(&quorum, QUORUM_MODEL_V1, (quorum_model_data_t *)&model, &type, NULL) != CS_OK ||
	    quorum_initialize(&old, &old_callbacks, &type) != CS_OK ||
	    votequorum_initialize(&votes, &vote_callbacks) != CS_OK)
		return 1;
	cpg_fd_get(cpg, &polled[0].fd);
	quorum_fd_get(quorum, &polled[1].fd);
	quorum_fd_get(old, &polled[2].fd);
	votequorum_fd_get(votes, &polled[3].fd);
	polled[4].fd = STDIN_FILENO;
	for (int at = 0; at < 5; at++)
		polled[at].events = POLLIN;
	while ((error = cpg_join(cpg, &group)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	if (error != CS_OK || quorum_trackstart(quorum, CS_TRACK_CHANGES) != CS_OK ||
	    quorum_trackstart(old, CS_TRACK_CHANGES) != CS_OK ||
	    votequorum_trackstart(votes, 0, CS_TRACK_CHANGES) != CS_OK)
		return 2;
	while (poll(polled, 5, -1) > 0) {
		if (polled[4].revents) {
			if (read(STDIN_FILENO, line, sizeof line) <= 0)
				return 0;
			while (cpg_leave(cpg, &group) == CS_ERR_TRY_AGAIN)
				usleep(1000);
		}
		if (cpg_dispatch(cpg, CS_DISPATCH_ALL) != CS_OK || quorum_dispatch(quorum, CS_DISPATCH_ALL) != CS_OK ||
		    quorum_dispatch(old, CS_DISPATCH_ALL) != CS_OK ||
		    votequorum_dispatch(votes, CS_DISPATCH_ALL) != CS_OK)
			return 3;
	}
	return 4;
}
