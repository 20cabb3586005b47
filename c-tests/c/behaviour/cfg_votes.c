/*
 * Tests the vote on corosync_cfg_try_shutdown: which clients are asked, what the requester gets back, and what the
 * others may do during the vote. Process p0 requests the shutdown and p1 to p3 vote. Every request is vetoed.
 */
#include "family.h"

#include <corosync/cfg.h>

static corosync_cfg_handle_t handle;
static int answer_to_give = -1, asked;

static void on_shutdown(corosync_cfg_handle_t of, corosync_cfg_shutdown_flags_t flags)
{
	asked++;
	printf("  shutdown requested, flags %d\n", (int)flags);
	if (answer_to_give >= 0)
		SAY("  reply", corosync_cfg_replyto_shutdown(of, (corosync_cfg_shutdown_reply_flags_t)answer_to_give));
}

/* Dispatches until the shutdown callback has been called `count` times in total. */
static void await_callbacks(int count)
{
	struct pollfd entry = {-1, POLLIN, 0};

	corosync_cfg_fd_get(handle, &entry.fd);
	while (asked < count) {
		if (poll(&entry, 1, TIMEOUT_MS) != 1) {
			printf("  NOTHING COMES\n");
			return;
		}
		corosync_cfg_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING);
	}
}

/*
 * The commands of a child:
 *
 *   open, track, stop   initialize, start tracking, stop tracking
 *   ask FLAGS           request a shutdown; FLAGS 0 lets the other clients vote
 *   say N               reply N from future callbacks: 1 is yes, 0 is no, -1 is no reply
 *   reply N             reply N immediately
 *   asked N             dispatch until the Nth shutdown callback
 *   quiet               print whether an event is pending
 */
static void run_command(const char *command)
{
	corosync_cfg_callbacks_t callbacks = {on_shutdown};
	struct pollfd entry = {-1, POLLIN, 0};

	if (!strcmp(command, "open")) {
		SHOW(corosync_cfg_initialize(&handle, &callbacks));
	} else if (!strcmp(command, "track")) {
		SHOW(corosync_cfg_trackstart(handle, 0));
	} else if (!strcmp(command, "stop")) {
		SHOW(corosync_cfg_trackstop(handle));
	} else if (!strncmp(command, "ask ", 4)) {
		SAY(command, corosync_cfg_try_shutdown(handle, (corosync_cfg_shutdown_flags_t)atoi(command + 4)));
	} else if (!strncmp(command, "say ", 4)) {
		answer_to_give = atoi(command + 4);
	} else if (!strncmp(command, "reply ", 6)) {
		int yes = atoi(command + 6);

		SAY(command, corosync_cfg_replyto_shutdown(handle, (corosync_cfg_shutdown_reply_flags_t)yes));
	} else if (!strncmp(command, "asked ", 6)) {
		await_callbacks(atoi(command + 6));
	} else if (!strcmp(command, "quiet")) {
		corosync_cfg_fd_get(handle, &entry.fd);
		printf("fd: %s\n", poll(&entry, 1, QUIET_MS) == 1 ? "readable" : "quiet");
	}
}

/* Sends a command without waiting for it to complete. */
static void start_command(int index, const char *command)
{
	char line[64];
	int len = snprintf(line, sizeof(line), "%s\n", command);

	if (write(children[index].commands, line, (size_t)len) != len)
		printf("cannot send a command to p%d\n", index);
}

static void await_command(int index)
{
	char byte;

	if (read(children[index].answers, &byte, 1) != 1)
		printf("p%d: NO ANSWER\n", index);
}

int main(void)
{
	int lines[4];

	begin();
	for (int i = 0; i < 4; i++) {
		start_child(i);
		lines[i] = open_output(i);
		send_command(i, "open");
	}
	for (int i = 1; i < 4; i++)
		send_command(i, "track");
	/* One of the three voters says no. */
	start_command(0, "ask 0");
	for (int i = 1; i < 4; i++) {
		send_command(i, i == 2 ? "say 0" : "say 1");
		send_command(i, "asked 1");
	}
	await_command(0);
	/* A second request during a vote is rejected. A client that starts tracking during a vote is asked too. */
	send_command(3, "stop");
	send_command(1, "say -1");
	send_command(2, "say -1");
	start_command(0, "ask 0");
	send_command(1, "asked 2");
	send_command(2, "asked 2");
	send_command(2, "ask 0");
	send_command(3, "say -1");
	send_command(3, "track");
	send_command(3, "asked 2");
	send_command(1, "reply 1");
	send_command(3, "reply 0");
	send_command(2, "reply 1");
	await_command(0);
	/* The vote does not wait for a client that stops tracking (p2) or dies (p1). p3 vetoes the shutdown. */
	start_command(0, "ask 0");
	send_command(1, "asked 3");
	send_command(2, "asked 3");
	send_command(3, "asked 3");
	send_command(3, "reply 0");
	send_command(2, "stop");
	stop_child(1, SIGKILL);
	await_command(0);
	send_command(2, "quiet");
	send_command(3, "quiet");
	send_command(0, "quiet");
	for (int i = 0; i < 4; i++)
		transcript(i, lines[i]);
	section("exit status of the clients");
	for (int i = 0; i < 4; i++) {
		if (i != 1)
			stop_child(i, 0);
	}
	return 0;
}
