/* A cmap callback causes and dispatches more notifications than the ring buffer holds. */
#include <assert.h>
#include <corosync/cmap.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define CHANGES 400

static int notified;

static void set(cmap_handle_t handle, int number)
{
	char value[16000];

	memset(value, number, sizeof(value));
	assert(cmap_set(handle, "test.key", value, sizeof(value), CMAP_VALUETYPE_BINARY) == CS_OK);
}

static void on_change(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
		      struct cmap_notify_value value, struct cmap_notify_value old, void *entry)
{
	int number = notified++;

	(void)track, (void)event, (void)old;
	if (number == 0 || number == CHANGES)
		assert(poll(entry, 1, 0) == 0);
	for (int next = 1; number == 0 && next <= CHANGES; next++)
		set(handle, next);
	while (number == 0 && notified <= CHANGES) {
		assert(poll(entry, 1, 30000) == 1);
		assert(cmap_dispatch(handle, CS_DISPATCH_ALL) == CS_OK);
	}
	assert(!strcmp(key, "test.key") && *(const char *)value.data == (char)number);
}

int main(void)
{
	struct pollfd entry = {.events = POLLIN};
	cmap_track_handle_t track;
	cmap_handle_t handle;

	assert(cmap_initialize(&handle) == CS_OK && cmap_fd_get(handle, &entry.fd) == CS_OK);
	assert(cmap_track_add(handle, "test.key", CMAP_TRACK_ADD | CMAP_TRACK_MODIFY, on_change, &entry, &track) == CS_OK);
	set(handle, 0);
	assert(cmap_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
	printf("%d notifications\n", notified);
	return 0;
}
