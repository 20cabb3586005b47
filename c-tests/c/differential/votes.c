/* Keeps the cluster's votes in states that corosync and evensong are meant to treat alike. */
#include "player.h"

#include <corosync/votequorum.h>

static votequorum_handle_t handle;
static struct votequorum_info configured;

static struct votequorum_info info_of(unsigned node)
{
	struct votequorum_info info;

	REQUIRE(votequorum_getinfo(handle, node, &info) == CS_OK);
	return info;
}

void await_both_nodes(void)
{
	struct votequorum_info info;

	while (votequorum_initialize(&handle, NULL) != CS_OK)
		usleep(1000);
	while (votequorum_getinfo(handle, 1, &info) != CS_OK || votequorum_getinfo(handle, 2, &info) != CS_OK)
		usleep(1000);
}

void record_configured_votes(void)
{
	configured = info_of(local_node);
}

static bool succeeds(cs_error_t result)
{
	printf("restoring the votes -> %s\n", cs_strerror(result));
	barrier();
	return result == CS_OK;
}

bool restore_configured_votes(void)
{
	for (unsigned node = 0; node <= 2; node++) {
		bool device = node == VOTEQUORUM_QDEVICE_NODEID;
		unsigned votes = device ? info_of(local_node).qdevice_votes : info_of(node).node_votes;
		unsigned wanted = device ? configured.qdevice_votes : configured.node_votes;

		if (votes != wanted && !succeeds(votequorum_setvotes(handle, node, wanted)))
			return false;
	}
	return succeeds(votequorum_setexpected(handle, configured.node_expected_votes));
}

/*
 * Corosync replaces a node's flags when that node's own message is delivered, which undoes any change made meanwhile.
 * Each call therefore makes only one change.
 *
 * QUIRKS.md, Quorum: corosync counts a device's vote only on the nodes where it is cast.
 */
void copy_device_vote(unsigned node)
{
	struct votequorum_info other = info_of(node);
	votequorum_ring_id_t ring = {ring_node, ring_seq};
	bool casts = other.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE;
	bool wins = other.flags & VOTEQUORUM_INFO_QDEVICE_MASTER_WINS;
	unsigned own = info_of(local_node).flags, differences = own ^ other.flags;

	if (other.flags & ~own & VOTEQUORUM_INFO_QDEVICE_REGISTERED)
		REQUIRE(votequorum_qdevice_register(handle, other.qdevice_name) == CS_OK);
	else if (differences & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE)
		REQUIRE(votequorum_qdevice_poll(handle, other.qdevice_name, casts, ring) == CS_OK);
	else if (differences & VOTEQUORUM_INFO_QDEVICE_MASTER_WINS)
		REQUIRE(votequorum_qdevice_master_wins(handle, other.qdevice_name, wins) == CS_OK);
}

/* QUIRKS.md, Quorum: with `two_node`, corosync's nodes can disagree even after both have cast the vote. */
bool may_cast_device_vote(void)
{
	return !(configured.flags & VOTEQUORUM_INFO_TWONODE);
}

void share_device_vote(void)
{
	/* The other node needs at most two changes. */
	run_on_peer(COPY_DEVICE_VOTE);
	run_on_peer(COPY_DEVICE_VOTE);
}

void withdraw_device_vote(void)
{
	struct votequorum_info own = info_of(local_node);
	votequorum_ring_id_t ring = {ring_node, ring_seq};

	if (own.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE) {
		REQUIRE(votequorum_qdevice_poll(handle, own.qdevice_name, 0, ring) == CS_OK);
		share_device_vote();
	}
}
