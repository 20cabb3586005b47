/* Usage: player SEED STEPS. See player.h. */
#include "player.h"

/*
 * Corosync defers the events and wake-ups that its buffers cannot hold, and no barrier covers those. The player
 * therefore dispatches all events after this many steps.
 */
#define DRAIN_INTERVAL 100

int main(int argc, char **argv)
{
	REQUIRE(argc == 3);
	uint64_t seed = strtoull(argv[1], NULL, 10);
	unsigned steps = strtoul(argv[2], NULL, 10);
	struct slot *slot = slots;

	setvbuf(stdout, NULL, _IOLBF, 0);
	create_slots();
	create_waiters();
	meet_peer();
	for (unsigned i = 1; i <= steps; i++) {
		printf("step %u\n", i);
		/* With new dice for each step, one difference does not change all later calls. */
		seed_dice(seed * 1000003 + i * 2 + local_node);
		if (one_in(4))
			slot = &ANY(slots);
		step(slot);
		for (unsigned j = 0; i % DRAIN_INTERVAL == 0 && j < SLOTS; j++)
			drain(&slots[j]);
	}
	for (unsigned i = 0; i < SLOTS; i++)
		finalize(&slots[i]);
	finish_turns();
	return 0;
}
