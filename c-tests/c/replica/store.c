/*
 * store [OPTIONS] - a replica whose state is a list of numbered rows and some ballast, or a candidate in an election.
 *
 *   -d DIRECTORY    -n NAME    -f FLAGS    -t TIMEOUT_MS     the arguments of the library
 *   -e              join an election instead
 *   -r ROW          the initial state has this row
 *   -b BYTES        the initial state has this much ballast
 *   -x ROW          the apply callback fails for this row
 *   -v VERSION      the program's version; the update of the command "cancel" exists from version 2 on
 *   -o NODE         the group runs on this node, and on those of the other options -o
 *
 * It prints "started", or "error CODE TEXT" and exits. It then answers each of these commands with a line: "ok", the
 * result, or "error CODE TEXT".
 *
 *   ready           waits for 30 s at most
 *   add ROW         its update is the text "row ROW", padded with dots
 *   rows            a consistent read, which also verifies the ballast
 *   take            removes the first row as a job queue would, and prints it, or "none"
 *   cancel ROW      removes this row, and prints it, "none" or "refused"
 *   spoil ROW       adds a row to this replica alone, as a bug would
 *   save            prints the rows through the save callback
 *   ballast         a consistent read of its length
 *   campaign        prints the leader's token
 *   stop_waiting
 *   status          prints NAME=VALUE for the status and the counters below, separated by tabs
 *   delay MS        each later snapshot callback takes this long
 *   freeze FILE     the next snapshot callback stops the process, if it is the first to remove this file
 *   flood COUNT     makes this many updates of 100 kB, which leave the state as it is
 *   write BYTES     a thread makes updates of this size, one at a time, which leave the state as it is
 *   rest            ends that thread, and prints the number of its updates and the longest time in microseconds
 */
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

#include "check.h"

#define ROWS_MAX 1000
#define ROW_UPDATE_BYTES 2000
#define FLOOD_UPDATE_BYTES 100000
#define PAGE 4096
#define NODES_MAX 8

static struct { uint32_t count, rows[ROWS_MAX]; } list;
static unsigned char *ballast;
static size_t ballast_len;

static evensong_replica_handle_t handle;
static atomic_int snapshots, restores, delay_ms, must_freeze, is_writing;
/* Bit N is set after a loss of kind N. */
static atomic_uint losses;
/* The most anonymous memory at the end of a snapshot or restore callback, when a second copy would be complete. */
static atomic_long anonymous_kib;
static _Atomic uint64_t restored_at, ready_at;
/* How long the last snapshot callback has taken. */
static _Atomic uint64_t snapshot_time;
/* The row of the option -x, and the position of its update. */
static int fatal_row = -1;
static _Atomic uint64_t failed_at;
static uint32_t version;
static char freeze_file[256];
static pthread_t writer;
static uint64_t writes, longest_write;

static void measure_memory(void)
{
	FILE *status = fopen("/proc/self/status", "r");
	char line[256];
	long kib = 0;

	CHECK(status != NULL);
	while (fgets(line, sizeof(line), status))
		sscanf(line, "RssAnon: %ld", &kib);
	fclose(status);
	if (kib > anonymous_kib)
		anonymous_kib = kib;
}

static void resize_ballast(size_t len)
{
	CHECK((ballast = realloc(ballast, len + 1)) != NULL);
	ballast_len = len;
}

static size_t page_len(size_t at)
{
	return ballast_len - at < PAGE ? ballast_len - at : PAGE;
}

static unsigned char page_byte(size_t at)
{
	return at / PAGE % 251 + 1;
}

static int answer(evensong_buffer_t *result, const char *text)
{
	return evensong_buffer_append(result, text, strlen(text) + 1) != CS_OK;
}

static int remove_row(uint32_t at, evensong_buffer_t *result)
{
	char row[16];

	if (at >= list.count)
		return answer(result, "none");
	sprintf(row, "%" PRIu32, list.rows[at]);
	memmove(list.rows + at, list.rows + at + 1, (--list.count - at) * sizeof(*list.rows));
	return answer(result, row);
}

static int cancel(const evensong_update_t *update, evensong_buffer_t *result)
{
	uint32_t row = atoi((const char *)update->data + strlen("cancel ")), at = 0;

	if (version < 2 || update->program_version < 2)
		return answer(result, "refused");
	while (at < list.count && list.rows[at] != row)
		at++;
	return remove_row(at, result);
}

static int apply(void *context, const evensong_update_t *update, evensong_buffer_t *result)
{
	const char *text = update->data;

	(void)context;
	if (text[0] == 't')
		return remove_row(0, result);
	if (text[0] == 'c')
		return cancel(update, result);
	if (text[0] != 'r')
		return 0;
	CHECK(update->len == ROW_UPDATE_BYTES && list.count < ROWS_MAX);
	int row = atoi(text + strlen("row "));
	if (row == fatal_row) {
		failed_at = update->stamp.position;
		return -1;
	}
	list.rows[list.count++] = row;
	return 0;
}

static int snapshot(void *context, evensong_buffer_t *out)
{
	uint64_t start = cs_timestamp_get();

	(void)context;
	snapshots++;
	if (must_freeze && !unlink(freeze_file))
		CHECK(!raise(SIGSTOP));
	usleep(delay_ms * 1000);
	/* It ignores errors, as a careless program would. The library must not take the rest for a whole snapshot. */
	evensong_buffer_append(out, &list, sizeof(list));
	for (size_t at = 0; at < ballast_len; at += PAGE)
		evensong_buffer_append(out, ballast + at, page_len(at));
	measure_memory();
	snapshot_time = cs_timestamp_get() - start;
	return 0;
}

static int restore(void *context, const void *data, size_t len)
{
	(void)context;
	CHECK(len >= sizeof(list));
	memcpy(&list, data, sizeof(list));
	resize_ballast(len - sizeof(list));
	memcpy(ballast, (const char *)data + sizeof(list), ballast_len);
	measure_memory();
	restores++;
	restored_at = cs_timestamp_get();
	return 0;
}

static int digest(void *context, uint64_t *hash)
{
	(void)context;
	*hash = list.count;
	for (uint32_t i = 0; i < list.count; i++)
		*hash = *hash * 31 + list.rows[i];
	return 0;
}

static int on_loss(void *context, const evensong_loss_t *loss)
{
	(void)context;
	losses |= 1u << loss->kind;
	return EVENSONG_LOSS_CONTINUE;
}

/* Prints the error and returns 0, unless the call has succeeded. */
static int has_succeeded(cs_error_t error)
{
	if (error != CS_OK)
		printf("error %d %s\n", error, evensong_replica_last_error());
	return error == CS_OK;
}

static void report(cs_error_t error)
{
	if (has_succeeded(error))
		puts("ok");
}

static void add(int row)
{
	char update[ROW_UPDATE_BYTES];

	memset(update, '.', sizeof(update));
	update[sprintf(update, "row %d", row)] = '.';
	report(evensong_replica_update(handle, update, sizeof(update), NULL, 0, NULL));
}

static void print_result(const char *command, int row)
{
	char update[32], result[16];
	int len = snprintf(update, sizeof(update), "%.8s %d", command, row);

	if (has_succeeded(evensong_replica_update(handle, update, len + 1, result, sizeof(result), NULL)))
		puts(result);
}

static void spoil(void *context, void *row)
{
	(void)context;
	list.rows[list.count++] = atoi(row);
}

static void flood(int count)
{
	static const char update[FLOOD_UPDATE_BYTES];
	cs_error_t error = CS_OK;

	for (int i = 0; i < count && error == CS_OK; i++)
		error = evensong_replica_update(handle, update, sizeof(update), NULL, 0, NULL);
	report(error);
}

static void print_rows(void *context, void *argument)
{
	(void)context, (void)argument;
	for (size_t at = 0; at < ballast_len; at += PAGE)
		CHECK(ballast[at] == page_byte(at) && !memcmp(ballast + at, ballast + at + 1, page_len(at) - 1));
	printf("rows");
	for (uint32_t i = 0; i < list.count; i++)
		printf(" %" PRIu32, list.rows[i]);
	printf("\n");
}

static void save_rows(void *context, const char *version, void *argument)
{
	(void)version;
	print_rows(context, argument);
}

static void measure_ballast(void *context, void *len)
{
	(void)context;
	*(size_t *)len = ballast_len;
}

static void campaign(void)
{
	evensong_leader_t leader;

	if (has_succeeded(evensong_election_campaign(handle, &leader)))
		printf("token %" PRIu64 " %" PRIu64 "\n", leader.token.history, leader.token.position);
}

static void print_status(void)
{
	evensong_replica_status_t status = { .size = sizeof(status) };

	OK(evensong_replica_status_get(handle, &status));
	printf("error=%d\twaiting=%u\tmembers=%zu\ttext=%s\t", status.error, status.waiting, status.member_count, status.text);
	printf("directory=%u\tis_durable=%u\tdamage=%s\t", status.directory, status.is_durable, status.damage);
	printf("losses=%u\tsnapshots=%d\trestores=%d\tanonymous_kib=%ld\t", losses, snapshots, restores, anonymous_kib);
	printf("history=%" PRIu64 "\tposition=%" PRIu64 "\t", status.stamp.history, status.stamp.position);
	printf("remark=%s\tfailed_at=%" PRIu64 "\t", status.remark, failed_at);
	printf("snapshot_us=%" PRIu64 "\t", snapshot_time / 1000);
	printf("restored_at_us=%" PRIu64 "\tready_at_us=%" PRIu64 "\n", restored_at / 1000, ready_at / 1000);
}

static void *write_until_rest(void *len)
{
	static char update[EVENSONG_REPLICA_UPDATE_MAX];

	for (writes = longest_write = 0; is_writing; writes++) {
		uint64_t start = cs_timestamp_get();

		OK(evensong_replica_update(handle, update, (size_t)len, NULL, 0, NULL));
		uint64_t duration = cs_timestamp_get() - start;
		if (duration > longest_write)
			longest_write = duration;
		usleep(1000);
	}
	return NULL;
}

static void obey(const char *command, const char *argument)
{
	size_t len;

	if (!strcmp(command, "ready")) {
		report(evensong_replica_wait_ready(handle, 30000));
		ready_at = cs_timestamp_get();
	} else if (!strcmp(command, "add")) {
		add(atoi(argument));
	} else if (!strcmp(command, "rows")) {
		has_succeeded(evensong_replica_read(handle, print_rows, NULL));
	} else if (!strcmp(command, "take") || !strcmp(command, "cancel")) {
		print_result(command, atoi(argument));
	} else if (!strcmp(command, "spoil")) {
		report(evensong_replica_read(handle, spoil, (void *)argument));
	} else if (!strcmp(command, "save")) {
		has_succeeded(evensong_replica_save(handle, -1, save_rows, NULL));
	} else if (!strcmp(command, "ballast")) {
		if (has_succeeded(evensong_replica_read(handle, measure_ballast, &len)))
			printf("%zu\n", len);
	} else if (!strcmp(command, "campaign")) {
		campaign();
	} else if (!strcmp(command, "stop_waiting")) {
		report(evensong_replica_stop_waiting(handle));
	} else if (!strcmp(command, "status")) {
		print_status();
	} else if (!strcmp(command, "delay")) {
		delay_ms = atoi(argument);
		puts("ok");
	} else if (!strcmp(command, "freeze")) {
		strcpy(freeze_file, argument);
		must_freeze = 1;
		puts("ok");
	} else if (!strcmp(command, "flood")) {
		flood(atoi(argument));
	} else if (!strcmp(command, "write")) {
		is_writing = 1;
		CHECK(!pthread_create(&writer, NULL, write_until_rest, (void *)(size_t)atoi(argument)));
		puts("ok");
	} else {
		CHECK(!strcmp(command, "rest"));
		is_writing = 0;
		CHECK(!pthread_join(writer, NULL));
		printf("%" PRIu64 " %" PRIu64 "\n", writes, longest_write / 1000);
	}
}

int main(int argc, char **argv)
{
	evensong_replica_options_t options = { .size = sizeof(options), .apply = apply, .snapshot = snapshot,
		.restore = restore, .loss = on_loss, .digest = digest };
	evensong_election_options_t rules = { .size = sizeof(rules), .loss = on_loss };
	const char *name = "store";
	uint32_t nodes[NODES_MAX];
	int is_election = 0;
	char line[256];

	resize_ballast(0);
	for (int option; (option = getopt(argc, argv, "d:n:f:t:er:b:x:v:o:")) != -1;) {
		switch (option) {
		case 'd': options.directory = rules.directory = optarg; break;
		case 'n': name = optarg; break;
		case 'f': options.flags = atoi(optarg); break;
		case 't': options.timeout_ms = atoi(optarg); break;
		case 'e': is_election = 1; break;
		case 'r': list.rows[list.count++] = atoi(optarg); break;
		case 'b': resize_ballast(strtoul(optarg, NULL, 10)); break;
		case 'x': fatal_row = atoi(optarg); break;
		case 'v': options.program_version = version = atoi(optarg); break;
		case 'o':
			CHECK(options.node_count < NODES_MAX);
			nodes[options.node_count++] = atoi(optarg);
			options.nodes = nodes;
			break;
		default: return 2;
		}
	}
	for (size_t at = 0; at < ballast_len; at += PAGE)
		memset(ballast + at, page_byte(at), page_len(at));
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (!has_succeeded(is_election ? evensong_election_initialize(&handle, name, &rules) :
					 evensong_replica_initialize(&handle, name, &options)))
		return 3;
	puts("started");
	while (fgets(line, sizeof(line), stdin)) {
		char command[sizeof(line)] = "", argument[sizeof(line)] = "";

		sscanf(line, "%s %s", command, argument);
		obey(command, argument);
	}
	OK(evensong_replica_finalize(handle));
	return 0;
}
