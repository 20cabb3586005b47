/* The calls and callbacks of libquorum. */
#include "player.h"

#include <corosync/quorum.h>

static void on_quorum_v0(quorum_handle_t handle, uint32_t quorate, uint64_t seq, uint32_t count, uint32_t *members)
{
	struct slot *slot = enter_callback(handle);

	note(slot, "model 0 callback: quorate %u, %s", quorate, ring_label(ring_node, seq));
	act_in_callback();
	note_nodes(slot, "member", members, count);
}

static void on_quorum_v1(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring, uint32_t count,
			 const uint32_t *members)
{
	struct slot *slot = enter_callback(handle);

	note(slot, "model 1 callback: quorate %u, %s", quorate, ring_label(ring.nodeid, ring.seq));
	act_in_callback();
	note_nodes(slot, "member", members, count);
}

static void on_nodes(quorum_handle_t handle, struct quorum_ring_id ring, uint32_t count, const uint32_t *members,
		     uint32_t joined_count, const uint32_t *joined, uint32_t left_count, const uint32_t *left)
{
	struct slot *slot = enter_callback(handle);

	note(slot, "members callback: %s", ring_label(ring.nodeid, ring.seq));
	act_in_callback();
	note_nodes(slot, "member", members, count);
	note_nodes(slot, "joined", joined, joined_count);
	note_nodes(slot, "left", left, left_count);
}

static cs_error_t initialize(struct slot *slot, uint64_t *handle)
{
	quorum_callbacks_t callbacks = {on_quorum_v0};
	quorum_model_v0_data_t v0 = {QUORUM_MODEL_V0, on_quorum_v0};
	quorum_model_v1_data_t v1 = {QUORUM_MODEL_V1, on_quorum_v1, one_in(6) ? NULL : on_nodes};
	uint32_t model = ONE_OF(0, 0, 1, 1, 1, 2), type = UNSET, *type_out = or_null(&type);
	void *data = model == QUORUM_MODEL_V0 ? (void *)&v0 : (void *)&v1;
	cs_error_t result;

	if (model == QUORUM_MODEL_V0 && one_in(2))
		result = quorum_initialize(handle, slot->has_callbacks ? &callbacks : NULL, type_out);
	else
		result = quorum_model_initialize(handle, model, slot->has_callbacks ? data : NULL, type_out, (void *)5);
	note(slot, "model %u, type %u in %s", model, type, nullness(type_out));
	return result;
}

static void get_quorate(struct slot *slot)
{
	int quorate = UNSET;
	cs_error_t result = quorum_getquorate(slot->handle, &quorate);

	report(slot, result, "getquorate: %d", quorate);
}

static void start_tracking(struct slot *slot)
{
	unsigned flags = below(10);

	report(slot, quorum_trackstart(slot->handle, flags), "trackstart(%u)", flags);
	barrier();
}

static void stop_tracking(struct slot *slot)
{
	report(slot, quorum_trackstop(slot->handle), "trackstop");
}

static void swap_context(struct slot *slot)
{
	const void *context = (void *)UNSET;
	cs_error_t result = quorum_context_get(slot->handle, &context);

	report(slot, result, "context_get: %p", context);
	report(slot, quorum_context_set(slot->handle, (void *)(uintptr_t)below(9)), "context_set");
}

static cs_error_t cause_event(struct slot *slot)
{
	return quorum_trackstart(slot->handle, CS_TRACK_CURRENT);
}

static void round_trip(struct slot *slot)
{
	int quorate;

	REQUIRE(quorum_getquorate(slot->handle, &quorate) == CS_OK);
}

static const struct action actions[] = {
	{4, get_quorate}, {3, start_tracking}, {1, stop_tracking}, {1, swap_context}, {0, NULL},
};

const struct library quorum_library = {
	.name = "quorum",
	.initialize = initialize,
	.finalize = quorum_finalize,
	.fd_get = quorum_fd_get,
	.dispatch = quorum_dispatch,
	.rejects_unknown_dispatch_flags = true,
	.round_trip = round_trip,
	.cause_event = cause_event,
	.actions = actions,
};
