/* Passes large data through the SA Forum libraries while malloc fails. */
#include "starve.h"

#include <openais/saCkpt.h>
#include <openais/saEvt.h>
#include <openais/saMsg.h>
#include <string.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

#define VERSION (&(SaVersionT){ 'B', 1, 1 })

enum { EVENT_SIZE = 60000 };

static SaNameT name = { 7, "starved" };
/* Large enough to be transferred in parts. */
static SaUint8T data[600000], copy[sizeof(data)];
static SaSizeT received;

static void checkpoints(void)
{
	SaCkptCheckpointCreationAttributesT attributes = { SA_CKPT_WR_ALL_REPLICAS, 2 * sizeof(data), 0, 2, sizeof(data), 8 };
	SaCkptCheckpointOpenFlagsT flags = SA_CKPT_CHECKPOINT_CREATE | SA_CKPT_CHECKPOINT_READ | SA_CKPT_CHECKPOINT_WRITE;
	SaCkptSectionIdT id = { 1, data };
	SaCkptIOVectorElementT in = { id, data, sizeof(data), 0, 0 }, out = { id, copy, sizeof(copy), 0, 0 };
	SaCkptCheckpointHandleT checkpoint;
	SaCkptHandleT handle;

	OK(saCkptInitialize(&handle, NULL, VERSION));
	UNTIL_REFUSED(saCkptCheckpointOpen(handle, &name, &attributes, flags, SA_TIME_END, &checkpoint));
	OK(saCkptSectionCreate(checkpoint, &(SaCkptSectionCreationAttributesT){ &id, SA_TIME_END }, data, 1));
	AT_EACH_ALLOCATION(saCkptSectionOverwrite(checkpoint, &id, data, sizeof(data)));
	AT_EACH_ALLOCATION(saCkptCheckpointWrite(checkpoint, &in, 1, NULL));
	AT_EACH_ALLOCATION(saCkptCheckpointRead(checkpoint, &out, 1, NULL));
	EXPECT(memcmp(copy, data, sizeof(data)), 0);
}

static void on_event(SaEvtSubscriptionIdT subscription, SaEvtEventHandleT event, SaSizeT size)
{
	received = size;
}

static void events(void)
{
	SaEvtChannelOpenFlagsT flags = SA_EVT_CHANNEL_CREATE | SA_EVT_CHANNEL_PUBLISHER | SA_EVT_CHANNEL_SUBSCRIBER;
	SaEvtEventFilterT filter = { SA_EVT_PASS_ALL_FILTER, { EVENT_SIZE, EVENT_SIZE, data } };
	SaEvtEventPatternArrayT patterns = { 1, 1, &filter.filter };
	SaEvtEventFilterArrayT filters = { 1, &filter };
	SaEvtSubscriptionIdT subscription = 0;
	SaEvtChannelHandleT channel;
	SaEvtEventHandleT event;
	SaEvtHandleT handle;
	SaEvtEventIdT id;

	OK(saEvtInitialize(&handle, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	OK(saEvtDispatch(handle, SA_DISPATCH_ALL));
	OK(saEvtChannelOpen(handle, &name, flags, SA_TIME_END, &channel));
	UNTIL_REFUSED(saEvtEventAllocate(channel, &event));
	AT_EACH_ALLOCATION(saEvtEventAttributesSet(event, &patterns, 0, 0, NULL));
	AT_EACH_ALLOCATION(saEvtEventPublish(event, data, EVENT_SIZE, &id));
	AT_EACH_ALLOCATION(saEvtEventSubscribe(channel, &filters, subscription++));
	OK(saEvtEventPublish(event, data, EVENT_SIZE, &id));
	allowed = 0;
	EXPECT(saEvtDispatch(handle, SA_DISPATCH_BLOCKING), NO_MEMORY);
	allowed = UNLIMITED;
	OK(saEvtEventPublish(event, data, 1, &id));
	while (received != 1)
		OK(saEvtDispatch(handle, SA_DISPATCH_ONE));
}

static void messages(void)
{
	SaMsgQueueCreationAttributesT attributes = { .size = { 10 * sizeof(data) } };
	SaMsgMessageT message = { .size = sizeof(data), .data = data };
	SaMsgQueueHandleT queue;
	SaMsgHandleT handle;

	OK(saMsgInitialize(&handle, NULL, VERSION));
	OK(saMsgQueueOpen(handle, &name, &attributes, SA_MSG_QUEUE_CREATE, SA_TIME_END, &queue));
	AT_EACH_ALLOCATION(saMsgMessageSend(handle, &name, &message, SA_TIME_END));
}

int main(void)
{
	memset(data, 'x', sizeof(data));
	checkpoints();
	events();
	messages();
	puts("done");
	return 0;
}
