/* Lists and tracks an object of libconfdb while malloc fails. */
#include "starve.h"

#include <corosync/confdb.h>

static confdb_handle_t handle;
static hdb_handle_t object;

static void add_keys(int count)
{
	char name[16];

	for (int i = 0; i < count; i++) {
		snprintf(name, sizeof(name), "key%d", i);
		OK(confdb_key_create_typed(handle, object, name, &i, sizeof(i), CONFDB_VALUETYPE_INT32));
	}
}

static cs_error_t read_two_keys(void)
{
	cs_error_t error = confdb_key_iter_start(handle, object);
	char name[256], value[256];
	size_t name_len, value_len;

	for (int i = 0; i < 2 && error == CS_OK; i++)
		error = confdb_key_iter(handle, object, name, &name_len, value, &value_len);
	return error;
}

int main(void)
{
	OK(confdb_initialize(&handle, &(confdb_callbacks_t){ 0 }));
	OK(confdb_object_create(handle, OBJECT_PARENT_HANDLE, "starved", 7, &object));
	add_keys(3);
	AT_EACH_ALLOCATION(read_two_keys());
	/* More names than the library's reserve holds. */
	add_keys(400);
	UNTIL_REFUSED(read_two_keys());
	UNTIL_REFUSED(confdb_track_changes(handle, object, CONFDB_TRACK_DEPTH_ONE));
	UNTIL_REFUSED(confdb_object_destroy(handle, object));
	puts("done");
	return 0;
}
