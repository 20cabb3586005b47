/* A deliver callback writes a terminating zero behind its message, or forks a worker that reads the message later. */
#include "habits.h"

int main(void)
{
	static const size_t sizes[] = {0, 16, 48, 272, 1008, 1009, 4096, 8192, 32768, 65536};

	begin();
	handle = open_group("habits");
	for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++)
		write_terminators(sizes[i]);
	fork_in_callback(1000, 600000);
	fork_in_callback(8192, 600000);
	fork_in_callback(500000, 10000000);
	return 0;
}
