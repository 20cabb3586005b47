/*
 * table - a replicated key-value table. Run it on every node, and type "KEY VALUE" to set or "KEY" to get.
 * With a file as its argument, it starts from that file and saves to it at its end.
 */
#include <err.h>
#include <evensong/replica.h>
#include <stdio.h>
#include <string.h>

#define ROWS 1000

/* An update is one row, and a snapshot is all rows. They hold only characters, so every CPU encodes them alike. */
struct row { char key[32], value[96]; };
static struct { char version[EVENSONG_REPLICA_VERSION_SIZE]; struct row rows[ROWS]; } table;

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

/* These two bring a replica up to date after a join or a merge. */
static int snapshot(void *rows, evensong_buffer_t *out)
{
	return evensong_buffer_append(out, rows, sizeof(table.rows)) != CS_OK;
}

static int restore(void *rows, const void *data, size_t len)
{
	if (len != sizeof(table.rows))
		return -1;
	memcpy(rows, data, len);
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

/* Renaming keeps the rows and their version together. To survive a power failure, call fsync(2) before it. */
static void save(void *rows, const char *version, void *path)
{
	char partial[4096];

	(void)rows;
	snprintf(table.version, sizeof(table.version), "%s", version);
	snprintf(partial, sizeof(partial), "%s.new", (char *)path);
	FILE *file = fopen(partial, "wb");
	size_t written = file ? fwrite(&table, sizeof(table), 1, file) : 0;
	if (!file || fclose(file) || !written || rename(partial, path))
		warn("%s", partial);
}

int main(int argc, char **argv)
{
	evensong_replica_options_t options = { .size = sizeof(options), .context = table.rows,
		.apply = apply, .snapshot = snapshot, .restore = restore, .loss = accept_loss };
	FILE *file = argc > 1 ? fopen(argv[1], "rb") : NULL;
	evensong_replica_handle_t handle;
	cs_error_t error = CS_OK;
	char line[256], answer[16];

	/* Even without a file, wait for all nodes, because another one may have the only copy. */
	options.flags = argc > 1 ? EVENSONG_REPLICA_START_WITH_ALL : 0;
	if (file) {
		options.saved_version = table.version;
		if (!fread(&table, sizeof(table), 1, file) || fclose(file))
			errx(1, "%s is damaged: remove it, or use another copy", argv[1]);
	}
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
	if (argc > 1 && evensong_replica_save(handle, -1, save, argv[1]) != CS_OK)
		warnx("%s", evensong_replica_last_error());
	evensong_replica_finalize(handle);
	return !feof(stdin);
}
