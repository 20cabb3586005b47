/*
 * Tests cmap iteration: key order, prefixes, keys that are added or deleted during an iteration, invalid arguments, and
 * use of an iterator after its last key and after cmap_iter_finalize.
 */
#include "maps.h"

static cmap_handle_t map;

static void iterate(const char *prefix)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t iteration = 0;
	cmap_value_types_t type;
	cs_error_t error;
	size_t len;

	printf("%s\n", prefix ? prefix : "(null)");
	error = cmap_iter_init(map, prefix, &iteration);
	SAY("  begin", error);
	if (error != CS_OK)
		return;
	while ((error = cmap_iter_next(map, iteration, key, &len, &type)) == CS_OK)
		printf("  %s %s(%zu)\n", key, type_name((int)type), len);
	SAY("  end", error);
	SAY("  after it", cmap_iter_next(map, iteration, key, NULL, NULL));
	SAY("  finalize", cmap_iter_finalize(map, iteration));
	SAY("  again", cmap_iter_finalize(map, iteration));
	SAY("  next", cmap_iter_next(map, iteration, key, &len, &type));
}

static void step(cmap_iter_handle_t iteration)
{
	char key[CMAP_KEYNAME_MAXLEN + 1] = "";
	cs_error_t error = cmap_iter_next(map, iteration, key, NULL, NULL);

	printf("  next: %s %s\n", code(error), key);
}

int main(void)
{
	static const char *const keys[] = {"tests.b",	 "tests.a",   "tests.B",   "tests.1",	 "tests.10",  "tests.2",
					   "tests.a.x",	 "tests.a-x", "tests.a_x", "tests.a/x",	 "tests.a:x", "tests.ab",
					   "testsuite.x"};
	const unsigned int count = sizeof(keys) / sizeof(keys[0]);
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t iteration = 0, another = 0;
	cmap_handle_t other;
	char long_name[300];
	unsigned int i;

	begin();
	map = map_handle(CMAP_MAP_ICMAP);
	section("no matching keys");
	iterate("tests.");
	section("key order and prefixes");
	for (i = 0; i < count; i++)
		cmap_set_uint8(map, keys[i], 1);
	cmap_set_string(map, "tests.a", "text");
	iterate("tests.");
	iterate("tests.a");
	iterate("tests.a.");
	iterate("tests.10");
	iterate("tests.100");
	iterate("test");
	iterate("tests x");

	section("NULL and empty prefix");
	SHOW(cmap_iter_init(map, NULL, &iteration));
	SHOW(cmap_iter_init(map, "", &another));
	for (i = 0; cmap_iter_next(map, iteration, key, NULL, NULL) == CS_OK; i++)
		;
	for (; i > 0 && cmap_iter_next(map, another, key, NULL, NULL) == CS_OK; i--)
		;
	printf("%s\n", i == 0 && cmap_iter_next(map, another, key, NULL, NULL) != CS_OK ? "as many" : "not as many");
	SHOW(cmap_iter_finalize(map, iteration));
	SHOW(cmap_iter_finalize(map, another));

	section("keys added and deleted during iteration");
	SHOW(cmap_iter_init(map, "tests.", &iteration));
	step(iteration);
	step(iteration);
	SHOW(cmap_delete(map, "tests.2"));
	step(iteration);
	SHOW(cmap_set_uint8(map, "tests.C", 1));
	step(iteration);
	SHOW(cmap_delete(map, "tests.C"));
	SHOW(cmap_set_uint8(map, "tests.0", 1));
	step(iteration);
	SHOW(cmap_iter_finalize(map, iteration));
	SHOW(cmap_delete(map, "tests.0"));

	section("iterator of another handle");
	other = map_handle(CMAP_MAP_ICMAP);
	SHOW(cmap_iter_init(map, "tests.", &iteration));
	SHOW(cmap_iter_next(other, iteration, key, NULL, NULL));
	SHOW(cmap_iter_finalize(other, iteration));
	SHOW(cmap_iter_next(map, iteration, key, NULL, NULL));
	SHOW(cmap_finalize(other));

	section("invalid arguments");
	memset(long_name, 'x', sizeof(long_name));
	long_name[255] = 0;
	SHOW(cmap_iter_init(map, long_name, &another));
	long_name[255] = 'x';
	long_name[256] = 0;
	SHOW(cmap_iter_init(map, long_name, &another));
	SHOW(cmap_iter_init(map, "tests.", NULL));
	SHOW(cmap_iter_next(map, iteration, NULL, NULL, NULL));
	SHOW(cmap_iter_next(map, iteration + 77, key, NULL, NULL));
	SHOW(cmap_iter_finalize(map, iteration + 77));

	for (i = 0; i < count; i++)
		cmap_delete(map, keys[i]);
	SHOW(cmap_finalize(map));
	return 0;
}
