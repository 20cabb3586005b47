/*
 * Tests cmap trackers: which events they receive, with which values and in which order, what happens to pending events
 * when a tracker is deleted, and dispatching.
 *
 * The event masks are written as numbers: CMAP_TRACK_DELETE is 1, _MODIFY is 2, _ADD is 4 and _PREFIX is 8. So 7
 * selects every event on one key, and 15 every event on the keys with that prefix.
 */
#include "maps.h"

/* The trackers belong to `map`. Most changes to the keys are made through `other`. */
static cmap_handle_t map, other;

static cmap_track_handle_t track(const char *key, int events, const char *name)
{
	cmap_track_handle_t handle = 0;
	cs_error_t error = cmap_track_add(map, key, events, on_notice, (void *)(uintptr_t)name, &handle);

	if (error != CS_OK)
		printf("%s: %s\n", name, code(error));
	return handle;
}

/* Creates a key, sets the same value again, changes its value and its type, deletes it, and dispatches the events. */
static void key_life_cycle(const char *key)
{
	printf("%s\n", key);
	cmap_set_uint8(other, key, 1);
	cmap_set_uint8(other, key, 1);
	cmap_set_uint8(other, key, 2);
	cmap_inc(other, key);
	cmap_set_string(other, key, "text");
	cmap_delete(other, key);
	SAY("  dispatch", cmap_dispatch(map, CS_DISPATCH_ALL));
}

static void kinds(void)
{
	static const int kinds[] = {0, 1, 2, 4, 7, 8, 9, 10, 12, 15};
	char name[16];
	unsigned int i;

	for (i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		cmap_track_handle_t one;

		snprintf(name, sizeof(name), "event mask %d", kinds[i]);
		section(name);
		one = track("tests.a", kinds[i], "exact");
		key_life_cycle("tests.a");
		key_life_cycle("tests.ab");
		SHOW(cmap_track_delete(map, one));
	}
}

static void several(void)
{
	cmap_track_handle_t all[6];
	int i;

	section("several trackers on one key");
	all[0] = track("tests.", 15, "prefix");
	all[1] = track("tests.a", 7, "exact");
	all[2] = track("tests.a", 15, "exact as prefix");
	all[3] = track("test", 15, "shorter prefix");
	all[4] = track("tests.a", 7, "exact again");
	all[5] = track("tests.", 15, "prefix again");
	key_life_cycle("tests.a");
	for (i = 0; i < 6; i++)
		SAY("delete", cmap_track_delete(map, all[i]));

	section("NULL and empty key name");
	all[0] = track(NULL, 7, "null");
	all[1] = track(NULL, 15, "null as prefix");
	all[2] = track("", 15, "empty as prefix");
	key_life_cycle("tests.a");
	for (i = 0; i < 3; i++)
		SAY("delete", cmap_track_delete(map, all[i]));
}

static cmap_track_handle_t own;

static void on_once(cmap_handle_t handle, cmap_track_handle_t tracker, int32_t event, const char *key,
		    struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *name)
{
	on_notice(handle, tracker, event, key, new_value, old_value, name);
	printf("  handle %s, tracker %s\n", handle == map ? "the same" : "another", tracker == own ? "the same" : "another");
	SAY("  delete", cmap_track_delete(handle, tracker));
}

static void ends(void)
{
	cmap_track_handle_t one;

	/* The tracker is deleted while its events are still pending. */
	section("tracker deleted with events pending");
	one = track("tests.a", 7, "deleted");
	cmap_set_uint8(other, "tests.a", 1);
	SHOW(cmap_track_delete(map, one));
	SHOW(cmap_dispatch(map, CS_DISPATCH_ALL));
	SHOW(cmap_track_delete(map, one));
	SHOW(cmap_track_delete(map, 0));
	SHOW(cmap_track_delete(map, one + 77));

	one = track("tests.a", 7, "deleted");
	cmap_set_uint8(other, "tests.a", 2);
	SHOW(cmap_track_delete(map, one));
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE_NONBLOCKING));

	/* The tracker is deleted by its own callback. */
	section("tracker deleted by its own callback");
	SHOW(cmap_track_add(map, "tests.a", 7, on_once, (void *)(uintptr_t)"once", &own));
	cmap_set_uint8(other, "tests.a", 3);
	cmap_set_uint8(other, "tests.a", 4);
	SHOW(cmap_dispatch(map, CS_DISPATCH_ALL));

	section("deleting the tracker of another handle");
	one = track("tests.a", 7, "mine");
	SHOW(cmap_track_delete(other, one));
	cmap_delete(other, "tests.a");
	SHOW(cmap_dispatch(map, CS_DISPATCH_ALL));
	SHOW(cmap_track_delete(map, one));

	section("dispatching one event at a time");
	one = track("tests.a", 7, "one");
	cmap_set_uint8(other, "tests.a", 1);
	cmap_set_uint8(other, "tests.a", 2);
	cmap_set_uint8(other, "tests.a", 3);
	printf("fd: %s\n", map_readable(map, TIMEOUT_MS) ? "readable" : "quiet");
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE));
	printf("fd: %s\n", map_readable(map, TIMEOUT_MS) ? "readable" : "quiet");
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE));
	printf("fd: %s\n", map_readable(map, QUIET_MS) ? "readable" : "quiet");
	SHOW(cmap_dispatch(map, CS_DISPATCH_ONE_NONBLOCKING));

	section("changes made through the tracking handle");
	SHOW(cmap_set_uint8(map, "tests.a", 4));
	SHOW(cmap_delete(map, "tests.a"));
	SHOW(cmap_dispatch(map, CS_DISPATCH_ALL));
}

static void wrong(void)
{
	cmap_track_handle_t one = 0;
	char long_name[300];

	section("invalid arguments");
	memset(long_name, 'x', sizeof(long_name));
	long_name[255] = 0;
	SHOW(cmap_track_add(map, long_name, 7, on_notice, NULL, &one));
	SHOW(cmap_track_delete(map, one));
	SHOW(cmap_track_add(map, "tests.a", 16, on_notice, NULL, &one));
	SHOW(cmap_track_add(map, "tests.a", -1, on_notice, NULL, &one));
	SHOW(cmap_track_add(map, "tests.a", 7, NULL, NULL, &one));
	SHOW(cmap_track_add(map, "tests.a", 7, on_notice, NULL, NULL));
}

int main(void)
{
	begin();
	map = map_handle(CMAP_MAP_ICMAP);
	other = map_handle(CMAP_MAP_ICMAP);
	kinds();
	several();
	ends();
	wrong();
	SHOW(cmap_finalize(map));
	SHOW(cmap_finalize(other));
	return 0;
}
