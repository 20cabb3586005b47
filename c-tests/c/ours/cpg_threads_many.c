/*
 * Several threads send and several dispatch on one cpg handle, and no message may be lost or duplicated. With
 * corosync's library, concurrent senders corrupt the connection.
 */
#define SENDERS 4
#define EACH 500
#include "../behaviour/threads.h"

static void round_of(const char *title, int dispatchers)
{
	long errors = run_threads(title, dispatchers);

	printf("delivered %d, twice %d, errors %ld", delivered, duplicates, errors);
	/* With several dispatching threads the callbacks race each other, so their order cannot be checked. */
	printf(", out of order %s\n", dispatchers > 1 ? "not looked at" : reordered ? "some" : "none");
	SHOW(cpg_finalize(shared));
}

static void *own_handle(void *argument)
{
	char name[16];
	cpg_handle_t handle;
	struct cpg_name group;
	long errors = 0;

	snprintf(name, sizeof(name), "own-%d", (int)(intptr_t)argument);
	group = named(name);
	for (int i = 0; i < 20; i++) {
		errors += cpg_initialize(&handle, NULL) != CS_OK;
		errors += cpg_join(handle, &group) != CS_OK;
		errors += send_text(handle, "x") != CS_OK;
		errors += cpg_dispatch(handle, CS_DISPATCH_ONE) != CS_OK;
		errors += cpg_dispatch(handle, CS_DISPATCH_ONE) != CS_OK;
		errors += cpg_leave(handle, &group) != CS_OK;
		errors += cpg_finalize(handle) != CS_OK;
	}
	return (void *)errors;
}

static void *send_until_error(void *argument)
{
	cs_error_t error;

	(void)argument;
	do
		error = send_text(shared, "x");
	while (error == CS_OK || error == CS_ERR_TRY_AGAIN);
	return (void *)(intptr_t)error;
}

/*
 * Finalizes a handle while three threads send on it. They must get CS_ERR_BAD_HANDLE, not an error that suggests a dead
 * daemon. Returns the number of other errors.
 */
static long finalize_while_sending(void)
{
	pthread_t threads[3];
	long others = 0;
	void *result;

	for (int round = 0; round < 50; round++) {
		shared = joined(&both, "ended");
		for (int i = 0; i < 3; i++)
			pthread_create(&threads[i], NULL, send_until_error, NULL);
		usleep(500);
		cpg_finalize(shared);
		for (int i = 0; i < 3; i++) {
			pthread_join(threads[i], &result);
			others += (intptr_t)result != CS_ERR_BAD_HANDLE;
		}
	}
	return others;
}

int main(void)
{
	pthread_t threads[8];
	long errors = 0;
	void *result;

	begin();
	round_of("four threads send, one dispatches", 1);
	round_of("four threads send, three dispatch", 3);
	section("eight threads with handles of their own");
	for (int i = 0; i < 8; i++)
		pthread_create(&threads[i], NULL, own_handle, (void *)(intptr_t)i);
	for (int i = 0; i < 8; i++) {
		pthread_join(threads[i], &result);
		errors += (long)result;
	}
	printf("errors: %ld\n", errors);
	section("finalize while three threads send");
	printf("told something else than CS_ERR_BAD_HANDLE: %ld\n", finalize_while_sending());
	return 0;
}
