/* Calls the current libraries while malloc fails. Ordinary calls and events must work, and the others report it. */
#include "starve.h"

#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/evs.h>
#include <corosync/quorum.h>
#include <corosync/sam.h>
#include <corosync/votequorum.h>
#include <string.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

/* More rounds than the libraries' reserve has blocks, so that a leak exhausts it. */
enum { ROUNDS = 400, VALUE_MAX = 16 * 1024, MANY = 4000 };

static char data[2 << 20];
static struct iovec small = { data, 100 }, parts[MANY];
/* The length or count that the last callback received. */
static size_t received;

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message,
	size_t len)
{
	received = len;
}

static void on_evs_message(hdb_handle_t handle, unsigned int node, const void *message, size_t len)
{
	received = len;
}

static void on_key(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
	struct cmap_notify_value now, struct cmap_notify_value before, void *context)
{
	EXPECT(memcmp(now.data, data, now.len), 0);
	received = now.len;
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count, uint32_t *nodes)
{
	received = count;
}

static void on_votes(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
	votequorum_node_t nodes[])
{
	received = count;
}

#define RECEIVE(dispatch, handle, expected) \
	do { \
		for (received = 0; !received;) \
			OK(dispatch(handle, CS_DISPATCH_ONE)); \
		EXPECT(received, expected); \
	} while (0)

static void cpg(void)
{
	struct cpg_name group = { 7, "starved" };
	struct cpg_address members[CPG_MEMBERS_MAX];
	cpg_iteration_handle_t iteration;
	cpg_handle_t handle;
	unsigned int node;
	void *buffer;
	int count;

	OK(cpg_initialize(&handle, &(cpg_callbacks_t){ .cpg_deliver_fn = on_message }));
	allowed = 0;
	OK(cpg_local_get(handle, &node));
	EXPECT(node, 1);
	/* A thread's first dispatch call needs the heap. */
	UNTIL_REFUSED(cpg_dispatch(handle, CS_DISPATCH_ALL));
	OK(cpg_join(handle, &group));
	allowed = 0;
	for (int round = 0; round < ROUNDS; round++) {
		OK(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &small, 1));
		RECEIVE(cpg_dispatch, handle, small.iov_len);
		OK(cpg_membership_get(handle, &group, members, &count));
		EXPECT(count, 1);
	}
	/* A refused iterator must not count against the daemon's limit. */
	for (int round = 0; round < ROUNDS; round++)
		EXPECT(cpg_iteration_initialize(handle, CPG_ITERATION_ALL, NULL, &iteration), NO_MEMORY);
	OK(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &(struct iovec){ data, sizeof(data) }, 1));
	EXPECT(cpg_dispatch(handle, CS_DISPATCH_ONE), NO_MEMORY);
	/* The message has stayed pending. */
	allowed = UNLIMITED;
	RECEIVE(cpg_dispatch, handle, sizeof(data));
	/* The first entry stays NULL, which makes the library copy the array. */
	for (int i = 1; i < MANY; i++)
		parts[i] = (struct iovec){ data, 1 };
	AT_EACH_ALLOCATION(cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, MANY));
	RECEIVE(cpg_dispatch, handle, MANY - 1);
	/* The last fragment of this message has many parts. */
	parts[0] = (struct iovec){ data, sizeof(data) };
	AT_EACH_ALLOCATION(cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, MANY));
	UNTIL_REFUSED(cpg_zcb_alloc(handle, 4 << 20, &buffer));
	allowed = 0;
	OK(cpg_leave(handle, &group));
	OK(cpg_finalize(handle));
}

static void evs(void)
{
	static struct evs_group groups[MANY] = { { "starved" } };
	evs_handle_t handle;
	unsigned int node;
	size_t count = 1;

	OK(evs_initialize(&handle, &(evs_callbacks_t){ .evs_deliver_fn = on_evs_message }));
	OK(evs_dispatch(handle, CS_DISPATCH_ALL));
	UNTIL_REFUSED(evs_join(handle, groups, 1));
	AT_EACH_ALLOCATION(evs_mcast_groups(handle, EVS_TYPE_AGREED, groups, MANY, &small, 1));
	allowed = 0;
	RECEIVE(evs_dispatch, handle, small.iov_len);
	OK(evs_membership_get(handle, NULL, &node, &count));
	EXPECT(evs_leave(handle, groups, MANY), NO_MEMORY);
	OK(evs_leave(handle, groups, 1));
	OK(evs_finalize(handle));
}

static void cmap(void)
{
	static char copy[VALUE_MAX];
	cmap_track_handle_t track;
	cmap_handle_t handle;
	size_t len = sizeof(copy);
	char *text;

	OK(cmap_initialize(&handle));
	OK(cmap_dispatch(handle, CS_DISPATCH_ALL));
	OK(cmap_track_add(handle, "starved", CMAP_TRACK_ADD | CMAP_TRACK_MODIFY, on_key, NULL, &track));
	UNTIL_REFUSED(cmap_track_add(handle, "other", CMAP_TRACK_ADD, on_key, NULL, &track));
	allowed = 0;
	for (int round = 0; round < ROUNDS; round++) {
		memset(data, 'a' + round % 26, VALUE_MAX - 1);
		OK(cmap_set_string(handle, "starved", data));
		RECEIVE(cmap_dispatch, handle, VALUE_MAX);
		OK(cmap_get(handle, "starved", copy, &len, NULL));
		EXPECT(strcmp(copy, data), 0);
	}
	EXPECT(cmap_get_string(handle, "starved", &text), NO_MEMORY);
	OK(cmap_finalize(handle));
}

static void cfg(void)
{
	corosync_cfg_node_address_t address;
	corosync_cfg_handle_t handle;
	char **names, **states;
	unsigned int node, links;
	int count;

	OK(corosync_cfg_initialize(&handle, NULL));
	AT_EACH_ALLOCATION(corosync_cfg_ring_status_get(handle, &names, &states, &links));
	allowed = 0;
	OK(corosync_cfg_local_get(handle, &node));
	OK(corosync_cfg_get_node_addrs(handle, node, 1, &count, &address));
	OK(corosync_cfg_finalize(handle));
}

static void quorum(void)
{
	quorum_handle_t handle;
	uint32_t type;
	int quorate;

	OK(quorum_initialize(&handle, &(quorum_callbacks_t){ on_quorum }, &type));
	OK(quorum_dispatch(handle, CS_DISPATCH_ALL));
	allowed = 0;
	OK(quorum_getquorate(handle, &quorate));
	OK(quorum_trackstart(handle, CS_TRACK_CURRENT));
	RECEIVE(quorum_dispatch, handle, 1);
	OK(quorum_finalize(handle));
}

static void votequorum(void)
{
	struct votequorum_info info;
	votequorum_handle_t handle;

	OK(votequorum_initialize(&handle, &(votequorum_callbacks_t){ .votequorum_quorum_notify_fn = on_votes }));
	OK(votequorum_dispatch(handle, CS_DISPATCH_ALL));
	allowed = 0;
	OK(votequorum_getinfo(handle, 0, &info));
	OK(votequorum_trackstart(handle, 0, CS_TRACK_CURRENT));
	RECEIVE(votequorum_dispatch, handle, 1);
	OK(votequorum_finalize(handle));
}

/* The supervisor has no heap for its whole life. */
static void sam(void)
{
	OK(sam_initialize(0, SAM_RECOVERY_POLICY_QUORUM_QUIT | SAM_RECOVERY_POLICY_CMAP));
	allowed = 0;
	OK(sam_register(NULL));
	OK(sam_start());
	OK(sam_data_store(data, 100));
	EXPECT(sam_data_store(data, sizeof(data)), NO_MEMORY);
	allowed = UNLIMITED;
	EXPECT(sam_data_store(data, sizeof(data)), NO_MEMORY);
	OK(sam_finalize());
}

int main(void)
{
	void (*const libraries[])(void) = { cpg, evs, cmap, cfg, quorum, votequorum, sam };

	for (size_t i = 0; i < sizeof(libraries) / sizeof(libraries[0]); i++) {
		libraries[i]();
		allowed = UNLIMITED;
	}
	puts("done");
	return 0;
}
