/* Random arguments from a seed (splitmix64). */
#include "player.h"

static uint64_t state;

void seed_dice(uint64_t seed)
{
	state = seed;
}

unsigned below(unsigned end)
{
	uint64_t mixed = state += UINT64_C(0x9e3779b97f4a7c15);

	mixed = (mixed ^ (mixed >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	mixed = (mixed ^ (mixed >> 27)) * UINT64_C(0x94d049bb133111eb);
	return (mixed ^ (mixed >> 31)) % end;
}

bool one_in(unsigned count)
{
	return below(count) == 0;
}

void random_bytes(void *bytes, size_t length)
{
	for (size_t i = 0; i < length; i++)
		((unsigned char *)bytes)[i] = below(256);
}

void *or_null(void *pointer)
{
	return one_in(10) ? NULL : pointer;
}

const char *name_of_length(size_t length)
{
	static const char longest[301] = {[0 ... 299] = 'x'};

	return longest + sizeof(longest) - 1 - length;
}
