/*
 * Six processes join one group, and then go away by cpg_leave, cpg_finalize, exit or SIGKILL. Prints the membership
 * changes that each process receives, with their reasons, and their order relative to the messages.
 */
#include "family.h"

static cpg_handle_t handle;

/*
 * The commands of a child are join, leave, finalize, exit, "send TEXT", "changes N", "messages N" and quiet. "changes
 * N" and "messages N" dispatch until there have been N callbacks of that kind in total. "quiet" prints whether an event
 * is pending.
 */
static void run_command(const char *command)
{
	static struct cpg_name group;

	group = named("members");
	if (!strcmp(command, "join")) {
		cpg_initialize(&handle, &both);
		SOON(cpg_join(handle, &group));
	} else if (!strcmp(command, "leave")) {
		SOON(cpg_leave(handle, &group));
	} else if (!strcmp(command, "finalize")) {
		SHOW(cpg_finalize(handle));
	} else if (!strncmp(command, "send ", 5)) {
		if (send_text(handle, command + 5) != CS_OK)
			printf("not sent\n");
	} else if (!strncmp(command, "changes ", 8)) {
		dispatch_until(handle, &changes, atoi(command + 8));
	} else if (!strncmp(command, "messages ", 9)) {
		dispatch_until(handle, &messages, atoi(command + 9));
	} else if (!strcmp(command, "quiet")) {
		show_readable(handle, 0);
	} else if (!strcmp(command, "exit")) {
		exit(7);
	}
}

static void all(int from, int to, const char *command)
{
	for (int i = from; i <= to; i++)
		send_command(i, command);
}

int main(void)
{
	int lines[CHILDREN];

	begin();
	for (int i = 0; i < 6; i++) {
		start_child(i);
		lines[i] = open_output(i);
	}
	/* p0 joins first and sees every change. The others join one by one. */
	send_command(0, "join");
	send_command(0, "changes 1");
	for (int i = 1; i < 6; i++) {
		char command[32];

		send_command(i, "join");
		send_command(i, "changes 1");
		for (int j = 0; j < i; j++) {
			snprintf(command, sizeof(command), "changes %d", i - j + 1);
			send_command(j, command);
		}
	}
	send_command(1, "send a");
	send_command(0, "messages 1");
	send_command(5, "send b");
	send_command(0, "send c");
	all(0, 5, "messages 3");
	/* p5 calls cpg_leave, p4 calls cpg_finalize, p3 is killed and p2 exits. p0 has seen six changes so far. */
	send_command(5, "leave");
	send_command(5, "changes 2");
	send_command(5, "quiet");
	send_command(0, "changes 7");
	send_command(4, "finalize");
	send_command(0, "changes 8");
	kill(children[3].pid, SIGKILL);
	send_command(0, "changes 9");
	if (write(children[2].commands, "exit\n", 5) != 5)
		printf("cannot send a command to p2\n");
	send_command(0, "changes 10");
	/* A message that is sent between two membership changes is delivered between them to the remaining members. */
	send_command(1, "send before the leave");
	send_command(1, "leave");
	send_command(0, "changes 11");
	send_command(1, "changes 10");
	send_command(1, "messages 4");
	send_command(0, "messages 4");
	all(0, 1, "quiet");
	send_command(0, "send alone");
	send_command(0, "messages 5");
	send_command(0, "finalize");
	for (int i = 0; i < 6; i++)
		transcript(i, lines[i]);
	section("exit status of the clients");
	for (int i = 0; i < 6; i++)
		stop_child(i, 0);
	return 0;
}
