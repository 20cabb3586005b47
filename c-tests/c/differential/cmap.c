/* The calls and callbacks of libcmap. The keys are those whose values depend only on the calls and the file. */
#include "player.h"

#include <corosync/cmap.h>

#define VALUE_MAX 16384
#define TRACKERS 3
#define ALL_CHANGES (CMAP_TRACK_ADD | CMAP_TRACK_MODIFY | CMAP_TRACK_DELETE)
#define KEY_FORMAT "%.30s/%zu"
#define KEY(key) (key) ? (key) : "NULL", (key) ? strlen(key) : 0

static struct state {
	bool statistics;
	bool subscribed;
	cmap_track_handle_t trackers[TRACKERS];
	char wake_key[16];
} states[SLOTS];

static const char *any_key(void)
{
	static const char *const ordinary[] = {"x.a", "x.a", "x.ab", "x.a.b", "x.b", "x.B-_/:9"};
	const char *unusual[] = {
		"totem.cluster_name", "totem.version", "nodelist.node.1.nodeid", "nodelist.absent", "system.in valid",
		"runtime.config.totem.token", "quorum.auto_tie_breaker", "stats.clear.ipc", "stats.clear.absent", "x.",
		"x. a", "x.\xe4", "", NULL, name_of_length(255), name_of_length(256), name_of_length(300),
	};

	return one_in(3) ? ANY(unusual) : ANY(ordinary);
}

static const char *any_prefix(void)
{
	const char *prefixes[] = {"x", "x.", "x.a", "x.a", "x.a.", "x.b", "absent", "x. a", name_of_length(256)};

	return ANY(prefixes);
}

static void note_value(struct slot *slot, const char *label, struct cmap_notify_value value)
{
	note(slot, "%s: type %u, %zu bytes %x", label, value.type, value.len, checksum(value.data, value.len));
}

static void on_change(cmap_handle_t handle, cmap_track_handle_t tracker, int32_t event, const char *key,
		      struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *user_data)
{
	struct slot *slot = enter_callback(handle);
	size_t index = (uintptr_t)user_data;

	REQUIRE(index == TRACKERS || states[slot->number].trackers[index] == tracker);
	note(slot, "change callback: tracker %zu, event %d, " KEY_FORMAT, index, event, KEY(key));
	act_in_callback();
	note_value(slot, "new", new_value);
	note_value(slot, "old", old_value);
}

static cs_error_t initialize(struct slot *slot, uint64_t *handle)
{
	unsigned map = ONE_OF(0, 0, 0, 0, 0, CMAP_MAP_STATS, CMAP_MAP_STATS, 2);
	struct state *state = &states[slot->number];

	*state = (struct state){.statistics = map == CMAP_MAP_STATS};
	for (unsigned i = 0; i < TRACKERS; i++)
		state->trackers[i] = INVALID_HANDLE;
	snprintf(state->wake_key, sizeof(state->wake_key), "wake.%u", slot->number);
	slot->has_callbacks = true;
	note(slot, "map %u", map);
	return map == CMAP_MAP_DEFAULT && one_in(2) ? cmap_initialize(handle) : cmap_initialize_map(handle, map);
}

static void set(struct slot *slot)
{
	static const size_t lengths[] = {1, 1, 1, 2, 2, 4, 4, 8, 8, 4, 8, 5, 9, 1};
	static char bytes[VALUE_MAX + 1];
	const char *key = any_key(), *value = or_null(bytes);
	unsigned type = one_in(4) ? ONE_OF(CMAP_VALUETYPE_STRING, CMAP_VALUETYPE_BINARY) : below(COUNT(lengths));
	size_t length = one_in(3) ? ONE_OF(0, 1, 3, 8, 100, VALUE_MAX, VALUE_MAX + 1) : lengths[type];

	/* QUIRKS.md, cmap: corosync accepts an empty value of an unknown type. */
	if (length == 0 && (type == 0 || type > CMAP_VALUETYPE_BINARY))
		length = 1;
	memset(bytes, ONE_OF('a', 0x7f, 0xff), length);
	if (length > 0 && one_in(3))
		bytes[one_in(2) ? length - 1 : 0] = 0;
	cs_error_t result = cmap_set(slot->handle, key, value, length, type);

	if (report(slot, result, "set(" KEY_FORMAT ", %s, %zu bytes %x, type %u)",
		   KEY(key), nullness(value), length, checksum(bytes, length), type))
		barrier();
}

/* Defines an action that calls cmap_set_NAME or cmap_get_NAME. */
#define NUMBER_ACTION(name, type) \
	static void access_##name(struct slot *slot) \
	{ \
		const char *key = any_key(); \
		type value = (int)below(3) - 1; \
		if (one_in(2) && report(slot, cmap_set_##name(slot->handle, key, value), "set_" #name)) \
			barrier(); \
		value = UNSET; \
		cs_error_t result = cmap_get_##name(slot->handle, key, &value); \
		report(slot, result, "get_" #name "(" KEY_FORMAT "): %x", KEY(key), checksum(&value, sizeof(value))); \
	}

NUMBER_ACTION(int8, int8_t)
NUMBER_ACTION(uint8, uint8_t)
NUMBER_ACTION(int16, int16_t)
NUMBER_ACTION(uint16, uint16_t)
NUMBER_ACTION(int32, int32_t)
NUMBER_ACTION(uint32, uint32_t)
NUMBER_ACTION(int64, int64_t)
NUMBER_ACTION(uint64, uint64_t)
NUMBER_ACTION(float, float)
NUMBER_ACTION(double, double)

static void access_string(struct slot *slot)
{
	static const char *const values[] = {"", "text", "other text", NULL};
	const char *key = any_key();
	char *text;

	if (one_in(2) && report(slot, cmap_set_string(slot->handle, key, ANY(values)), "set_string"))
		barrier();
	if (report(slot, cmap_get_string(slot->handle, key, &text), "get_string(" KEY_FORMAT ")", KEY(key))) {
		note(slot, "%zu characters %x", strlen(text), checksum(text, strlen(text)));
		free(text);
	}
}

static void get(struct slot *slot)
{
	char bytes[VALUE_MAX + 1], *value = or_null(bytes);
	const char *key = any_key();
	/* QUIRKS.md, cmap: corosync overruns a buffer of size 0. */
	size_t size = ONE_OF(1, 4, 8, 100, sizeof(bytes)), length = size, *length_out = or_null(&length);
	cmap_value_types_t type = UNSET;

	memset(bytes, UNSET, sizeof(bytes));
	cs_error_t result = cmap_get(slot->handle, key, value, length_out, or_null(&type));

	report(slot, result, "get(" KEY_FORMAT ", %s, %s to %zu): type %u, %zu bytes %x", KEY(key), nullness(value),
	       nullness(length_out), size, type, length, checksum(bytes, sizeof(bytes)));
}

static void change(struct slot *slot)
{
	static const struct {
		const char *name;
		cs_error_t (*call)(cmap_handle_t, const char *);
	} calls[] = {{"inc", cmap_inc}, {"dec", cmap_dec}, {"delete", cmap_delete}};
	unsigned choice = below(COUNT(calls));
	const char *key = any_key();

	if (report(slot, calls[choice].call(slot->handle, key), "%s(" KEY_FORMAT ")", calls[choice].name, KEY(key)))
		barrier();
}

static void iterate(struct slot *slot)
{
	const char *prefix = one_in(8) ? "nodelist." : any_prefix();
	cmap_iter_handle_t iteration = INVALID_HANDLE, *out = or_null(&iteration);
	cs_error_t result = cmap_iter_init(slot->handle, prefix, out);

	report(slot, result, "iter_init(" KEY_FORMAT ", %s)", KEY(prefix), nullness(out));
	do {
		char name[CMAP_KEYNAME_MAXLEN + 1] = "unset", *key = or_null(name);
		size_t length = UNSET, *length_out = or_null(&length);
		cmap_value_types_t type = UNSET;

		result = cmap_iter_next(slot->handle, iteration, key, length_out, or_null(&type));
		report(slot, result, "iter_next: " KEY_FORMAT ", type %u, %zu bytes", KEY(key), type, length);
	} while (result == CS_OK || result == CS_ERR_INVALID_PARAM || one_in(4));
	do
		report(slot, cmap_iter_finalize(slot->handle, iteration), "iter_finalize");
	while (one_in(4));
}

static void replace_tracker(struct slot *slot)
{
	size_t index = below(TRACKERS);
	cmap_track_handle_t *tracker = &states[slot->number].trackers[index], *out = or_null(tracker);
	const char *key = any_prefix();
	unsigned events = one_in(2) ? ALL_CHANGES | CMAP_TRACK_PREFIX : below(ONE_OF(16, 32));
	cmap_notify_fn_t callback = one_in(12) ? NULL : on_change;

	report(slot, cmap_track_delete(slot->handle, *tracker), "track_delete: tracker %zu", index);
	report(slot, cmap_track_add(slot->handle, key, events, callback, (void *)index, out),
	       "track_add(" KEY_FORMAT ", %u, %s, %s)", KEY(key), events, nullness(callback), nullness(out));
}

static void swap_context(struct slot *slot)
{
	const void *context = (void *)UNSET;
	cs_error_t result = cmap_context_get(slot->handle, &context);

	report(slot, result, "context_get: %p", context);
	report(slot, cmap_context_set(slot->handle, (void *)(uintptr_t)below(9)), "context_set");
}

static bool subscribe(struct slot *slot)
{
	struct state *state = &states[slot->number];
	cmap_track_handle_t tracker;

	if (!state->subscribed && !state->statistics) {
		REQUIRE(cmap_set_uint32(slot->handle, state->wake_key, 0) == CS_OK);
		REQUIRE(cmap_track_add(slot->handle, state->wake_key, ALL_CHANGES, on_change, (void *)TRACKERS,
				       &tracker) == CS_OK);
		state->subscribed = true;
	}
	return state->subscribed;
}

static cs_error_t cause_event(struct slot *slot)
{
	static cmap_handle_t writer;

	if (!writer)
		REQUIRE(cmap_initialize(&writer) == CS_OK);
	return cmap_inc(writer, states[slot->number].wake_key);
}

static void round_trip(struct slot *slot)
{
	REQUIRE(cmap_get(slot->handle, "absent", NULL, NULL, NULL) == CS_ERR_NOT_EXIST);
}

static const struct action actions[] = {
	{18, set}, {1, access_int8}, {1, access_uint8}, {1, access_int16}, {1, access_uint16}, {1, access_int32},
	{1, access_uint32}, {1, access_int64}, {1, access_uint64}, {1, access_float}, {1, access_double},
	{3, access_string}, {6, get}, {9, change}, {4, iterate}, {10, replace_tracker}, {1, swap_context}, {0, NULL},
};

const struct library cmap_library = {
	.name = "cmap",
	.initialize = initialize,
	.finalize = cmap_finalize,
	.fd_get = cmap_fd_get,
	.dispatch = cmap_dispatch,
	.subscribe = subscribe,
	.round_trip = round_trip,
	.cause_event = cause_event,
	.actions = actions,
};
