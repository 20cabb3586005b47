/* keys - reads a key, sets one, and lists those with a prefix. */
#include <corosync/cmap.h>
#include <corosync/corotypes.h>
#include <stdio.h>
#include <stdlib.h>

static void must(cs_error_t error, const char *call)
{
	if (error == CS_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, cs_strerror(error));
	exit(1);
}

int main(void)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t keys;
	cmap_value_types_t type;
	cmap_handle_t handle;
	uint32_t token;
	size_t len;

	must(cmap_initialize(&handle), "initialize");
	must(cmap_get_uint32(handle, "runtime.config.totem.token",
		&token), "get");
	printf("token timeout: %u ms\n", token);
	must(cmap_set_string(handle, "example.color", "red"), "set");
	must(cmap_iter_init(handle, "example.", &keys), "iter_init");
	while (cmap_iter_next(handle, keys, key, &len, &type) == CS_OK)
		printf("%s has %zu bytes\n", key, len);
	must(cmap_iter_finalize(handle, keys), "iter_finalize");
	must(cmap_finalize(handle), "finalize");
	return 0;
}
