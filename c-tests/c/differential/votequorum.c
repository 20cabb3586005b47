/* The calls and callbacks of libvotequorum. */
#include "player.h"

#include <corosync/votequorum.h>

#define NAME_FORMAT "'%.8s'/%zu"
#define NAME(name) (name), strlen(name)

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
		      votequorum_node_t nodes[])
{
	struct slot *slot = enter_callback(handle);

	note(slot, "quorum callback: context %" PRIu64 ", quorate %u", context, quorate);
	act_in_callback();
	for (uint32_t i = 0; i < count; i++)
		note(slot, "node %u, state %u", nodes[i].nodeid, nodes[i].state);
}

static void on_nodes(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring, uint32_t count,
		     uint32_t nodes[])
{
	struct slot *slot = enter_callback(handle);

	note(slot, "nodelist callback: context %" PRIu64 ", %s", context, ring_label(ring.nodeid, ring.seq));
	act_in_callback();
	note_nodes(slot, "member", nodes, count);
}

static void on_expected(votequorum_handle_t handle, uint64_t context, uint32_t votes)
{
	note(enter_callback(handle), "expected votes callback: context %" PRIu64 ", %u votes", context, votes);
	act_in_callback();
}

static cs_error_t initialize(struct slot *slot, uint64_t *handle)
{
	votequorum_callbacks_t callbacks = {on_quorum, on_expected, one_in(6) ? NULL : on_nodes};

	return votequorum_initialize(handle, slot->has_callbacks ? &callbacks : NULL);
}

static void get_info(struct slot *slot)
{
	struct votequorum_info info;
	unsigned node = below(4);

	if (!report(slot, votequorum_getinfo(slot->handle, node, &info), "getinfo(%u)", node))
		return;
	/* QUIRKS.md, Quorum: corosync shows outdated expected votes for other nodes. */
	if (info.node_id != local_node)
		info.node_expected_votes = 0;
	note(slot, "node %u, state %u, votes %u, expected %u, highest %u, total %u, quorum %u, flags %#x", info.node_id,
	     info.node_state, info.node_votes, info.node_expected_votes, info.highest_expected, info.total_votes,
	     info.quorum, info.flags);
	note(slot, "device " NAME_FORMAT ", votes %u", NAME(info.qdevice_name), info.qdevice_votes);
}

/* QUIRKS.md, Quorum: corosync's threshold has 8 bits, so all numbers of votes are small. */
static void set_expected(struct slot *slot)
{
	unsigned votes = below(10);

	if (report(slot, votequorum_setexpected(slot->handle, votes), "setexpected(%u)", votes))
		barrier();
}

static void set_votes(struct slot *slot)
{
	unsigned node = below(4), votes = below(4);

	if (report(slot, votequorum_setvotes(slot->handle, node, votes), "setvotes(%u, %u)", node, votes))
		barrier();
}

static void start_tracking(struct slot *slot)
{
	unsigned context = below(100), flags = below(10);

	report(slot, votequorum_trackstart(slot->handle, context, flags), "trackstart(%u, %u)", context, flags);
	barrier();
}

static void stop_tracking(struct slot *slot)
{
	report(slot, votequorum_trackstop(slot->handle), "trackstop");
}

static void swap_context(struct slot *slot)
{
	void *context = (void *)UNSET;
	cs_error_t result = votequorum_context_get(slot->handle, &context);

	report(slot, result, "context_get: %p", context);
	report(slot, votequorum_context_set(slot->handle, (void *)(uintptr_t)below(9)), "context_set");
}

static const char *any_name(void)
{
	return name_of_length(ONE_OF(1, 1, 1, 1, 1, 254, 254, 0, 255));
}

static void register_device(struct slot *slot)
{
	const char *name = any_name();

	report(slot, votequorum_qdevice_register(slot->handle, name), "qdevice_register(" NAME_FORMAT ")", NAME(name));
	barrier();
}

static void unregister_device(struct slot *slot)
{
	const char *name = any_name();

	withdraw_device_vote();
	cs_error_t result = votequorum_qdevice_unregister(slot->handle, name);

	if (report(slot, result, "qdevice_unregister(" NAME_FORMAT ")", NAME(name)))
		share_device_vote();
}

static void rename_device(struct slot *slot)
{
	const char *from = any_name(), *to = any_name();
	cs_error_t result = votequorum_qdevice_update(slot->handle, from, to);

	if (report(slot, result, "qdevice_update(" NAME_FORMAT ", " NAME_FORMAT ")", NAME(from), NAME(to)))
		barrier();
}

static void poll_device(struct slot *slot)
{
	votequorum_ring_id_t ring = {ring_node, ring_seq + one_in(6)};
	const char *name = any_name();
	unsigned vote = may_cast_device_vote() ? below(3) : 0;

	share_device_vote();
	cs_error_t result = votequorum_qdevice_poll(slot->handle, name, vote, ring);

	if (report(slot, result, "qdevice_poll(" NAME_FORMAT ", %u, %s)", NAME(name), vote,
		   ring_label(ring.nodeid, ring.seq)))
		share_device_vote();
}

static void set_master_wins(struct slot *slot)
{
	const char *name = any_name();
	unsigned allow = below(3);
	cs_error_t result = votequorum_qdevice_master_wins(slot->handle, name, allow);

	if (report(slot, result, "qdevice_master_wins(" NAME_FORMAT ", %u)", NAME(name), allow))
		share_device_vote();
}

static cs_error_t cause_event(struct slot *slot)
{
	return votequorum_trackstart(slot->handle, 0, CS_TRACK_CURRENT);
}

static void round_trip(struct slot *slot)
{
	struct votequorum_info info;

	REQUIRE(votequorum_getinfo(slot->handle, local_node, &info) == CS_OK);
}

static const struct action actions[] = {
	{10, get_info}, {4, set_expected}, {4, set_votes}, {4, start_tracking}, {1, stop_tracking}, {1, swap_context},
	{3, register_device}, {2, unregister_device}, {1, rename_device}, {4, poll_device}, {2, set_master_wins},
	{0, NULL},
};

const struct library votequorum_library = {
	.name = "votequorum",
	.initialize = initialize,
	.finalize = votequorum_finalize,
	.fd_get = votequorum_fd_get,
	.dispatch = votequorum_dispatch,
	.rejects_unknown_dispatch_flags = true,
	.round_trip = round_trip,
	.cause_event = cause_event,
	.actions = actions,
};
