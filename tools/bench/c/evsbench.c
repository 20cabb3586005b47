/*
 * evsbench [-w WINDOW] [-t SECONDS] [-s SIZE[,SIZE]...] [-S SERIES] [-j] - measures the writes per second of one evs
 * client that joins three groups, sends to its groups and dispatches after each write.
 *
 * Like the evsbench of openais and corosync 1, it first prints the results of its setup calls and the configuration,
 * and then counts writes. A message is delivered once, although it is sent to several groups. All accepted messages
 * must be delivered before the next size begins. The default is 1, 1001, 2001, ... bytes, for ten seconds each.
 *
 * The macro GENERATION selects the API: 2005 (openais of 2005, with IP addresses as nodes), 80 (openais 0.80) or, by
 * default, 140 (corosync 1.4). The openais variants keep at most 10 messages outstanding, spin on evs_dispatch
 * at that limit, and stop at 49001 bytes. They also leave one of the three groups before they send. -w sets the limit
 * on outstanding messages; 0 means no limit, as in corosync 1. If STATIC is defined, the 2005 variant implements that
 * version's socket protocol itself, like a statically linked binary.
 */
#define BENCH_ABOUT "This is evensong's own evsbench, with the output of the one in openais and corosync 1.\n"
#define BENCH_OWN_OPTIONS "  -w COUNT         keep at most this many messages outstanding; openais kept 10\n"
/* The largest message of libevs. */
#define BENCH_SIZE_MAX (1023u * 1024)
#include "bench.h"
#include <arpa/inet.h>
#ifndef GENERATION
#define GENERATION 140
#endif
#if GENERATION == 2005
#include <evs.h>
#ifdef STATIC
#include "evs2005.h"
#endif
typedef struct in_addr node_t;
typedef int count_t;
#elif GENERATION == 80
#include <openais/evs.h>
typedef unsigned int node_t;
typedef int count_t;
#else
#include <corosync/evs.h>
typedef const unsigned int node_t;
typedef size_t count_t;
#endif

#define TEXT_MAX 32

static uint64_t window = GENERATION == 140 ? 0 : 10;
static uint64_t delivered;
/* Suppresses the setup and configuration lines when JSON is printed. */
static int silent;

static void print_nodes(const char *title, node_t *nodes, count_t count)
{
	count_t i;

	printf("%s\n", title);
	for (i = 0; i < count; i++) {
#if GENERATION == 2005
		printf("%s\n", inet_ntoa(nodes[i]));
#else
		printf("%x\n", nodes[i]);
#endif
	}
}

static void configuration(node_t *members, count_t member_count, node_t *left, count_t left_count, node_t *joiners,
			  count_t joiner_count)
{
	if (silent)
		return;
	printf("CONFIGURATION CHANGE\n--------------------\n");
	print_nodes("New configuration", members, member_count);
	print_nodes("Members Left:", left, left_count);
	print_nodes("Members Joined:", joiners, joiner_count);
}

#if GENERATION == 140
static void deliver(hdb_handle_t handle, unsigned int node, const void *msg, size_t len)
{
	(void)handle, (void)node, (void)msg, (void)len;
	delivered++;
}

static void confchg(hdb_handle_t handle, const unsigned int *members, size_t member_count, const unsigned int *left,
		    size_t left_count, const unsigned int *joiners, size_t joiner_count,
		    const struct evs_ring_id *ring)
{
	(void)handle, (void)ring;
	configuration(members, member_count, left, left_count, joiners, joiner_count);
}
#else
static void deliver(node_t node, void *msg, int len)
{
	(void)node, (void)msg, (void)len;
	delivered++;
}

static void confchg(node_t *members, int member_count, node_t *left, int left_count, node_t *joiners, int joiner_count)
{
	configuration(members, member_count, left, left_count, joiners, joiner_count);
}
#endif

/* Prints the result of a setup call as openais's evsbench does, and checks it. */
static void start(const struct bench_options *options, const char *title, const char *call, int code)
{
	if (!silent)
		printf("%s result %d\n", title, code);
	bench_check(options, call, (cs_error_t)code);
}

/* Dispatches after a short sleep. Like upstream's program, this one never asks for the descriptor. */
static void wait_and_dispatch(const struct bench_options *options, evs_handle_t handle)
{
	usleep(100);
	bench_check(options, "evs_dispatch", (cs_error_t)evs_dispatch(handle, EVS_DISPATCH_ALL));
}

static void run(const struct bench_options *options, evs_handle_t handle, size_t size, char *data,
		struct bench_result *result)
{
	struct iovec iov;
	cs_error_t code;
	double begun;

	memset(result, 0, sizeof(*result));
	result->size = size;
	iov.iov_base = data;
	iov.iov_len = size;
	delivered = 0;
	bench_start_alarm(options->seconds);
	begun = bench_now();
	do {
		/*
		 * With a limit on outstanding messages, write the message's number into it, as openais's evsbench does.
		 * This formatting takes enough time to affect the result of a one-node run.
		 */
		if (window != 0)
			snprintf(data, TEXT_MAX, "message number %d\n", (int)result->writes);
		if (window == 0 || result->writes - delivered < window) {
			code = (cs_error_t)evs_mcast_joined(handle, EVS_TYPE_AGREED, &iov, 1);
			if (code == CS_OK)
				result->writes++;
			else if (code == CS_ERR_TRY_AGAIN)
				result->refused++;
			else
				bench_check(options, "evs_mcast_joined", code);
		}
		bench_check(options, "evs_dispatch", (cs_error_t)evs_dispatch(handle, EVS_DISPATCH_ALL));
	} while (!bench_time_over);
	bench_drain(options, result, begun, &delivered, wait_and_dispatch, handle);
}

static int own_option(const struct bench_options *options, int option, const char *value)
{
	if (option == 'w')
		window = (uint64_t)bench_number(options, option, value, 0, 1e9);
	return option == 'w';
}

int main(int argc, char **argv)
{
	static evs_callbacks_t callbacks;
	struct bench_options options;
	struct bench_result result;
	struct evs_group groups[3];
	evs_handle_t handle;
	char *data;
	int i;

	bench_options(&options, argc, argv, GENERATION == 140 ? "evs" : "openais", "w:", own_option);
	data = calloc(1, bench_largest(&options) + TEXT_MAX);
	if (data == NULL)
		bench_fail(&options, "no memory");
	callbacks.evs_deliver_fn = deliver;
	callbacks.evs_confchg_fn = confchg;
	silent = options.json;
	start(&options, "Init", "evs_initialize", (int)evs_initialize(&handle, &callbacks));
	/* An evs message does not identify its sending process, so use groups that are unique to this process. */
	memset(groups, 0, sizeof(groups));
	for (i = 0; i < 3; i++)
		snprintf(groups[i].key, sizeof(groups[i].key), "key%d of %ld", i + 1, (long)getpid());
	start(&options, "Join", "evs_join", (int)evs_join(handle, groups, 3));
#if GENERATION != 140
	start(&options, "Leave", "evs_leave", (int)evs_leave(handle, groups, 1));
#endif
	for (i = 0; i < options.size_count; i++) {
		run(&options, handle, options.sizes[i], data, &result);
		bench_check_lost(&options, &result);
		bench_print(&options, &result, "Writes", result.writes);
	}
	bench_check(&options, "evs_finalize", (cs_error_t)evs_finalize(handle));
	free(data);
	return 0;
}
