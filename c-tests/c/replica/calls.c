/*
 * Tests the calls of libevensong_replica on one node, with valid and invalid input. The argument names the scene.
 *
 * The state counts the updates, and an update's result is the update itself. A few updates have a further effect.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "check.h"

#define OUTSTANDING_MAX 4096

static evensong_replica_handle_t handle, election;
static atomic_int count;
static int completions, changes, members_seen, loss_kind, loss_answer;
static cs_error_t last_outcome;
static evensong_leader_t last_leader;
static char version[EVENSONG_REPLICA_VERSION_SIZE], large[EVENSONG_REPLICA_UPDATE_MAX + 1];
static sem_t entered, released;
static volatile int *volatile nowhere;
static volatile long unguarded;
/* The steps of the scene "race". Relaxed accesses order nothing for ThreadSanitizer. */
static atomic_int has_submitted, has_raced;

static void read_count(void *context, void *argument)
{
	*(int *)argument = *(atomic_int *)context;
}

static void save_version(void *context, const char *text, void *argument)
{
	read_count(context, argument);
	CHECK(strlen(text) < sizeof(version));
	strcpy(version, text);
}

static void on_done(void *context, cs_error_t error, const void *result, size_t len, void *argument)
{
	CHECK(context == &count && !result == !len);
	CHECK(!argument || (len == strlen(argument) && !memcmp(result, argument, len)));
	last_outcome = error;
	completions++;
}

static void on_leader(void *context, cs_error_t error, const evensong_leader_t *leader, void *argument)
{
	CHECK(context == &count && argument == &election);
	last_outcome = error;
	last_leader = *leader;
	completions++;
}

/* Calls every function from a callback that must not wait. */
static void reenter(void *context, void *argument)
{
	evensong_replica_status_t status = { .size = sizeof(status) };
	evensong_replica_handle_t other;
	evensong_leader_t leader;
	int number;

	(void)context, (void)argument;
	FAILS(evensong_replica_update(handle, "x", 1, NULL, 0, NULL), CS_ERR_BAD_OPERATION, "deadlock");
	FAILS(evensong_replica_read(handle, read_count, &number), CS_ERR_BAD_OPERATION, "deadlock");
	FAILS(evensong_replica_read_local(handle, -1, read_count, &number), CS_ERR_BAD_OPERATION, "deadlock");
	FAILS(evensong_replica_save(handle, -1, save_version, &number), CS_ERR_BAD_OPERATION, "deadlock");
	FAILS(evensong_replica_wait_ready(handle, -1), CS_ERR_BAD_OPERATION, "deadlock");
	FAILS(evensong_replica_dispatch(handle, CS_DISPATCH_ONE), CS_ERR_BAD_OPERATION, "deadlock");
	FAILS(evensong_replica_finalize(handle), CS_ERR_BAD_OPERATION, "deadlock");
	FAILS(evensong_replica_initialize(&other, "other", NULL), CS_ERR_BAD_OPERATION, "deadlock");
	FAILS(evensong_election_campaign(election, &leader), CS_ERR_BAD_OPERATION, "deadlock");
	FAILS(evensong_election_resign(election), CS_ERR_BAD_OPERATION, "deadlock");
	OK(evensong_replica_status_get(handle, &status));
	FAILS(evensong_replica_stop_waiting(handle), CS_ERR_NOT_EXIST, "absent");
	OK(evensong_replica_fd_get(handle, &number));
	OK(evensong_replica_submit(handle, "inner", 5, on_done, "inner"));
}

static void hold(void)
{
	sem_post(&entered);
	sem_wait(&released);
}

static void await_flag(atomic_int *flag)
{
	while (!atomic_load_explicit(flag, memory_order_relaxed))
		usleep(1000);
}

static int is(const evensong_update_t *update, const char *text)
{
	return update->len == strlen(text) && !memcmp(update->data, text, update->len);
}

static int apply(void *context, const evensong_update_t *update, evensong_buffer_t *result)
{
	CHECK(update->sender.pid == (uint32_t)getpid() && update->stamp.position > 0);
	++*(atomic_int *)context;
	if (is(update, "reenter"))
		reenter(NULL, NULL);
	if (is(update, "hold"))
		hold();
	if (is(update, "crash"))
		*nowhere = 1;
	if (is(update, "race")) {
		await_flag(&has_submitted);
		unguarded++;
		atomic_store_explicit(&has_raced, 1, memory_order_relaxed);
	}
	if (is(update, "spoil"))
		FAILS(evensong_buffer_append(result, NULL, 1), CS_ERR_INVALID_PARAM, "NULL");
	OK(evensong_buffer_append(result, update->data, update->len));
	return is(update, "fail") ? 42 : is(update, "habit") ? CS_OK : 0;
}

/* A group of one transfers no state. */
static int snapshot(void *context, evensong_buffer_t *out)
{
	(void)context, (void)out;
	abort();
}

static int restore(void *context, const void *data, size_t len)
{
	(void)context, (void)data, (void)len;
	abort();
}

static int on_members(void *context, const evensong_replica_id_t *members, size_t len, const evensong_stamp_t *stamp)
{
	CHECK(context == &count && len == 1 && members[0].pid == (uint32_t)getpid() && stamp->history > 0);
	members_seen++;
	return 0;
}

static int on_loss(void *context, const evensong_loss_t *loss)
{
	CHECK(context == &count && loss->absent == 0 && strstr(loss->text, "replicas"));
	FAILS(evensong_replica_finalize(0), CS_ERR_BAD_OPERATION, "deadlock");
	loss_kind = (int)loss->kind;
	return loss_answer;
}

static void on_change(void *context)
{
	CHECK(context == &count);
	changes++;
}

static evensong_replica_options_t options = { .size = sizeof(options), .context = &count, .apply = apply,
	.snapshot = snapshot, .restore = restore, .loss = on_loss, .members = on_members, .changed = on_change };
static evensong_election_options_t rules = { .size = sizeof(rules), .context = &count, .loss = accept_loss,
	.timeout_ms = 60000 };

static void start(void)
{
	OK(evensong_replica_initialize(&handle, "calls", &options));
	OK(evensong_election_initialize(&election, "vote", &rules));
	OK(evensong_replica_wait_ready(handle, -1));
	OK(evensong_replica_wait_ready(election, -1));
}

static void finish(void)
{
	OK(evensong_replica_finalize(handle));
	OK(evensong_replica_finalize(election));
}

static cs_error_t update(const char *text)
{
	return evensong_replica_update(handle, text, strlen(text), NULL, 0, NULL);
}

static int is_readable(evensong_replica_handle_t which, int timeout_ms)
{
	struct pollfd fd = { .events = POLLIN };

	OK(evensong_replica_fd_get(which, &fd.fd));
	return poll(&fd, 1, timeout_ms) == 1;
}

static void dispatch_until(evensong_replica_handle_t which, int wanted)
{
	while (completions < wanted) {
		CHECK(is_readable(which, -1));
		OK(evensong_replica_dispatch(which, CS_DISPATCH_ALL));
	}
}

static void results(void)
{
	evensong_replica_status_t status = { .size = sizeof(status) };
	char result[8] = "-------";
	size_t len;
	int number;

	start();
	CHECK(loss_kind == EVENSONG_LOSS_KIND_STARTS_EMPTY);
	OK(evensong_replica_update(handle, "hello", 5, result, 3, &len));
	CHECK(len == 5 && !strcmp(result, "hel----") && members_seen > 0);
	OK(evensong_replica_update(handle, NULL, 0, result, sizeof(result), &len));
	CHECK(len == 0);
	OK(evensong_replica_update(handle, large, sizeof(large) - 1, NULL, 0, &len));
	CHECK(len == EVENSONG_REPLICA_UPDATE_MAX);
	FAILS(evensong_replica_update(handle, large, sizeof(large), NULL, 0, NULL), CS_ERR_TOO_BIG, "split");
	FAILS(evensong_replica_submit(handle, large, SIZE_MAX, on_done, NULL), CS_ERR_TOO_BIG, "split");
	OK(evensong_replica_read(handle, read_count, &number));
	CHECK(number == 3);
	OK(evensong_replica_status_get(handle, &status));
	CHECK(status.error == CS_OK && status.waiting == EVENSONG_WAIT_NONE && !status.text[0]);
	CHECK(status.member_count == 1 && !memcmp(status.members, &status.id, sizeof(status.id)));
	finish();
	CHECK(completions == 0);
}

static void arguments(void)
{
	evensong_replica_status_t status = { 0 };
	evensong_replica_handle_t other;
	evensong_leader_t leader;
	int number;

	CHECK(!strcmp(evensong_replica_last_error(), ""));
	start();
	FAILS(evensong_replica_initialize(NULL, "a", &options), CS_ERR_INVALID_PARAM, "handle is NULL");
	FAILS(evensong_replica_initialize(&other, NULL, &options), CS_ERR_INVALID_PARAM, "name is NULL");
	FAILS(evensong_replica_initialize(&other, "a", NULL), CS_ERR_INVALID_PARAM, "options is NULL");
	FAILS(evensong_replica_initialize(&other, "\xff", &options), CS_ERR_INVALID_PARAM, "UTF-8");
	FAILS(evensong_replica_initialize(&other, "calls", &options), CS_ERR_EXIST, "already");
	FAILS(evensong_election_initialize(NULL, "a", &rules), CS_ERR_INVALID_PARAM, "handle is NULL");
	FAILS(evensong_election_initialize(&other, NULL, &rules), CS_ERR_INVALID_PARAM, "name is NULL");
	FAILS(evensong_election_initialize(&other, "a", NULL), CS_ERR_INVALID_PARAM, "options is NULL");
	memset(large, 'n', 121);
	FAILS(evensong_replica_initialize(&other, large, &options), CS_ERR_NAME_TOO_LONG, "120");
	OK(evensong_election_initialize(&other, large + 1, &rules));
	OK(evensong_replica_finalize(other));

	FAILS(evensong_replica_update(handle, NULL, 1, NULL, 0, NULL), CS_ERR_INVALID_PARAM, "data is NULL");
	FAILS(evensong_replica_update(handle, "x", 1, NULL, 1, NULL), CS_ERR_INVALID_PARAM, "result is NULL");
	FAILS(evensong_replica_submit(handle, NULL, 1, on_done, NULL), CS_ERR_INVALID_PARAM, "data is NULL");
	FAILS(evensong_replica_read(handle, NULL, NULL), CS_ERR_INVALID_PARAM, "read is NULL");
	FAILS(evensong_replica_submit_read(handle, NULL, on_done, NULL), CS_ERR_INVALID_PARAM, "read is NULL");
	FAILS(evensong_replica_read_local(handle, 0, NULL, NULL), CS_ERR_INVALID_PARAM, "read is NULL");
	FAILS(evensong_replica_save(handle, 0, NULL, NULL), CS_ERR_INVALID_PARAM, "save is NULL");
	FAILS(evensong_replica_status_get(handle, NULL), CS_ERR_INVALID_PARAM, "status is NULL");
	FAILS(evensong_replica_status_get(handle, &status), CS_ERR_INVALID_PARAM, "status->size is 0");
	FAILS(evensong_replica_fd_get(handle, NULL), CS_ERR_INVALID_PARAM, "fd is NULL");
	FAILS(evensong_replica_dispatch(handle, 0), CS_ERR_INVALID_PARAM, "flags is 0");
	FAILS(evensong_buffer_append(NULL, "x", 1), CS_ERR_INVALID_PARAM, "buffer is NULL");
	FAILS(evensong_election_campaign(election, NULL), CS_ERR_INVALID_PARAM, "leader is NULL");
	FAILS(evensong_election_leader_get(election, NULL), CS_ERR_INVALID_PARAM, "leader is NULL");
	FAILS(evensong_election_submit(election, 0, on_leader, NULL), CS_ERR_INVALID_PARAM, "action is 0");
	FAILS(evensong_election_campaign(handle, &leader), CS_ERR_BAD_HANDLE, "of a replica");
	FAILS(evensong_replica_submit(election, "x", 1, on_done, NULL), CS_ERR_BAD_HANDLE, "of an election");
	OK(evensong_replica_read(handle, read_count, &number));
	CHECK(number == 0);
	FAILS(evensong_election_leader_get(election, &leader), CS_ERR_NOT_EXIST, "no leader");
	finish();
	CHECK(completions == 0);
}

#define REFUSED(field, value, code, words)                                               \
	do {                                                                             \
		evensong_replica_options_t changed = options;                            \
		changed.field = value;                                                   \
		FAILS(evensong_replica_initialize(&handle, "a", &changed), code, words); \
	} while (0)

static void structures(void)
{
	struct { evensong_replica_options_t known; size_t added; } later = { options, 1 };
	struct { evensong_replica_status_t known; size_t added; } status = { .known.size = sizeof(status), .added = 7 };

	REFUSED(size, 0, CS_ERR_INVALID_PARAM, "options->size is 0");
	REFUSED(size, sizeof(options) - 1, CS_ERR_INVALID_PARAM, "options->size");
	REFUSED(size, SIZE_MAX, CS_ERR_INVALID_PARAM, "options->size");
	REFUSED(apply, NULL, CS_ERR_INVALID_PARAM, "options->apply");
	REFUSED(snapshot, NULL, CS_ERR_INVALID_PARAM, "options->snapshot");
	REFUSED(restore, NULL, CS_ERR_INVALID_PARAM, "options->restore");
	REFUSED(loss, NULL, CS_ERR_INVALID_PARAM, "options->loss");
	REFUSED(saved_version, "v1.2.3", CS_ERR_INVALID_PARAM, "damaged");
	REFUSED(flags, EVENSONG_REPLICA_START_WITH_ALL | EVENSONG_REPLICA_START_WITH_MAJORITY, CS_ERR_BAD_FLAGS, "0x3");
	REFUSED(flags, 8, CS_ERR_BAD_FLAGS, "0x8");
	REFUSED(directory, "", CS_ERR_INVALID_PARAM, "options->directory is empty");
	rules.lease_ms = 1999;
	FAILS(evensong_election_initialize(&election, "a", &rules), CS_ERR_INVALID_PARAM, "at least 2 s");

	later.known.size = sizeof(later);
	FAILS(evensong_replica_initialize(&handle, "a", &later.known), CS_ERR_NOT_SUPPORTED, "upgrade");
	later.added = 0;
	OK(evensong_replica_initialize(&handle, "a", &later.known));
	OK(evensong_replica_status_get(handle, &status.known));
	CHECK(status.known.size == sizeof(status.known) && status.added == 7);
	OK(evensong_replica_finalize(handle));
}

/* Returns a copy of the first `size` bytes of a structure, with that size. Any access past its end crashes. */
static void *shortened(const void *structure, size_t size)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE), len = (size / page + 1) * page;
	char *pages = mmap(NULL, len + page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	CHECK(pages != MAP_FAILED && !mprotect(pages + len, page, PROT_NONE));
	char *copy = memcpy(pages + len - size, structure, size);
	return memcpy(copy, &size, sizeof(size));
}

/* The structures of release 0.6.0 end before their field `directory`. strict.c checks that these offsets stay. */
static void first_release(void)
{
	static const evensong_replica_status_t blank;
	const size_t status_size = offsetof(evensong_replica_status_t, directory);
	evensong_replica_status_t *status = shortened(&blank, status_size);
	evensong_leader_t leader;

	OK(evensong_replica_initialize(&handle, "calls",
				       shortened(&options, offsetof(evensong_replica_options_t, directory))));
	OK(evensong_election_initialize(&election, "vote",
					shortened(&rules, offsetof(evensong_election_options_t, directory))));
	OK(evensong_replica_wait_ready(handle, -1));
	OK(evensong_replica_wait_ready(election, -1));
	OK(update("x"));
	OK(evensong_election_campaign(election, &leader));
	OK(evensong_replica_status_get(handle, status));
	CHECK(status->size == status_size && status->error == CS_OK && status->member_count == 1 && leader.is_me);
	finish();
}

/* Every function that takes a handle returns this error. */
static void refuses_everything(evensong_replica_handle_t which, cs_error_t code, const char *words)
{
	evensong_replica_status_t status = { .size = sizeof(status) };
	evensong_leader_t leader;
	int number;

	FAILS(evensong_replica_wait_ready(which, -1), code, words);
	FAILS(evensong_replica_stop_waiting(which), code, words);
	FAILS(evensong_replica_update(which, "x", 1, NULL, 0, NULL), code, words);
	FAILS(evensong_replica_submit(which, "x", 1, on_done, NULL), code, words);
	FAILS(evensong_replica_read(which, read_count, &number), code, words);
	FAILS(evensong_replica_submit_read(which, read_count, on_done, &number), code, words);
	FAILS(evensong_replica_read_local(which, -1, read_count, &number), code, words);
	FAILS(evensong_replica_save(which, -1, save_version, &number), code, words);
	FAILS(evensong_replica_status_get(which, &status), code, words);
	FAILS(evensong_replica_fd_get(which, &number), code, words);
	FAILS(evensong_replica_dispatch(which, CS_DISPATCH_ONE), code, words);
	FAILS(evensong_election_campaign(which, &leader), code, words);
	FAILS(evensong_election_leader_get(which, &leader), code, words);
	FAILS(evensong_election_resign(which), code, words);
	FAILS(evensong_election_submit(which, EVENSONG_ELECTION_CAMPAIGN, on_leader, NULL), code, words);
	FAILS(evensong_replica_finalize(which), code, words);
}

static int count_entries(const char *path)
{
	DIR *directory = opendir(path);
	int entries = 0;

	while (readdir(directory))
		entries++;
	closedir(directory);
	return entries;
}

static void stale(void)
{
	int descriptors = count_entries("/proc/self/fd");

	start();
	evensong_replica_handle_t handles[] = { handle, election, 0, UINT64_MAX };
	finish();
	CHECK(count_entries("/proc/self/fd") == descriptors);
	/* The new handles reuse the slots of the old ones. */
	start();
	for (int i = 0; i < 4; i++)
		refuses_everything(handles[i], CS_ERR_BAD_HANDLE, "finalized");
	finish();
}

static void in_child(void (*run)(void))
{
	pid_t child = fork();
	int status;

	if (child == 0) {
		run();
		_exit(0);
	}
	CHECK(waitpid(child, &status, 0) == child && status == 0);
}

static void use_inherited(void)
{
	refuses_everything(handle, CS_ERR_BAD_OPERATION, "forked");
	FAILS(evensong_replica_initialize(&handle, "child", &options), CS_ERR_BAD_OPERATION, "fork before");
}

static void use_own(void)
{
	start();
	OK(update("child"));
	finish();
}

static void forks(void)
{
	start();
	in_child(use_inherited);
	OK(update("parent"));
	finish();
	in_child(use_own);
}

static void finalize_in_callback(void *context, cs_error_t error, const void *result, size_t len, void *argument)
{
	(void)context, (void)result, (void)len, (void)argument;
	OK(error);
	OK(update("from a completion"));
	OK(evensong_replica_finalize(handle));
}

static void callbacks(void)
{
	start();
	OK(update("reenter"));
	OK(evensong_replica_read(handle, reenter, NULL));
	OK(evensong_replica_read_local(handle, -1, reenter, NULL));
	OK(evensong_replica_submit_read(handle, reenter, on_done, NULL));
	dispatch_until(handle, 5);
	OK(evensong_replica_submit(handle, "x", 1, finalize_in_callback, NULL));
	OK(evensong_replica_dispatch(handle, CS_DISPATCH_BLOCKING));
	CHECK(count == 7);
	OK(evensong_replica_finalize(election));
}

static void stops(const char *cause, const char *words)
{
	evensong_replica_status_t status = { .size = sizeof(status) };
	evensong_leader_t leader;
	int number;

	start();
	OK(evensong_replica_submit(handle, cause, strlen(cause), on_done, NULL));
	FAILS(evensong_replica_dispatch(handle, CS_DISPATCH_BLOCKING), CS_ERR_FAILED_OPERATION, words);
	CHECK(completions == 1 && last_outcome == CS_ERR_TIMEOUT && is_readable(handle, 0));
	FAILS(update("x"), CS_ERR_FAILED_OPERATION, words);
	FAILS(evensong_replica_submit(handle, "x", 1, on_done, NULL), CS_ERR_FAILED_OPERATION, words);
	FAILS(evensong_replica_read_local(handle, -1, read_count, &number), CS_ERR_FAILED_OPERATION, words);
	FAILS(evensong_replica_save(handle, -1, save_version, &number), CS_ERR_FAILED_OPERATION, words);
	OK(evensong_replica_status_get(handle, &status));
	CHECK(status.error == CS_ERR_FAILED_OPERATION && strstr(status.text, words));
	OK(evensong_election_campaign(election, &leader));
	finish();
	CHECK(completions-- == 1);
}

static void failed_apply(void)
{
	stops("fail", "the apply callback has returned 42");
	stops("habit", "which is CS_OK");
	stops("spoil", "evensong_buffer_append has failed in the apply callback");
}

static void saved(void)
{
	int number;

	start();
	OK(update("x"));
	OK(evensong_replica_save(handle, -1, save_version, &number));
	finish();
	options.saved_version = version;
	loss_answer = EVENSONG_LOSS_STOP;
	OK(evensong_replica_initialize(&handle, "calls", &options));
	FAILS(evensong_replica_wait_ready(handle, -1), CS_ERR_FAILED_OPERATION, "may lack the latest updates");
	CHECK(strstr(evensong_replica_last_error(), "the loss callback") != NULL);
	CHECK(loss_kind == EVENSONG_LOSS_KIND_RESTARTS);
	OK(evensong_replica_save(handle, -1, save_version, &number));
	OK(evensong_replica_finalize(handle));
	loss_answer = EVENSONG_LOSS_CONTINUE;
	start();
	OK(update("x"));
	OK(evensong_replica_read(handle, read_count, &number));
	CHECK(number == 2);
	finish();
}

static atomic_int snapshot_answer, restore_answer;

static int snapshot_nothing(void *context, evensong_buffer_t *out)
{
	(void)context, (void)out;
	return snapshot_answer;
}

static int restore_nothing(void *context, const void *data, size_t len)
{
	(void)context, (void)data;
	CHECK(len == 0);
	return restore_answer;
}

/* The first snapshot is empty, and so cannot be mapped. The count comes from the log alone. */
static void directory(void)
{
	evensong_replica_status_t status = { .size = sizeof(status) };
	int number;

	options.directory = getenv("DIRECTORY");
	options.snapshot = snapshot_nothing;
	options.restore = restore_nothing;
	options.members = NULL;
	start();
	OK(update("x"));
	finish();

	count = 0;
	restore_answer = 7;
	OK(evensong_replica_initialize(&handle, "calls", &options));
	FAILS(evensong_replica_wait_ready(handle, -1), CS_ERR_FAILED_OPERATION, "the restore callback has returned 7");
	OK(evensong_replica_finalize(handle));

	restore_answer = 0;
	start();
	OK(evensong_replica_read(handle, read_count, &number));
	OK(evensong_replica_status_get(handle, &status));
	CHECK(number == 1 && status.directory == EVENSONG_DIRECTORY_INTACT && status.is_durable);
	finish();
}

static void failed_snapshot(void)
{
	evensong_replica_status_t status = { .size = sizeof(status) };

	options.directory = getenv("DIRECTORY");
	options.snapshot = snapshot_nothing;
	snapshot_answer = 7;
	OK(evensong_replica_initialize(&handle, "calls", &options));
	while (!strstr(status.text, "the snapshot callback has returned 7") && !usleep(10000))
		OK(evensong_replica_status_get(handle, &status));
	CHECK(status.error == CS_ERR_TRY_AGAIN);
	snapshot_answer = 0;
	OK(evensong_replica_wait_ready(handle, -1));
	OK(update("x"));
	OK(evensong_replica_finalize(handle));
}

/* Submits until the library refuses, while the apply callback blocks. Returns the number of outstanding calls. */
static int fill(size_t len)
{
	int accepted = 1;

	OK(evensong_replica_submit(handle, "hold", 4, on_done, "hold"));
	sem_wait(&entered);
	while (evensong_replica_submit(handle, large, len, on_done, NULL) == CS_OK)
		accepted++;
	FAILS(evensong_replica_submit(handle, large, len, on_done, NULL), CS_ERR_TRY_AGAIN, "dispatch");
	return accepted;
}

static void polling(void)
{
	evensong_replica_status_t status = { .size = sizeof(status) };
	int number;

	start();
	CHECK(fill(1) == OUTSTANDING_MAX);
	OK(evensong_replica_dispatch(handle, CS_DISPATCH_ALL));
	CHECK(!is_readable(handle, 0) && completions == 0);
	FAILS(evensong_replica_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING), CS_ERR_TRY_AGAIN, "no event");
	FAILS(evensong_replica_read_local(handle, 0, read_count, &number), CS_ERR_TRY_AGAIN, "to return");
	while (status.waiting != EVENSONG_WAIT_CALLBACK && !usleep(10000))
		OK(evensong_replica_status_get(handle, &status));
	changes = 0;
	sem_post(&released);
	/* Completions count until they are dispatched. */
	OK(evensong_replica_read(handle, read_count, &number));
	FAILS(evensong_replica_submit(handle, "x", 1, NULL, NULL), CS_ERR_TRY_AGAIN, "dispatch");
	dispatch_until(handle, OUTSTANDING_MAX);
	CHECK(number == OUTSTANDING_MAX && last_outcome == CS_OK && changes > 0);

	OK(evensong_replica_read(handle, read_count, &number));
	CHECK(fill(EVENSONG_REPLICA_UPDATE_MAX) == 18);
	sem_post(&released);
	dispatch_until(handle, OUTSTANDING_MAX + 18);
	finish();
}

static void *dispatch_for_ever(void *unused)
{
	OK(evensong_replica_dispatch(election, CS_DISPATCH_BLOCKING));
	return unused;
}

static void *release_after_finalize(void *unused)
{
	int fd;

	while (evensong_replica_fd_get(handle, &fd) == CS_OK)
		usleep(1000);
	sem_post(&released);
	return unused;
}

static void finalizing(void)
{
	pthread_t dispatcher, releaser;

	rules.changed = on_change;
	start();
	CHECK(!pthread_create(&dispatcher, NULL, dispatch_for_ever, NULL));
	while (is_readable(election, 0))
		usleep(1000);
	CHECK(fill(1) == OUTSTANDING_MAX);
	CHECK(!pthread_create(&releaser, NULL, release_after_finalize, NULL));
	finish();
	CHECK(!pthread_join(dispatcher, NULL) && !pthread_join(releaser, NULL));
	CHECK(completions == OUTSTANDING_MAX && last_outcome != CS_OK);
}

static int can_stay_blocked(int number)
{
	static const int exceptions[] = { SIGKILL, SIGSTOP, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS };

	for (size_t i = 0; i < sizeof(exceptions) / sizeof(exceptions[0]); i++)
		if (number == exceptions[i])
			return 0;
	return 1;
}

static void signals(void)
{
	int threads = 0;
	DIR *tasks;
	sigset_t own;

	start();
	/* The C library starts a thread with all signals blocked, so each thread must have run before the check. */
	OK(evensong_election_submit(election, EVENSONG_ELECTION_LEADER_GET, on_leader, &election));
	dispatch_until(election, 1);
	CHECK(!pthread_sigmask(SIG_BLOCK, NULL, &own) && !sigismember(&own, SIGTERM));
	tasks = opendir("/proc/self/task");
	for (struct dirent *task; (task = readdir(tasks));) {
		unsigned long long blocked = 0;
		char line[300];

		if (atoi(task->d_name) == 0 || atoi(task->d_name) == getpid())
			continue;
		snprintf(line, sizeof(line), "/proc/self/task/%s/status", task->d_name);
		FILE *status = fopen(line, "r");
		while (fgets(line, sizeof(line), status))
			sscanf(line, "SigBlk: %llx", &blocked);
		fclose(status);
		/* The C library reserves the signals between the standard and the real-time ones. */
		for (int number = 1; number <= SIGRTMAX; number++)
			if (number <= SIGSYS || number >= SIGRTMIN)
				CHECK((int)(blocked >> (number - 1) & 1) == can_stay_blocked(number));
		threads++;
	}
	closedir(tasks);
	CHECK(threads == 3);
	finish();
}

static void crash(void)
{
	start();
	update("crash");
	CHECK(!"the process has survived");
}

static void on_crash(int number)
{
	_exit(number != SIGSEGV);
}

static void handled_crash(void)
{
	signal(SIGSEGV, on_crash);
	crash();
}

/*
 * The program touches a part of its state outside the callbacks. The apply callback waits until the submission has
 * returned, because a call that returned after the callback would order the two accesses.
 */
static void race(void)
{
	start();
	OK(evensong_replica_submit(handle, "race", 4, on_done, "race"));
	atomic_store_explicit(&has_submitted, 1, memory_order_relaxed);
	await_flag(&has_raced);
	unguarded = 0;
	finish();
}

static void submit_action(uint32_t action)
{
	OK(evensong_election_submit(election, action, on_leader, &election));
	dispatch_until(election, completions + 1);
}

static void elections(void)
{
	evensong_leader_t first, next;

	rules.lease_ms = 2000;
	start();
	OK(evensong_election_campaign(election, &first));
	CHECK(first.is_me && first.id.pid == (uint32_t)getpid() && !evensong_stamp_compare(first.token, first.token));
	OK(evensong_election_resign(election));
	submit_action(EVENSONG_ELECTION_LEADER_GET);
	CHECK(last_outcome == CS_ERR_NOT_EXIST && !last_leader.is_me);
	submit_action(EVENSONG_ELECTION_CAMPAIGN);
	OK(last_outcome);
	CHECK(last_leader.is_me && evensong_stamp_compare(last_leader.token, first.token) == 1);
	submit_action(EVENSONG_ELECTION_RESIGN);
	OK(last_outcome);
	OK(evensong_election_campaign(election, &next));
	CHECK(evensong_stamp_compare(first.token, next.token) == -1);
	/* Neither the library's threads, nor a dispatch, nor a query renews the lease. */
	while (evensong_election_leader_get(election, &next) != CS_ERR_NOT_EXIST && !usleep(50000))
		OK(evensong_replica_dispatch(election, CS_DISPATCH_ALL));
	CHECK(!next.is_me);
	completions = 0;
	OK(evensong_election_submit(election, EVENSONG_ELECTION_CAMPAIGN, on_leader, &election));
	finish();
	CHECK(completions == 1);
}

static void wait_for_test(const char *request)
{
	puts(request);
	fflush(stdout);
	CHECK(getchar() == '\n');
}

static void daemon_fails(void)
{
	evensong_leader_t leader;
	int number;

	options.timeout_ms = 2000;
	start();
	wait_for_test("pause the daemon");
	FAILS(update("x"), CS_ERR_TIMEOUT, "unknown");
	FAILS(evensong_replica_read(handle, read_count, &number), CS_ERR_TRY_AGAIN, "daemon");
	OK(evensong_election_submit(election, EVENSONG_ELECTION_CAMPAIGN, on_leader, &election));
	FAILS(evensong_election_submit(election, EVENSONG_ELECTION_RESIGN, NULL, NULL), CS_ERR_TRY_AGAIN, "progress");
	wait_for_test("kill the daemon");
	FAILS(evensong_replica_dispatch(election, CS_DISPATCH_BLOCKING), CS_ERR_LIBRARY, "connection");
	CHECK(completions == 1 && last_outcome != CS_OK);
	FAILS(evensong_replica_dispatch(handle, CS_DISPATCH_BLOCKING), CS_ERR_LIBRARY, "connection");
	FAILS(update("x"), CS_ERR_LIBRARY, "connection");
	FAILS(evensong_election_campaign(election, &leader), CS_ERR_LIBRARY, "connection");
	OK(evensong_replica_save(handle, -1, save_version, &number));
	finish();
}

static void no_daemon(void)
{
	FAILS(evensong_replica_initialize(&handle, "a", &options), CS_ERR_LIBRARY, "start evensongd");
	FAILS(evensong_election_initialize(&election, "a", &rules), CS_ERR_LIBRARY, "corosync's daemon");
}

int main(int argc, char **argv)
{
#define SCENE(name) { #name, name }
	static const struct { const char *name; void (*run)(void); } scenes[] = {
		SCENE(results), SCENE(arguments), SCENE(structures), SCENE(stale), SCENE(forks), SCENE(callbacks),
		SCENE(failed_apply), SCENE(saved), SCENE(polling), SCENE(finalizing), SCENE(signals), SCENE(elections),
		SCENE(crash), SCENE(handled_crash), SCENE(race), SCENE(daemon_fails), SCENE(no_daemon),
		SCENE(first_release), SCENE(directory), SCENE(failed_snapshot),
	};

	CHECK(argc == 2 && !sem_init(&entered, 0, 0) && !sem_init(&released, 0, 0));
	for (size_t i = 0; i < sizeof(scenes) / sizeof(scenes[0]); i++)
		if (!strcmp(argv[1], scenes[i].name))
			return scenes[i].run(), 0;
	return 2;
}
