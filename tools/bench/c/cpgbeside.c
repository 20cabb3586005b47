/*
 * cpgbeside [-t SECONDS] [-s SIZE] [-j|-J] - measures how much throughput a cpg group loses when a member of another
 * group stops reading.
 *
 * Two child processes form the other group: a reader, and a sender of one message per millisecond. The parent floods
 * its own group, as cpgbench does, in two phases of SECONDS each. In the first, both children read. Before the second,
 * the reader is stopped with SIGSTOP and a short flood fills its queue. The sender then returns to its normal rate, so
 * the other group offers the same load in both phases.
 *
 * The text line reports the second phase; the JSON line has both rates and their ratio. The default is 1400 bytes for
 * ten seconds. A daemon may disconnect a client that stops reading for too long, so keep the phases short.
 */
#include "flood.h"
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>

static pid_t reader, sender;
/* Shared with the sender, which floods while this is set. */
static atomic_int *filling;

static void end_others(void)
{
	if (reader > 0)
		kill(reader, SIGKILL);
	if (sender > 0)
		kill(sender, SIGKILL);
	while (wait(NULL) > 0 || errno == EINTR)
		;
	reader = sender = 0;
}

/* Sends to the other group until this process is killed. A message that gets CS_ERR_TRY_AGAIN is dropped. */
static void __attribute__((noreturn)) offer(const struct bench_options *options, size_t size, char *data)
{
	struct iovec iov = {data, size};
	cs_error_t code;

	for (;;) {
		code = cpg_mcast_joined(flood->handle, CPG_TYPE_AGREED, &iov, 1);
		if (code != CS_ERR_TRY_AGAIN)
			bench_check(options, "cpg_mcast_joined", code);
		if (!atomic_load(filling))
			bench_nap(1000);
	}
}

/* Forks a member of the other group, and waits until it has joined. It sends if `data` is not NULL. */
static pid_t start_other(const struct bench_options *options, size_t size, char *data)
{
	int ends[2];
	char byte = 0;
	pid_t child, parent = getpid();

	if (pipe(ends) != 0)
		bench_fail(options, "pipe: %s", strerror(errno));
	child = fork();
	if (child < 0)
		bench_fail(options, "fork: %s", strerror(errno));
	if (child == 0) {
		/* Die when the parent exits, even if it is killed. */
		if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
			_exit(1);
		close(ends[0]);
		flood_start(options, "cpg_beside");
		if (write(ends[1], &byte, 1) != 1)
			_exit(1);
		if (data != NULL)
			offer(options, size, data);
		for (;;)
			pause();
	}
	close(ends[1]);
	if (read(ends[0], &byte, 1) != 1) {
		end_others();
		bench_fail(options, "a member of the other group could not join");
	}
	close(ends[0]);
	return child;
}

static double run_phase(const struct bench_options *options, size_t size, char *data, struct bench_result *result)
{
	flood_run(options, size, data, options->seconds, result);
	if (result->delivered != result->writes)
		end_others();
	bench_check_lost(options, result);
	return bench_rate(result, result->in_time);
}

int main(int argc, char **argv)
{
	struct bench_options options, line;
	struct bench_result result;
	/* The rates of the first phase, and of the second phase, in which the reader is stopped. */
	double before, beside;
	size_t size;
	char *data;

	bench_options(&options, argc, argv, "", "", NULL);
	size = options.size_count > 0 ? options.sizes[0] : 1400;
	data = calloc(1, size + 1);
	filling = mmap(NULL, sizeof(*filling), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (data == NULL || filling == MAP_FAILED)
		bench_fail(&options, "no memory");
	/* Fork before connecting, so that the children do not inherit the connection. */
	reader = start_other(&options, 0, NULL);
	sender = start_other(&options, size, data);
	flood_start(&options, "cpg_bm");
	/* Warm up, or the page faults of the ring buffers would slow down only the first phase. */
	flood_run(&options, size, data, 0.1, &result);
	before = run_phase(&options, size, data, &result);
	kill(reader, SIGSTOP);
	/* Flood the other group to fill the stopped reader's queue. */
	atomic_store(filling, 1);
	bench_nap(300000);
	atomic_store(filling, 0);
	beside = run_phase(&options, size, data, &result);
	end_others();
	line = options;
	line.json = 0;
	bench_print(&line, &result, "messages received", result.in_time);
	if (options.json)
		printf("{\"program\": \"%s\", \"size\": %zu, \"per_second\": %.3f, \"before\": %.3f, \"kept\": %.4f}\n",
		       options.program, size, beside, before, before > 0 ? beside / before : 0);
	flood_end(&options);
	return 0;
}
