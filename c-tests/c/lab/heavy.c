/*
 * heavy WORKLOAD
 *
 * Runs one of the heaviest workloads that the limits of a service permit. tests/event_loop.rs checks that none of them
 * stalls the daemon's event loop. Exits with 0 if every call succeeded.
 */
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/evs.h>
#include <corosync/votequorum.h>
#include <openais/saCkpt.h>
#include <openais/saEvt.h>
#include <openais/saLck.h>
#include <openais/saMsg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define LARGE 60000000
#define TRANSFER (128 << 20)
#define MEMBERS 4
#define CONNECTIONS 1000
#define SECTIONS 510000
#define WRITERS 30
#define MESSAGES 510000
#define EVENTS 110000
#define VERSION (&(SaVersionT){ 'B', 1, 1 })
#define NAME (&(SaNameT){ 5, "heavy" })
#define REQUIRE(condition) do { if (!(condition)) { printf("line %d failed\n", __LINE__); exit(1); } } while (0)
/*
 * Retries a call on TRY_AGAIN, and exits on any other error. CS_OK and CS_ERR_TRY_AGAIN have the same values as their
 * SA Forum counterparts, so this serves all the libraries.
 */
#define CALL(call) do { \
	int code; \
	while ((code = (call)) == CS_ERR_TRY_AGAIN) \
		usleep(1000); \
	if (code != CS_OK) { printf("line %d: error %d\n", __LINE__, code); exit(1); } \
} while (0)

static long received;
static int worker;

static void in_parallel(int count, void (*work)(void))
{
	int status;

	for (worker = 0; worker < count; worker++)
		if (fork() == 0) {
			work();
			exit(0);
		}
	while (wait(&status) > 0)
		REQUIRE(status == 0);
}

static SaCkptCheckpointHandleT open_checkpoint(void)
{
	SaCkptCheckpointCreationAttributesT limits = { SA_CKPT_WR_ALL_REPLICAS, LARGE, 600000000000LL, SECTIONS, 64 << 20, 8 };
	SaCkptCheckpointHandleT checkpoint;
	SaCkptHandleT service;

	CALL(saCkptInitialize(&service, NULL, VERSION));
	/* 7 is SA_CKPT_CHECKPOINT_READ, _WRITE and _CREATE. */
	CALL(saCkptCheckpointOpen(service, NAME, &limits, 7, SA_TIME_END, &checkpoint));
	return checkpoint;
}

static void create_section(void)
{
	SaCkptSectionCreationAttributesT section = { &(SaCkptSectionIdT){ 1, (SaUint8T *)"s" }, SA_TIME_END };
	SaCkptCheckpointHandleT checkpoint = open_checkpoint();
	void *data = calloc(1, LARGE);

	CALL(saCkptSectionCreate(checkpoint, &section, data, LARGE));
}

static void read_section(void)
{
	SaCkptIOVectorElementT element = { { 1, (SaUint8T *)"s" }, malloc(LARGE), LARGE, 0, 0 };
	SaCkptCheckpointHandleT checkpoint = open_checkpoint();

	CALL(saCkptCheckpointRead(checkpoint, &element, 1, NULL));
	REQUIRE(element.readSize == LARGE);
}

static void use_ckpt(void)
{
	in_parallel(1, create_section);
	in_parallel(12, read_section);
}

static void delete_checkpoint(void)
{
	SaCkptHandleT service;

	CALL(saCkptInitialize(&service, NULL, VERSION));
	CALL(saCkptCheckpointUnlink(service, NAME));
}

/*
 * Writes 65000 single bytes to four sections in one call, 4 KiB apart within each section. A section grows up to the
 * last byte written, so the four reach 254 MiB in all, close to the service's limit of 256 MiB.
 */
static void write_vector(void)
{
	static SaCkptIOVectorElementT elements[65000];
	SaCkptCheckpointHandleT checkpoint = open_checkpoint();
	static SaUint8T ids[] = "abcd";

	for (int i = 0; i < 4; i++)
		CALL(saCkptSectionCreate(checkpoint, &(SaCkptSectionCreationAttributesT){ &(SaCkptSectionIdT){ 1, ids + i }, SA_TIME_END },
					 NULL, 0));
	for (int i = 0; i < 65000; i++)
		elements[i] = (SaCkptIOVectorElementT){ { 1, ids + i % 4 }, "x", 1, i / 4 * 4096 + 4095, 0 };
	CALL(saCkptCheckpointWrite(checkpoint, elements, 65000, NULL));
}

static void create_sections(void)
{
	SaCkptCheckpointHandleT checkpoint = open_checkpoint();

	for (int i = worker; i < SECTIONS; i += WRITERS) {
		SaCkptSectionCreationAttributesT section = { &(SaCkptSectionIdT){ 4, (SaUint8T *)&i }, SA_TIME_END };

		CALL(saCkptSectionCreate(checkpoint, &section, "x", 1));
	}
}

static void use_sections(void)
{
	in_parallel(WRITERS, create_sections);
}

static void list_sections(void)
{
	SaCkptSectionIterationHandleT iteration;
	SaCkptSectionDescriptorT section;

	CALL(saCkptSectionIterationInitialize(open_checkpoint(), SA_CKPT_SECTIONS_ANY, 0, &iteration));
	while (saCkptSectionIterationNext(iteration, &section) == SA_AIS_OK)
		received++;
	REQUIRE(received == SECTIONS);
}

static void use_msg(void)
{
	SaMsgQueueCreationAttributesT limits = { 0, { LARGE, 1, 1, 1 }, 0 };
	SaMsgMessageT message = { .size = LARGE, .data = calloc(1, LARGE) };
	SaMsgQueueHandleT queue;
	SaMsgSenderIdT sender;
	SaMsgHandleT service;
	SaTimeT sent;

	CALL(saMsgInitialize(&service, NULL, VERSION));
	CALL(saMsgQueueOpen(service, NAME, &limits, SA_MSG_QUEUE_CREATE, SA_TIME_END, &queue));
	CALL(saMsgMessageSend(service, NAME, &message, SA_TIME_END));
	CALL(saMsgMessageGet(queue, &message, &sent, &sender, SA_TIME_END));
	REQUIRE(message.size == LARGE);
}

static void on_event(SaEvtSubscriptionIdT subscription, SaEvtEventHandleT event, SaSizeT size)
{
	(void)subscription, (void)size;
	received++;
	saEvtEventFree(event);
}

/* Publishes events on a channel with 4096 subscriptions. The open flags 7 are publisher, subscriber and create. */
static void use_evt(void)
{
	SaEvtChannelHandleT channel;
	SaEvtEventHandleT event;
	SaEvtHandleT service;
	SaEvtEventIdT id;

	CALL(saEvtInitialize(&service, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	for (int i = 0; i < 4096; i++) {
		/* Only the last filter matches, so that the client has little to read. */
		SaEvtEventFilterT filter = { SA_EVT_EXACT_FILTER, { 1, 1, (SaUint8T *)(i == 4095 ? "y" : "n") } };

		CALL(saEvtChannelOpen(service, NAME, 7, SA_TIME_END, &channel));
		CALL(saEvtEventSubscribe(channel, &(SaEvtEventFilterArrayT){ 1, &filter }, 1));
	}
	CALL(saEvtEventAllocate(channel, &event));
	CALL(saEvtEventAttributesSet(event, &(SaEvtEventPatternArrayT){ 1, 1, &(SaEvtEventPatternT){ 1, 1, (SaUint8T *)"y" } },
				     SA_EVT_LOWEST_PRIORITY, 0, NAME));
	for (int i = 0; i < 10000; i++)
		CALL(saEvtEventPublish(event, "x", 1, &id));
	while (received < 10000)
		CALL(saEvtDispatch(service, SA_DISPATCH_ALL));
}

/*
 * Retains 40000 events of 1000 bytes, which the daemon counts as 60 MB with their overhead. For a new subscription, the
 * daemon copies them all into the client's backlog. It goes through that backlog again when a subscription is removed,
 * and when a channel handle is closed.
 */
static void use_retained(void)
{
	SaEvtEventFilterArrayT all = { 0, NULL };
	static char data[1000];
	SaEvtChannelHandleT channel;
	SaEvtEventHandleT event;
	SaEvtHandleT service;
	SaEvtEventIdT id;

	CALL(saEvtInitialize(&service, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	CALL(saEvtChannelOpen(service, NAME, 7, SA_TIME_END, &channel));
	CALL(saEvtEventAllocate(channel, &event));
	CALL(saEvtEventAttributesSet(event, NULL, SA_EVT_LOWEST_PRIORITY, 600000000000LL, NAME));
	for (int i = 0; i < 40000; i++)
		CALL(saEvtEventPublish(event, data, sizeof(data), &id));
	for (int i = 1; i <= 2; i++)
		CALL(saEvtEventSubscribe(channel, &all, i));
	CALL(saEvtEventUnsubscribe(channel, 1));
	/* saEvtFinalize then has to close these 100 channel handles in one call. */
	for (int i = 0; i < 100; i++) {
		CALL(saEvtChannelOpen(service, &(SaNameT){ 5, "empty" }, 7, SA_TIME_END, &channel));
		CALL(saEvtEventSubscribe(channel, &all, 1));
	}
	CALL(saEvtChannelUnlink(service, NAME));
	CALL(saEvtFinalize(service));
}

static void on_queued(SaMsgQueueHandleT queue)
{
	(void)queue;
	received++;
}

/*
 * Runs on both sides of a partition. It fills a queue and a channel and prints "full", after which the test merges the
 * sides. It then checks that the events and messages of the other side have arrived.
 */
static void use_merge(void)
{
	SaMsgQueueCreationAttributesT limits = { SA_MSG_QUEUE_PERSISTENT, { LARGE, 1, 1, 1 }, 0 };
	SaMsgMessageT message = { .size = 1, .data = "x" };
	SaEvtChannelHandleT channel;
	SaMsgQueueStatusT status;
	SaMsgQueueHandleT queue;
	SaEvtEventHandleT event;
	SaMsgHandleT messages;
	SaEvtHandleT events;
	SaEvtEventIdT id;

	CALL(saMsgInitialize(&messages, &(SaMsgCallbacksT){ .saMsgMessageReceivedCallback = on_queued }, VERSION));
	CALL(saMsgQueueOpen(messages, NAME, &limits, SA_MSG_QUEUE_CREATE, SA_TIME_END, &queue));
	for (int i = 0; i < MESSAGES; i++)
		CALL(saMsgMessageSendAsync(messages, i, NAME, &message, 0));
	CALL(saMsgQueueClose(queue));
	CALL(saMsgQueueOpen(messages, NAME, NULL, SA_MSG_QUEUE_RECEIVE_CALLBACK, SA_TIME_END, &queue));
	while (received < MESSAGES)
		CALL(saMsgDispatch(messages, SA_DISPATCH_ONE));

	CALL(saEvtInitialize(&events, &(SaEvtCallbacksT){ NULL, on_event }, VERSION));
	CALL(saEvtChannelOpen(events, NAME, 7, SA_TIME_END, &channel));
	CALL(saEvtEventAllocate(channel, &event));
	CALL(saEvtEventAttributesSet(event, NULL, SA_EVT_LOWEST_PRIORITY, 600000000000LL, NAME));
	for (int i = 0; i < EVENTS; i++)
		CALL(saEvtEventPublish(event, "x", 1, &id));
	CALL(saEvtEventSubscribe(channel, &(SaEvtEventFilterArrayT){ 0, NULL }, 1));
	for (received = 0; received < EVENTS;)
		CALL(saEvtDispatch(events, SA_DISPATCH_ONE));
	puts("full");
	fflush(stdout);

	for (received = 0; received < EVENTS;)
		CALL(saEvtDispatch(events, SA_DISPATCH_ONE));
	CALL(saMsgQueueStatusGet(messages, NAME, &status));
	REQUIRE(status.saMsgQueueUsage[0].numberOfMessages == 2 * MESSAGES);
	/*
	 * After the merge, the queue handle is valid on only one side. saMsgMessageCancel is called only to find out
	 * whether the handle is still valid here.
	 */
	if (saMsgMessageCancel(queue) != SA_AIS_ERR_BAD_HANDLE)
		for (received = 0; received < MESSAGES;)
			CALL(saMsgDispatch(messages, SA_DISPATCH_ONE));
}

static void on_grant(SaInvocationT invocation, SaLckLockStatusT status, SaAisErrorT error)
{
	(void)invocation, (void)status;
	REQUIRE(error == SA_AIS_OK);
	received++;
}

static void use_lck(void)
{
	SaLckResourceHandleT resource;
	SaLckHandleT service;
	SaLckLockIdT lock;

	CALL(saLckInitialize(&service, &(SaLckCallbacksT){ .saLckLockGrantCallback = on_grant }, VERSION));
	CALL(saLckResourceOpen(service, NAME, SA_LCK_RESOURCE_CREATE, SA_TIME_END, &resource));
	for (int i = 0; i < 4096; i++)
		CALL(saLckResourceLockAsync(resource, i, &lock, SA_LCK_PR_LOCK_MODE, 0, 0));
	while (received < 4096)
		CALL(saLckDispatch(service, SA_DISPATCH_ALL));
	CALL(saLckResourceClose(resource));
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data, size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)data;
	received += len;
}

static void on_members(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members, size_t count,
		       const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count)
{
	struct iovec message = { NULL, TRANSFER };

	(void)group, (void)members, (void)left, (void)left_count;
	if (count == MEMBERS && joined_count > 0 && joined[0].pid == (uint32_t)getpid()) {
		message.iov_base = calloc(1, TRANSFER);
		CALL(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1));
	}
}

/* The last member to join sends one message to all. */
static void take_part(void)
{
	cpg_handle_t handle;

	CALL(cpg_initialize(&handle, &(cpg_callbacks_t){ on_message, on_members }));
	CALL(cpg_join(handle, &(struct cpg_name){ 5, "heavy" }));
	while (received < TRANSFER)
		CALL(cpg_dispatch(handle, CS_DISPATCH_ONE));
}

static void use_cpg(void)
{
	in_parallel(MEMBERS, take_part);
}

static void on_evs(evs_handle_t handle, unsigned int node, const void *data, size_t len)
{
	(void)handle, (void)node, (void)data;
	received += len;
}

/*
 * Opens as many connections as a node accepts, all in one group, and sends `count` messages to that group. Only the
 * last connection dispatches. To widen the flow-control window first, the function sends `unread` messages to a group
 * without members.
 */
static void fan_out(int unread, int count, size_t size)
{
	struct iovec message = { calloc(1, size), size };
	evs_handle_t handle;

	REQUIRE(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 4 * CONNECTIONS, 4 * CONNECTIONS }) == 0);
	for (int i = 0; i < CONNECTIONS; i++) {
		CALL(evs_initialize(&handle, &(evs_callbacks_t){ on_evs, NULL }));
		CALL(evs_join(handle, &(struct evs_group){ "heavy" }, 1));
	}
	for (int i = 0; i < unread; i++)
		CALL(evs_mcast_groups(handle, EVS_TYPE_AGREED, &(struct evs_group){ "nobody" }, 1, &message, 1));
	for (int i = 0; i < count; i++)
		CALL(evs_mcast_joined(handle, EVS_TYPE_AGREED, &message, 1));
	while (received < count * (long)size)
		CALL(evs_dispatch(handle, CS_DISPATCH_ONE));
}

static void use_evs(void)
{
	fan_out(0, 1, 1000000);
}

static void use_evs_short(void)
{
	fan_out(0, 5000, 1);
}

static void use_evs_medium(void)
{
	fan_out(0, 1000, 1000);
}

static void use_evs_window(void)
{
	fan_out(100000, 15000, 1);
}

static void on_change(cmap_handle_t handle, cmap_track_handle_t tracker, int32_t event, const char *key,
		      struct cmap_notify_value new, struct cmap_notify_value old, void *context)
{
	(void)handle, (void)tracker, (void)event, (void)key, (void)new, (void)old, (void)context;
	received++;
}

static void track_and_change(void)
{
	static char value[16000];
	cmap_track_handle_t tracker;
	cmap_handle_t config, stats;
	char key[32];

	CALL(cmap_initialize(&config));
	CALL(cmap_initialize_map(&stats, CMAP_MAP_STATS));
	for (int i = 0; i < 4096; i++) {
		sprintf(key, "stats.ipcs.%d.%d", getpid(), i);
		CALL(cmap_track_add(stats, key, CMAP_TRACK_MODIFY, on_change, NULL, &tracker));
	}
	sprintf(key, "heavy.%d", getpid());
	for (int i = 0; i < 4096; i++)
		CALL(cmap_track_add(config, key, CMAP_TRACK_ADD, on_change, NULL, &tracker));
	CALL(cmap_set(config, key, value, sizeof(value), CMAP_VALUETYPE_BINARY));
	while (received < 4096)
		CALL(cmap_dispatch(config, CS_DISPATCH_ONE));
	/* Stay connected until the daemon has polled the tracked statistics, which it does every 1.5 s. */
	usleep(1600000);
}

static void query_often(void)
{
	for (int i = 0; i < 100; i++) {
		struct votequorum_info info;
		cmap_iter_handle_t iteration;
		votequorum_handle_t votes;
		cmap_handle_t stats;

		CALL(votequorum_initialize(&votes, NULL));
		CALL(votequorum_getinfo(votes, 0, &info));
		CALL(cmap_initialize_map(&stats, CMAP_MAP_STATS));
		if (i % 25 == 24)
			CALL(cmap_iter_init(stats, "stats.", &iteration));
	}
}

/* Adds many trackers that match no key, and then opens connections, which create thousands of statistics keys. */
static void use_trackers(void)
{
	cmap_track_handle_t tracker;
	cmap_handle_t stats;
	char key[32];

	for (int i = 0; i < 32 * 4096; i++) {
		if (i % 4096 == 0)
			CALL(cmap_initialize_map(&stats, CMAP_MAP_STATS));
		sprintf(key, "stats.ipcs.none%d", i);
		CALL(cmap_track_add(stats, key, CMAP_TRACK_ADD | CMAP_TRACK_DELETE | CMAP_TRACK_PREFIX, on_change, NULL, &tracker));
	}
	in_parallel(4, query_often);
}

static void use_cmap(void)
{
	in_parallel(4, track_and_change);
}

static void use_connections(void)
{
	in_parallel(5, query_often);
}

int main(int argc, char **argv)
{
	static const struct { const char *name; void (*run)(void); } uses[] = {
		{ "ckpt", use_ckpt }, { "msg", use_msg }, { "evt", use_evt }, { "lck", use_lck },
		{ "cpg", use_cpg }, { "evs", use_evs }, { "cmap", use_cmap }, { "connections", use_connections },
		{ "evs-short", use_evs_short }, { "retained", use_retained }, { "vector", write_vector },
		{ "sections", use_sections }, { "list", list_sections }, { "delete", delete_checkpoint },
		{ "trackers", use_trackers }, { "evs-medium", use_evs_medium }, { "evs-window", use_evs_window },
		{ "merge", use_merge },
	};

	for (size_t i = 0; argc == 2 && i < sizeof(uses) / sizeof(*uses); i++)
		if (!strcmp(argv[1], uses[i].name)) {
			uses[i].run();
			return 0;
		}
	return 2;
}
