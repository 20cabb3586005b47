/*
 * replicabench [-d DIRECTORY] NAME [OUTSTANDING SECONDS] - one replica on libevensong_replica.
 *
 * It waits for a replica on every node. With OUTSTANDING, it then measures that load. Otherwise it prints "ready", and
 * answers its standard input as updates.h describes. The state and the update are those of evensong-updatebench, so
 * the two programs can share a group.
 */
#include <evensong/replica.h>

#include "updates.h"

#define READY_TIMEOUT_MS 60000
#define USAGE "the arguments are [-d DIRECTORY] NAME [OUTSTANDING SECONDS]"

static const struct bench_options bench = { .program = "replicabench" };
static evensong_replica_handle_t handle;
/* The state: a value that each update replaces. */
static char value[UPDATE_SIZE];
static size_t value_len;

static void must(cs_error_t error)
{
	if (error != CS_OK)
		bench_fail(&bench, "%s", evensong_replica_last_error());
}

static int restore(void *context, const void *data, size_t len)
{
	(void)context;
	if (len > sizeof(value))
		return -1;
	memcpy(value, data, len);
	value_len = len;
	return 0;
}

static int apply(void *context, const evensong_update_t *update, evensong_buffer_t *result)
{
	(void)result;
	return restore(context, update->data, update->len);
}

static int snapshot(void *context, evensong_buffer_t *out)
{
	(void)context;
	return evensong_buffer_append(out, value, value_len) != CS_OK;
}

static int accept_loss(void *context, const evensong_loss_t *loss)
{
	(void)context, (void)loss;
	return EVENSONG_LOSS_CONTINUE;
}

static void on_done(void *context, cs_error_t error, const void *result, size_t len, void *argument)
{
	(void)context, (void)result, (void)len, (void)argument;
	must(error);
	updates_succeeded();
}

/* A writer that awaits each update uses the blocking call, as an application would. */
static void start_update(int outstanding)
{
	char update[UPDATE_SIZE];

	memset(update, 7, sizeof(update));
	if (outstanding > 1) {
		must(evensong_replica_submit(handle, update, sizeof(update), on_done, NULL));
		return;
	}
	must(evensong_replica_update(handle, update, sizeof(update), NULL, 0, NULL));
	updates_succeeded();
}

static void dispatch(void)
{
	must(evensong_replica_dispatch(handle, CS_DISPATCH_ONE));
}

static void wait_until_ready(void)
{
	must(evensong_replica_wait_ready(handle, READY_TIMEOUT_MS));
}

int main(int argc, char **argv)
{
	static const struct updates_member member = { &bench, start_update, dispatch, wait_until_ready };
	evensong_replica_options_t options = { .size = sizeof(options), .apply = apply, .snapshot = snapshot,
		.restore = restore, .loss = accept_loss, .flags = EVENSONG_REPLICA_START_WITH_ALL };
	int option;
	int operands;

	while ((option = getopt(argc, argv, "d:")) != -1) {
		if (option != 'd')
			bench_fail(&bench, USAGE);
		options.directory = optarg;
	}
	operands = argc - optind;
	if (operands != 1 && operands != 3)
		bench_fail(&bench, USAGE);
	setvbuf(stdout, NULL, _IOLBF, 0);
	must(evensong_replica_initialize(&handle, argv[optind], &options));
	wait_until_ready();
	if (operands == 3) {
		updates_measure(&member, atoi(argv[optind + 1]), atof(argv[optind + 2]));
	} else {
		puts("ready");
		while (updates_answer(&member))
			continue;
	}
	must(evensong_replica_finalize(handle));
	return 0;
}
