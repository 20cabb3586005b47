/*
 * The scenarios of ../legacy/dispatch.c, for the descriptor of a replica or of a candidate, which the first argument
 * selects. Each further argument names a scenario, and is printed when that has passed. A submitted call takes the
 * place of a message, and its completion that of the delivery.
 */
#define _GNU_SOURCE
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "../behaviour/waiting.h"
#include "check.h"

/* A replica's stream has more calls than may be outstanding. A candidate makes one at a time. */
#define STREAM (is_election ? 300 : 5000)

static evensong_replica_handle_t handle;
static int is_election, sent;
static atomic_int received, changes;
/* What the next completion callback does. */
static void (*_Atomic in_completion)(void);

static void complete(cs_error_t error, void *argument)
{
	void (*action)(void) = atomic_exchange(&in_completion, NULL);

	OK(error);
	CHECK((intptr_t)argument == received++);
	if (action)
		action();
}

static void on_done(void *context, cs_error_t error, const void *result, size_t len, void *argument)
{
	(void)context;
	complete(error, argument);
	/* The result is still intact after the nested calls. */
	CHECK(len == sizeof(argument) && !memcmp(result, &argument, len));
}

static void on_leader(void *context, cs_error_t error, const evensong_leader_t *leader, void *argument)
{
	(void)context;
	complete(error, argument);
	CHECK(leader->is_me);
}

static void on_change(void *context)
{
	(void)context;
	changes++;
}

static int apply(void *context, const evensong_update_t *update, evensong_buffer_t *result)
{
	(void)context;
	return evensong_buffer_append(result, update->data, update->len) != CS_OK;
}

/* A group of one transfers no state. */
static int snapshot(void *context, evensong_buffer_t *out)
{
	(void)context, (void)out;
	abort();
}

static int restore(void *context, const void *data, size_t len)
{
	(void)context, (void)data, (void)len;
	abort();
}

static void read_nothing(void *context, void *argument)
{
	(void)context, (void)argument;
}

static void dispatch(cs_dispatch_flags_t flags)
{
	OK(evensong_replica_dispatch(handle, flags));
}

static void nap(void)
{
	usleep(200);
}

static void dispatch_and_nap(void)
{
	dispatch(CS_DISPATCH_ALL);
	nap();
}

static cs_error_t try_submit(void *number)
{
	if (is_election)
		return evensong_election_submit(handle, EVENSONG_ELECTION_CAMPAIGN, on_leader, number);
	return evensong_replica_submit(handle, &number, sizeof(number), on_done, number);
}

static void submit(void (*on_backpressure)(void))
{
	void *number = (void *)(intptr_t)sent++;
	cs_error_t error;

	while ((error = try_submit(number)) == CS_ERR_TRY_AGAIN)
		on_backpressure();
	OK(error);
}

/* Waits, without dispatching, until all submitted calls have ended. A read follows them, and is no event itself. */
static void await_completions(void)
{
	evensong_leader_t leader;

	OK(is_election ? evensong_election_leader_get(handle, &leader) :
			 evensong_replica_read(handle, read_nothing, NULL));
}

static void receive_until(int count)
{
	while (received < count) {
		CHECK(is_readable(TIMEOUT_MS));
		dispatch(CS_DISPATCH_ONE);
	}
}

static void exchange_stream(void)
{
	for (int i = 0; i < STREAM; i++)
		submit(dispatch_and_nap);
	receive_until(sent);
}

/* A change can arrive at any time. So the descriptor may be readable, but only if a change is pending. */
static void expect_no_completion(void)
{
	while (is_readable(0)) {
		int before = changes;

		dispatch(CS_DISPATCH_ONE_NONBLOCKING);
		CHECK(changes == before + 1);
	}
}

static void expect_only_own_call(void)
{
	expect_no_completion();
	submit(nap);
	CHECK(is_readable(TIMEOUT_MS));
	in_completion = expect_no_completion;
}

static void expect_another(void)
{
	CHECK(is_readable(TIMEOUT_MS));
	in_completion = expect_only_own_call;
}

/* In a callback, the descriptor shows only the events after the callback's own. */
static void readable(void)
{
	for (int round = 0; round < 100; round++) {
		submit(nap);
		submit(nap);
		in_completion = expect_another;
		while (received < sent) {
			CHECK(is_readable(TIMEOUT_MS));
			dispatch(round % 2 ? CS_DISPATCH_ALL : CS_DISPATCH_ONE);
		}
	}
}

/* A callback submits and dispatches a stream. */
static void nested(void)
{
	in_completion = exchange_stream;
	submit(nap);
	receive_until(1);
}

/* Twenty callbacks are active at once. */
static void deep(void)
{
	in_completion = sent < 19 ? deep : NULL;
	submit(nap);
	receive_until(sent);
}

static sem_t entered, released;

static void block(void)
{
	sem_post(&entered);
	sem_wait(&released);
}

static void *receive_one(void *unused)
{
	receive_until(1);
	return unused;
}

/* One thread stays in a callback while another receives a stream. */
static void stuck(void)
{
	pthread_t thread;

	CHECK(!sem_init(&entered, 0, 0) && !sem_init(&released, 0, 0));
	in_completion = block;
	submit(nap);
	CHECK(!pthread_create(&thread, NULL, receive_one, NULL));
	sem_wait(&entered);
	exchange_stream();
	sem_post(&released);
	pthread_join(thread, NULL);
}

static void forget_edges(void)
{
	CHECK(epoll_wait(epoll, &(struct epoll_event){0}, 1, 0) >= 0);
}

/* Each new event wakes an edge-triggered waiter, even one that is always an event behind. */
static void behind(void)
{
	watch(EPOLL_CTL_ADD, EPOLLET);
	for (int round = 0; round < 100; round++) {
		forget_edges();
		submit(nap);
		wait_in_epoll();
		receive_until(round);
	}
	receive_until(sent);
}

static void submit_next(void)
{
	if (sent == 100)
		return;
	submit(nap);
	await_completions();
	in_completion = submit_next;
}

/* Each callback causes the next completion, which its own dispatch call leaves pending. */
static void chain(void)
{
	watch(EPOLL_CTL_ADD, EPOLLET);
	submit_next();
	while (received < 100) {
		wait_in_epoll();
		dispatch(CS_DISPATCH_ALL);
	}
}

/* Many events have shared one wake-up, and no further event follows. */
static void leftover(void)
{
	watch(EPOLL_CTL_ADD, EPOLLET);
	for (int i = 0; i < 100; i++)
		submit(nap);
	await_completions();
	while (received < sent) {
		wait_in_epoll();
		dispatch(CS_DISPATCH_ONE);
	}
}

static void *submit_stream(void *unused)
{
	for (int i = 0; i < STREAM; i++)
		submit(nap);
	return unused;
}

static void receive_stream(void (*wait)(void), cs_dispatch_flags_t flags)
{
	pthread_t thread;

	CHECK(!pthread_create(&thread, NULL, submit_stream, NULL));
	while (received < STREAM) {
		if (wait)
			wait();
		dispatch(flags);
	}
	pthread_join(thread, NULL);
}

static void with_select(void)
{
	receive_stream(wait_in_select, CS_DISPATCH_ONE);
}

static void with_edges(void)
{
	watch(EPOLL_CTL_ADD, EPOLLET);
	receive_stream(wait_in_epoll, CS_DISPATCH_ALL);
}

static void with_one_shot(void)
{
	watch(EPOLL_CTL_ADD, EPOLLONESHOT);
	receive_stream(wait_once, CS_DISPATCH_ONE);
}

static void with_signals(void)
{
	request_signals();
	/* The events from before the request have raised no signal. */
	dispatch(CS_DISPATCH_ALL);
	receive_stream(wait_for_signal, CS_DISPATCH_ALL);
}

static void blocking(void)
{
	receive_stream(NULL, CS_DISPATCH_ONE);
}

/* The test kills the daemon. The last event and the end of the handle can then share a wake-up. */
static void ending(void)
{
	cs_error_t error;

	watch(EPOLL_CTL_ADD, EPOLLET);
	puts("kill the daemon");
	do {
		wait_in_epoll();
		error = evensong_replica_dispatch(handle, CS_DISPATCH_ALL);
	} while (error == CS_OK);
	CHECK(error == CS_ERR_LIBRARY && is_readable(0));
	exit(0);
}

static const struct scenario {
	const char *name;
	void (*run)(void);
} scenarios[] = {
	{"readable", readable},
	{"nested", nested},
	{"deep", deep},
	{"stuck", stuck},
	{"behind", behind},
	{"chain", chain},
	{"leftover", leftover},
	{"select", with_select},
	{"edges", with_edges},
	{"one-shot", with_one_shot},
	{"signals", with_signals},
	{"blocking", blocking},
	{"ending", ending},
};

static void initialize(const char *name)
{
	evensong_replica_options_t options = { .size = sizeof(options), .apply = apply, .snapshot = snapshot,
		.restore = restore, .loss = accept_loss, .changed = on_change };
	evensong_election_options_t rules = { .size = sizeof(rules), .loss = accept_loss, .changed = on_change,
		.timeout_ms = TIMEOUT_MS, .lease_ms = 2 * TIMEOUT_MS };

	OK(is_election ? evensong_election_initialize(&handle, name, &rules) :
			 evensong_replica_initialize(&handle, name, &options));
	OK(evensong_replica_wait_ready(handle, TIMEOUT_MS));
	OK(evensong_replica_fd_get(handle, &fd));
}

static void play(const struct scenario *scenario)
{
	sent = received = 0;
	epoll = epoll_create1(0);
	initialize(scenario->name);
	scenario->run();
	expect_no_completion();
	CHECK(received == sent);
	OK(evensong_replica_finalize(handle));
	close(epoll);
	puts(scenario->name);
}

int main(int argc, char **argv)
{
	setvbuf(stdout, NULL, _IOLBF, 0);
	is_election = argc > 1 && !strcmp(argv[1], "election");
	for (int at = 2; at < argc; at++)
		for (size_t i = 0; i < sizeof(scenarios) / sizeof(scenarios[0]); i++)
			if (!strcmp(argv[at], scenarios[i].name))
				play(&scenarios[i]);
	return 0;
}
