/*
 * Group members exit in various ways without calling cpg_finalize. Prints the membership changes that the remaining
 * member receives, and the number of members in the end, which must be 1.
 */
#include "family.h"

static cpg_handle_t handle;

/*
 * The child joins the group and exits in the way that `command` names. With "kill" it waits for the parent's SIGKILL.
 */
static void run_command(const char *command)
{
	struct cpg_name group = named("exit");
	struct cpg_address list[CPG_MEMBERS_MAX];
	int count = CPG_MEMBERS_MAX;

	cpg_initialize(&handle, &both);
	SOON(cpg_join(handle, &group));
	if (!strcmp(command, "exit"))
		exit(0);
	if (!strcmp(command, "_exit"))
		_exit(5);
	if (!strcmp(command, "abort")) {
		signal(SIGABRT, SIG_DFL);
		abort();
	}
	if (!strcmp(command, "full")) {
		/* Exit with undispatched messages. */
		for (int i = 0; i < 100; i++)
			send_text(handle, "untaken");
		/*
		 * corosync may drop the requests that it has not read when a client exits. This synchronous call
		 * returns only after the daemon has read all earlier requests.
		 */
		cpg_membership_get(handle, &group, list, &count);
		_exit(6);
	}
	if (!strcmp(command, "exec")) {
		/* The connection must not survive exec. */
		acknowledge();
		execlp("sleep", "sleep", "100", NULL);
	}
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
	static const char *const ways[] = {"exit", "_exit", "abort", "kill", "full"};
	struct cpg_address list[CPG_MEMBERS_MAX];
	struct cpg_name group = named("exit");
	int seen = 1, count = CPG_MEMBERS_MAX;
	char line[32];

	begin();
	signal(SIGPIPE, SIG_IGN);
	handle = joined(&callbacks, "exit");
	dispatch_until(handle, &changes, 1);
	for (int i = 0; i < 5; i++) {
		start_child(i);
		printf("%s\n", ways[i]);
		snprintf(line, sizeof(line), "%s\n", ways[i]);
		if (write(children[i].commands, line, strlen(line)) < 0)
			printf("cannot send a command to p%d\n", i);
		dispatch_until(handle, &changes, ++seen);
		if (!strcmp(ways[i], "kill"))
			kill(children[i].pid, SIGKILL);
		dispatch_until(handle, &changes, ++seen);
		if (!strcmp(ways[i], "full"))
			printf("messages: %d\n", messages);
		stop_child(i, 0);
	}
	printf("exec\n");
	start_child(5);
	send_command(5, "exec");
	dispatch_until(handle, &changes, seen + 1);
	if (readable(handle, 1000))
		dispatch_until(handle, &changes, seen + 2);
	else
		printf("still a member\n");
	stop_child(5, SIGKILL);
	dispatch_until(handle, &changes, seen + 2);
	SHOW(cpg_membership_get(handle, &group, list, &count));
	printf("members: %d\n", count);
	/* The parent exits without cpg_finalize too. */
	return 0;
}
