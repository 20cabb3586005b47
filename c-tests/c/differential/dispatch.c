/* Dispatch calls, the calls that callbacks make, and waits for events that have yet to happen. */
#include "player.h"

#include <pthread.h>

/* Each dispatch call of corosync's libraries takes 1 MiB of the stack. */
#define DEPTH_MAX 3
#define UNKNOWN_FLAGS 9

/* A dispatch call in progress. */
struct call {
	struct slot *slot;
	bool blocking;
	/* The limit ensures that callbacks do not cause new events forever. */
	unsigned steps_left;
	unsigned callbacks;
	struct call *outer;
};

static struct call *innermost;

/* The thread that causes an event once the main thread sleeps. */
static struct {
	pthread_t thread;
	struct slot *slot;
	cs_error_t result;
} waker;

unsigned depth(void)
{
	unsigned count = 0;

	for (struct call *call = innermost; call; call = call->outer)
		count++;
	return count;
}

static bool main_thread_sleeps(void)
{
	FILE *file = fopen("/proc/self/stat", "r");
	char state;

	REQUIRE(file && fscanf(file, "%*d %*s %c", &state) == 1);
	fclose(file);
	return state == 'S';
}

static void *run_waker(void *unused)
{
	while (!main_thread_sleeps())
		usleep(100);
	waker.result = waker.slot->library->cause_event(waker.slot);
	return unused;
}

static void start_waker(struct slot *slot)
{
	waker.slot = slot;
	REQUIRE(pthread_create(&waker.thread, NULL, run_waker, NULL) == 0);
}

static void join_waker(void)
{
	if (!waker.slot)
		return;
	REQUIRE(pthread_join(waker.thread, NULL) == 0);
	report(waker.slot, waker.result, "another thread caused an event");
	waker.slot->library->round_trip(waker.slot);
	waker.slot = NULL;
	barrier();
}

static bool subscribe(struct slot *slot)
{
	return slot->open && slot->has_callbacks && (!slot->library->subscribe || slot->library->subscribe(slot));
}

static void dispatch(struct slot *slot, unsigned flags, unsigned steps)
{
	struct call call = {slot, flags == CS_DISPATCH_BLOCKING || flags == UNKNOWN_FLAGS, steps, 0, innermost};

	note(slot, "dispatch(%u)", flags);
	innermost = &call;
	slot->dispatching++;
	cs_error_t result = slot->library->dispatch(slot->handle, flags);

	slot->dispatching--;
	innermost = call.outer;
	join_waker();
	/* QUIRKS.md, cmap: the result after an event of a deleted tracker. */
	if (slot->library == &cmap_library && slot->open && !call.callbacks && result == CS_ERR_BAD_HANDLE)
		result = CS_OK;
	report(slot, result, "dispatched %u", call.callbacks);
	await_disconnect(slot);
}

struct slot *enter_callback(uint64_t handle)
{
	REQUIRE(innermost && innermost->slot->handle == handle);
	join_waker();
	innermost->callbacks++;
	return innermost->slot;
}

/* QUIRKS.md, cpg: after cpg_finalize in a callback, corosync keeps the process in its group until dispatch returns. */
static bool is_leave_deferred(void)
{
	for (struct call *call = innermost; call; call = call->outer) {
		if (call->slot->library == &cpg_library && !call->slot->open)
			return true;
	}
	return false;
}

void act_in_callback(void)
{
	struct call *call = innermost;
	struct slot *slot = call->slot;

	while (call->steps_left > 0 && depth() <= DEPTH_MAX && !is_leave_deferred() && !one_in(3)) {
		call->steps_left--;
		step(one_in(4) ? &ANY(slots) : slot);
	}
	if (!call->blocking)
		return;
	/* A blocking dispatch needs another event, or it must be ended by finalizing its handle. */
	if (one_in(2) && !is_leave_deferred() && subscribe(slot)) {
		report(slot, slot->library->cause_event(slot), "caused an event");
		slot->library->round_trip(slot);
		barrier();
	} else {
		finalize(slot);
	}
}

void drain(struct slot *slot)
{
	dispatch(slot, CS_DISPATCH_ALL, 0);
}

void dispatch_pending(struct slot *slot)
{
	unsigned flags = ONE_OF(CS_DISPATCH_ONE, CS_DISPATCH_ONE_NONBLOCKING, CS_DISPATCH_ALL);

	if (one_in(8) && (!slot->open || slot->library->rejects_unknown_dispatch_flags))
		flags = UNKNOWN_FLAGS;
	if (flags != CS_DISPATCH_ONE || !slot->open || is_readable(slot))
		dispatch(slot, flags, 8);
}

void sleep_until_event(struct slot *slot)
{
	if (!subscribe(slot))
		return;
	if (one_in(3)) {
		unsigned flags = one_in(3) ? CS_DISPATCH_BLOCKING : CS_DISPATCH_ONE;

		if (one_in(8) && !slot->library->rejects_unknown_dispatch_flags)
			flags = UNKNOWN_FLAGS;
		drain(slot);
		start_waker(slot);
		dispatch(slot, flags, 8);
		return;
	}
	unsigned waiter = any_waiter();

	/* A new event must wake an edge-triggered waiter even if earlier events are still pending. */
	if (!is_edge_triggered(waiter) || one_in(2))
		drain(slot);
	wait_with(waiter, slot, false);
	start_waker(slot);
	wait_with(waiter, slot, true);
	join_waker();
	/* One cause can have several events, and whether the waiter woke before the last of them is a race. */
	forget_edges(waiter, slot);
}
