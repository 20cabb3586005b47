/*
 * raftbench ID IP IP IP DIRECTORY - one of three servers of libraft.
 *
 * ID is from 1 to 3 and selects the server's own IP. DIRECTORY must exist and be empty. Servers 2 and 3 print "ready"
 * once they listen. Start server 1 after that: it prints "ready" once it leads. Each server then answers its standard
 * input as updates.h describes.
 *
 * Only the leader of libraft accepts updates. A follower therefore forwards each over a TCP connection of its own, and
 * the leader confirms it with one byte when it has applied it.
 */
#include <fcntl.h>
#include <raft.h>
#include <raft/uv.h>

#include "updates.h"

#define SERVERS 3
#define LEADER 1
#define RAFT_PORT 9000
#define FORWARDING_PORT 9001
/* Until it leads, server 1 has a shorter election timeout than libraft's default, so that it wins the election. */
#define CANDIDATE_TIMEOUT_MS 100
#define DEFAULT_TIMEOUT_MS 1000
/* A snapshot is taken after as many updates as in etcd. libraft's default of 1024 would lower its rate. */
#define SNAPSHOT_INTERVAL 100000

/* The leader's end of a follower's connection. */
struct forwarder {
	uv_tcp_t connection;
	/* The bytes that have arrived of the next update. */
	char update[UPDATE_SIZE];
	size_t len;
};

static const struct bench_options bench = { .program = "raftbench" };
static struct uv_loop_s loop;
static struct raft server;
/* The state: a value that each update replaces. */
static char value[UPDATE_SIZE];
static int own_id;
static struct sockaddr_in forwarding_address;
static uv_tcp_t to_leader;
static int is_connected;
static int has_input;

static void must(const char *call, int status)
{
	if (status != 0)
		bench_fail(&bench, "%s: %s: %s", call, raft_strerror(status), raft_errmsg(&server));
}

static void must_uv(const char *call, ssize_t status)
{
	if (status < 0)
		bench_fail(&bench, "%s: %s", call, uv_strerror((int)status));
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

static void create_server(char **ips, const char *directory)
{
	static struct raft_fsm fsm = { .version = 1, .apply = apply, .snapshot = snapshot, .restore = restore };
	static struct raft_uv_transport transport;
	static struct raft_io io;
	static char addresses[SERVERS][64];
	struct raft_configuration configuration;

	for (int at = 0; at < SERVERS; at++)
		snprintf(addresses[at], sizeof(addresses[at]), "%s:%d", ips[at], RAFT_PORT);
	must("raft_uv_tcp_init", raft_uv_tcp_init(&transport, &loop));
	must("raft_uv_init", raft_uv_init(&io, &loop, directory, &transport));
	must("raft_init", raft_init(&server, &io, &fsm, own_id, addresses[own_id - 1]));
	raft_set_snapshot_threshold(&server, SNAPSHOT_INTERVAL);
	raft_configuration_init(&configuration);
	for (int at = 0; at < SERVERS; at++)
		must("raft_configuration_add", raft_configuration_add(&configuration, at + 1, addresses[at], RAFT_VOTER));
	must("raft_bootstrap", raft_bootstrap(&server, &configuration));
	raft_configuration_close(&configuration);
}

static void run_loop_once(void)
{
	uv_run(&loop, UV_RUN_ONCE);
}

/* The socket's buffer has space for all updates that a follower of the benchmark has in flight. */
static void send_now(uv_tcp_t *connection, char *data, unsigned len)
{
	uv_buf_t buffer = uv_buf_init(data, len);

	if (uv_try_write((uv_stream_t *)connection, &buffer, 1) != (int)len)
		bench_fail(&bench, "the connection between a follower and the leader is full or closed");
}

static void on_applied(struct raft_apply *request, int status, void *result)
{
	struct forwarder *forwarder = request->data;
	char confirmation = 1;

	(void)result;
	must("an update", status);
	free(request);
	if (forwarder == NULL)
		updates_succeeded();
	else
		send_now(&forwarder->connection, &confirmation, 1);
}

/* `forwarder` is NULL for an update of the leader itself. */
static void propose(const char *update, struct forwarder *forwarder)
{
	struct raft_apply *request = allocated(calloc(1, sizeof(*request)));
	/* libraft frees the buffer. */
	struct raft_buffer buffer = { .base = allocated(raft_malloc(UPDATE_SIZE)), .len = UPDATE_SIZE };

	memcpy(buffer.base, update, UPDATE_SIZE);
	request->data = forwarder;
	must("raft_apply", raft_apply(&server, request, &buffer, 1, on_applied));
}

static void provide_buffer(uv_handle_t *connection, size_t suggested, uv_buf_t *buffer)
{
	static char space[1 << 16];

	(void)connection, (void)suggested;
	*buffer = uv_buf_init(space, sizeof(space));
}

static void on_forwarded(uv_stream_t *connection, ssize_t count, const uv_buf_t *buffer)
{
	struct forwarder *forwarder = connection->data;

	if (count < 0)
		uv_read_stop(connection);
	for (ssize_t at = 0; at < count; at++) {
		forwarder->update[forwarder->len++] = buffer->base[at];
		if (forwarder->len == UPDATE_SIZE) {
			forwarder->len = 0;
			propose(forwarder->update, forwarder);
		}
	}
}

static void on_follower(uv_stream_t *listener, int status)
{
	struct forwarder *forwarder = allocated(calloc(1, sizeof(*forwarder)));
	uv_stream_t *connection = (uv_stream_t *)&forwarder->connection;

	must_uv("listen", status);
	must_uv("uv_tcp_init", uv_tcp_init(&loop, &forwarder->connection));
	connection->data = forwarder;
	must_uv("uv_accept", uv_accept(listener, connection));
	must_uv("uv_tcp_nodelay", uv_tcp_nodelay(&forwarder->connection, 1));
	must_uv("uv_read_start", uv_read_start(connection, provide_buffer, on_forwarded));
}

static void lead(void)
{
	static uv_tcp_t listener;
	double deadline = bench_now() + BENCH_DRAIN_SECONDS;

	must_uv("uv_tcp_init", uv_tcp_init(&loop, &listener));
	must_uv("uv_tcp_bind", uv_tcp_bind(&listener, (struct sockaddr *)&forwarding_address, 0));
	must_uv("uv_listen", uv_listen((uv_stream_t *)&listener, SERVERS, on_follower));
	raft_set_election_timeout(&server, CANDIDATE_TIMEOUT_MS);
	must("raft_start", raft_start(&server));
	while (raft_state(&server) != RAFT_LEADER) {
		if (bench_now() > deadline)
			bench_fail(&bench, "this server has not become the leader within %.0f s", BENCH_DRAIN_SECONDS);
		run_loop_once();
	}
	raft_set_election_timeout(&server, DEFAULT_TIMEOUT_MS);
}

static void on_confirmed(uv_stream_t *connection, ssize_t count, const uv_buf_t *buffer)
{
	(void)connection, (void)buffer;
	must_uv("the connection to the leader", count);
	for (ssize_t at = 0; at < count; at++)
		updates_succeeded();
}

static void on_connected(uv_connect_t *request, int status)
{
	must_uv("the connection to the leader", status);
	must_uv("uv_tcp_nodelay", uv_tcp_nodelay(&to_leader, 1));
	must_uv("uv_read_start", uv_read_start(request->handle, provide_buffer, on_confirmed));
	is_connected = 1;
}

/* The leader starts last, so a follower connects with its first update, which is part of a warm-up. */
static void connect_to_leader(void)
{
	static uv_connect_t request;
	const struct sockaddr *address = (struct sockaddr *)&forwarding_address;

	must_uv("uv_tcp_init", uv_tcp_init(&loop, &to_leader));
	must_uv("uv_tcp_connect", uv_tcp_connect(&request, &to_leader, address, on_connected));
	while (!is_connected)
		run_loop_once();
}

static void start_update(int outstanding)
{
	char update[UPDATE_SIZE];

	(void)outstanding;
	memset(update, 7, sizeof(update));
	if (own_id == LEADER) {
		propose(update, NULL);
		return;
	}
	if (!is_connected)
		connect_to_leader();
	send_now(&to_leader, update, sizeof(update));
}

static void check_leader(void)
{
	raft_id leader;
	const char *address;

	raft_leader(&server, &leader, &address);
	if (leader != LEADER)
		bench_fail(&bench, "this server does not have server %d as its leader", LEADER);
}

static void on_input(uv_poll_t *input, int status, int events)
{
	(void)events;
	must_uv("standard input", status);
	uv_poll_stop(input);
	has_input = 1;
}

/* Runs the server until its standard input ends. */
static void answer_input(void)
{
	static const struct updates_member member = { &bench, start_update, run_loop_once, check_leader };
	static uv_poll_t input;
	int flags = fcntl(STDIN_FILENO, F_GETFL);

	must_uv("standard input", uv_poll_init(&loop, &input, STDIN_FILENO));
	/* libuv has made the descriptor non-blocking, but a line can arrive in parts. */
	fcntl(STDIN_FILENO, F_SETFL, flags);
	/* A line in the stream's buffer would not wake the loop. */
	setvbuf(stdin, NULL, _IONBF, 0);
	do {
		has_input = 0;
		must_uv("uv_poll_start", uv_poll_start(&input, UV_READABLE, on_input));
		while (!has_input)
			run_loop_once();
	} while (updates_answer(&member));
}

int main(int argc, char **argv)
{
	if (argc != 6)
		bench_fail(&bench, "the arguments are ID IP IP IP DIRECTORY");
	own_id = atoi(argv[1]);
	if (own_id < 1 || own_id > SERVERS)
		bench_fail(&bench, "ID is %s: expected a number from 1 to %d", argv[1], SERVERS);
	must_uv("the first IP", uv_ip4_addr(argv[2], FORWARDING_PORT, &forwarding_address));
	/* A server must survive a write to a peer that has ended. */
	signal(SIGPIPE, SIG_IGN);
	setvbuf(stdout, NULL, _IOLBF, 0);
	must_uv("uv_loop_init", uv_loop_init(&loop));
	create_server(&argv[2], argv[5]);
	if (own_id == LEADER)
		lead();
	else
		must("raft_start", raft_start(&server));
	puts("ready");
	answer_input();
	/* Not exit(), because libuv's threads may still be writing. */
	_exit(0);
}
