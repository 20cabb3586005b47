/*
 * Tests the libsam policies that use the daemon: the cmap policy, which records the state of a process under
 * resources.process, and the quorum policy. The daemon has no quorum provider, so it is always quorate.
 */
#include "scenes.h"

#include <corosync/cmap.h>

static void show_keys(const char *when)
{
	char key[CMAP_KEYNAME_MAXLEN + 1], prefix[64];
	cmap_iter_handle_t iter;
	cmap_value_types_t type;
	cmap_handle_t map;
	size_t len;
	char *text;

	printf("%s:\n", when);
	if (cmap_initialize(&map) != CS_OK)
		return;
	snprintf(prefix, sizeof(prefix), "resources.process.");
	cmap_iter_init(map, prefix, &iter);
	while (cmap_iter_next(map, iter, key, &len, &type) == CS_OK) {
		const char *name = strrchr(key, '.') + 1;
		uint64_t number = 0;

		if (type == CMAP_VALUETYPE_STRING && cmap_get_string(map, key, &text) == CS_OK) {
			printf("  %s '%s'\n", name, text);
			free(text);
		} else if (cmap_get_uint64(map, key, &number) == CS_OK) {
			printf("  %s %s\n", name, !strcmp(name, "last_updated") ? "u64" : number == 5000 ? "5000" : "?");
		}
	}
	cmap_finalize(map);
}

static void delete_keys(void)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t iter;
	cmap_handle_t map;

	if (cmap_initialize(&map) != CS_OK)
		return;
	cmap_iter_init(map, "resources.process.", &iter);
	while (cmap_iter_next(map, iter, key, NULL, NULL) == CS_OK)
		cmap_delete(map, key);
	cmap_finalize(map);
}

static int in_the_map(void)
{
	if (init_and_register(5000, SAM_RECOVERY_POLICY_RESTART | SAM_RECOVERY_POLICY_CMAP) == 2) {
		show_keys("second instance");
		return 2;
	}
	show_keys("registered");
	SHOW(sam_start());
	show_keys("started");
	SHOW(sam_hc_send());
	SHOW(sam_stop());
	show_keys("stopped");
	SHOW(sam_start());
	return 0;
}

static int marked(void)
{
	init_and_register(5000, SAM_RECOVERY_POLICY_RESTART | SAM_RECOVERY_POLICY_CMAP);
	SHOW(sam_start());
	/* The process may be killed before this call returns, so the result is not printed. */
	sam_mark_failed();
	wait_for_signal();
	return 0;
}

static int with_quorum(void)
{
	init_and_register(0, SAM_RECOVERY_POLICY_QUORUM_QUIT);
	SHOW(sam_start());
	return 4;
}

static int with_both(void)
{
	init_and_register(0, SAM_RECOVERY_POLICY_QUORUM_QUIT | SAM_RECOVERY_POLICY_CMAP);
	SHOW(sam_start());
	show_keys("started");
	return 4;
}

int main(void)
{
	begin();
	scenario("cmap policy", in_the_map);
	show_keys("after a clean exit");
	delete_keys();
	scenario("sam_mark_failed", marked);
	show_keys("after that");
	delete_keys();
	scenario("quorum policy", with_quorum);
	scenario("quorum and cmap policies", with_both);
	show_keys("after a failure");
	delete_keys();
	return 0;
}
