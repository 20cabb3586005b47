/*
 * leader - a service with one active node. Run it on every node: each prints the leader, whenever that changes.
 * It runs in a poll loop that never blocks in the library, and ends with its standard input.
 *
 * A leader that hangs or is cut off learns of its successor late, so two processes can believe that they lead. The
 * one that was elected later has the greater token. A leader passes its token with each request to a shared resource,
 * and the resource refuses any token below the greatest that it has seen.
 */
#include <err.h>
#include <evensong/replica.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct service {
	int must_campaign;
	char shown[EVENSONG_REPLICA_TEXT_SIZE + 16];
};

/* After a loss, the candidates simply elect again. The next token is greater if the clocks are synchronized. */
static int accept_loss(void *context, const evensong_loss_t *loss)
{
	(void)context;
	fprintf(stderr, "note: %s\n", loss->text);
	return EVENSONG_LOSS_CONTINUE;
}

static void on_change(void *context)
{
	struct service *service = context;

	service->must_campaign = 1;
}

/* A real service starts its work here if it leads, and stops it in both other cases. */
static void on_campaign(void *context, cs_error_t error, const evensong_leader_t *leader, void *argument)
{
	struct service *service = context;
	char line[sizeof(service->shown)];

	(void)argument;
	if (error != CS_OK)
		snprintf(line, sizeof(line), "no leader: %s", evensong_replica_last_error());
	else if (leader->is_me)
		snprintf(line, sizeof(line), "I lead with token %" PRIu64 ".%" PRIu64,
			 leader->token.history, leader->token.position);
	else
		snprintf(line, sizeof(line), "node %" PRIu32 " leads with token %" PRIu64 ".%" PRIu64,
			 leader->id.node, leader->token.history, leader->token.position);
	if (strcmp(line, service->shown))
		puts(strcpy(service->shown, line));
}

int main(void)
{
	struct service service = { .must_campaign = 1 };
	evensong_election_options_t options = { .size = sizeof(options), .context = &service,
		.loss = accept_loss, .changed = on_change };
	struct pollfd fds[2] = { { .fd = STDIN_FILENO, .events = POLLIN }, { .events = POLLIN } };
	evensong_replica_handle_t handle;
	uint64_t last_campaign = 0;
	cs_error_t error;
	char input[256];

	if (evensong_election_initialize(&handle, "election", &options) != CS_OK ||
	    evensong_replica_fd_get(handle, &fds[1].fd) != CS_OK)
		errx(1, "%s", evensong_replica_last_error());
	setvbuf(stdout, NULL, _IOLBF, 0);
	do {
		/*
		 * Campaign after each change, and twice a second. Only that renews the lease, so a leader is
		 * replaced if this loop hangs. The call is refused while the previous campaign is in progress.
		 */
		if (cs_timestamp_get() - last_campaign >= 500 * CS_TIME_NS_IN_MSEC)
			service.must_campaign = 1;
		if (service.must_campaign &&
		    evensong_election_submit(handle, EVENSONG_ELECTION_CAMPAIGN, on_campaign, NULL) == CS_OK) {
			service.must_campaign = 0;
			last_campaign = cs_timestamp_get();
		}
		if (poll(fds, 2, 100) < 0)
			err(1, "poll");
		error = evensong_replica_dispatch(handle, CS_DISPATCH_ALL);
	} while (error == CS_OK && (!fds[0].revents || read(STDIN_FILENO, input, sizeof(input)) > 0));
	if (error != CS_OK)
		warnx("%s", evensong_replica_last_error());
	/* This leaves the election, so another candidate takes over at once. */
	evensong_replica_finalize(handle);
	return error != CS_OK;
}
