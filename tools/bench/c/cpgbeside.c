/*
 * cpgbeside [-t SECONDS] [-s SIZE] [-j|-J] - what a group loses when a member of another one stops
 * reading.
 *
 * Two processes share a group, and one of them offers it a message every millisecond. This one does
 * what cpgbench does in a group of its own: for SECONDS while both others read, and as long again
 * once the silent one was stopped and a short flood has filled its queue. Both parts thus run beside
 * the same offered load.
 *
 * The classic line is that of the second part; the JSON line has both rates and their
 * ratio. Without options 1400 bytes, ten seconds; but a daemon parts with who reads nothing for
 * long (four seconds here), so a shorter time shows more.
 */
#include "flood.h"
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>

static pid_t reader, sender;
/* Shared with the sender: set while it is to flood. */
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

/* Sends to the other group until this process is killed. A refused message is dropped. */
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

/* A member of the other group; says through the pipe that it has joined. */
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
		/* none outlives the parent, however that ends */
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

static double part(const struct bench_options *options, size_t size, char *data, struct bench_result *result)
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
	double before, beside;
	size_t size;
	char *data;

	bench_options(&options, argc, argv, "", "", NULL);
	size = options.size_count > 0 ? options.sizes[0] : 1400;
	data = calloc(1, size + 1);
	filling = mmap(NULL, sizeof(*filling), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (data == NULL || filling == MAP_FAILED)
		bench_fail(&options, "no memory");
	/* before this process has a connection that they would inherit */
	reader = start_other(&options, 0, NULL);
	sender = start_other(&options, size, data);
	flood_start(&options, "cpg_bm");
	/* the first touch of the ring buffers would count against the first part only */
	flood_run(&options, size, data, 0.1, &result);
	before = part(&options, size, data, &result);
	kill(reader, SIGSTOP);
	/* until there is no room left for it */
	atomic_store(filling, 1);
	bench_nap(300000);
	atomic_store(filling, 0);
	beside = part(&options, size, data, &result);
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
