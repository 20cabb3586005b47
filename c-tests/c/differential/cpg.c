/* The calls and callbacks of libcpg. */
#include "player.h"

#include <corosync/cpg.h>
#include <sys/uio.h>

/* QUIRKS.md, cpg: messages above the atomic limit differ in their wake-ups. */
#define MESSAGE_MAX 70000
#define GROUP_FORMAT "group %u/%x"
#define GROUP(name) (name)->length, checksum((name)->value, (name)->length % (CPG_MAX_NAME_LENGTH + 1))

/* QUIRKS.md, cpg: a member of the group with the empty name never leaves corosync's list. */
static struct cpg_name groups[] = {
	{1, "a"}, {1, "b"}, {3, "a\0b"}, {CPG_MAX_NAME_LENGTH, "longest"}, {CPG_MAX_NAME_LENGTH + 1, "too long"},
};
static struct cpg_name *joined_group[SLOTS];
static cpg_iteration_handle_t iterations[SLOTS] = {[0 ... SLOTS - 1] = INVALID_HANDLE};

static struct cpg_name *any_group(void)
{
	return one_in(2) ? groups : &ANY(groups);
}

static size_t any_length(void)
{
	return one_in(20) ? below(MESSAGE_MAX) : below(ONE_OF(2, 100, 3000));
}

static void note_members(struct slot *slot, const char *list, const struct cpg_address *members, size_t count,
			 bool with_reason)
{
	for (const struct cpg_address *member = members; member < members + count; member++) {
		note(slot, "%s: node %u, %s, reason %u", list, member->nodeid,
		     process_label(member->nodeid, member->pid), with_reason ? member->reason : 0);
	}
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data,
		       size_t length)
{
	struct slot *slot = enter_callback(handle);

	note(slot, "message callback: node %u, %s, %zu bytes %x", node, process_label(node, pid), length,
	     checksum(data, length));
	act_in_callback();
	note(slot, "afterwards: " GROUP_FORMAT ", bytes %x", GROUP(group), checksum(data, length));
}

static void on_members(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		       size_t count, const struct cpg_address *left, size_t left_count,
		       const struct cpg_address *joined, size_t joined_count)
{
	struct slot *slot = enter_callback(handle);

	note(slot, "membership callback: " GROUP_FORMAT, GROUP(group));
	act_in_callback();
	note_members(slot, "member", members, count, true);
	note_members(slot, "left", left, left_count, true);
	note_members(slot, "joined", joined, joined_count, true);
}

static void on_ring(cpg_handle_t handle, struct cpg_ring_id ring, uint32_t count, const uint32_t *members)
{
	struct slot *slot = enter_callback(handle);

	note(slot, "ring callback: %s", ring_label(ring.nodeid, ring.seq));
	act_in_callback();
	note_nodes(slot, "member", members, count);
}

static cs_error_t initialize(struct slot *slot, uint64_t *handle)
{
	cpg_callbacks_t callbacks = {on_message, one_in(6) ? NULL : on_members};
	cpg_model_v1_data_t data = {CPG_MODEL_V1, on_message, on_members, one_in(6) ? NULL : on_ring, 0};
	unsigned model = one_in(10) ? ONE_OF(0, 2) : CPG_MODEL_V1;

	if (one_in(3))
		return cpg_initialize(handle, slot->has_callbacks ? &callbacks : NULL);
	data.flags = one_in(10) ? 2 : below(2);
	note(slot, "model %u, flags %u", model, data.flags);
	return cpg_model_initialize(handle, model, slot->has_callbacks ? (void *)&data : NULL, (void *)5);
}

static void await_leave(struct slot *slot)
{
	if (!joined_group[slot->number])
		return;
	while (is_local_member(joined_group[slot->number]))
		usleep(200);
	joined_group[slot->number] = NULL;
	barrier();
}

static void round_trip(struct slot *slot)
{
	struct cpg_address members[CPG_MEMBERS_MAX];
	int count = CPG_MEMBERS_MAX;

	REQUIRE(cpg_membership_get(slot->handle, groups, members, &count) == CS_OK);
}

static void join(struct slot *slot)
{
	struct cpg_name *group = any_group();

	if (report(slot, cpg_join(slot->handle, group), "join " GROUP_FORMAT, GROUP(group))) {
		joined_group[slot->number] = group;
		barrier();
	}
}

/* QUIRKS.md, cpg: corosync does not check the name, and a handle that has left is only good for finalizing. */
static void leave(struct slot *slot)
{
	struct cpg_name *group = joined_group[slot->number] ? joined_group[slot->number] : any_group();

	if (report(slot, cpg_leave(slot->handle, group), "leave " GROUP_FORMAT, GROUP(group))) {
		barrier();
		report(slot, cpg_leave(slot->handle, group), "leave again");
		drain(slot);
		finalize(slot);
	}
}

static void multicast(struct slot *slot)
{
	static char bytes[MESSAGE_MAX];
	bool sent = false;

	for (unsigned burst = ONE_OF(1, 1, 3); burst > 0; burst--) {
		struct iovec parts[4];
		unsigned count = ONE_OF(0, 1, 1, 1, 2, 4), guarantee = below(5);
		size_t length = 0;

		for (unsigned i = 0; i < count; i++) {
			parts[i] = (struct iovec){bytes + length, any_length() / count};
			length += parts[i].iov_len;
		}
		random_bytes(bytes, length);
		sent |= report(slot, cpg_mcast_joined(slot->handle, guarantee, parts, count),
			       "mcast_joined: guarantee %u, %u parts, %zu bytes", guarantee, count, length);
	}
	if (sent) {
		round_trip(slot);
		barrier();
	}
}

static void multicast_zero_copy(struct slot *slot)
{
	size_t size = any_length(), length = one_in(2) ? size : size / 2;
	void *buffer;

	if (!report(slot, cpg_zcb_alloc(slot->handle, size, &buffer), "zcb_alloc: %zu bytes", size))
		return;
	random_bytes(buffer, size);
	report(slot, cpg_zcb_mcast_joined(slot->handle, below(5), buffer, length), "zcb_mcast_joined: %zu bytes",
	       length);
	report(slot, cpg_zcb_free(slot->handle, buffer), "zcb_free");
	round_trip(slot);
	barrier();
}

static void get_members(struct slot *slot)
{
	struct cpg_address members[CPG_MEMBERS_MAX], *list = or_null(members);
	struct cpg_name *group = any_group();
	int count = ONE_OF(0, 1, CPG_MEMBERS_MAX), *count_out = or_null(&count);
	cs_error_t result = cpg_membership_get(slot->handle, group, list, count_out);

	/* QUIRKS.md, cpg: corosync leaves the reasons in this list uninitialized. */
	if (report(slot, result, "membership_get(" GROUP_FORMAT ", %s, %s): %d", GROUP(group), nullness(list),
		   nullness(count_out), count))
		note_members(slot, "member", members, count, false);
}

static void get_properties(struct slot *slot)
{
	cpg_flow_control_state_t state = UNSET;
	uint32_t node = UNSET, size = UNSET;

	report(slot, cpg_local_get(slot->handle, &node), "local_get");
	report(slot, cpg_max_atomic_msgsize_get(slot->handle, &size), "max_atomic_msgsize_get");
	report(slot, cpg_flow_control_state_get(slot->handle, &state), "flow_control_state_get");
	note(slot, "node %u, size %u, state %u", node, size, state);
}

static void swap_context(struct slot *slot)
{
	void *context = (void *)UNSET;
	cs_error_t result = cpg_context_get(slot->handle, &context);

	report(slot, result, "context_get: %p", context);
	report(slot, cpg_context_set(slot->handle, (void *)(uintptr_t)below(9)), "context_set");
}

static void continue_iteration(struct slot *slot)
{
	struct cpg_iteration_description_t entry, *out = or_null(&entry);

	while (report(slot, cpg_iteration_next(iterations[slot->number], out), "iteration_next(%s)", nullness(out))) {
		note(slot, GROUP_FORMAT ", node %u, %s", GROUP(&entry.group), entry.nodeid,
		     process_label(entry.nodeid, entry.pid));
		if (one_in(4))
			return;
	}
}

static void start_iteration(struct slot *slot)
{
	unsigned kind = ONE_OF(0, 1, 1, 2, 2, 3, 3, 4);
	struct cpg_name *group = (kind == CPG_ITERATION_ONE_GROUP) != one_in(8) ? any_group() : NULL;
	cpg_iteration_handle_t *out = or_null(&iterations[slot->number]);

	report(slot, cpg_iteration_finalize(iterations[slot->number]), "iteration_finalize");
	report(slot, cpg_iteration_initialize(slot->handle, kind, group, out),
	       "iteration_initialize(%u, length %d, %s)", kind, group ? (int)group->length : -1, nullness(out));
}

static bool subscribe(struct slot *slot)
{
	if (!joined_group[slot->number])
		join(slot);
	return joined_group[slot->number];
}

static cs_error_t cause_event(struct slot *slot)
{
	struct iovec part = {"wake", 4};

	return cpg_mcast_joined(slot->handle, CPG_TYPE_AGREED, &part, 1);
}

static const struct action actions[] = {
	{10, join}, {1, leave}, {20, multicast}, {4, multicast_zero_copy}, {5, get_members}, {2, get_properties},
	{2, swap_context}, {5, start_iteration}, {5, continue_iteration}, {0, NULL},
};

const struct library cpg_library = {
	.name = "cpg",
	.initialize = initialize,
	.finalize = cpg_finalize,
	.fd_get = cpg_fd_get,
	.dispatch = cpg_dispatch,
	.await_disconnect = await_leave,
	.subscribe = subscribe,
	.round_trip = round_trip,
	.cause_event = cause_event,
	.actions = actions,
};
