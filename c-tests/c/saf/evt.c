/*
 * Tests every function of libSaEvt, the event service, and reproduces how Asterisk's res_ais uses it. See saf.h for how
 * the steps are run.
 */
#include "saf.h"
#include <saEvt.h>

#define PATTERN(text) { strlen(text), strlen(text), (SaUint8T *)(text) }
#define FILTER(type, text) (&(SaEvtEventFilterArrayT){ 1, &(SaEvtEventFilterT){ type, PATTERN(text) } })
#define ALL_FLAGS (SA_EVT_CHANNEL_PUBLISHER | SA_EVT_CHANNEL_SUBSCRIBER | SA_EVT_CHANNEL_CREATE)

LIFE_CYCLE(Evt, 'B', 1)

static SaEvtHandleT service;
static SaEvtChannelHandleT channel;
static SaEvtEventHandleT last;
/* `subscription` delivered the last event. on_event() cancels the subscription `one_shot` on any event for it. */
static SaEvtSubscriptionIdT subscription, one_shot;
static int values[8192];
static _Atomic int received;
static pthread_t thread;
/* The next callback dispatches this many further events itself. */
static int nested;

/* Like Asterisk's callback, this one does not free the event. */
static void on_event(SaEvtSubscriptionIdT id, SaEvtEventHandleT event, SaSizeT size)
{
	int data[1024];
	SaSizeT copied = sizeof(data);

	OK(saEvtEventDataGet(event, data, &copied));
	EQUAL(copied, size);
	if (id == one_shot)
		OK(saEvtEventUnsubscribe(channel, id));
	subscription = id;
	last = event;
	values[received] = data[0];
	received++;

	int left = nested;
	SaSelectionObjectT fd;

	for (nested = 0; left > 0; left--) {
		int before = received;

		OK(saEvtSelectionObjectGet(service, &fd));
		CHECK(readable(fd, 0));
		OK(saEvtDispatch(service, SA_DISPATCH_ONE));
		EQUAL(received, before + 1);
		EQUAL(readable(fd, 0), left > 1);
	}
}

static SaEvtEventIdT publish(const char *text, int priority, SaTimeT retention, int value)
{
	SaEvtEventPatternArrayT patterns = { 1, 1, &(SaEvtEventPatternT)PATTERN(text) };
	int data[1024] = { value };
	SaEvtEventHandleT event;
	SaEvtEventIdT id;

	OK(saEvtEventAllocate(channel, &event));
	OK(saEvtEventAttributesSet(event, &patterns, priority, retention, NAME("publisher")));
	OK(saEvtEventPublish(event, data, sizeof(data), &id));
	OK(saEvtEventFree(event));
	return id;
}

/* Makes a call that goes through the ring. When it returns, the events published before it are queued for dispatch. */
static void flush(void)
{
	FAILS(NOT_EXIST, saEvtChannelUnlink(service, NAME("missing")));
}

static void bad_input(void)
{
	SaEvtEventHandleT event;
	SaEvtEventIdT id;

	OK(saEvtInitialize(&service, NULL, VERSION('B', 1)));
	FAILS(NOT_EXIST, saEvtChannelOpen(service, NAME("calls"), SA_EVT_CHANNEL_PUBLISHER, LONG, &channel));
	FAILS(BAD_FLAGS, saEvtChannelOpen(service, NAME("calls"), 8, LONG, &channel));
	FAILS(TIMEOUT, saEvtChannelOpen(service, NAME("calls"), ALL_FLAGS, 0, &channel));
	FAILS(INVALID_PARAM, saEvtChannelOpen(service, OVERLONG, ALL_FLAGS, LONG, &channel));
	FAILS(INIT, saEvtChannelOpenAsync(service, 1, NAME("calls"), ALL_FLAGS));
	OK(saEvtChannelOpen(service, NAME("calls"), ALL_FLAGS & ~SA_EVT_CHANNEL_PUBLISHER, LONG, &channel));
	FAILS(INIT, saEvtEventSubscribe(channel, FILTER(SA_EVT_EXACT_FILTER, "a"), 1));
	FAILS(INVALID_PARAM, saEvtEventSubscribe(channel, NULL, 1));
	FAILS(INVALID_PARAM, saEvtEventAllocate(channel, NULL));
	OK(saEvtEventAllocate(channel, &event));
	SaSizeT size = sizeof(id);
	FAILS(BAD_HANDLE, saEvtEventDataGet(event, &id, &size));
	FAILS(NO_SPACE, saEvtEventDataGet(event, NULL, &size));
#if GENERATION < 80
	/* A NULL size makes the library switch to the behaviour of openais of June 2005. */
	OK(saEvtEventDataGet(event, NULL, NULL));
	OK(saEvtEventDataGet(event, NULL, &size));
	OK(saEvtEventDataGet(event, &id, &size));
	EQUAL(size, 0);
#else
	FAILS(INVALID_PARAM, saEvtEventDataGet(event, NULL, NULL));
#endif
	FAILS(INVALID_PARAM, saEvtEventAttributesSet(event, NULL, 4, 0, NULL));
	FAILS(INVALID_PARAM, saEvtEventAttributesSet(event, &(SaEvtEventPatternArrayT){ 1, 1, NULL }, 0, 0, NULL));
	FAILS(INVALID_PARAM, saEvtEventPublish(event, "", 0, NULL));
	FAILS(TOO_BIG, saEvtEventPublish(event, "", SA_EVT_DATA_MAX_LEN + 1, &id));
	FAILS(ACCESS, saEvtEventPublish(event, "", 0, &id));
	FAILS(INVALID_PARAM, saEvtEventRetentionTimeClear(channel, SA_EVT_EVENTID_LOST));
	OK(saEvtFinalize(service));
	FAILS(BAD_HANDLE, saEvtEventFree(event));
}

static void attributes(SaEvtEventIdT published)
{
	SaEvtEventPatternArrayT patterns = { 0, 0, NULL };
	SaEvtEventPriorityT priority;
	SaTimeT retention, time;
	SaNameT publisher;
	SaEvtEventIdT id;
	SaSizeT size = 1;

	OK(saEvtEventAttributesGet(last, &patterns, &priority, &retention, &publisher, &time, &id));
	CHECK(priority == 2 && retention == LONG && named(&publisher, "publisher") && recent(time) && id == published);
	CHECK(patterns.patternsNumber == 1 && !memcmp(patterns.patterns->pattern, "abc", 3));
	patterns.patterns->allocatedSize = patterns.patterns->patternSize = 2;
	FAILS(NO_SPACE, saEvtEventAttributesGet(last, &patterns, NULL, NULL, NULL, NULL, NULL));
	EQUAL(patterns.patterns->patternSize, 3);
	free(patterns.patterns->pattern);
	free(patterns.patterns);
	FAILS(NO_SPACE, saEvtEventDataGet(last, &priority, &size));
	EQUAL(size, 4096);
	FAILS(INVALID_PARAM, saEvtEventDataGet(last, &priority, NULL));
	FAILS(ACCESS, saEvtEventAttributesSet(last, NULL, 0, 0, NULL));
}

static void *dispatch_singly(void *count)
{
	for (long i = 0; i < (long)count; i++)
		OK(saEvtDispatch(service, SA_DISPATCH_ONE));
	return NULL;
}

STEP(calls)
{
	bad_input();
	OK(saEvtInitialize(&service, &(SaEvtCallbacksT){ on_open, on_event }, VERSION('B', 1)));
	OK(saEvtChannelOpenAsync(service, 1, NAME("calls"), ALL_FLAGS));
	DISPATCH_UNTIL(Evt, service, completed.invocation == 1);
	channel = completed.value;

	SaEvtEventIdT cleared = publish("abc", 2, LONG, 1), retained = publish("abc", 2, LONG, 2);
	OK(saEvtEventRetentionTimeClear(channel, cleared));
	FAILS(NOT_EXIST, saEvtEventRetentionTimeClear(channel, cleared));
	FAILS(INVALID_PARAM, saEvtEventSubscribe(channel, FILTER(5, "a"), 1));
	OK(saEvtEventSubscribe(channel, FILTER(SA_EVT_PREFIX_FILTER, "a"), 1));
	FAILS(EXIST, saEvtEventSubscribe(channel, FILTER(SA_EVT_PREFIX_FILTER, "b"), 1));
	OK(saEvtEventSubscribe(channel, FILTER(SA_EVT_SUFFIX_FILTER, "z"), 2));
	DISPATCH_UNTIL(Evt, service, received == 1);
	attributes(retained);

	/*
	 * "other" matches no filter. "z" has the highest priority, 0, so it overtakes "az". "az" matches both
	 * subscriptions, but is delivered once.
	 */
	publish("other", 0, 0, 3);
	publish("az", 3, 0, 4);
	publish("z", 0, 0, 5);
	flush();
	OK(saEvtDispatch(service, SA_DISPATCH_ONE));
	CHECK(received == 2 && values[1] == 5 && subscription == 2);
	DISPATCH_UNTIL(Evt, service, received == 3);
	EQUAL(values[2], 4);

	/* A callback cancels its subscription in the middle of a batch. */
	one_shot = 1;
	publish("a", 3, 0, 6);
	publish("a", 3, 0, 7);
	publish("az", 3, 0, 8);
	flush();
	DISPATCH_UNTIL(Evt, service, received == 5);
	CHECK(values[3] == 6 && values[4] == 8 && subscription == 2);
	FAILS(NOT_EXIST, saEvtEventUnsubscribe(channel, 1));

	/* A callback polls for the rest of its batch, and dispatches it. */
	nested = 2;
	for (int value = 9; value <= 11; value++)
		publish("z", 3, 0, value);
	flush();
	DISPATCH_UNTIL(Evt, service, received == 8);
	CHECK(values[5] == 9 && values[6] == 10 && values[7] == 11);

	/* With several threads too, each SA_DISPATCH_ONE runs one callback. */
	pthread_t threads[] = { spawn(dispatch_singly, (void *)100), spawn(dispatch_singly, (void *)100) };
	for (int value = 0; value < 200; value++)
		publish("z", 3, 0, value);
	join(threads[0]);
	join(threads[1]);
	EQUAL(received, 208);

	OK(saEvtChannelUnlink(service, NAME("calls")));
	OK(saEvtChannelClose(channel));
	FAILS(BAD_HANDLE, saEvtEventFree(last));
	FAILS(BAD_HANDLE, saEvtChannelClose(channel));
}

STEP(open)
{
	OK(saEvtInitialize(&service, &(SaEvtCallbacksT){ on_open, on_event }, VERSION('B', 1)));
	OK(saEvtChannelOpen(service, NAME("asterisk"), ALL_FLAGS, SA_TIME_END, &channel));
}

STEP(subscribe)
{
	step_open(0);
	thread = spawn(dispatcher, &service);
	OK(saEvtEventSubscribe(channel, FILTER(SA_EVT_EXACT_FILTER, "device_state"), 1));
}

STEP(retain)
{
	publish("mwi", SA_EVT_LOWEST_PRIORITY, SA_TIME_ONE_MINUTE, -1);
	publish("device_state", SA_EVT_LOWEST_PRIORITY, SA_TIME_ONE_MINUTE, n);
}

/* Publishes the values 1 to n. */
STEP(burst)
{
	for (int value = 1; value <= n; value++)
		publish("device_state", SA_EVT_LOWEST_PRIORITY, 0, value);
}

/* Expects exactly the values 0 to n, in order. The step "retain" publishes one value, and "burst" a series from 1. */
STEP(receive)
{
	EVENTUALLY(received > n);
	EQUAL(received, n + 1);
	for (int value = 0; value <= n; value++)
		EQUAL(values[value], value);
}

STEP(unload)
{
	OK(saEvtFinalize(service));
	OK(join(thread));
}
