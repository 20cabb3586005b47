/* An evs callback writes a terminating zero behind its message, or forks a worker that reads the message later. */
#include "evs.h"
#define EVS
#include "../behaviour/habits.h"

int main(void)
{
	begin();
	handle = open_group("habits");
	write_terminators(16);
	write_terminators(8192);
	fork_in_callback(1000, 600000);
	fork_in_callback(500000, 10000000);
	return 0;
}
