/*
 * Tests the handle database of corosync/hdb.h, which applications use for their own objects. In the output, a "place"
 * is the index of a handle in the database.
 */
#include "observe.h"
#include <corosync/hdb.h>

struct object {
	int number;
};

static void gone(void *instance)
{
	printf("  object %d destroyed\n", ((struct object *)instance)->number);
}

DECLARE_HDB_DATABASE(objects, gone)

/* Prints a call and its result: 0 or a negative errno. */
#define STEP(call) printf("%s: %d\n", #call, (int)(call))

static hdb_handle_t create_object(int number)
{
	hdb_handle_t handle = 0;
	void *instance = NULL;

	STEP(hdb_handle_create(&objects, sizeof(struct object), &handle));
	STEP(hdb_handle_get(&objects, handle, &instance));
	((struct object *)instance)->number = number;
	STEP(hdb_handle_put(&objects, handle));
	printf("  object %d, index %u\n", number, hdb_base_convert(handle));
	return handle;
}

static void show_object(const char *what, hdb_handle_t handle)
{
	void *instance = NULL;

	printf("%s\n", what);
	STEP(hdb_handle_get(&objects, handle, &instance));
	if (!instance)
		return;
	printf("  object %d\n", ((struct object *)instance)->number);
	STEP(hdb_handle_refcount_get(&objects, handle));
	STEP(hdb_handle_put(&objects, handle));
}

static void list(void)
{
	void *instance = NULL;
	hdb_handle_t handle = 0;

	printf("in use:");
	hdb_iterator_reset(&objects);
	while (hdb_iterator_next(&objects, &instance, &handle) == 0) {
		printf(" %d", ((struct object *)instance)->number);
		hdb_handle_put(&objects, handle);
	}
	printf("\n");
}

int main(void)
{
	struct hdb_handle_database other;
	hdb_handle_t handles[12], old, handle;
	void *instance = NULL;

	begin();
	section("handle creation and lookup");
	for (int i = 0; i < 3; i++)
		handles[i] = create_object(i);
	old = handles[1];
	show_object("the second", old);
	show_object("without its check value", hdb_nocheck_convert(hdb_base_convert(old)));
	show_object("with a wrong check value", old ^ (hdb_handle_t)1 << 40);
	show_object("an index out of range", hdb_nocheck_convert(1000));
	list();

	section("destroyed while in use");
	STEP(hdb_handle_get(&objects, old, &instance));
	STEP(hdb_handle_destroy(&objects, old));
	show_object("then", old);
	STEP(hdb_handle_put(&objects, old));
	show_object("after the last reference", old);
	STEP(hdb_handle_put(&objects, old));
	STEP(hdb_handle_destroy(&objects, old));

	section("reuse of a handle index");
	handle = create_object(7);
	show_object("the old handle", old);
	show_object("the new one", handle);
	STEP(hdb_handle_destroy(&objects, handle));

	section("iteration over many handles");
	for (int i = 3; i < 12; i++)
		handles[i] = create_object(i);
	for (int i = 4; i < 12; i += 2)
		STEP(hdb_handle_destroy(&objects, handles[i]));
	list();

	section("database from hdb_create, without destructor");
	hdb_create(&other);
	STEP(hdb_handle_create(&other, 100, &handle));
	STEP(hdb_handle_get(&other, handle, &instance));
	printf("  its first byte is %d\n", *(char *)instance);
	STEP(hdb_handle_put(&other, handle));
	STEP(hdb_handle_destroy(&other, handle));
	STEP(hdb_handle_get(&other, handle, &instance));
	hdb_destroy(&other);
	return 0;
}
