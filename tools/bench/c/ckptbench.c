/*
 * ckptbench [-t SECONDS] [-s SIZE[,SIZE]...] [-j|-J] - synchronous writes to a checkpoint section.
 *
 * Three options measure a state transfer instead. -w and -r print the monotonic time at which their wait ends.
 *   -f MEGABYTES  stores that many checkpoints of 1 MB
 *   -w NODES      prints "watching", and waits until the ring has that many members
 *   -r MEGABYTES  waits until the local node has the checkpoints of -f, and then verifies them
 */
#include "bench.h"
#include <openais/saCkpt.h>
#include <openais/saClm.h>

#define CHECK(call) bench_check(&options, #call, (cs_error_t)(call))
#define MEGABYTE 1000000

static struct bench_options options;
static SaVersionT version = { 'B', 1, 1 };
static SaCkptHandleT service;
/*
 * `mode` is the option letter (f, w, r, or 0 for none), and `amount` is that option's argument.
 * `members` is the current number of ring members.
 */
static unsigned mode, amount, members;

static int own_option(const struct bench_options *given, int option, const char *value)
{
	mode = option;
	amount = bench_number(given, option, value, 1, 1000);
	return 1;
}

/* Opens a checkpoint. If it does not exist and `size` is not 0, the checkpoint is created. */
static SaAisErrorT open_checkpoint(unsigned number, size_t size, SaCkptCheckpointHandleT *checkpoint)
{
	SaCkptCheckpointCreationAttributesT attributes = { SA_CKPT_WR_ALL_REPLICAS, size, mode ? SA_TIME_END : 0, 1, size, 1 };
	int flags = SA_CKPT_CHECKPOINT_READ | SA_CKPT_CHECKPOINT_WRITE | (size ? SA_CKPT_CHECKPOINT_CREATE : 0);
	SaNameT name;

	name.length = sprintf((char *)name.value, "ckptbench %s %u", mode ? "state" : "writes", number);
	return saCkptCheckpointOpen(service, &name, size ? &attributes : NULL, flags, SA_TIME_END, checkpoint);
}

static void measure_writes(void)
{
	SaCkptIOVectorElementT element = { SA_CKPT_DEFAULT_SECTION_ID, calloc(1, bench_largest(&options)), 0, 0, 0 };
	SaCkptCheckpointHandleT checkpoint;

	CHECK(open_checkpoint(getpid(), bench_largest(&options), &checkpoint));
	for (int i = 0; i < options.size_count; i++) {
		struct bench_result result = { .size = options.sizes[i] };
		double start = bench_now();

		element.dataSize = result.size;
		bench_start_alarm(options.seconds);
		do {
			CHECK(saCkptCheckpointWrite(checkpoint, &element, 1, NULL));
			result.writes++;
		} while (!bench_time_over);
		result.seconds = bench_now() - start;
		result.in_time = result.delivered = result.writes;
		bench_print(&options, &result, "Writes", result.writes);
	}
}

static void store_or_verify(void)
{
	static char data[MEGABYTE], copy[MEGABYTE];
	SaCkptIOVectorElementT element = { SA_CKPT_DEFAULT_SECTION_ID, copy, MEGABYTE, 0, 0 };
	SaCkptCheckpointHandleT checkpoint;

	for (unsigned i = 0; i < amount; i++) {
		memset(data, i + 1, MEGABYTE);
		CHECK(open_checkpoint(i, mode == 'f' ? MEGABYTE : 0, &checkpoint));
		if (mode == 'f') {
			CHECK(saCkptSectionOverwrite(checkpoint, &element.sectionId, data, MEGABYTE));
			continue;
		}
		CHECK(saCkptCheckpointRead(checkpoint, &element, 1, NULL));
		if (memcmp(copy, data, MEGABYTE))
			bench_fail(&options, "checkpoint %u is damaged", i);
	}
}

static void on_change(const SaClmClusterNotificationBufferT *buffer, SaUint32T count, SaAisErrorT error)
{
	(void)buffer, (void)error;
	members = count;
}

static void watch(void)
{
	SaClmHandleT membership;

	CHECK(saClmInitialize(&membership, &(SaClmCallbacksT){ NULL, on_change }, &version));
	CHECK(saClmClusterTrack(membership, SA_TRACK_CURRENT | SA_TRACK_CHANGES, NULL));
	puts("watching");
	fflush(stdout);
	while (members != amount)
		CHECK(saClmDispatch(membership, SA_DISPATCH_ONE));
	printf("time %.6f\n", bench_now());
}

int main(int argc, char **argv)
{
	SaCkptCheckpointHandleT checkpoint;

	bench_options(&options, argc, argv, "openais", "f:w:r:", own_option);
	CHECK(saCkptInitialize(&service, NULL, &version));
	if (mode == 'r') {
		while (open_checkpoint(amount - 1, 0, &checkpoint) == SA_AIS_ERR_NOT_EXIST)
			bench_nap(1000);
		printf("time %.6f\n", bench_now());
	}
	if (mode == 'w')
		watch();
	else if (mode)
		store_or_verify();
	else
		measure_writes();
	CHECK(saCkptFinalize(service));
	return 0;
}
