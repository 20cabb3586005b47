/*
 * callbench TOPIC SECONDS      times each function of a library, or each command
 * callbench hold GROUPS KEYS   creates groups and keys, prints "ready", and keeps the groups until its input ends
 *
 * The topics are in `rounds` below. A round makes a few related calls, and leaves the cluster as it found it. Each
 * round is repeated for SECONDS, and the program then prints the median time of each call. It must run on node 1 of a
 * quorate cluster that uses knet and votequorum, and has a node 2.
 */
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "calls.h"

/* Even a slow round is repeated this often, so that one outlier is not its median. */
#define ROUNDS_MIN 3
#define OWN_NODE 1
#define PEER 2
#define UNKNOWN_NODE 9999
#define MESSAGE_SIZE 100
/* A ring is at rest if its token has not arrived for this long. */
#define REST_US 10000

extern char **environ;

static cpg_handle_t cpg;
static cmap_handle_t cmap, stats;
static corosync_cfg_handle_t cfg;
static quorum_handle_t quorum;
static votequorum_handle_t votequorum;
static votequorum_ring_id_t ring;
static struct cpg_name group;
static char message[MESSAGE_SIZE];
static int cpg_events;

static void on_message(cpg_handle_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *data,
		       size_t len)
{
	(void)handle, (void)name, (void)node, (void)pid, (void)data, (void)len;
	cpg_events++;
}

static void on_change(cpg_handle_t handle, const struct cpg_name *name, const struct cpg_address *members,
		      size_t member_count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)name, (void)members, (void)member_count;
	(void)left, (void)left_count, (void)joined, (void)joined_count;
	cpg_events++;
}

static cpg_callbacks_t cpg_callbacks = {on_message, on_change};

static struct cpg_name named(const char *stem, int number)
{
	struct cpg_name name = {0};

	name.length = (uint32_t)snprintf(name.value, sizeof name.value, "%s%d", stem, number);
	return name;
}

static void await_readable(int fd)
{
	expect("the wait for an event", poll(&(struct pollfd){fd, POLLIN, 0}, 1, TIMEOUT_SECONDS * 1000), 1);
}

static void await_cpg_event(cpg_handle_t handle)
{
	int fd;

	CALL(cpg_fd_get(handle, &fd));
	for (cpg_events = 0; !cpg_events;) {
		await_readable(fd);
		CALL(cpg_dispatch(handle, CS_DISPATCH_ALL));
	}
}

/* Waits until the ring has delivered what earlier calls have sent, so that no round finds a backlog. */
static void settle(void)
{
	CALL(cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &(struct iovec){message, sizeof message}, 1));
	await_cpg_event(cpg);
}

/*
 * After a message, the token keeps circling for a while. All nodes share this host's CPUs, so that would delay calls
 * which have nothing to do with the ring, also those of the next run on another ring.
 */
static void await_rest(void)
{
	uint64_t before, tokens = UINT64_MAX;
	double start = now();

	do {
		expect("the wait for an idle ring", now() - start < TIMEOUT_SECONDS, 1);
		before = tokens;
		if (before != UINT64_MAX)
			usleep(REST_US);
		CALL(cmap_get_uint64(stats, "stats.srp.orf_token_rx", &tokens));
	} while (tokens != before);
}

static void cpg_connections(void)
{
	cpg_model_v1_data_t model = {.model = CPG_MODEL_V1};
	cpg_handle_t handle;

	TIME(cpg_initialize, &handle, &cpg_callbacks);
	TIME(cpg_finalize, handle);
	TIME(cpg_model_initialize, &handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL);
	CALL(cpg_finalize(handle));
}

static void cpg_accessors(void)
{
	cpg_flow_control_state_t state;
	void *context;
	uint32_t size;
	int fd;

	TIME(cpg_fd_get, cpg, &fd);
	TIME(cpg_context_set, cpg, NULL);
	TIME(cpg_context_get, cpg, &context);
	TIME(cpg_max_atomic_msgsize_get, cpg, &size);
	TIME(cpg_flow_control_state_get, cpg, &state);
	TIME(cpg_dispatch, cpg, CS_DISPATCH_ALL);
}

static void cpg_queries(void)
{
	struct cpg_address members[CPG_MEMBERS_MAX];
	int count = CPG_MEMBERS_MAX;
	unsigned node;

	TIME(cpg_local_get, cpg, &node);
	TIME(cpg_membership_get, cpg, &group, members, &count);
}

static void cpg_iteration_steps(void)
{
	struct cpg_iteration_description_t member;
	cpg_iteration_handle_t iteration;

	TIME(cpg_iteration_initialize, cpg, CPG_ITERATION_ALL, NULL, &iteration);
	TIME(cpg_iteration_next, iteration, &member);
	TIME(cpg_iteration_finalize, iteration);
}

static void cpg_whole_iteration(void)
{
	struct cpg_iteration_description_t member;
	cpg_iteration_handle_t iteration;
	cs_error_t result = CS_OK;
	double start = now();

	CALL(cpg_iteration_initialize(cpg, CPG_ITERATION_ALL, NULL, &iteration));
	while (result == CS_OK)
		result = cpg_iteration_next(iteration, &member);
	expect("the last cpg_iteration_next", result, CS_ERR_NO_SECTIONS);
	CALL(cpg_iteration_finalize(iteration));
	record("iterating over all groups", start);
}

/* corosync 3.1.7 does not let a handle join again after it has left, so each round has a new handle. */
static void cpg_visit(void)
{
	struct cpg_name name = named("visited", getpid());
	cpg_handle_t visitor;

	CALL(cpg_initialize(&visitor, &cpg_callbacks));
	TIME(cpg_join, visitor, &name);
	await_cpg_event(visitor);
	TIME(cpg_leave, visitor, &name);
	await_cpg_event(visitor);
	CALL(cpg_finalize(visitor));
}

static void cpg_send(void)
{
	struct iovec vector = {message, sizeof message};

	TIME(cpg_mcast_joined, cpg, CPG_TYPE_AGREED, &vector, 1);
	await_cpg_event(cpg);
}

static void cpg_send_buffer(void)
{
	void *buffer;

	TIME(cpg_zcb_alloc, cpg, MESSAGE_SIZE, &buffer);
	memset(buffer, 0, MESSAGE_SIZE);
	TIME(cpg_zcb_mcast_joined, cpg, CPG_TYPE_AGREED, buffer, MESSAGE_SIZE);
	await_cpg_event(cpg);
	TIME(cpg_zcb_free, cpg, buffer);
}

static void cmap_connections(void)
{
	cmap_handle_t handle;

	TIME(cmap_initialize, &handle);
	TIME(cmap_finalize, handle);
	TIME(cmap_initialize_map, &handle, CMAP_MAP_STATS);
	CALL(cmap_finalize(handle));
}

static void cmap_accessors(void)
{
	const void *context;
	int fd;

	TIME(cmap_fd_get, cmap, &fd);
	TIME(cmap_context_set, cmap, NULL);
	TIME(cmap_context_get, cmap, &context);
	TIME(cmap_dispatch, cmap, CS_DISPATCH_ALL);
}

#define SET_AND_GET(suffix, type) \
	do { \
		type number; \
		TIME(cmap_set_##suffix, cmap, "callbench.value", 1); \
		TIME(cmap_get_##suffix, cmap, "callbench.value", &number); \
	} while (0)

static void cmap_values(void)
{
	char value[MESSAGE_SIZE], *text;
	size_t len = sizeof value;
	cmap_value_types_t type;

	TIME(cmap_set, cmap, "callbench.value", message, sizeof message, CMAP_VALUETYPE_BINARY);
	TIME(cmap_get, cmap, "callbench.value", value, &len, &type);
	TIME(cmap_set_string, cmap, "callbench.value", "text");
	TIME(cmap_get_string, cmap, "callbench.value", &text);
	free(text);
	SET_AND_GET(float, float);
	SET_AND_GET(double, double);
	SET_AND_GET(int8, int8_t);
	SET_AND_GET(uint8, uint8_t);
	SET_AND_GET(int16, int16_t);
	SET_AND_GET(uint16, uint16_t);
	SET_AND_GET(int32, int32_t);
	SET_AND_GET(uint32, uint32_t);
	SET_AND_GET(int64, int64_t);
	SET_AND_GET(uint64, uint64_t);
	TIME(cmap_inc, cmap, "callbench.value");
	TIME(cmap_dec, cmap, "callbench.value");
	TIME(cmap_delete, cmap, "callbench.value");
}

static void cmap_iteration_steps(void)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t iteration;

	TIME(cmap_iter_init, cmap, "totem.", &iteration);
	TIME(cmap_iter_next, cmap, iteration, key, NULL, NULL);
	TIME(cmap_iter_finalize, cmap, iteration);
}

static void on_key(cmap_handle_t handle, cmap_track_handle_t tracker, int32_t event, const char *key,
		   struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *data)
{
	(void)handle, (void)tracker, (void)event, (void)key, (void)new_value, (void)old_value, (void)data;
}

static void cmap_tracking(void)
{
	cmap_track_handle_t tracker;

	TIME(cmap_track_add, cmap, "callbench.tracked", CMAP_TRACK_MODIFY, on_key, NULL, &tracker);
	TIME(cmap_track_delete, cmap, tracker);
}

static void cmap_statistics(void)
{
	uint64_t value;

	TIME_AS("reading a statistic of the ring", cmap_get_uint64(stats, "stats.srp.orf_token_rx", &value), CS_OK);
	TIME_AS("reading a statistic of a link", cmap_get_uint64(stats, "stats.knet.node2.link0.tx_data_bytes", &value),
		CS_OK);
	TIME_AS("reading a statistic of the clients", cmap_get_uint64(stats, "stats.ipcs.global.active", &value), CS_OK);
}

/* Reads the name and the value of each key with this prefix. */
static void read_all(const char *name, cmap_handle_t handle, const char *prefix)
{
	char key[CMAP_KEYNAME_MAXLEN + 1], value[1024];
	cmap_iter_handle_t iteration;
	cs_error_t result;
	double start = now();

	CALL(cmap_iter_init(handle, prefix, &iteration));
	while ((result = cmap_iter_next(handle, iteration, key, NULL, NULL)) == CS_OK) {
		size_t len = sizeof value;

		CALL(cmap_get(handle, key, value, &len, NULL));
	}
	expect("the last cmap_iter_next", result, CS_ERR_NO_SECTIONS);
	CALL(cmap_iter_finalize(handle, iteration));
	record(name, start);
}

static void cmap_ring_statistics(void)
{
	read_all("reading all of stats.srp", stats, "stats.srp.");
}

static void cmap_link_statistics(void)
{
	read_all("reading all of stats.knet", stats, "stats.knet.");
}

static void cmap_all_keys(void)
{
	read_all("reading all keys", cmap, "");
}

static void cfg_connections(void)
{
	corosync_cfg_handle_t handle;

	TIME(corosync_cfg_initialize, &handle, NULL);
	TIME(corosync_cfg_finalize, handle);
}

static void cfg_accessors(void)
{
	int fd;

	TIME(corosync_cfg_fd_get, cfg, &fd);
	TIME(corosync_cfg_dispatch, cfg, CS_DISPATCH_ALL);
}

static void cfg_queries(void)
{
	corosync_cfg_node_address_t addresses[CFG_MAX_LINKS];
	struct corosync_cfg_node_status_v1 status;
	unsigned node;
	int count;

	TIME(corosync_cfg_local_get, cfg, &node);
	TIME(corosync_cfg_get_node_addrs, cfg, PEER, CFG_MAX_LINKS, &count, addresses);
	TIME(corosync_cfg_node_status_get, cfg, PEER, CFG_NODE_STATUS_V1, &status);
	TIME(corosync_cfg_trackstart, cfg, 0);
	TIME(corosync_cfg_trackstop, cfg);
	TIME_AS("corosync_cfg_kill_node of an unknown node", corosync_cfg_kill_node(cfg, UNKNOWN_NODE, "benchmark"),
		CS_ERR_NOT_EXIST);
}

static void cfg_ring_status(void)
{
	char **names, **states;
	unsigned count;

	TIME(corosync_cfg_ring_status_get, cfg, &names, &states, &count);
	for (unsigned link = 0; link < count; link++) {
		free(names[link]);
		free(states[link]);
	}
	free(names);
	free(states);
}

static void on_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags)
{
	(void)flags;
	TIME(corosync_cfg_replyto_shutdown, handle, COROSYNC_CFG_SHUTDOWN_FLAG_NO);
}

static void *veto_once(void *handle)
{
	CALL(corosync_cfg_dispatch(*(corosync_cfg_handle_t *)handle, CS_DISPATCH_ONE));
	return NULL;
}

static void cfg_shutdown(void)
{
	static corosync_cfg_handle_t objector;
	pthread_t thread;

	if (!objector) {
		CALL(corosync_cfg_initialize(&objector, &(corosync_cfg_callbacks_t){on_shutdown}));
		CALL(corosync_cfg_trackstart(objector, 0));
	}
	expect("pthread_create", pthread_create(&thread, NULL, veto_once, &objector), 0);
	TIME_AS("corosync_cfg_try_shutdown with a veto",
		corosync_cfg_try_shutdown(cfg, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST), CS_ERR_BUSY);
	pthread_join(thread, NULL);
}

static void cfg_reopen(void)
{
	TIME(corosync_cfg_reopen_log_files, cfg);
}

static void cfg_reload(void)
{
	TIME(corosync_cfg_reload_config, cfg);
	settle();
}

static void quorum_connections(void)
{
	quorum_model_v1_data_t model = {.model = QUORUM_MODEL_V1};
	quorum_handle_t handle;
	uint32_t type;

	TIME(quorum_initialize, &handle, NULL, &type);
	TIME(quorum_finalize, handle);
	TIME(quorum_model_initialize, &handle, QUORUM_MODEL_V1, (quorum_model_data_t *)&model, &type, NULL);
	CALL(quorum_finalize(handle));
}

static void quorum_accessors(void)
{
	const void *context;
	int fd;

	TIME(quorum_fd_get, quorum, &fd);
	TIME(quorum_context_set, quorum, NULL);
	TIME(quorum_context_get, quorum, &context);
	TIME(quorum_dispatch, quorum, CS_DISPATCH_ALL);
}

static void quorum_queries(void)
{
	int is_quorate;

	TIME(quorum_getquorate, quorum, &is_quorate);
	TIME(quorum_trackstart, quorum, CS_TRACK_CHANGES_ONLY);
	TIME(quorum_trackstop, quorum);
	CALL(quorum_dispatch(quorum, CS_DISPATCH_ALL));
}

static void votequorum_connections(void)
{
	votequorum_handle_t handle;

	TIME(votequorum_initialize, &handle, NULL);
	TIME(votequorum_finalize, handle);
}

static void votequorum_accessors(void)
{
	void *context;
	int fd;

	TIME(votequorum_fd_get, votequorum, &fd);
	TIME(votequorum_context_set, votequorum, NULL);
	TIME(votequorum_context_get, votequorum, &context);
	TIME(votequorum_dispatch, votequorum, CS_DISPATCH_ALL);
}

static void votequorum_queries(void)
{
	struct votequorum_info info;

	TIME(votequorum_getinfo, votequorum, OWN_NODE, &info);
	TIME(votequorum_trackstart, votequorum, 0, CS_TRACK_CHANGES_ONLY);
	TIME(votequorum_trackstop, votequorum);
	CALL(votequorum_dispatch(votequorum, CS_DISPATCH_ALL));
}

static void votequorum_votes(void)
{
	struct votequorum_info info;

	CALL(votequorum_getinfo(votequorum, OWN_NODE, &info));
	TIME(votequorum_setexpected, votequorum, info.node_expected_votes);
	settle();
	TIME(votequorum_setvotes, votequorum, OWN_NODE, info.node_votes);
	settle();
}

static void on_nodes(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t id, uint32_t count,
		     uint32_t *nodes)
{
	(void)handle, (void)context, (void)count, (void)nodes;
	ring = id;
}

/* A quorum device must name the current ring when it polls. */
static void learn_ring(void)
{
	int fd;

	CALL(votequorum_fd_get(votequorum, &fd));
	CALL(votequorum_trackstart(votequorum, 0, CS_TRACK_CURRENT));
	while (!ring.seq) {
		await_readable(fd);
		CALL(votequorum_dispatch(votequorum, CS_DISPATCH_ALL));
	}
}

static void votequorum_device(void)
{
	if (!ring.seq)
		learn_ring();
	TIME(votequorum_qdevice_register, votequorum, "device");
	settle();
	TIME(votequorum_qdevice_update, votequorum, "device", "device");
	settle();
	TIME(votequorum_qdevice_master_wins, votequorum, "device", 0);
	TIME(votequorum_qdevice_poll, votequorum, "device", 0, ring);
	settle();
	TIME(votequorum_qdevice_unregister, votequorum, "device");
	settle();
}

/* Times a command line from its start until its exit. Its words are separated by single spaces. */
static void time_command(const char *line)
{
	char copy[128], *words[8] = {0};
	posix_spawn_file_actions_t actions;
	int count = 0, status;
	double start;
	pid_t pid;

	snprintf(copy, sizeof copy, "%s", line);
	for (char *word = strtok(copy, " "); word; word = strtok(NULL, " "))
		words[count++] = word;
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
	start = now();
	expect(line, posix_spawnp(&pid, words[0], &actions, NULL, words, environ), 0);
	expect("waitpid", waitpid(pid, &status, 0), pid);
	record(line, start);
	expect(line, status, 0);
	posix_spawn_file_actions_destroy(&actions);
}

static void query_commands(void)
{
	time_command("corosync-cfgtool -s");
	time_command("corosync-cfgtool -n");
	time_command("corosync-cfgtool -a 2");
	time_command("corosync-cmapctl -g totem.cluster_name");
	time_command("corosync-cpgtool");
	time_command("corosync-quorumtool -s");
	time_command("corosync-quorumtool -l");
}

static void listing_commands(void)
{
	time_command("corosync-cmapctl");
	time_command("corosync-cmapctl -m stats");
}

static void changing_commands(void)
{
	time_command("corosync-cmapctl -s callbench.value u32 1");
	time_command("corosync-cmapctl -d callbench.value");
	time_command("corosync-cfgtool -L");
	time_command("corosync-keygen -k /run/callbench.key");
	unlink("/run/callbench.key");
	time_command("corosync-quorumtool -v 1 -n 1");
	settle();
}

static void reload_command(void)
{
	time_command("corosync-cfgtool -R");
	settle();
}

static void blackbox_command(void)
{
	time_command("corosync-blackbox");
}

static const struct {
	const char *topic;
	void (*run)(void);
} rounds[] = {
	{"cpg", cpg_connections},
	{"cpg", cpg_accessors},
	{"cpg", cpg_queries},
	{"cpg", cpg_iteration_steps},
	{"cpg", cpg_whole_iteration},
	{"cpg", cpg_visit},
	{"cpg", cpg_send},
	{"cpg", cpg_send_buffer},
	{"cmap", cmap_connections},
	{"cmap", cmap_accessors},
	{"cmap", cmap_values},
	{"cmap", cmap_iteration_steps},
	{"cmap", cmap_tracking},
	{"cmap", cmap_statistics},
	{"cmap", cmap_ring_statistics},
	{"cmap", cmap_link_statistics},
	{"cmap", cmap_all_keys},
	{"cfg", cfg_connections},
	{"cfg", cfg_accessors},
	{"cfg", cfg_queries},
	{"cfg", cfg_ring_status},
	{"cfg", cfg_shutdown},
	{"cfg", cfg_reopen},
	{"cfg", cfg_reload},
	{"quorum", quorum_connections},
	{"quorum", quorum_accessors},
	{"quorum", quorum_queries},
	{"votequorum", votequorum_connections},
	{"votequorum", votequorum_accessors},
	{"votequorum", votequorum_queries},
	{"votequorum", votequorum_votes},
	{"votequorum", votequorum_device},
	{"commands", query_commands},
	{"commands", listing_commands},
	{"commands", changing_commands},
	{"commands", reload_command},
	{"blackbox", blackbox_command},
};

static void connect_all(void)
{
	uint32_t type;

	group = named("calls", getpid());
	CALL(cpg_initialize(&cpg, &cpg_callbacks));
	CALL(cmap_initialize(&cmap));
	CALL(cmap_initialize_map(&stats, CMAP_MAP_STATS));
	CALL(corosync_cfg_initialize(&cfg, NULL));
	CALL(quorum_initialize(&quorum, NULL, &type));
	CALL(votequorum_initialize(&votequorum, &(votequorum_callbacks_t){.votequorum_nodelist_notify_fn = on_nodes}));
	CALL(cpg_join(cpg, &group));
	await_cpg_event(cpg);
}

static void time_topic(const char *topic, double seconds)
{
	connect_all();
	for (size_t index = 0; index < sizeof rounds / sizeof rounds[0]; index++) {
		double start;

		if (strcmp(rounds[index].topic, topic))
			continue;
		await_rest();
		start = now();
		for (int count = 0; count < ROUNDS_MIN || (count < SAMPLES_MAX && now() - start < seconds); count++)
			rounds[index].run();
	}
	CALL(cpg_leave(cpg, &group));
	await_cpg_event(cpg);
	await_rest();
	print_medians();
}

static void hold(int groups, int keys)
{
	CALL(cmap_initialize(&cmap));
	for (int number = 0; number < keys; number++) {
		struct cpg_name key = named("callbench.held.", number);

		CALL(cmap_set_uint32(cmap, key.value, 1));
	}
	for (int number = 0; number < groups; number++) {
		group = named("held", number);
		CALL(cpg_initialize(&cpg, &cpg_callbacks));
		CALL(cpg_join(cpg, &group));
		await_cpg_event(cpg);
	}
	puts("ready");
	fflush(stdout);
	while (getchar() != EOF)
		continue;
}

int main(int argc, char **argv)
{
	if (argc == 4 && !strcmp(argv[1], "hold")) {
		hold(atoi(argv[2]), atoi(argv[3]));
		return 0;
	}
	if (argc != 3) {
		fputs("usage: callbench TOPIC SECONDS, or callbench hold GROUPS KEYS\n", stderr);
		return 2;
	}
	time_topic(argv[1], atof(argv[2]));
	return 0;
}
