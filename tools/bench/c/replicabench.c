/*
 * replicabench SECONDS NAME - the rate of pipelined updates through libevensong_replica, as one line of JSON.
 *
 * It has the state, the update and the loop of `evensong-updatebench replica --outstanding 512`, and joins the replicas
 * of `evensong-updatebench hold`.
 */
#include <evensong/replica.h>

#include "bench.h"

#define WINDOW 512
#define WARM_UP_SECONDS 0.1

static const struct bench_options bench = { .program = "replicabench" };
/* The state: a value that each update replaces. */
static char value[100];
static size_t value_len;
static int outstanding;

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
	memcpy(value, data, value_len = len);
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
	outstanding--;
}

static void drain(evensong_replica_handle_t handle, int left)
{
	while (outstanding > left)
		must(evensong_replica_dispatch(handle, CS_DISPATCH_ONE));
}

/* Starts WINDOW updates, and for `seconds` another for each that succeeds. Returns the updates per second. */
static double send_updates(evensong_replica_handle_t handle, double seconds)
{
	double start = bench_now();
	char update[sizeof(value)];
	uint64_t count;

	memset(update, 7, sizeof(update));
	for (count = 0; bench_now() - start < seconds; count++) {
		must(evensong_replica_submit(handle, update, sizeof(update), on_done, NULL));
		outstanding++;
		drain(handle, WINDOW - 1);
	}
	drain(handle, 0);
	return (double)count / (bench_now() - start);
}

int main(int argc, char **argv)
{
	evensong_replica_options_t options = { .size = sizeof(options), .apply = apply, .snapshot = snapshot,
		.restore = restore, .loss = accept_loss };
	double seconds = argc == 3 ? atof(argv[1]) : 0;
	evensong_replica_handle_t handle;

	if (!(seconds > 0))
		bench_fail(&bench, "the arguments are SECONDS NAME");
	must(evensong_replica_initialize(&handle, argv[2], &options));
	must(evensong_replica_wait_ready(handle, 60000));
	send_updates(handle, WARM_UP_SECONDS);
	printf("{\"per_second\": %f}\n", send_updates(handle, seconds));
	must(evensong_replica_finalize(handle));
	return 0;
}
