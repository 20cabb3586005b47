/*
 * journal NUMBER [DIRECTORY DIRECTORY] - appends unique ids to a replicated journal, reads it and campaigns, all from
 * one poll loop. The directories are those of the journal and of the election. The ids count up from NUMBER * 1000000.
 * It prints these lines, with times in nanoseconds of the host's monotonic clock:
 *
 *   applied ID INDEX                            the update has succeeded, and is at this index of the journal
 *   refused ID                                  the update was not applied
 *   unknown ID                                  the update may have been applied
 *   leader START END HISTORY POSITION NODE      a campaign between these times has named this leader
 *   loss KIND
 *
 * After a line of input, it stops submitting, and prints "idle" once all its calls have ended. It answers each further
 * line with "journal" and all ids. It exits with status 3 when its daemon is gone.
 */
#include <poll.h>

#include "check.h"

#define ENTRIES_MAX 4000000
#define WINDOW 16
/* With directories, updates are padded to this size, so that the faults also hit compactions of the log. */
#define PADDED_BYTES 16384

static struct { uint32_t count, ids[ENTRIES_MAX]; } journal;
static evensong_replica_handle_t handle, election;
static size_t update_len = sizeof(uint32_t);
static int outstanding;
/* The length that the journal is known to have reached. */
static uint32_t acknowledged;
static uint64_t campaign_start;

static size_t journal_bytes(void)
{
	return (journal.count + 1) * sizeof(uint32_t);
}

static int apply(void *context, const evensong_update_t *update, evensong_buffer_t *result)
{
	(void)context;
	CHECK(update->len == update_len && journal.count < ENTRIES_MAX);
	OK(evensong_buffer_append(result, &journal.count, sizeof(journal.count)));
	memcpy(&journal.ids[journal.count++], update->data, sizeof(uint32_t));
	return 0;
}

static int snapshot(void *context, evensong_buffer_t *out)
{
	(void)context;
	return evensong_buffer_append(out, &journal, journal_bytes()) != CS_OK;
}

static int restore(void *context, const void *data, size_t len)
{
	(void)context;
	memcpy(&journal, data, len);
	CHECK(len == journal_bytes());
	return 0;
}

static int on_loss(void *context, const evensong_loss_t *loss)
{
	(void)context;
	printf("loss %u\n", loss->kind);
	return EVENSONG_LOSS_CONTINUE;
}

static void on_update(void *context, cs_error_t error, const void *result, size_t len, void *id)
{
	uint32_t index;

	(void)context;
	outstanding--;
	if (error != CS_OK) {
		printf("%s %" PRIuPTR "\n", error == CS_ERR_TIMEOUT ? "unknown" : "refused", (uintptr_t)id);
		return;
	}
	CHECK(len == sizeof(index));
	memcpy(&index, result, len);
	CHECK(index >= acknowledged);
	acknowledged = index + 1;
	printf("applied %" PRIuPTR " %" PRIu32 "\n", (uintptr_t)id, index);
}

static void check_length(void *context, void *least)
{
	(void)context;
	CHECK(journal.count >= (uintptr_t)least);
}

static void on_read(void *context, cs_error_t error, const void *result, size_t len, void *argument)
{
	(void)context, (void)argument;
	CHECK(error != CS_ERR_TIMEOUT && !result && !len);
	outstanding--;
}

static void on_campaign(void *context, cs_error_t error, const evensong_leader_t *leader, void *argument)
{
	(void)context, (void)argument;
	if (error == CS_OK)
		printf("leader %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu32 "\n", campaign_start,
		       cs_timestamp_get(), leader->token.history, leader->token.position, leader->id.node);
	campaign_start = 0;
}

static void print_journal(void *context, void *argument)
{
	(void)context, (void)argument;
	flockfile(stdout);
	printf("journal");
	for (uint32_t i = 0; i < journal.count; i++)
		printf(" %" PRIu32, journal.ids[i]);
	printf("\n");
	funlockfile(stdout);
}

static void survive(cs_error_t error)
{
	if (error == CS_ERR_LIBRARY)
		_exit(3);
	OK(error);
}

static void submit(uint32_t *next)
{
	static char update[PADDED_BYTES];

	for (int i = 0; i < 4 && outstanding < WINDOW; i++, outstanding++, ++*next) {
		memcpy(update, next, sizeof(*next));
		survive(evensong_replica_submit(handle, update, update_len, on_update, (void *)(uintptr_t)*next));
	}
	if (outstanding < WINDOW) {
		survive(evensong_replica_submit_read(handle, check_length, on_read, (void *)(uintptr_t)acknowledged));
		outstanding++;
	}
	if (!campaign_start) {
		campaign_start = cs_timestamp_get();
		survive(evensong_election_submit(election, EVENSONG_ELECTION_CAMPAIGN, on_campaign, NULL));
	}
}

int main(int argc, char **argv)
{
	evensong_replica_options_t options = { .size = sizeof(options), .apply = apply, .snapshot = snapshot,
		.restore = restore, .loss = on_loss };
	evensong_election_options_t rules = { .size = sizeof(rules), .loss = on_loss, .lease_ms = 2000 };
	struct pollfd fds[3] = { { .fd = STDIN_FILENO, .events = POLLIN }, { .events = POLLIN }, { .events = POLLIN } };
	uint64_t last_round = 0;
	int is_writing = 1, is_idle = 0;
	char input;

	CHECK(argc == 2 || argc == 4);
	if (argc == 4) {
		options.directory = argv[2];
		rules.directory = argv[3];
		update_len = PADDED_BYTES;
	}
	uint32_t next = (uint32_t)atoi(argv[1]) * 1000000;
	setvbuf(stdout, NULL, _IOLBF, 0);
	OK(evensong_replica_initialize(&handle, "journal", &options));
	OK(evensong_election_initialize(&election, "editor", &rules));
	OK(evensong_replica_fd_get(handle, &fds[1].fd));
	OK(evensong_replica_fd_get(election, &fds[2].fd));
	for (;;) {
		if (is_writing && cs_timestamp_get() - last_round >= 20 * CS_TIME_NS_IN_MSEC) {
			last_round = cs_timestamp_get();
			submit(&next);
		}
		CHECK(poll(fds, 3, 20) >= 0);
		if (fds[0].revents) {
			CHECK(read(STDIN_FILENO, &input, 1) == 1);
			if (is_idle)
				OK(evensong_replica_read(handle, print_journal, NULL));
			is_writing = 0;
		}
		if (fds[1].revents)
			survive(evensong_replica_dispatch(handle, CS_DISPATCH_ALL));
		if (fds[2].revents)
			survive(evensong_replica_dispatch(election, CS_DISPATCH_ALL));
		if (!is_writing && !outstanding && !is_idle) {
			is_idle = 1;
			puts("idle");
		}
	}
}
