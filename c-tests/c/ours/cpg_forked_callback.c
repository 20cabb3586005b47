/*
 * The child of a fork in a deliver callback uses the inherited handle, although it has a private copy of the
 * callback's message. The program also writes a terminator behind a reassembled message, which on corosync overruns
 * the heap.
 */
#include "../behaviour/habits.h"

/* Sends and receives enough to reuse the memory of the worker's own message. */
static void use_handle(void)
{
	sent = messages = 1000;
	for (int i = 0; i < 400; i++) {
		send_next();
		await(sent);
	}
	printf("the worker: %d missing, %d wrong\n", sent - messages, wrong);
}

/* The parent waits in its callback, and the child returns from it and takes over. */
static void hand_over(unsigned char *message, size_t len)
{
	int status = -1;
	pid_t child = fork();

	if (child != 0) {
		waitpid(child, &status, 0);
		_exit(status != 0);
	}
	check(message, len);
	on_message = messages % 2 ? hand_over : check;
}

int main(void)
{
	void *buffer;

	begin();
	handle = open_group("forked");
	write_terminators(2 << 20);
	in_worker = use_handle;
	fork_in_callback(1000, 600000);
	fork_in_callback(8192, 600000);

	section("the child and then the grandchild continue");
	SHOW(cpg_zcb_alloc(handle, 8192, &buffer));
	fill(buffer, size, 7);
	on_message = hand_over, sent = messages = 0;
	for (int i = 0; i < 400; i++) {
		send_next();
		await(sent);
	}
	wrong += !is_message(buffer, size, 7);
	fill(buffer, size, sent++);
	SHOW(cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, buffer, size));
	await(sent);
	SHOW(cpg_zcb_free(handle, buffer));
	printf("%d missing, %d wrong\n", sent - messages, wrong);
	return 0;
}
