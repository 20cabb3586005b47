/*
 * table - a replicated key-value table. Run it on every node, and type "KEY VALUE" to set or "KEY" to get.
 * With a directory as its argument, it keeps its rows there, and they survive a power failure of all nodes.
 */
#include <err.h>
#include <evensong/replica.h>
#include <stdio.h>
#include <string.h>

#define ROWS 1000
/* A later version with a new operation would refuse it in apply while update->program_version is still 1. */
#define VERSION 1

/* An update is one row, and a snapshot is all rows. They hold only characters, so every CPU encodes them alike. */
struct row { char key[32], value[96]; };
static struct row table[ROWS];

/* Returns the row with this key, or else the first free row, or else NULL. */
static struct row *find(struct row *rows, const char *key)
{
	for (struct row *row = rows; row < rows + ROWS; row++)
		if (!row->key[0] || !strncmp(row->key, key, sizeof(row->key)))
			return row;
	return NULL;
}

/* Every replica runs this for every update, in the same order. A bad update gets a result, and is no failure. */
static int apply(void *rows, const evensong_update_t *update, evensong_buffer_t *result)
{
	struct row *row = update->len == sizeof(*row) ? find(rows, update->data) : NULL;
	const char *answer = !row ? "refused" : row->key[0] ? "replaced" : "added";

	if (row)
		memcpy(row, update->data, sizeof(*row));
	return evensong_buffer_append(result, answer, strlen(answer) + 1) != CS_OK;
}

/* These two carry the table to and from the directory, and to a replica that lacks it. */
static int snapshot(void *rows, evensong_buffer_t *out)
{
	return evensong_buffer_append(out, rows, sizeof(table)) != CS_OK;
}

static int restore(void *rows, const void *data, size_t len)
{
	if (len != sizeof(table))
		return -1;
	memcpy(rows, data, len);
	return 0;
}

/* The replicas compare this hash (FNV-1a) from time to time. One that differs from a majority stops. */
static int digest(void *rows, uint64_t *hash)
{
	*hash = 0xcbf29ce484222325;
	for (size_t at = 0; at < sizeof(table); at++)
		*hash = (*hash ^ ((unsigned char *)rows)[at]) * 0x100000001b3;
	return 0;
}

/* This is called at the first start, and whenever updates may have been lost. */
static int accept_loss(void *rows, const evensong_loss_t *loss)
{
	(void)rows;
	fprintf(stderr, "note: %s\n", loss->text);
	return EVENSONG_LOSS_CONTINUE;
}

static void get(void *rows, void *argument)
{
	struct row *wanted = argument, *row = find(rows, wanted->key);

	if (row && row->key[0])
		snprintf(wanted->value, sizeof(wanted->value), "%.95s", row->value);
}

int main(int argc, char **argv)
{
	/* The table always starts empty. The library fills it from the directory, or from the other nodes. */
	evensong_replica_options_t options = { .size = sizeof(options), .context = table, .apply = apply,
		.snapshot = snapshot, .restore = restore, .loss = accept_loss, .directory = argc > 1 ? argv[1] : NULL,
		.digest = digest, .program_version = VERSION };
	evensong_replica_handle_t handle;
	cs_error_t error = CS_OK;
	char line[256], answer[16];

	if (evensong_replica_initialize(&handle, "table", &options) != CS_OK)
		errx(1, "%s", evensong_replica_last_error());
	setvbuf(stdout, NULL, _IOLBF, 0);
	puts(evensong_replica_wait_ready(handle, 1000) == CS_OK ? "ready" : evensong_replica_last_error());
	/* These two errors end when the cluster recovers. After CS_ERR_TIMEOUT, the update may have been applied. */
	while ((error == CS_OK || error == CS_ERR_TRY_AGAIN || error == CS_ERR_TIMEOUT) &&
	       fgets(line, sizeof(line), stdin)) {
		struct row row = { "", "(none)" };
		int words = sscanf(line, "%31s %95[^\n]", row.key, row.value);

		if (words == 2)
			error = evensong_replica_update(handle, &row, sizeof(row), answer, sizeof(answer), NULL);
		else
			error = evensong_replica_read(handle, get, &row);
		puts(error != CS_OK ? evensong_replica_last_error() : words == 2 ? answer : row.value);
	}
	evensong_replica_finalize(handle);
	return !feof(stdin);
}
