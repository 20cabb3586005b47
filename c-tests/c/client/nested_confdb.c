/* One cmap key creates both an object and a key of confdb. The first callback polls for and dispatches the rest. */
#include <assert.h>
#include <corosync/corotypes.h>
#include <corosync/confdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

static struct pollfd entry = {.events = POLLIN};

static void on_object(confdb_handle_t handle, hdb_handle_t parent, hdb_handle_t object, const void *name, size_t len)
{
	(void)parent, (void)object;
	printf("created %.*s\n", (int)len, (const char *)name);
	while (poll(&entry, 1, 0) == 1) {
		printf("dispatch: ");
		assert(confdb_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
	}
}

static void on_key(confdb_handle_t handle, confdb_change_type_t change, hdb_handle_t parent, hdb_handle_t object,
		   const void *name, size_t name_len, const void *key, size_t key_len, const void *value, size_t len)
{
	(void)handle, (void)change, (void)parent, (void)object, (void)name, (void)name_len, (void)key, (void)key_len;
	printf("%.*s\n", (int)len, (const char *)value);
}

int main(void)
{
	confdb_callbacks_t callbacks = {
		.confdb_object_create_change_notify_fn = on_object,
		.confdb_key_change_notify_fn = on_key,
	};
	confdb_handle_t handle;
	hdb_handle_t object;

	assert(confdb_initialize(&handle, &callbacks) == CS_OK && confdb_fd_get(handle, &entry.fd) == CS_OK);
	assert(confdb_object_create(handle, OBJECT_PARENT_HANDLE, "outer", 5, &object) == CS_OK);
	assert(confdb_track_changes(handle, object, CONFDB_TRACK_DEPTH_RECURSIVE) == CS_OK);
	assert(!system("for value in first second; do \"$CMAPCTL\" -s outer.inner.key str $value; done"));
	assert(confdb_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
	return 0;
}
