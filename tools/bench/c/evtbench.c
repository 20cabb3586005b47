/*
 * evtbench [-t SECONDS] [-s SIZE[,SIZE]...] [-j|-J] - publishes SA Forum events as fast as possible.
 *
 * By default there is no subscriber, as in openais's evtbench. With -d, an event counts only once it has reached the
 * subscriber `evtbench -r`, which runs on any node until it is killed.
 */
#include "bench.h"
#include <openais/saEvt.h>
#include <poll.h>

#define CHECK(call) bench_check(&options, #call, (cs_error_t)(call))

/* The kinds of events. Each value is both a one-letter event pattern and a subscription id. */
enum kind { DATA = 'd', QUERY = 'q', REPORT = 'r' };

static struct bench_options options;
static SaEvtHandleT service;
static SaEvtChannelHandleT channel;
static char data[SA_EVT_DATA_MAX_LEN];
static int mode;
/* The payload of a REPORT: the number of the query that it answers, and the subscriber's count of DATA events. */
static struct {
	uint64_t query, received;
} report;

static int own_option(const struct bench_options *given, int option, const char *value)
{
	(void)given, (void)value;
	mode = option;
	return 1;
}

static SaEvtEventHandleT allocate(SaUint8T kind)
{
	SaEvtEventPatternArrayT patterns = { 1, 1, &(SaEvtEventPatternT){ 1, 1, &kind } };
	SaEvtEventHandleT event;

	CHECK(saEvtEventAllocate(channel, &event));
	CHECK(saEvtEventAttributesSet(event, &patterns, SA_EVT_LOWEST_PRIORITY, 0, NULL));
	return event;
}

static void publish(enum kind kind, const void *bytes, size_t size)
{
	SaEvtEventHandleT event = allocate(kind);
	SaEvtEventIdT id;

	CHECK(saEvtEventPublish(event, bytes, size, &id));
	CHECK(saEvtEventFree(event));
}

static void subscribe(SaUint8T kind)
{
	SaEvtEventFilterT filter = { SA_EVT_EXACT_FILTER, { 1, 1, &kind } };

	CHECK(saEvtEventSubscribe(channel, &(SaEvtEventFilterArrayT){ 1, &filter }, kind));
}

static void on_event(SaEvtSubscriptionIdT kind, SaEvtEventHandleT event, SaSizeT size)
{
	size = kind == DATA ? sizeof(data) : sizeof(report);
	CHECK(saEvtEventDataGet(event, kind == DATA ? (void *)data : &report, &size));
	CHECK(saEvtEventFree(event));
	/* Do not count the service's own event that reports lost events; it has no data. */
	if (kind == DATA && size)
		report.received++;
	if (kind == QUERY)
		publish(REPORT, &report, sizeof(report));
}

/*
 * Asks the subscriber how many events it has received. The query is ordered after them, and is repeated in case it is
 * dropped.
 */
static uint64_t count_received(void)
{
	static uint64_t query;
	double deadline = bench_now() + BENCH_DRAIN_SECONDS;
	SaSelectionObjectT fd;

	CHECK(saEvtSelectionObjectGet(service, &fd));
	for (query++; report.query != query;) {
		if (bench_now() > deadline)
			bench_fail(&options, "the subscriber (evtbench -r) does not answer");
		publish(QUERY, &query, sizeof(query));
		poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, 5);
		CHECK(saEvtDispatch(service, SA_DISPATCH_ALL));
	}
	return report.received;
}

static void measure(SaEvtEventHandleT event, size_t size)
{
	struct bench_result result = { .size = size };
	uint64_t before = options.until_delivered ? count_received() : 0;
	double start = bench_now();
	SaEvtEventIdT id;

	bench_start_alarm(options.seconds);
	do {
		CHECK(saEvtEventPublish(event, data, size, &id));
		result.writes++;
	} while (!bench_time_over);
	/* This call serves only as a barrier: it returns once the ring has ordered the events published before it. */
	saEvtEventRetentionTimeClear(channel, id);
	result.in_time = result.delivered = options.until_delivered ? count_received() - before : result.writes;
	result.seconds = bench_now() - start;
	bench_print(&options, &result, "Writes", result.delivered);
}

int main(int argc, char **argv)
{
	int flags = SA_EVT_CHANNEL_PUBLISHER | SA_EVT_CHANNEL_SUBSCRIBER | SA_EVT_CHANNEL_CREATE;

	bench_options(&options, argc, argv, "openais", "r", own_option);
	CHECK(saEvtInitialize(&service, &(SaEvtCallbacksT){ NULL, on_event }, &(SaVersionT){ 'B', 1, 1 }));
	CHECK(saEvtChannelOpen(service, &(SaNameT){ 8, "evtbench" }, flags, SA_TIME_END, &channel));
	if (mode == 'r') {
		subscribe(DATA);
		subscribe(QUERY);
		CHECK(saEvtDispatch(service, SA_DISPATCH_BLOCKING));
	}
	if (options.until_delivered)
		subscribe(REPORT);
	for (int i = 0; i < options.size_count; i++)
		measure(allocate(DATA), options.sizes[i]);
	CHECK(saEvtFinalize(service));
	return 0;
}
