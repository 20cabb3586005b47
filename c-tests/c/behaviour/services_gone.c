/*
 * Kills the daemon, and prints the results of libcmap, libcfg, libquorum and libvotequorum: first of a thread that was
 * blocked in each dispatch function, and then of the other calls.
 */
#include "observe.h"
#include "kill.h"

#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <pthread.h>

static cmap_handle_t map;
static corosync_cfg_handle_t cfg;
static quorum_handle_t quorum;
static votequorum_handle_t votes;

static void *wait_map(void *handle)
{
	return (void *)(intptr_t)cmap_dispatch(*(uint64_t *)handle, CS_DISPATCH_BLOCKING);
}

static void *wait_cfg(void *handle)
{
	return (void *)(intptr_t)corosync_cfg_dispatch(*(uint64_t *)handle, CS_DISPATCH_BLOCKING);
}

static void *wait_quorum(void *handle)
{
	return (void *)(intptr_t)quorum_dispatch(*(uint64_t *)handle, CS_DISPATCH_BLOCKING);
}

static void *wait_votes(void *handle)
{
	return (void *)(intptr_t)votequorum_dispatch(*(uint64_t *)handle, CS_DISPATCH_BLOCKING);
}

static void changed(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
		    struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *data)
{
	(void)handle, (void)track, (void)event, (void)key, (void)new_value, (void)old_value, (void)data;
}

static void hangs_up(int fd)
{
	struct pollfd polled = {fd, POLLIN, 0};

	while (poll(&polled, 1, TIMEOUT_MS) == 1 && !(polled.revents & POLLHUP))
		usleep(1000);
	printf("hangs up: %s\n", polled.revents & POLLHUP ? "yes" : "no");
}

static void cmap_calls(cmap_iter_handle_t iter, cmap_track_handle_t track)
{
	char key[CMAP_KEYNAME_MAXLEN + 1], *text;
	const void *context;
	uint32_t number;
	size_t len;
	int fd;

	section("cmap");
	SHOW(cmap_fd_get(map, &fd));
	hangs_up(fd);
	SHOW(cmap_context_set(map, NULL));
	SHOW(cmap_context_get(map, &context));
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE));
	SHOW(cmap_dispatch(map, CS_DISPATCH_ALL));
	SHOW(cmap_dispatch(map, CS_DISPATCH_BLOCKING));
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(cmap_set_uint32(map, "tests.key", 1));
	SHOW(cmap_set_uint32(map, "t", 1));
	SHOW(cmap_get_uint32(map, "tests.key", &number));
	SHOW(cmap_get(map, "tests.key", NULL, &len, NULL));
	SHOW(cmap_get_string(map, "totem.version", &text));
	SHOW(cmap_inc(map, "tests.key"));
	SHOW(cmap_delete(map, "tests.key"));
	SHOW(cmap_iter_next(map, iter, key, NULL, NULL));
	SHOW(cmap_iter_finalize(map, iter));
	SHOW(cmap_iter_init(map, NULL, &iter));
	SHOW(cmap_track_delete(map, track));
	SHOW(cmap_track_add(map, "tests.", CMAP_TRACK_ADD, changed, NULL, &track));
	SHOW(cmap_finalize(map));
	SHOW(cmap_finalize(map));
	SHOW(cmap_initialize(&map));
	SHOW(cmap_initialize_map(&map, CMAP_MAP_STATS));
}

static void cfg_calls(void)
{
	corosync_cfg_node_address_t address;
	struct corosync_cfg_node_status_v1 node;
	char **names, **states;
	unsigned int id;
	int fd, count;

	section("cfg");
	SHOW(corosync_cfg_fd_get(cfg, &fd));
	hangs_up(fd);
	SHOW(corosync_cfg_dispatch(cfg, CS_DISPATCH_ONE));
	SHOW(corosync_cfg_dispatch(cfg, CS_DISPATCH_ALL));
	SHOW(corosync_cfg_dispatch(cfg, CS_DISPATCH_BLOCKING));
	SHOW(corosync_cfg_dispatch(cfg, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(corosync_cfg_ring_status_get(cfg, &names, &states, &id));
	SHOW(corosync_cfg_node_status_get(cfg, 1, CFG_NODE_STATUS_V1, &node));
	SHOW(corosync_cfg_trackstart(cfg, 0));
	SHOW(corosync_cfg_trackstop(cfg));
	SHOW(corosync_cfg_try_shutdown(cfg, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST));
	SHOW(corosync_cfg_replyto_shutdown(cfg, COROSYNC_CFG_SHUTDOWN_FLAG_YES));
	SHOW(corosync_cfg_get_node_addrs(cfg, 1, 1, &count, &address));
	SHOW(corosync_cfg_local_get(cfg, &id));
	SHOW(corosync_cfg_reload_config(cfg));
	SHOW(corosync_cfg_reopen_log_files(cfg));
	SHOW(corosync_cfg_finalize(cfg));
	SHOW(corosync_cfg_finalize(cfg));
	SHOW(corosync_cfg_initialize(&cfg, NULL));
}

static void quorum_calls(void)
{
	const void *context;
	uint32_t type;
	int fd, quorate;

	section("quorum");
	SHOW(quorum_fd_get(quorum, &fd));
	hangs_up(fd);
	SHOW(quorum_context_set(quorum, NULL));
	SHOW(quorum_context_get(quorum, &context));
	SHOW(quorum_dispatch(quorum, CS_DISPATCH_ONE));
	SHOW(quorum_dispatch(quorum, CS_DISPATCH_ALL));
	SHOW(quorum_dispatch(quorum, CS_DISPATCH_BLOCKING));
	SHOW(quorum_dispatch(quorum, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(quorum_getquorate(quorum, &quorate));
	SHOW(quorum_trackstart(quorum, CS_TRACK_CHANGES));
	SHOW(quorum_trackstart(quorum, 0));
	SHOW(quorum_trackstop(quorum));
	SHOW(quorum_finalize(quorum));
	SHOW(quorum_finalize(quorum));
	SHOW(quorum_initialize(&quorum, NULL, &type));
}

static void votequorum_calls(void)
{
	struct votequorum_info info;
	void *context;
	int fd;

	section("votequorum");
	SHOW(votequorum_fd_get(votes, &fd));
	hangs_up(fd);
	SHOW(votequorum_context_set(votes, NULL));
	SHOW(votequorum_context_get(votes, &context));
	SHOW(votequorum_dispatch(votes, CS_DISPATCH_ONE));
	SHOW(votequorum_dispatch(votes, CS_DISPATCH_ALL));
	SHOW(votequorum_dispatch(votes, CS_DISPATCH_BLOCKING));
	SHOW(votequorum_dispatch(votes, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(votequorum_getinfo(votes, 1, &info));
	SHOW(votequorum_setexpected(votes, 1));
	SHOW(votequorum_setvotes(votes, 1, 1));
	SHOW(votequorum_trackstart(votes, 1, CS_TRACK_CHANGES));
	SHOW(votequorum_trackstop(votes));
	SHOW(votequorum_qdevice_register(votes, "device"));
	SHOW(votequorum_qdevice_unregister(votes, "device"));
	SHOW(votequorum_qdevice_update(votes, "device", "other"));
	SHOW(votequorum_qdevice_poll(votes, "device", 1, (votequorum_ring_id_t){1, 1}));
	SHOW(votequorum_qdevice_master_wins(votes, "device", 1));
	SHOW(votequorum_finalize(votes));
	SHOW(votequorum_finalize(votes));
	SHOW(votequorum_initialize(&votes, NULL));
}

int main(void)
{
	static void *(*const wait[])(void *) = {wait_map, wait_cfg, wait_quorum, wait_votes};
	static const char *const names[] = {"cmap", "cfg", "quorum", "votequorum"};
	quorum_callbacks_t on_quorum = {NULL};
	votequorum_callbacks_t on_votes;
	corosync_cfg_callbacks_t on_cfg = {NULL};
	cmap_track_handle_t track;
	cmap_iter_handle_t iter;
	uint64_t waiting[4];
	pthread_t threads[4];
	uint32_t type;
	void *result;
	int fd = -1;

	begin();
	memset(&on_votes, 0, sizeof(on_votes));
	SHOW(cmap_initialize(&map));
	SHOW(corosync_cfg_initialize(&cfg, &on_cfg));
	SHOW(quorum_initialize(&quorum, &on_quorum, &type));
	SHOW(votequorum_initialize(&votes, &on_votes));
	SHOW(cmap_iter_init(map, NULL, &iter));
	SHOW(cmap_track_add(map, "tests.", CMAP_TRACK_ADD | CMAP_TRACK_PREFIX, changed, NULL, &track));
	cmap_initialize(&waiting[0]);
	corosync_cfg_initialize(&waiting[1], &on_cfg);
	quorum_initialize(&waiting[2], &on_quorum, &type);
	votequorum_initialize(&waiting[3], &on_votes);
	for (int i = 0; i < 4; i++)
		pthread_create(&threads[i], NULL, wait[i], &waiting[i]);
	usleep(100000);

	section("daemon killed during a blocking dispatch");
	cmap_fd_get(map, &fd);
	kill_daemon(fd);
	for (int i = 0; i < 4; i++) {
		pthread_join(threads[i], &result);
		SAY(names[i], (cs_error_t)(intptr_t)result);
	}
	cmap_calls(iter, track);
	cfg_calls();
	quorum_calls();
	votequorum_calls();
	return 0;
}
