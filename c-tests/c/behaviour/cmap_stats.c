/*
 * Tests the cmap statistics map: its keys, which keys are writable, the keys of a connection, clearing, and trackers.
 */
#include "maps.h"

static cmap_handle_t map;

/* Removes the pid and the connection's address from a stats.ipcs.service key, because they differ between runs. */
static const char *normalized(const char *key)
{
	static char out[256];
	const char *from = strncmp(key, "stats.ipcs.service", 18) == 0 ? strchr(key, '.') : NULL;
	int dots = 0;
	char *to = out;

	if (from == NULL)
		return key;
	for (; *key; key++) {
		dots += *key == '.';
		if (*key == '.' || dots < 3 || dots > 4)
			*to++ = *key;
	}
	*to = 0;
	return out;
}

static void list(const char *name, const char *prefix)
{
	cmap_iter_handle_t iteration;
	cmap_value_types_t type;
	char key[CMAP_KEYNAME_MAXLEN + 1];
	size_t len;

	section(name);
	SHOW(cmap_iter_init(map, prefix, &iteration));
	while (cmap_iter_next(map, iteration, key, &len, &type) == CS_OK) {
		/* corosync does not report the real length of a string during an iteration. */
		if (type == CMAP_VALUETYPE_STRING)
			len = 0;
		printf("  %s %s(%zu)\n", normalized(key), type_name((int)type), len);
	}
	SHOW(cmap_iter_finalize(map, iteration));
}

/* Returns the key of the named counter for this program's own connection. service0 is the cmap service. */
static const char *own(const char *counter)
{
	static char own_key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t iteration;
	char prefix[64];

	snprintf(prefix, sizeof(prefix), "stats.ipcs.service0.%d.", (int)getpid());
	cmap_iter_init(map, prefix, &iteration);
	while (cmap_iter_next(map, iteration, own_key, NULL, NULL) == CS_OK) {
		if (strcmp(strrchr(own_key, '.') + 1, counter) == 0)
			break;
	}
	cmap_iter_finalize(map, iteration);
	return own_key;
}

static uint64_t number(const char *key)
{
	uint64_t value = 0;

	if (cmap_get_uint64(map, key, &value) != CS_OK)
		printf("not a number: %s\n", normalized(key));
	return value;
}

static void writing(void)
{
	section("writes to the stats map");
	SHOW(cmap_set_uint64(map, "stats.srp.orf_token_tx", 1));
	SHOW(cmap_set_uint64(map, "stats.none", 1));
	SHOW(cmap_set_uint64(map, "tests.a", 1));
	SHOW(cmap_delete(map, "stats.srp.orf_token_tx"));
	SHOW(cmap_inc(map, "stats.srp.orf_token_tx"));
	SHOW(cmap_set_uint32(map, "stats.clear.none", 1));
	SHOW(cmap_delete(map, "stats.clear.ipc"));
	SHOW(cmap_inc(map, "stats.clear.ipc"));
	show_key(map, "stats.clear.ipc");
	show_key(map, "stats.none");
	show_key(map, "totem.version");
}

static void clearing(void)
{
	char requests[CMAP_KEYNAME_MAXLEN + 1];
	uint64_t before, after;
	int i;

	section("clearing statistics");
	snprintf(requests, sizeof(requests), "%s", own("requests"));
	for (i = 0; i < 100; i++)
		number("stats.srp.mcast_tx");
	before = number(requests);
	SHOW(cmap_set_uint32(map, "stats.clear.ipc", 1));
	after = number(requests);
	printf("requests: %s, then %s\n", before > 100 ? "many" : "few", after < 10 ? "few" : "many");
	SHOW(cmap_set_string(map, "stats.clear.all", "now"));
	SHOW(cmap_set_uint8(map, "stats.clear.totem", 0));
	SHOW(cmap_set_uint8(map, "stats.clear.knet", 0));
	SHOW(cmap_set_uint8(map, "stats.clear.schedmiss", 0));
	printf("tokens lost: %llu\n", (unsigned long long)number("stats.srp.operational_token_lost"));
}

static int added, deleted, modified;

static void on_key(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
		   struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *name)
{
	(void)handle, (void)track, (void)name;
	added += event == CMAP_TRACK_ADD;
	deleted += event == CMAP_TRACK_DELETE;
	modified += event == CMAP_TRACK_MODIFY;
	if (strcmp(strrchr(key, '.') + 1, "queueing") == 0)
		printf("  event %d on %s %s(%zu) %s(%zu)\n", event, normalized(key), type_name((int)old_value.type),
		       old_value.len, type_name((int)new_value.type), new_value.len);
}

static void tracking(void)
{
	cmap_track_handle_t one, two;
	cmap_handle_t other;
	char prefix[64];

	section("tracking");
	SHOW(cmap_track_add(map, "stats.", CMAP_TRACK_PREFIX | CMAP_TRACK_MODIFY, on_key, NULL, &one));
	SHOW(cmap_track_add(map, "stats.", CMAP_TRACK_PREFIX | CMAP_TRACK_ADD, on_key, NULL, &one));
	snprintf(prefix, sizeof(prefix), "stats.ipcs.service0.%d.", (int)getpid());
	/* 7 is CMAP_TRACK_ADD, _MODIFY and _DELETE. The output calls these events "came", "others" and "went". */
	SHOW(cmap_track_add(map, prefix, CMAP_TRACK_PREFIX | 7, on_key, NULL, &one));
	/* A connection has 13 keys, which are added when it opens and deleted when it closes. */
	other = map_handle(CMAP_MAP_ICMAP);
	while (added < 13 && map_readable(map, TIMEOUT_MS))
		cmap_dispatch(map, CS_DISPATCH_ONE);
	cmap_finalize(other);
	while (deleted < 13 && map_readable(map, TIMEOUT_MS))
		cmap_dispatch(map, CS_DISPATCH_ONE);
	printf("%d added, %d deleted, %d others\n", added, deleted, modified);
	SHOW(cmap_track_delete(map, one));

	/* The daemon polls tracked statistics periodically, so this notification is delayed. */
	SHOW(cmap_track_add(map, own("requests"), CMAP_TRACK_MODIFY, on_key, NULL, &two));
	number("stats.srp.mcast_tx");
	printf("told: %s\n", map_readable(map, TIMEOUT_MS) ? "yes" : "no");
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE));
	printf("%d others\n", modified);
	SHOW(cmap_track_delete(map, two));
}

int main(void)
{
	char prefix[64];

	begin();
	map = map_handle(CMAP_MAP_STATS);
	list("stats.srp.", "stats.srp.");
	list("stats.pg.", "stats.pg.");
	list("stats.ipcs.global.", "stats.ipcs.global.");
	list("totem.", "totem.");
	snprintf(prefix, sizeof(prefix), "stats.ipcs.service0.%d.", (int)getpid());
	list("own connection", prefix);
	writing();
	clearing();
	tracking();
	SHOW(cmap_finalize(map));
	return 0;
}
