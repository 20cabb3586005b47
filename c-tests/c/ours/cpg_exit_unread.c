/*
 * A member sends messages and exits immediately. All of them must be delivered before the confchg event for its exit.
 * corosync may drop some of them.
 */
#include "../behaviour/family.h"

static cpg_handle_t handle;

/* Runs in the child: joins, sends the text `command` 200 times, and exits without dispatching. */
static void run_command(const char *command)
{
	handle = joined(NULL, "unread");
	for (int i = 0; i < 200; i++)
		send_text(handle, command);
	_exit(0);
}

static void count_deliver(cpg_handle_t unused, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
			  size_t len)
{
	(void)unused, (void)group, (void)node, (void)pid, (void)msg, (void)len;
	messages++;
}

int main(void)
{
	cpg_callbacks_t callbacks = {count_deliver, on_change};

	begin();
	handle = joined(&callbacks, "unread");
	dispatch_until(handle, &changes, 1);
	start_child(0);
	if (write(children[0].commands, "message\n", 8) != 8)
		printf("p0 does not listen\n");
	dispatch_until(handle, &changes, 3);
	printf("messages: %d\n", messages);
	stop_child(0, 0);
	SHOW(cpg_finalize(handle));
	return 0;
}
