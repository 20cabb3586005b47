/*
 * Passes NULL for the required pointer arguments of cmap, cfg, quorum, votequorum and sam, on valid and on finalized
 * handles. corosync's libraries crash; evensong's return an error.
 */
#include "../behaviour/observe.h"
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/quorum.h>
#include <corosync/sam.h>
#include <corosync/votequorum.h>

static void on_notice(cmap_handle_t map, cmap_track_handle_t track, int32_t event, const char *key,
		      struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *mark)
{
	(void)map, (void)track, (void)event, (void)key, (void)new_value, (void)old_value, (void)mark;
}

static void keys(const char *title, cmap_handle_t map)
{
	cmap_iter_handle_t iteration;
	char key[CMAP_KEYNAME_MAXLEN + 1];

	section(title);
	SHOW(cmap_fd_get(map, NULL));
	SHOW(cmap_context_get(map, NULL));
	SHOW(cmap_get_int8(map, "totem.version", NULL));
	SHOW(cmap_get_uint8(map, "totem.version", NULL));
	SHOW(cmap_get_int16(map, "totem.version", NULL));
	SHOW(cmap_get_uint16(map, "totem.version", NULL));
	SHOW(cmap_get_int32(map, "totem.version", NULL));
	SHOW(cmap_get_uint32(map, "totem.version", NULL));
	SHOW(cmap_get_int64(map, "totem.version", NULL));
	SHOW(cmap_get_uint64(map, "totem.version", NULL));
	SHOW(cmap_get_float(map, "totem.version", NULL));
	SHOW(cmap_get_double(map, "totem.version", NULL));
	SHOW(cmap_get_string(map, "totem.cluster_name", NULL));
	SHOW(cmap_set_string(map, NULL, "x"));
	SHOW(cmap_track_add(map, "tests.", CMAP_TRACK_ADD, on_notice, NULL, NULL));
	if (cmap_iter_init(map, "totem.", &iteration) == CS_OK) {
		SHOW(cmap_iter_next(map, iteration, NULL, NULL, NULL));
		SHOW(cmap_iter_next(map, iteration, key, NULL, NULL));
		SHOW(cmap_iter_finalize(map, iteration));
	}
}

static void control(const char *title, corosync_cfg_handle_t cfg)
{
	corosync_cfg_node_address_t address;
	char **list = NULL;
	unsigned int count;
	int found;

	section(title);
	SHOW(corosync_cfg_fd_get(cfg, NULL));
	SHOW(corosync_cfg_local_get(cfg, NULL));
	SHOW(corosync_cfg_get_node_addrs(cfg, 1, 1, NULL, &address));
	SHOW(corosync_cfg_get_node_addrs(cfg, 1, 1, &found, NULL));
	SHOW(corosync_cfg_ring_status_get(cfg, NULL, &list, &count));
	SHOW(corosync_cfg_ring_status_get(cfg, &list, NULL, &count));
	SHOW(corosync_cfg_ring_status_get(cfg, &list, &list, NULL));
	SHOW(corosync_cfg_node_status_get(cfg, 1, CFG_NODE_STATUS_V1, NULL));
	SHOW(corosync_cfg_kill_node(cfg, 77, NULL));
}

static void votes(const char *title, quorum_handle_t quorum, votequorum_handle_t votequorum)
{
	votequorum_ring_id_t ring = {1, 1};

	section(title);
	SHOW(quorum_fd_get(quorum, NULL));
	SHOW(quorum_getquorate(quorum, NULL));
	SHOW(quorum_context_get(quorum, NULL));
	SHOW(votequorum_fd_get(votequorum, NULL));
	SHOW(votequorum_context_get(votequorum, NULL));
	SHOW(votequorum_getinfo(votequorum, 1, NULL));
	SHOW(votequorum_qdevice_register(votequorum, NULL));
	SHOW(votequorum_qdevice_unregister(votequorum, NULL));
	SHOW(votequorum_qdevice_update(votequorum, NULL, "x"));
	SHOW(votequorum_qdevice_update(votequorum, "x", NULL));
	SHOW(votequorum_qdevice_poll(votequorum, NULL, 1, ring));
	SHOW(votequorum_qdevice_master_wins(votequorum, NULL, 1));
}

/* Calls the functions of libsam, which has no handles. */
static void watch(const char *title)
{
	section(title);
	SHOW(sam_data_getsize(NULL));
	SHOW(sam_data_restore(NULL, 8));
	SHOW(sam_data_store(NULL, 8));
	SHOW(sam_hc_callback_register(NULL));
}

int main(void)
{
	cmap_handle_t map = 0;
	corosync_cfg_handle_t cfg = 0;
	quorum_handle_t quorum = 0;
	votequorum_handle_t votequorum = 0;
	uint32_t type;

	begin();
	SHOW(cmap_initialize(NULL));
	SHOW(cmap_initialize_map(NULL, CMAP_MAP_STATS));
	SHOW(corosync_cfg_initialize(NULL, NULL));
	SHOW(quorum_initialize(NULL, NULL, &type));
	SHOW(quorum_model_initialize(NULL, QUORUM_MODEL_V1, NULL, &type, NULL));
	SHOW(votequorum_initialize(NULL, NULL));
	SHOW(cmap_initialize(&map));
	SHOW(corosync_cfg_initialize(&cfg, NULL));
	SHOW(quorum_initialize(&quorum, NULL, &type));
	SHOW(votequorum_initialize(&votequorum, NULL));
	keys("cmap", map);
	control("cfg", cfg);
	votes("quorum", quorum, votequorum);
	watch("sam before it is initialized");
	SHOW(sam_initialize(0, SAM_RECOVERY_POLICY_QUIT));
	watch("sam");
	SHOW(sam_finalize());
	cmap_finalize(map);
	corosync_cfg_finalize(cfg);
	quorum_finalize(quorum);
	votequorum_finalize(votequorum);
	keys("cmap, finalized", map);
	control("cfg, finalized", cfg);
	votes("quorum, finalized", quorum, votequorum);
	return 0;
}
