/*
 * cpgbench [-t SECONDS] [-s SIZE[,SIZE]...] [-S SERIES] [-j] - measures the messages per second of one cpg member that
 * sends to its group and receives its own messages.
 *
 * As in corosync's cpgbench, one thread sends in a loop, another dispatches, and the result counts delivered messages.
 * In addition, all accepted messages must be delivered before the next size begins. The default is 64 to 1000000 bytes,
 * for ten seconds each.
 */
#define BENCH_ABOUT "This is evensong's own cpgbench, with the output of the one in corosync.\n"
#include "flood.h"

int main(int argc, char **argv)
{
	struct bench_options options;
	struct bench_result result;
	char *data;
	int i;

	bench_options(&options, argc, argv, "x5", "", NULL);
	data = calloc(1, bench_largest(&options));
	if (data == NULL)
		bench_fail(&options, "no memory");
	flood_start(&options, "cpg_bm");
	for (i = 0; i < options.size_count; i++) {
		flood_run(&options, options.sizes[i], data, options.seconds, &result);
		bench_check_lost(&options, &result);
		bench_print(&options, &result, "messages received", result.in_time);
	}
	flood_end(&options);
	return 0;
}
