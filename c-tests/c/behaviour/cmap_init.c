/*
 * Tests cmap handles: initializing each map, the context, the descriptor, finalizing, and calls with invalid handles.
 */
#include "maps.h"

static void plain(void)
{
	cmap_handle_t handle = 0, other = 0;
	struct stat status;
	const void *context = &handle;
	int fd = -1, same = -2, before = open_descriptors();

	section("initialize, fd, context and finalize");
	SOON(cmap_initialize(&handle));
	SOON(cmap_initialize(&other));
	printf("handles: %s, %s\n", handle && other ? "not 0" : "0", handle != other ? "different" : "the same");
	SHOW(cmap_fd_get(handle, &fd));
	SHOW(cmap_fd_get(handle, &same));
	printf("descriptor: %s, %s\n", fd >= 0 && fd == same ? "always the same" : "odd",
	       fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? "a socket" : "no socket");
	SHOW(cmap_context_get(handle, &context));
	printf("context: %s\n", context == NULL ? "null" : "not null");
	SHOW(cmap_context_set(handle, &same));
	SHOW(cmap_context_get(handle, &context));
	printf("context: %s\n", context == &same ? "as set" : "another");
	SHOW(cmap_context_set(handle, NULL));
	SHOW(cmap_context_get(handle, &context));
	printf("context: %s\n", context == NULL ? "null" : "not null");
	printf("fd: %s\n", map_readable(handle, QUIET_MS) ? "readable" : "quiet");
	SHOW(cmap_dispatch(handle, CS_DISPATCH_ALL));
	SHOW(cmap_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING));
	SHOW(cmap_finalize(handle));
	SHOW(cmap_finalize(handle));
	SHOW(cmap_finalize(other));
	printf("descriptors: %s\n", open_descriptors() == before ? "as before" : "some are left");
}

static void maps(void)
{
	static const int unknown[] = {2, 99, -1};
	cmap_handle_t handle = 0;
	char title[32];
	unsigned int i;

	section("cmap_initialize_map");
	SOON(cmap_initialize_map(&handle, CMAP_MAP_DEFAULT));
	SHOW(cmap_set_uint8(handle, "tests.x", 1));
	SHOW(cmap_delete(handle, "tests.x"));
	SHOW(cmap_finalize(handle));
	SOON(cmap_initialize_map(&handle, CMAP_MAP_STATS));
	SHOW(cmap_set_uint8(handle, "tests.x", 1));
	SHOW(cmap_finalize(handle));
	for (i = 0; i < sizeof(unknown) / sizeof(unknown[0]); i++) {
		snprintf(title, sizeof(title), "map %d", unknown[i]);
		SAY(title, cmap_initialize_map(&handle, (cmap_map_t)unknown[i]));
	}
}

/* Passes an invalid handle to each function. */
static void bad(cmap_handle_t handle, const char *title)
{
	cmap_iter_handle_t iteration = 0;
	cmap_track_handle_t track = 0;
	const void *context;
	char key[CMAP_KEYNAME_MAXLEN + 1], *text;
	uint32_t number;
	size_t len = 0;
	int fd;

	section(title);
	SHOW(cmap_fd_get(handle, &fd));
	SHOW(cmap_dispatch(handle, CS_DISPATCH_ALL));
	SHOW(cmap_dispatch(handle, CS_DISPATCH_BLOCKING));
	SHOW(cmap_context_get(handle, &context));
	SHOW(cmap_context_set(handle, NULL));
	SHOW(cmap_set_uint32(handle, "tests.x", 1));
	SHOW(cmap_set_string(handle, "tests.x", "x"));
	SHOW(cmap_delete(handle, "tests.x"));
	SHOW(cmap_get(handle, "tests.x", NULL, &len, NULL));
	SHOW(cmap_get_uint32(handle, "tests.x", &number));
	SHOW(cmap_get_string(handle, "tests.x", &text));
	SHOW(cmap_inc(handle, "tests.x"));
	SHOW(cmap_dec(handle, "tests.x"));
	SHOW(cmap_iter_init(handle, "tests.", &iteration));
	SHOW(cmap_iter_next(handle, iteration, key, NULL, NULL));
	SHOW(cmap_iter_finalize(handle, iteration));
	SHOW(cmap_track_add(handle, "tests.x", CMAP_TRACK_ADD, on_notice, NULL, &track));
	SHOW(cmap_track_delete(handle, track));
	SHOW(cmap_finalize(handle));
}

int main(void)
{
	cmap_handle_t handle;

	begin();
	plain();
	maps();
	bad(0, "handle 0");
	bad(0x1234567800000001ull, "a handle that was never issued");
	handle = map_handle(CMAP_MAP_ICMAP);
	cmap_finalize(handle);
	bad(handle, "a handle that was finalized");
	return 0;
}
