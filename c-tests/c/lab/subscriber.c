/*
 * subscriber
 *
 * Subscribes to an SA Forum event channel, publishes more events than its backlog holds, and prints "done". It
 * dispatches only after a line has arrived on standard input.
 */
#include <openais/saEvt.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define VERSION (&(SaVersionT){ 'B', 1, 1 })
#define NAME (&(SaNameT){ 4, "full" })
/* Retries a call on TRY_AGAIN, and exits on any other error. */
#define CALL(call) do { \
	SaAisErrorT code; \
	while ((code = (call)) == SA_AIS_ERR_TRY_AGAIN) \
		usleep(1000); \
	if (code != SA_AIS_OK) { printf("line %d: error %d\n", __LINE__, code); exit(1); } \
} while (0)

static void on_event(SaEvtSubscriptionIdT subscription, SaEvtEventHandleT event, SaSizeT size)
{
	(void)subscription, (void)size;
	saEvtEventFree(event);
}

int main(void)
{
	static char data[60000];
	SaEvtChannelHandleT channel;
	SaEvtEventHandleT event;
	SaEvtHandleT service;
	SaEvtEventIdT id;

	CALL(saEvtInitialize(&service, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	/* The open flags 7 are publisher, subscriber and create. */
	CALL(saEvtChannelOpen(service, NAME, 7, SA_TIME_END, &channel));
	CALL(saEvtEventSubscribe(channel, &(SaEvtEventFilterArrayT){ 0, NULL }, 1));
	CALL(saEvtEventAllocate(channel, &event));
	/* These are 24 MB, and a backlog holds 16 MiB. */
	for (int i = 0; i < 400; i++)
		CALL(saEvtEventPublish(event, data, sizeof(data), &id));
	puts("done");
	fflush(stdout);
	if (getchar() != EOF)
		CALL(saEvtDispatch(service, SA_DISPATCH_BLOCKING));
	return 0;
}
