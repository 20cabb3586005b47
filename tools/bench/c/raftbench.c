/*
 * raftbench ID ADDRESS ADDRESS ADDRESS DIRECTORY [SECONDS OUTSTANDING...] - one of three servers of libraft.
 *
 * ID is from 1 to 3 and selects the server's own ADDRESS, which is IP:PORT. DIRECTORY must exist and be empty.
 * Without SECONDS, the server prints "ready" once it listens, and runs until it is killed.
 *
 * With SECONDS, it becomes the leader and sends updates, so start it after the others. For each OUTSTANDING, it keeps
 * that many updates in flight for SECONDS, and prints a line of JSON. The state, the update, the loop and the output
 * are those of evensong-updatebench.
 */
#include <raft.h>
#include <raft/uv.h>

#include "bench.h"

#define SERVERS 3
#define UPDATE_SIZE 100
#define OUTSTANDING_MAX 4096
#define WARM_UP_SECONDS 0.1
/* Until it leads, the sender has a shorter election timeout than libraft's default, so that it wins the election. */
#define CANDIDATE_TIMEOUT_MS 100
#define DEFAULT_TIMEOUT_MS 1000
/* A snapshot is taken after as many updates as in etcd. libraft's default of 1024 would lower its rate. */
#define SNAPSHOT_INTERVAL 100000

struct update {
	struct raft_apply request;
	double started;
	enum { UNUSED, IN_FLIGHT } state;
};

static const struct bench_options bench = { .program = "raftbench" };
static struct uv_loop_s loop;
static struct raft server;
/* The state: a value that each update replaces. */
static char value[UPDATE_SIZE];
static struct update updates[OUTSTANDING_MAX];
static int in_flight;
/* The seconds that each update of the current measurement took. */
static double *times;
static size_t time_count, time_capacity;

static void must(const char *call, int status)
{
	if (status != 0)
		bench_fail(&bench, "%s: %s: %s", call, raft_strerror(status), raft_errmsg(&server));
}

static void *allocated(void *memory)
{
	if (memory == NULL)
		bench_fail(&bench, "out of memory");
	return memory;
}

static int set_value(const struct raft_buffer *buffer)
{
	if (buffer->len != sizeof(value))
		return RAFT_MALFORMED;
	memcpy(value, buffer->base, sizeof(value));
	return 0;
}

static int apply(struct raft_fsm *fsm, const struct raft_buffer *buffer, void **result)
{
	(void)fsm;
	*result = NULL;
	return set_value(buffer);
}

static int snapshot(struct raft_fsm *fsm, struct raft_buffer *buffers[], unsigned *count)
{
	struct raft_buffer *buffer = allocated(raft_malloc(sizeof(*buffer)));

	(void)fsm;
	buffer->len = sizeof(value);
	buffer->base = allocated(raft_malloc(sizeof(value)));
	memcpy(buffer->base, value, sizeof(value));
	*buffers = buffer;
	*count = 1;
	return 0;
}

static int restore(struct raft_fsm *fsm, struct raft_buffer *buffer)
{
	int status = set_value(buffer);

	(void)fsm;
	if (status == 0)
		raft_free(buffer->base);
	return status;
}

static void start_server(int id, char **addresses, const char *directory)
{
	static struct raft_fsm fsm = { .version = 1, .apply = apply, .snapshot = snapshot, .restore = restore };
	static struct raft_uv_transport transport;
	static struct raft_io io;
	struct raft_configuration configuration;

	if (uv_loop_init(&loop) != 0)
		bench_fail(&bench, "uv_loop_init has failed");
	must("raft_uv_tcp_init", raft_uv_tcp_init(&transport, &loop));
	must("raft_uv_init", raft_uv_init(&io, &loop, directory, &transport));
	must("raft_init", raft_init(&server, &io, &fsm, id, addresses[id - 1]));
	raft_set_snapshot_threshold(&server, SNAPSHOT_INTERVAL);
	raft_configuration_init(&configuration);
	for (int at = 0; at < SERVERS; at++)
		must("raft_configuration_add", raft_configuration_add(&configuration, at + 1, addresses[at], RAFT_VOTER));
	must("raft_bootstrap", raft_bootstrap(&server, &configuration));
	raft_configuration_close(&configuration);
}

static void wait_until_leader(void)
{
	double deadline = bench_now() + BENCH_DRAIN_SECONDS;

	while (raft_state(&server) != RAFT_LEADER) {
		if (bench_now() > deadline)
			bench_fail(&bench, "this server has not become the leader within %.0f s", BENCH_DRAIN_SECONDS);
		uv_run(&loop, UV_RUN_ONCE);
	}
}

static void on_applied(struct raft_apply *request, int status, void *result)
{
	struct update *update = request->data;

	(void)result;
	must("an update", status);
	if (time_count == time_capacity) {
		time_capacity = 2 * time_capacity + 4096;
		times = allocated(realloc(times, time_capacity * sizeof(*times)));
	}
	times[time_count++] = bench_now() - update->started;
	update->state = UNUSED;
	in_flight--;
}

static void start_update(struct update *update)
{
	struct raft_buffer buffer = { .len = UPDATE_SIZE };

	update->started = bench_now();
	update->state = IN_FLIGHT;
	update->request.data = update;
	in_flight++;
	/* libraft frees the buffer. */
	buffer.base = allocated(raft_malloc(buffer.len));
	memset(buffer.base, 7, buffer.len);
	must("raft_apply", raft_apply(&server, &update->request, &buffer, 1, on_applied));
}

/* Keeps `outstanding` updates in flight for `seconds`, and waits for the last ones. Fills `times`. */
static void send_updates(int outstanding, double seconds)
{
	double start = bench_now();

	time_count = 0;
	do {
		for (int at = 0; at < outstanding; at++)
			if (updates[at].state == UNUSED)
				start_update(&updates[at]);
		uv_run(&loop, UV_RUN_ONCE);
	} while (bench_now() - start < seconds);
	while (in_flight > 0)
		uv_run(&loop, UV_RUN_ONCE);
}

static int compare_times(const void *left, const void *right)
{
	double first = *(const double *)left, second = *(const double *)right;

	return (first > second) - (first < second);
}

static void print_result(int outstanding, double seconds)
{
	double start, per_second;

	send_updates(outstanding, WARM_UP_SECONDS);
	start = bench_now();
	send_updates(outstanding, seconds);
	per_second = (double)time_count / (bench_now() - start);
	qsort(times, time_count, sizeof(*times), compare_times);
	printf("{\"outstanding\": %d, \"p50_us\": %.1f, \"per_second\": %.1f}\n", outstanding,
	       times[time_count / 2] * 1e6, per_second);
}

static double number(const char *name, const char *text, double least, double most)
{
	char *end;
	double parsed = strtod(text, &end);
	int is_number = end != text && *end == '\0';
	int is_in_range = parsed >= least && parsed <= most;

	if (!is_number || !is_in_range)
		bench_fail(&bench, "%s is %s: expected a number from %g to %g", name, text, least, most);
	return parsed;
}

static void follow(void)
{
	must("raft_start", raft_start(&server));
	puts("ready");
	uv_run(&loop, UV_RUN_DEFAULT);
}

/* `windows` has the numbers of outstanding updates, and ends with NULL. */
static void lead(double seconds, char **windows)
{
	raft_set_election_timeout(&server, CANDIDATE_TIMEOUT_MS);
	must("raft_start", raft_start(&server));
	wait_until_leader();
	raft_set_election_timeout(&server, DEFAULT_TIMEOUT_MS);
	for (; *windows != NULL; windows++)
		print_result((int)number("OUTSTANDING", *windows, 1, OUTSTANDING_MAX), seconds);
}

int main(int argc, char **argv)
{
	if (argc < 6 || argc == 7)
		bench_fail(&bench, "the arguments are ID ADDRESS ADDRESS ADDRESS DIRECTORY [SECONDS OUTSTANDING...]");
	/* A server must survive a write to a peer that has ended. */
	signal(SIGPIPE, SIG_IGN);
	setvbuf(stdout, NULL, _IOLBF, 0);
	start_server((int)number("ID", argv[1], 1, SERVERS), &argv[2], argv[5]);
	if (argc == 6)
		follow();
	else
		lead(number("SECONDS", argv[6], 0.001, 86400), &argv[7]);
	/* Not exit(), because libuv's threads may still be writing. */
	_exit(0);
}
