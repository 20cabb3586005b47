/* The calls and callbacks of libcfg. Each shutdown is vetoed, and only absent nodes are killed. */
#include "player.h"

#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <pthread.h>

static bool tracking[SLOTS];
static corosync_cfg_handle_t requester, objector;

static void on_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags)
{
	note(enter_callback(handle), "shutdown callback: flags %u", flags);
	act_in_callback();
}

static cs_error_t initialize(struct slot *slot, uint64_t *handle)
{
	corosync_cfg_callbacks_t callbacks = {on_shutdown};

	return corosync_cfg_initialize(handle, slot->has_callbacks ? &callbacks : NULL);
}

static bool start_tracking(struct slot *slot)
{
	unsigned flags = below(8);

	tracking[slot->number] |= report(slot, corosync_cfg_trackstart(slot->handle, flags), "trackstart(%u)", flags);
	return tracking[slot->number];
}

static void stop_tracking(struct slot *slot)
{
	report(slot, corosync_cfg_trackstop(slot->handle), "trackstop");
	tracking[slot->number] = false;
}

static void change_tracking(struct slot *slot)
{
	if (one_in(4))
		stop_tracking(slot);
	else
		start_tracking(slot);
}

/* QUIRKS.md, cfg: corosync keeps the connection of a client that has replied, and would wait for its vote. */
static cs_error_t stop_and_finalize(uint64_t handle)
{
	for (unsigned i = 0; i < SLOTS; i++) {
		if (tracking[i] && slots[i].handle == handle)
			stop_tracking(&slots[i]);
	}
	return corosync_cfg_finalize(handle);
}

static void prepare_votes(void)
{
	cmap_handle_t map;

	REQUIRE(cmap_initialize(&map) == CS_OK);
	REQUIRE(cmap_set_uint32(map, "cfg.shutdown_timeout", 2000 * TIMEOUT_S) == CS_OK);
	REQUIRE(cmap_finalize(map) == CS_OK);
	REQUIRE(corosync_cfg_initialize(&requester, NULL) == CS_OK);
	REQUIRE(corosync_cfg_initialize(&objector, NULL) == CS_OK);
	REQUIRE(corosync_cfg_trackstart(objector, 0) == CS_OK);
}

static void *request_shutdown(void *result)
{
	*(cs_error_t *)result = corosync_cfg_try_shutdown(requester, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST);
	return NULL;
}

/* QUIRKS.md, cfg: corosync counts every reply, so each tracking handle replies exactly once. */
static cs_error_t hold_vote(struct slot *slot)
{
	static pthread_once_t prepared = PTHREAD_ONCE_INIT;
	cs_error_t result;
	pthread_t thread;

	pthread_once(&prepared, prepare_votes);
	REQUIRE(pthread_create(&thread, NULL, request_shutdown, &result) == 0);
	REQUIRE(corosync_cfg_dispatch(objector, CS_DISPATCH_ONE) == CS_OK);
	REQUIRE(corosync_cfg_try_shutdown(slot->handle, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST) ==
		(slot->open ? CS_ERR_EXIST : CS_ERR_BAD_HANDLE));
	for (unsigned i = 0; i < SLOTS; i++) {
		if (tracking[i])
			REQUIRE(corosync_cfg_replyto_shutdown(slots[i].handle, i % 2) == CS_OK);
	}
	REQUIRE(corosync_cfg_replyto_shutdown(objector, COROSYNC_CFG_SHUTDOWN_FLAG_NO) == CS_OK);
	REQUIRE(pthread_join(thread, NULL) == 0);
	return result;
}

static void try_shutdown(struct slot *slot)
{
	report(slot, hold_vote(slot), "try_shutdown");
	barrier();
}

static void reply_without_vote(struct slot *slot)
{
	report(slot, corosync_cfg_replyto_shutdown(slot->handle, below(3)), "replyto_shutdown");
}

static void kill_absent_node(struct slot *slot)
{
	unsigned node = ONE_OF(0, 3, UINT32_MAX), length = ONE_OF(0, 5, 255, 256);

	report(slot, corosync_cfg_kill_node(slot->handle, node, name_of_length(length)), "kill_node(%u, length %u)",
	       node, length);
}

static void get_local_node(struct slot *slot)
{
	unsigned node = UNSET;
	cs_error_t result = corosync_cfg_local_get(slot->handle, &node);

	report(slot, result, "local_get: %u", node);
}

static void get_addresses(struct slot *slot)
{
	corosync_cfg_node_address_t addresses[2] = {0};
	unsigned node = below(4), capacity = below(COUNT(addresses) + 1);
	int count = UNSET;
	cs_error_t result = corosync_cfg_get_node_addrs(slot->handle, node, capacity, &count, addresses);

	/* QUIRKS.md, cfg: corosync's outputs are uninitialized for an unknown node. */
	if (report(slot, result, "get_node_addrs(%u, %u)", node, capacity))
		note(slot, "%d addresses %x", count, checksum(addresses, sizeof(addresses)));
}

static void get_node_status(struct slot *slot)
{
	struct corosync_cfg_node_status_v1 status = {0}, *out = or_null(&status);
	unsigned node = below(4), version = one_in(6) ? ONE_OF(0, 2) : CFG_NODE_STATUS_V1;
	cs_error_t result = corosync_cfg_node_status_get(slot->handle, node, version, out);

	if (!report(slot, result, "node_status_get(%u, %u, %s)", node, version, nullness(out)))
		return;
	note(slot, "version %u, node %u, reachable %u, remote %u, external %u, on wire %u %u %u", status.version,
	     status.nodeid, status.reachable, status.remote, status.external, status.onwire_min, status.onwire_max,
	     status.onwire_ver);
	for (unsigned i = 0; i < 2; i++) {
		struct corosync_knet_link_status_v1 *link = &status.link_status[i];

		note(slot, "link %u: enabled %u, connected %u %u, MTU %u, from '%s' to '%s'", i, link->enabled,
		     link->connected, link->dynconnected, link->mtu, link->src_ipaddr, link->dst_ipaddr);
	}
}

static void get_ring_status(struct slot *slot)
{
	char **names, **states;
	unsigned count;

	if (!report(slot, corosync_cfg_ring_status_get(slot->handle, &names, &states, &count), "ring_status_get"))
		return;
	for (unsigned i = 0; i < count; i++) {
		note(slot, "link '%s': '%s'", names[i], states[i]);
		free(names[i]);
		free(states[i]);
	}
	free(names);
	free(states);
}

static void reopen_logs(struct slot *slot)
{
	report(slot, corosync_cfg_reopen_log_files(slot->handle), "reopen_log_files");
}

void await_reload(void)
{
	cmap_handle_t map;
	uint8_t reloading;

	REQUIRE(cmap_initialize(&map) == CS_OK);
	while (cmap_get_uint8(map, "config.totemconfig_reload_in_progress", &reloading) == CS_OK && reloading)
		usleep(200);
	REQUIRE(cmap_finalize(map) == CS_OK);
}

static void reload(struct slot *slot)
{
	/* QUIRKS.md, cfg: the notifications of a reload that resets the votes depend on which node is faster. */
	if (slot->open && !restore_configured_votes())
		return;
	if (report(slot, corosync_cfg_reload_config(slot->handle), "reload_config"))
		run_on_peer(AWAIT_RELOAD);
}

static void round_trip(struct slot *slot)
{
	struct corosync_cfg_node_status_v1 status;

	REQUIRE(corosync_cfg_node_status_get(slot->handle, local_node, CFG_NODE_STATUS_V1, &status) == CS_OK);
}

static const struct action actions[] = {
	{8, change_tracking}, {8, try_shutdown}, {2, reply_without_vote}, {3, kill_absent_node}, {2, get_local_node},
	{5, get_addresses}, {5, get_node_status}, {2, get_ring_status}, {1, reopen_logs}, {1, reload}, {0, NULL},
};

const struct library cfg_library = {
	.name = "cfg",
	.initialize = initialize,
	.finalize = stop_and_finalize,
	.fd_get = corosync_cfg_fd_get,
	.dispatch = corosync_cfg_dispatch,
	.subscribe = start_tracking,
	.round_trip = round_trip,
	.cause_event = hold_vote,
	.actions = actions,
};
