/*
 * blob BYTES FAILURES - a replica whose state is a sequence of bytes, to which each update is appended. Byte `i` is
 * `i % 251`. It starts with BYTES bytes, and its first FAILURES restores fail.
 *
 * It prints "waiting: " with the cause of a failed transfer, and "ready". Then it reads a command per line: "append"
 * adds one byte, and "fail" makes the next apply of this replica fail. After each, it prints the state's length, or why
 * it cannot.
 */
#include <stdatomic.h>

#include "check.h"

static unsigned char *bytes;
static size_t len;
static int failures;
static atomic_int must_fail;

static int apply(void *context, const evensong_update_t *update, evensong_buffer_t *result)
{
	(void)context, (void)result;
	CHECK((bytes = realloc(bytes, len + update->len + 1)) != NULL);
	memcpy(bytes + len, update->data, update->len);
	len += update->len;
	return must_fail;
}

/* It appends in parts, as a program with many records does. */
static int snapshot(void *context, evensong_buffer_t *out)
{
	(void)context;
	for (size_t at = 0; at < len; at += 4096)
		OK(evensong_buffer_append(out, bytes + at, len - at < 4096 ? len - at : 4096));
	return 0;
}

static int restore(void *context, const void *data, size_t size)
{
	(void)context;
	if (failures-- > 0)
		return 7;
	CHECK((bytes = realloc(bytes, size + 1)) != NULL);
	memcpy(bytes, data, len = size);
	return 0;
}

static void verify(void *context, void *argument)
{
	(void)context;
	for (size_t i = 0; i < len; i++)
		CHECK(bytes[i] == i % 251);
	*(size_t *)argument = len;
}

int main(int argc, char **argv)
{
	evensong_replica_options_t options = { .size = sizeof(options), .apply = apply, .snapshot = snapshot,
		.restore = restore, .loss = accept_loss };
	evensong_replica_handle_t handle;
	cs_error_t error;
	char line[32];

	CHECK(argc == 3);
	len = strtoul(argv[1], NULL, 10);
	failures = atoi(argv[2]);
	CHECK((bytes = malloc(len + 1)) != NULL);
	for (size_t i = 0; i < len; i++)
		bytes[i] = i % 251;
	setvbuf(stdout, NULL, _IOLBF, 0);
	OK(evensong_replica_initialize(&handle, "blob", &options));
	while ((error = evensong_replica_wait_ready(handle, 50)) == CS_ERR_TRY_AGAIN)
		if (strstr(evensong_replica_last_error(), "transfer"))
			printf("waiting: %s\n", evensong_replica_last_error());
	OK(error);
	puts("ready");
	while (fgets(line, sizeof(line), stdin)) {
		size_t length;

		error = evensong_replica_read(handle, verify, &length);
		if (error == CS_OK && !strcmp(line, "append\n"))
			error = evensong_replica_update(handle, &(unsigned char){ length++ % 251 }, 1, NULL, 0, NULL);
		must_fail |= !strcmp(line, "fail\n");
		if (error == CS_OK)
			printf("%zu\n", length);
		else
			puts(evensong_replica_last_error());
	}
	OK(evensong_replica_finalize(handle));
	return 0;
}
