/* Tests every function of libSaMsg, the message queue service. See saf.h for how the steps are run. */
#include "saf.h"
#include <saMsg.h>

#if GENERATION == 110
#define saMsgQueueCapacityThresholdsSet saMsgQueueCapacityThresholdSet
#define saMsgQueueCapacityThresholdsGet saMsgQueueCapacityThresholdGet
SaAisErrorT saMsgQueueCapacityThresholdSet(SaMsgQueueHandleT, const SaMsgQueueThresholdsT *);
SaAisErrorT saMsgQueueCapacityThresholdGet(SaMsgQueueHandleT, SaMsgQueueThresholdsT *);
#endif
#if !B03
#define saMsgMessageDataFree(service, data) (free(data), SA_AIS_OK)
#define saMsgQueueGroupNotificationFree saMsgMessageDataFree
#endif

#define TEXT(text, priority) (&(SaMsgMessageT){ 7, 8, sizeof(text), NAME("sender"), text, priority })
#define ATTRIBUTES(flags, size) (&(SaMsgQueueCreationAttributesT){ flags, { size, size, size, size }, 0 })
#define CREATE SA_MSG_QUEUE_CREATE

LIFE_CYCLE(Msg, 'B', (B03 ? 3 : 1))

static SaMsgHandleT service;
static SaMsgQueueHandleT queue, announced;
static SaMsgSenderIdT sender;
static SaMsgQueueGroupNotificationT first_entry;
static unsigned members, entries;
static SaAisErrorT group_error;

static void on_group(const SaNameT *name, const SaMsgQueueGroupNotificationBufferT *buffer, SaUint32T count,
		     SaAisErrorT error)
{
	CHECK(named(name, "group"));
	group_error = error;
	members = count;
	if ((entries = buffer->numberOfItems))
		first_entry = buffer->notification[0];
}

static void on_message(SaMsgQueueHandleT handle)
{
	announced = handle;
}

static int receives(SaMsgQueueHandleT from, const char *text)
{
	char data[16];
	SaNameT name;
	SaMsgMessageT message = { 0, 0, sizeof(data), &name, data, 0 };
	SaTimeT sent;

	OK(saMsgMessageGet(from, &message, &sent, &sender, LONG));
	CHECK(message.type == 7 && message.version == 8 && named(&name, "sender") && recent(sent));
	return message.size == strlen(text) + 1 && !strcmp(data, text);
}

static void *wait_for_message(void *unused)
{
	return (void *)(long)saMsgMessageGet(queue, &(SaMsgMessageT){ 0 }, unused, &sender, SA_TIME_END);
}

/* Sends "ping" with saMsgMessageSendReceive, and expects the reply "pong". */
static void *ask(void *unused)
{
	SaMsgMessageT reply = { 0 };

	OK(saMsgMessageSendReceive(service, NAME("queue"), TEXT("ping", 0), &reply, unused, LONG));
	CHECK(!strcmp(reply.data, "pong"));
	return (void *)(long)saMsgMessageDataFree(service, reply.data);
}

static void *ask_with_small_buffer(void *unused)
{
	SaMsgMessageT reply = { .size = 4, .data = (char[4]){ 0 } };

	FAILS(NO_SPACE, saMsgMessageSendReceive(service, NAME("queue"), TEXT("ping", 0), &reply, unused, LONG));
	return (void *)(long)reply.size;
}

STEP(connect)
{
	OK(saMsgInitialize(&service, NULL, VERSION('B', 1)));
}

static void bad_input(void)
{
	step_connect(0);
	FAILS(NOT_EXIST, saMsgQueueOpen(service, NAME("queue"), NULL, 0, LONG, &queue));
	FAILS(INVALID_PARAM, saMsgQueueOpen(service, NAME("queue"), NULL, CREATE, LONG, &queue));
	FAILS(BAD_FLAGS, saMsgQueueOpen(service, NAME("queue"), NULL, 8, LONG, &queue));
	FAILS(BAD_FLAGS, saMsgQueueOpen(service, NAME("queue"), ATTRIBUTES(2, 8), CREATE, LONG, &queue));
	FAILS(INIT, saMsgQueueOpen(service, NAME("queue"), NULL, SA_MSG_QUEUE_RECEIVE_CALLBACK, LONG, &queue));
	FAILS(INIT, saMsgQueueOpenAsync(service, 1, NAME("queue"), NULL, 0));
	FAILS(NOT_EXIST, saMsgMessageSend(service, NAME("queue"), TEXT("", 0), LONG));
	FAILS(NOT_EXIST, saMsgMessageSendAsync(service, 1, NAME("queue"), TEXT("", 0), 0));
	FAILS(INVALID_PARAM, saMsgMessageSend(service, NAME("queue"), TEXT("", 4), LONG));
	FAILS(INVALID_PARAM, saMsgMessageSend(service, NAME("queue"), NULL, LONG));
	FAILS(INVALID_PARAM, saMsgMessageSend(service, NAME("queue"), &(SaMsgMessageT){ .size = 1 }, LONG));
	FAILS(TOO_BIG, saMsgMessageSend(service, NAME("queue"), &(SaMsgMessageT){ .size = ~0ULL, .data = "" }, LONG));
	FAILS(INIT, saMsgMessageSendAsync(service, 1, NAME("queue"), TEXT("", 0), SA_MSG_MESSAGE_DELIVERED_ACK));
	FAILS(BAD_FLAGS, saMsgMessageSendAsync(service, 1, NAME("queue"), TEXT("", 0), 2));
	FAILS(INVALID_PARAM, saMsgMessageReply(service, TEXT("", 0), NULL, LONG));
	FAILS(INVALID_PARAM, saMsgQueueGroupCreate(service, NAME("group"), 5));
	FAILS(INIT, saMsgQueueGroupTrack(service, NAME("group"), SA_TRACK_CHANGES, NULL));
	FAILS(BAD_HANDLE, saMsgMessageCancel(service));
	OK(saMsgFinalize(service));
}

static void messages(void)
{
	SaMsgMessageT small = { .size = 1, .data = &(char){ 0 } };
	SaMsgQueueStatusT status;

	OK(saMsgMessageSendAsync(service, 0, NAME("queue"), TEXT("low", 3), 0));
	OK(saMsgMessageSendAsync(service, 2, NAME("queue"), TEXT("high", 0), SA_MSG_MESSAGE_DELIVERED_ACK));
	DISPATCH_UNTIL(Msg, service, completed.invocation == 2 && announced == queue);
	OK(completed.error);
	FAILS(QUEUE_FULL, saMsgMessageSendAsync(service, 9, NAME("queue"), TEXT("full", 0), SA_MSG_MESSAGE_DELIVERED_ACK));
	OK(saMsgQueueStatusGet(service, NAME("queue"), &status));
	SaMsgQueueUsageT usage = status.saMsgQueueUsage[3];
	CHECK(usage.queueSize == 8 && usage.queueUsed == 4 && usage.numberOfMessages == 1 && !status.closeTime);
	FAILS(NO_SPACE, saMsgMessageGet(queue, &small, NULL, &sender, 0));
	EQUAL(small.size, 5);
	CHECK(receives(queue, "high") && receives(queue, "low") && !sender);
	FAILS(TIMEOUT, saMsgMessageGet(queue, &small, NULL, &sender, 5 * MS));
	FAILS(NOT_EXIST, saMsgMessageCancel(queue));
	pthread_t thread = spawn(wait_for_message, NULL);
	EVENTUALLY(saMsgMessageCancel(queue) == SA_AIS_OK);
	FAILS(INTERRUPT, join(thread));

	thread = spawn(ask, NULL);
	CHECK(receives(queue, "ping"));
	OK(saMsgMessageReplyAsync(service, 3, TEXT("pong", 0), &sender, SA_MSG_MESSAGE_DELIVERED_ACK));
	DISPATCH_UNTIL(Msg, service, completed.invocation == 3);
	OK(join(thread));
	FAILS(NOT_EXIST, saMsgMessageReplyAsync(service, 0, TEXT("pong", 0), &sender, 0));
	thread = spawn(ask_with_small_buffer, NULL);
	CHECK(receives(queue, "ping"));
	FAILS(NO_SPACE, saMsgMessageReply(service, TEXT("1234567", 0), &sender, LONG));
	EQUAL(join(thread), 8);
	FAILS(TIMEOUT, saMsgMessageSendReceive(service, NAME("queue"), TEXT("late", 0), &small, NULL, 5 * MS));
	CHECK(receives(queue, "late"));
	FAILS(NOT_EXIST, saMsgMessageReply(service, TEXT("", 0), &sender, LONG));
}

static void groups(void)
{
	SaMsgQueueGroupNotificationBufferT buffer = { 0 };
	SaMsgQueueHandleT second;

	OK(saMsgQueueOpen(service, NAME("second"), ATTRIBUTES(0, 8), CREATE, LONG, &second));
	OK(saMsgQueueGroupCreate(service, NAME("group"), SA_MSG_QUEUE_GROUP_BROADCAST));
	FAILS(EXIST, saMsgQueueGroupCreate(service, NAME("group"), SA_MSG_QUEUE_GROUP_BROADCAST));
	FAILS(QUEUE_NOT_AVAILABLE, saMsgMessageSend(service, NAME("group"), TEXT("none", 0), LONG));
	FAILS(QUEUE_NOT_AVAILABLE, saMsgMessageSendAsync(service, 0, NAME("group"), TEXT("none", 0), 0));
	OK(saMsgQueueGroupInsert(service, NAME("group"), NAME("queue")));
	FAILS(EXIST, saMsgQueueGroupInsert(service, NAME("group"), NAME("queue")));
	OK(saMsgQueueGroupTrack(service, NAME("group"), SA_TRACK_CURRENT | SA_TRACK_CHANGES_ONLY, NULL));
	DISPATCH_UNTIL(Msg, service, members == 1);
	CHECK(entries == 1 && first_entry.change == SA_MSG_QUEUE_GROUP_NO_CHANGE);
	OK(saMsgQueueGroupInsert(service, NAME("group"), NAME("second")));
	DISPATCH_UNTIL(Msg, service, members == 2);
	CHECK(entries == 1 && first_entry.change == SA_MSG_QUEUE_GROUP_ADDED);
	CHECK(named(&first_entry.member.queueName, "second"));
	OK(saMsgMessageSend(service, NAME("group"), TEXT("all", 0), LONG));
	CHECK(receives(queue, "all") && receives(second, "all"));
	OK(saMsgQueueGroupTrackStop(service, NAME("group")));
	FAILS(NOT_EXIST, saMsgQueueGroupTrackStop(service, NAME("group")));
	OK(saMsgQueueGroupTrack(service, NAME("group"), SA_TRACK_CURRENT | SA_TRACK_CHANGES, &buffer));
	CHECK(buffer.numberOfItems == 2 && buffer.queueGroupPolicy == SA_MSG_QUEUE_GROUP_BROADCAST);
	OK(saMsgQueueGroupNotificationFree(service, buffer.notification));
	OK(saMsgQueueGroupRemove(service, NAME("group"), NAME("second")));
	DISPATCH_UNTIL(Msg, service, members == 1);
	EQUAL(entries, 2);
	OK(saMsgQueueGroupDelete(service, NAME("group")));
	DISPATCH_UNTIL(Msg, service, group_error == SA_AIS_ERR_NOT_EXIST);
	OK(saMsgQueueClose(second));
}

static void additions_of_b03(void)
{
#if B03
	SaMsgQueueThresholdsT set = { { 8, 7, 6, 5 }, { 1, 2, 3, 4 } }, got;
	SaMsgQueueStatusT status;
	SaLimitValueT limit;
	SaUint32T metadata = 1;

	OK(saMsgQueueCapacityThresholdsSet(queue, &set));
	OK(saMsgQueueCapacityThresholdsGet(queue, &got));
	CHECK(!memcmp(&set, &got, sizeof(set)));
	set.capacityReached[0] = 9;
	FAILS(INVALID_PARAM, saMsgQueueCapacityThresholdsSet(queue, &set));
	OK(saMsgMetadataSizeGet(service, &metadata));
	EQUAL(metadata, 0);
	OK(saMsgLimitGet(service, SA_MSG_MAX_MESSAGE_SIZE_ID, &limit));
	EQUAL(limit.uint64Value, 64 << 20);
	FAILS(INVALID_PARAM, saMsgLimitGet(service, 8, &limit));
	FAILS(INVALID_PARAM, saMsgMessageDataFree(service, NULL));
	OK(saMsgQueueRetentionTimeSet(queue, &(SaTimeT){ LONG }));
	OK(saMsgQueueClose(queue));
	OK(saMsgQueueStatusGet(service, NAME("queue"), &status));
	CHECK(status.retentionTime == LONG && recent(status.closeTime));
	OK(saMsgMessageSend(service, NAME("queue"), TEXT("old", 0), LONG));
	OK(saMsgQueueOpen(service, NAME("queue"), NULL, SA_MSG_QUEUE_EMPTY, LONG, &queue));
	FAILS(TIMEOUT, saMsgMessageGet(queue, &(SaMsgMessageT){ 0 }, NULL, &sender, 0));
#endif
}

STEP(calls)
{
	bad_input();
	OK(saMsgInitialize(&service, &(SaMsgCallbacksT){ on_open, on_group, on_done, on_message }, VERSION('B', 1)));
	OK(saMsgQueueOpenAsync(service, 1, NAME("queue"), ATTRIBUTES(0, 8), CREATE | SA_MSG_QUEUE_RECEIVE_CALLBACK));
	DISPATCH_UNTIL(Msg, service, completed.invocation == 1);
	queue = completed.value;
	FAILS(BUSY, saMsgQueueOpen(service, NAME("queue"), NULL, 0, LONG, &queue));
	messages();
	groups();
	additions_of_b03();
	OK(saMsgQueueUnlink(service, NAME("queue")));
	pthread_t thread = spawn(wait_for_message, NULL);
	OK(saMsgFinalize(service));
	FAILS(BAD_HANDLE, join(thread));
}

/* Opens a persistent queue as soon as its previous owner is gone. */
STEP(own)
{
	step_connect(0);
	EVENTUALLY(saMsgQueueOpen(service, NAME("queue"), ATTRIBUTES(SA_MSG_QUEUE_PERSISTENT, 4 << 20), CREATE, LONG,
				  &queue) == SA_AIS_OK);
}

STEP(send)
{
	OK(saMsgMessageSend(service, NAME("queue"), &(SaMsgMessageT){ .size = n, .data = patterned(n) }, LONG));
}

STEP(receive)
{
	SaMsgMessageT message = { 0 };

	OK(saMsgMessageGet(queue, &message, NULL, &sender, LONG));
	EQUAL(message.size, n);
	CHECK(!memcmp(message.data, patterned(n), n));
}

STEP(ask)
{
	OK((long)ask(NULL));
}

STEP(reply)
{
	CHECK(receives(queue, "ping"));
	OK(saMsgMessageReply(service, TEXT("pong", 0), &sender, LONG));
}
