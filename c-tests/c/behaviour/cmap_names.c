/* Tests which cmap key names are valid, which keys are read-only, and NULL arguments. */
#include "maps.h"

static cmap_handle_t map;

static void lengths(void)
{
	static const size_t sizes[] = {0, 1, 2, 3, 254, 255, 256, 300, 5000};
	static char name[6000];
	uint8_t value;
	unsigned int i;

	section("key name lengths");
	for (i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		memset(name, 'n', sizeof(name));
		name[sizes[i]] = 0;
		printf("%zu characters\n", sizes[i]);
		SAY("  set", cmap_set_uint8(map, name, 1));
		SAY("  get", cmap_get_uint8(map, name, &value));
		SAY("  up", cmap_inc(map, name));
		SAY("  delete", cmap_delete(map, name));
	}
}

static void characters(void)
{
	char name[] = "tests.?x";
	int c, count = 0;

	section("valid characters in key names");
	for (c = 1; c < 256; c++) {
		name[6] = (char)c;
		if (cmap_set_uint8(map, name, 1) == CS_OK) {
			putchar(c);
			count++;
			cmap_delete(map, name);
		}
	}
	printf(": %d\n", count);
	SHOW(cmap_set_uint8(map, "tests x", 1));
	SHOW(cmap_set_uint8(map, "..", 1));
	SHOW(cmap_set_uint8(map, "...", 1));
	SHOW(cmap_delete(map, "..."));
}

static void read_only_keys(void)
{
	static const char *const keys[] = {
		"internal_configuration.x", "runtime.services.x", "runtime.config.totem.token", "runtime.totem.x",
		"uidgid.config.x", "system.x", "nodelist.x", "nodelist.node.0.nodeid", "nodelist.local_node_pos",
		"totem.crypto_cipher", "totem.crypto_hash", "totem.crypto_model", "totem.keyfile", "totem.key",
		"totem.secauth", "totem.ip_version", "totem.rrp_mode", "totem.transport", "totem.cluster_name",
		"totem.netmtu", "totem.threads", "totem.version", "totem.nodeid", "totem.clear_node_high_bit",
		"config.reload_in_progress", "config.totemconfig_reload_in_progress",
	};
	unsigned int i;

	section("read-only keys");
	for (i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		printf("%s\n", keys[i]);
		SAY("  set", cmap_set_uint8(map, keys[i], 1));
		SAY("  up", cmap_inc(map, keys[i]));
		SAY("  delete", cmap_delete(map, keys[i]));
	}
	section("writable keys with similar names");
	SHOW(cmap_set_uint8(map, "internal_configuration", 1));
	SHOW(cmap_delete(map, "internal_configuration"));
	SHOW(cmap_set_uint8(map, "totem.keyfile2", 1));
	SHOW(cmap_delete(map, "totem.keyfile2"));
	SHOW(cmap_set_uint8(map, "runtime.tests", 1));
	SHOW(cmap_delete(map, "runtime.tests"));
	SHOW(cmap_set_uint8(map, "config.tests", 1));
	SHOW(cmap_delete(map, "config.tests"));
}

static void null_arguments(void)
{
	char *text = NULL;
	size_t len = 0;

	section("NULL arguments");
	SHOW(cmap_set(map, NULL, "x", 1, CMAP_VALUETYPE_STRING));
	SHOW(cmap_set(map, "tests.x", NULL, 1, CMAP_VALUETYPE_STRING));
	SHOW(cmap_set(map, "tests.x", NULL, 0, CMAP_VALUETYPE_BINARY));
	SHOW(cmap_set_string(map, "tests.x", NULL));
	SHOW(cmap_set_uint8(map, NULL, 1));
	SHOW(cmap_get(map, NULL, NULL, &len, NULL));
	SHOW(cmap_get_string(map, NULL, &text));
	SHOW(cmap_delete(map, NULL));
	SHOW(cmap_inc(map, NULL));
	SHOW(cmap_dec(map, NULL));
}

int main(void)
{
	begin();
	map = map_handle(CMAP_MAP_ICMAP);
	lengths();
	characters();
	read_only_keys();
	null_arguments();
	SHOW(cmap_finalize(map));
	return 0;
}
