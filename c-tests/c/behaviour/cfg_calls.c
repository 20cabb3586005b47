/*
 * Prints the result of each libcfg call on a single-node cluster, with valid and invalid arguments. The node has a
 * loopback address.
 */
#include "observe.h"

#include <arpa/inet.h>
#include <corosync/cfg.h>

static void on_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags)
{
	(void)handle;
	printf("  shutdown requested, flags %d\n", (int)flags);
}

static void show_status(corosync_cfg_handle_t handle, unsigned int node)
{
	struct corosync_cfg_node_status_v1 status;
	cs_error_t error;

	memset(&status, 0xee, sizeof(status));
	error = corosync_cfg_node_status_get(handle, node, CFG_NODE_STATUS_V1, &status);
	printf("status of node %u: %s\n", node, code(error));
	if (error != CS_OK)
		return;
	printf("  version %d nodeid %u reachable %d remote %d external %d onwire %d %d %d\n", (int)status.version,
	       status.nodeid, status.reachable, status.remote, status.external, status.onwire_min, status.onwire_max,
	       status.onwire_ver);
	for (int i = 0; i < CFG_MAX_LINKS; i++) {
		const struct corosync_knet_link_status_v1 *link = &status.link_status[i];

		if (link->enabled || link->connected || link->dynconnected || link->mtu || link->src_ipaddr[0] ||
		    link->dst_ipaddr[0])
			printf("  link %d: enabled %d connected %d dynconnected %d mtu %u src '%s' dst '%s'\n", i,
			       link->enabled, link->connected, link->dynconnected, link->mtu, link->src_ipaddr,
			       link->dst_ipaddr);
	}
}

static void show_addresses(corosync_cfg_handle_t handle, unsigned int node, size_t capacity)
{
	corosync_cfg_node_address_t list[8];
	int count = -7;
	cs_error_t error;

	memset(list, 0, sizeof(list));
	error = corosync_cfg_get_node_addrs(handle, node, capacity, &count, list);
	printf("addresses of node %u, room for %zu: %s\n", node, capacity, code(error));
	if (error != CS_OK)
		return;
	printf("  %d\n", count);
	for (int i = 0; i < count && i < (int)capacity; i++) {
		const struct sockaddr_in *in = (const struct sockaddr_in *)list[i].address;

		printf("  length %d family %d %s\n", list[i].address_length, in->sin_family, inet_ntoa(in->sin_addr));
	}
}

static void show_ring(corosync_cfg_handle_t handle)
{
	char **names = NULL, **status = NULL;
	unsigned int count = 0;
	cs_error_t error = corosync_cfg_ring_status_get(handle, &names, &status, &count);

	printf("ring status: %s, %u\n", code(error), count);
	for (unsigned int i = 0; error == CS_OK && i < count; i++) {
		printf("  '%s' '%s'\n", names[i], status[i]);
		free(names[i]);
		free(status[i]);
	}
	free(names);
	free(status);
}

int main(void)
{
	corosync_cfg_callbacks_t callbacks = {on_shutdown};
	corosync_cfg_handle_t handle = 0, other = 0;
	struct corosync_cfg_node_status_v1 status;
	char reason[400];
	unsigned int node = 0;
	int32_t fd = -1;

	begin();
	section("local node status and addresses");
	SHOW(corosync_cfg_initialize(&handle, NULL));
	SHOW(corosync_cfg_initialize(&other, &callbacks));
	printf("handles differ: %d\n", handle != other && handle != 0);
	SHOW(corosync_cfg_fd_get(handle, &fd));
	printf("fd is valid: %d\n", fd > 2);
	SHOW(corosync_cfg_local_get(handle, &node));
	printf("node %u\n", node);
	show_status(handle, 1);
	show_status(handle, 2);
	show_status(handle, 0);
	show_addresses(handle, 1, 8);
	show_addresses(handle, 0, 8);
	show_addresses(handle, 1, 0);
	show_addresses(handle, 2, 8);
	show_ring(handle);
	SHOW(corosync_cfg_reopen_log_files(handle));

	section("invalid arguments");
	SHOW(corosync_cfg_node_status_get(handle, 1, CFG_NODE_STATUS_V1, NULL));
	SHOW(corosync_cfg_node_status_get(handle, 1, (corosync_cfg_node_status_version_t)2, &status));
	SHOW(corosync_cfg_node_status_get(handle, 1, (corosync_cfg_node_status_version_t)0, &status));
	SHOW(corosync_cfg_kill_node(handle, 77, "no such node"));
	SHOW(corosync_cfg_kill_node(handle, 0, "no node at all"));
	memset(reason, 'x', sizeof(reason));
	reason[CS_MAX_NAME_LENGTH] = 0;
	SHOW(corosync_cfg_kill_node(handle, 77, reason));
	reason[CS_MAX_NAME_LENGTH - 1] = 0;
	SHOW(corosync_cfg_kill_node(handle, 77, reason));

	section("dispatch with no pending event");
	SHOW(corosync_cfg_dispatch(other, CS_DISPATCH_ALL));
	SHOW(corosync_cfg_dispatch(other, CS_DISPATCH_ONE_NONBLOCKING));

	section("tracking");
	SHOW(corosync_cfg_trackstart(other, 0));
	SHOW(corosync_cfg_trackstart(other, 0));
	SHOW(corosync_cfg_replyto_shutdown(other, COROSYNC_CFG_SHUTDOWN_FLAG_YES));
	SHOW(corosync_cfg_trackstop(other));
	SHOW(corosync_cfg_trackstop(other));
	SHOW(corosync_cfg_trackstop(handle));

	section("calls after finalize");
	SHOW(corosync_cfg_finalize(handle));
	SHOW(corosync_cfg_finalize(handle));
	SHOW(corosync_cfg_finalize(0));
	SHOW(corosync_cfg_fd_get(handle, &fd));
	SHOW(corosync_cfg_local_get(handle, &node));
	SHOW(corosync_cfg_dispatch(handle, CS_DISPATCH_ALL));
	SHOW(corosync_cfg_node_status_get(handle, 1, CFG_NODE_STATUS_V1, &status));
	SHOW(corosync_cfg_kill_node(handle, 1, "x"));
	SHOW(corosync_cfg_trackstart(handle, 0));
	SHOW(corosync_cfg_trackstop(handle));
	SHOW(corosync_cfg_try_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST));
	SHOW(corosync_cfg_replyto_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_NO));
	SHOW(corosync_cfg_reload_config(handle));
	SHOW(corosync_cfg_reopen_log_files(handle));
	SHOW(corosync_cfg_finalize(other));
	return 0;
}
