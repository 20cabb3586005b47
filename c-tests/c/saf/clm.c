/*
 * Tests every function of libSaClm, the cluster membership service, in a ring of nodes 1 to 3. See saf.h for how the
 * steps are run.
 */
#include "saf.h"
#include <arpa/inet.h>
#include <saClm.h>

LIFE_CYCLE(Clm, 'B', 1)

static SaClmHandleT service;
/*
 * `members` is the member count of the last notification, and `unchanged` is the number of its entries with
 * SA_CLM_NODE_NO_CHANGE. `tracking` holds the flags that the step "track" was given.
 */
static unsigned members, unchanged, tracking;
static SaClmClusterChangesT last_change[4];

static void on_node(SaInvocationT invocation, const SaClmClusterNodeT *node, SaAisErrorT error)
{
	on_open(invocation, node->nodeId, error);
}

static void on_track(const SaClmClusterNotificationBufferT *buffer, SaUint32T count, SaAisErrorT error)
{
	static SaUint64T view;

	OK(error);
	CHECK(buffer->viewNumber > view);
	view = buffer->viewNumber;
	members = count;
	unchanged = 0;
	for (unsigned i = 0; i < buffer->numberOfItems; i++) {
		SaClmClusterNotificationT *entry = &buffer->notification[i];

		EQUAL(entry->clusterNode.member, entry->clusterChange != SA_CLM_NODE_LEFT);
		if (entry->clusterChange == SA_CLM_NODE_NO_CHANGE)
			unchanged++;
		else
			last_change[entry->clusterNode.nodeId] = entry->clusterChange;
	}
}

/* Starts tracking. n holds the SA_TRACK_* flags. */
STEP(track)
{
	OK(saClmInitialize(&service, &(SaClmCallbacksT){ on_node, on_track }, VERSION('B', 1)));
	OK(saClmClusterTrack(service, tracking = n, NULL));
}

/* Waits until node n is reported to have left. */
STEP(left)
{
	DISPATCH_UNTIL(Clm, service, last_change[n] == SA_CLM_NODE_LEFT && members == 2);
	EQUAL(unchanged == 0, tracking == SA_TRACK_CHANGES_ONLY);
}

/* Waits until node n is reported to have joined. */
STEP(joined)
{
	DISPATCH_UNTIL(Clm, service, last_change[n] == SA_CLM_NODE_JOINED && members == 3);
}

/* n is the id of the local node. */
STEP(calls)
{
	SaClmClusterNotificationBufferT buffer = { 0, 0, NULL };
	SaClmClusterNodeT node;

	OK(saClmInitialize(&service, NULL, VERSION('B', 1)));
	FAILS(INIT, saClmClusterTrack(service, SA_TRACK_CURRENT, NULL));
	FAILS(INIT, saClmClusterTrack(service, SA_TRACK_CHANGES, &buffer));
	FAILS(INIT, saClmClusterNodeGetAsync(service, 1, 1));
	FAILS(BAD_FLAGS, saClmClusterTrack(service, SA_TRACK_CHANGES | SA_TRACK_CHANGES_ONLY, NULL));
	FAILS(BAD_FLAGS, saClmClusterTrack(service, 8, NULL));
	FAILS(TIMEOUT, saClmClusterNodeGet(service, 1, 0, &node));
	FAILS(INVALID_PARAM, saClmClusterNodeGet(service, 1, LONG, NULL));
	FAILS(INVALID_PARAM, saClmClusterNodeGet(service, 4, LONG, &node));
	OK(saClmClusterNodeGet(service, SA_CLM_LOCAL_NODE_ID, LONG, &node));
	EQUAL(node.nodeId, n);
	EQUAL(ntohl(inet_addr((char *)node.nodeAddress.value)) & 255, n);
	CHECK(node.nodeAddress.family == SA_CLM_AF_INET && named(&node.nodeName, (char *)node.nodeAddress.value));
	CHECK(node.member && recent(node.bootTimestamp));
	OK(saClmClusterTrack(service, SA_TRACK_CURRENT, &buffer));
	EQUAL(buffer.numberOfItems, 3);
	EQUAL(buffer.notification[n - 1].clusterNode.bootTimestamp, node.bootTimestamp);
	OK(saClmFinalize(service));

	step_track(SA_TRACK_CURRENT | SA_TRACK_CHANGES_ONLY);
	DISPATCH_UNTIL(Clm, service, members == 3);
	EQUAL(unchanged, 3);
	OK(saClmClusterTrackStop(service));
	buffer.numberOfItems = 2;
	FAILS(NO_SPACE, saClmClusterTrack(service, SA_TRACK_CURRENT | SA_TRACK_CHANGES, &buffer));
	FAILS(NOT_EXIST, saClmClusterTrackStop(service));
	OK(saClmClusterTrack(service, SA_TRACK_CURRENT, &buffer));
	free(buffer.notification);
	OK(saClmClusterNodeGetAsync(service, 7, 2));
	DISPATCH_UNTIL(Clm, service, completed.invocation == 7);
	CHECK(completed.error == SA_AIS_OK && completed.value == 2);
	OK(saClmClusterNodeGetAsync(service, 8, 4));
	DISPATCH_UNTIL(Clm, service, completed.invocation == 8);
	FAILS(INVALID_PARAM, completed.error);
}
