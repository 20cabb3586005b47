/* The life of the handles, and the choice of the next call. */
#include "player.h"

struct slot slots[SLOTS];

void create_slots(void)
{
	const struct library *libraries[LIBRARIES] = {&cpg_library, &cmap_library, &cfg_library, &quorum_library,
						      &votequorum_library};

	for (unsigned i = 0; i < SLOTS; i++) {
		slots[i].library = libraries[i / SLOTS_PER_LIBRARY];
		slots[i].number = i;
		slots[i].handle = INVALID_HANDLE;
	}
}

static void initialize(struct slot *slot)
{
	uint64_t handle;

	slot->has_callbacks = !one_in(8);
	cs_error_t result = slot->library->initialize(slot, &handle);

	slot->open = report(slot, result, "initialize %s callbacks", slot->has_callbacks ? "with" : "without");
	if (slot->open)
		slot->handle = handle;
}

void await_disconnect(struct slot *slot)
{
	if (!slot->open && !slot->dispatching && slot->library->await_disconnect)
		slot->library->await_disconnect(slot);
}

void finalize(struct slot *slot)
{
	remove_waiters(slot);
	report(slot, slot->library->finalize(slot->handle), "finalize");
	slot->open = false;
	await_disconnect(slot);
}

static void run_any(const struct action *actions, struct slot *slot)
{
	unsigned total = 0;

	for (const struct action *action = actions; action->weight; action++)
		total += action->weight;
	for (unsigned choice = below(total); choice >= actions->weight; actions++)
		choice -= actions->weight;
	actions->run(slot);
}

static void call_library(struct slot *slot)
{
	run_any(slot->library->actions, slot);
}

static void check_descriptor(struct slot *slot)
{
	int fd = UNSET;

	if (!slot->open) {
		cs_error_t result = slot->library->fd_get(slot->handle, &fd);

		report(slot, result, "fd_get: %d", fd);
		return;
	}
	for (unsigned count = 1 + below(6); count > 0; count--)
		wait_with(any_waiter(), slot, false);
}

static void yield(struct slot *slot)
{
	(void)slot;
	pass_turn();
}

void step(struct slot *slot)
{
	static const struct action actions[] = {
		{60, call_library}, {18, check_descriptor}, {12, dispatch_pending}, {4, sleep_until_event},
		{5, yield}, {1, finalize}, {0, NULL},
	};

	if (!slot->open && !slot->dispatching && one_in(4))
		initialize(slot);
	else
		run_any(actions, slot);
}
