/* Which error a cmap call returns if several of its arguments are invalid. */
#include "maps.h"

static void on_key(UNUSED cmap_handle_t map, UNUSED cmap_track_handle_t tracker, UNUSED int32_t event, const char *key,
		   UNUSED struct cmap_notify_value new_value, UNUSED struct cmap_notify_value old_value,
		   UNUSED void *user_data)
{
	printf("%s has changed\n", key);
}

static void set_invalid_values(cmap_handle_t map, const char *key)
{
	static const char zeros[16385];

	printf("%s\n", key);
	SAY("  wrong length", cmap_set(map, key, zeros, 3, CMAP_VALUETYPE_UINT32));
	SAY("  unknown type", cmap_set(map, key, zeros, 1, 13));
	SAY("  early NUL", cmap_set(map, key, zeros, 3, CMAP_VALUETYPE_STRING));
	SAY("  too long", cmap_set(map, key, zeros, sizeof(zeros), CMAP_VALUETYPE_BINARY));
}

int main(void)
{
	static const char long_name[257] = {[0 ... 255] = 'x'};
	cmap_track_handle_t tracker;
	cmap_handle_t map;

	begin();
	section("configuration map");
	map = map_handle(CMAP_MAP_ICMAP);
	SHOW(cmap_set_uint32(map, "tests.number", 7));
	SHOW(cmap_track_add(map, "tests.number", CMAP_TRACK_MODIFY, on_key, NULL, &tracker));
	set_invalid_values(map, "totem.version");
	set_invalid_values(map, "nodelist.absent");
	set_invalid_values(map, "tests.invalid name");
	set_invalid_values(map, "stats.clear.ipc");
	set_invalid_values(map, "tests.number");
	show_key(map, "tests.number");
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(cmap_delete(map, "tests.number"));
	SHOW(cmap_track_add(map, "tests.", 16 | CMAP_TRACK_PREFIX, on_key, NULL, &tracker));
	SHOW(cmap_finalize(map));

	section("statistics map");
	map = map_handle(CMAP_MAP_STATS);
	set_invalid_values(map, "stats.srp.mcast_tx");
	set_invalid_values(map, "stats.clear.ipc");
	set_invalid_values(map, "stats.clear.absent");
	SHOW(cmap_track_add(map, "tests.", 16 | CMAP_TRACK_PREFIX, on_key, NULL, &tracker));
	SHOW(cmap_track_add(map, "tests.", 16, on_key, NULL, &tracker));
	SHOW(cmap_finalize(map));

	section("finalized handle");
	set_invalid_values(map, "totem.version");
	SHOW(cmap_track_add(map, long_name, CMAP_TRACK_ADD, on_key, NULL, &tracker));
	return 0;
}
