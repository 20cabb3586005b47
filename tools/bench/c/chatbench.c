/*
 * chatbench [-m cpg|tcp] [-r ROOMS] [-n MESSAGES] [-b BOOST] [-N NICE] [-t SECONDS] [-j|-J] - the chat-room
 * benchmark of 2001.
 *
 * A room has 20 users, numbered by "seat". Each has a connection, a send thread and a receive thread, and sends
 * MESSAGES of 100 bytes to its room. Receivers check the order and every byte. Throughput counts a message 20 times:
 * once for its sender, and once for each other user. A run that takes longer than SECONDS is stopped, and reports the
 * rate that it had reached.
 *
 * -b lowers the nice value of the send threads by BOOST, and -N raises that of all threads by NICE. A boost up to NICE
 * needs no privilege.
 *
 * A room is a cpg group, or with -m tcp a set of connections to a relay process. A process can join a cpg group only
 * once, so there are 20 processes, each with one user of every room.
 */
#include "chat.h"
#include "chatrelay.h"
#include <corosync/cpg.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#define SETUP_SECONDS 60.0

struct user {
	_Alignas(64) uint32_t room;
	uint32_t seat;
	cpg_handle_t handle;
	int socket;
	/* the next sequence number from each seat */
	uint32_t next[CHAT_USERS];
	atomic_uint received;
	double finished;
};

/* Shared between all processes. */
static struct {
	pthread_barrier_t start;
	atomic_uint ready_threads, finished_users;
	struct user users[CHAT_ROOMS_MAX * CHAT_USERS];
} *shared;

static int over_tcp;
static _Thread_local struct user *receiver;
static pid_t children[CHAT_USERS + 1];
static int child_count;

/* The number of users that receive each message. cpg also delivers a message to its sender; the relay does not. */
static unsigned int copies(void)
{
	return over_tcp ? CHAT_USERS - 1 : CHAT_USERS;
}

static void compose(struct chat_message *message, uint32_t room, uint32_t seat, uint32_t number)
{
	message->room = room;
	message->seat = seat;
	message->number = number;
	memset(message->text, (int)(room * 31 + seat * 7 + number), sizeof(message->text));
}

static void check_delivery(struct user *user, const void *bytes, size_t len)
{
	unsigned int received = atomic_load_explicit(&user->received, memory_order_relaxed) + 1;
	struct chat_message got, expected;

	if (len != sizeof(got))
		bench_fail(&chat.options, "room %u: received a message of %zu bytes", user->room, len);
	memcpy(&got, bytes, sizeof(got));
	if (got.seat >= CHAT_USERS)
		bench_fail(&chat.options, "room %u: received a message from unknown user %u", user->room, got.seat);
	compose(&expected, user->room, got.seat, user->next[got.seat]++);
	if (memcmp(&got, &expected, sizeof(got)) != 0)
		bench_fail(&chat.options, "room %u: message %u of user %u is missing or damaged", user->room,
			   expected.number, got.seat);
	atomic_store_explicit(&user->received, received, memory_order_relaxed);
	if (received == chat.messages * copies()) {
		user->finished = bench_now();
		shared->finished_users++;
	}
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
		    size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid;
	check_delivery(receiver, msg, len);
}

static void confchg(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		    size_t member_count, const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)left, (void)left_count, (void)joined, (void)joined_count;
	if (member_count == CHAT_USERS)
		shared->ready_threads++;
}

static void *receive_thread(void *user)
{
	struct chat_message message;

	receiver = user;
	chat_nice(chat.nice);
	if (!over_tcp) {
		bench_check(&chat.options, "cpg_dispatch", cpg_dispatch(receiver->handle, CS_DISPATCH_BLOCKING));
		bench_fail(&chat.options, "the daemon closed a connection");
	}
	/* The relay sends one message when it is ready. */
	chat_read(receiver->socket, &message);
	shared->ready_threads++;
	for (;;) {
		chat_read(receiver->socket, &message);
		check_delivery(receiver, &message, sizeof(message));
	}
	return NULL;
}

/* Backs off exponentially: hundreds of threads that retry at once would starve the receivers. */
static void multicast(cpg_handle_t handle, struct chat_message *message)
{
	struct iovec iov = {message, sizeof(*message)};
	cs_error_t code;

	for (long delay = 1000; (code = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &iov, 1)) == CS_ERR_TRY_AGAIN;) {
		bench_nap(delay);
		if (delay < 32000)
			delay *= 2;
	}
	bench_check(&chat.options, "cpg_mcast_joined", code);
}

static void *send_thread(void *argument)
{
	const struct user *user = argument;
	struct chat_message message;

	chat_nice(chat.nice - chat.boost);
	shared->ready_threads++;
	pthread_barrier_wait(&shared->start);
	for (uint32_t number = 0; number < chat.messages; number++) {
		compose(&message, user->room, user->seat, number);
		if (over_tcp)
			chat_write(user->socket, &message);
		else
			multicast(user->handle, &message);
	}
	chat_park();
}

/* The retries here have no time limit, because the parent process fails after SETUP_SECONDS. */
static void join_group(struct user *user)
{
	static cpg_callbacks_t callbacks = {.cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg};
	struct cpg_name group = {0};
	cs_error_t code;

	group.length = (uint32_t)snprintf(group.value, sizeof(group.value), "chat%d.%u", (int)getppid(), user->room);
	while ((code = cpg_initialize(&user->handle, &callbacks)) == CS_ERR_TRY_AGAIN)
		bench_nap(10000);
	bench_check(&chat.options, "cpg_initialize", code);
	while ((code = cpg_join(user->handle, &group)) == CS_ERR_TRY_AGAIN)
		bench_nap(1000);
	bench_check(&chat.options, "cpg_join", code);
}

static void run_seat(uint32_t seat, int listener)
{
	for (uint32_t room = 0; room < chat.rooms; room++) {
		struct user *user = &shared->users[room * CHAT_USERS + seat];

		user->room = room;
		user->seat = seat;
		if (over_tcp)
			user->socket = relay_connect(listener, room, seat);
		else
			join_group(user);
		chat_thread(receive_thread, user);
		chat_thread(send_thread, user);
	}
	chat_park();
}

/* Returns true in the child, which dies with its parent. */
static int fork_child(void)
{
	pid_t parent = getpid(), pid = fork();

	chat_require(pid >= 0, "fork");
	if (pid == 0 && (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent))
		_exit(1);
	children[child_count++] = pid;
	return pid == 0;
}

/* Waits until `counter` reaches `count`. Returns false if the deadline comes first. */
static int await(atomic_uint *counter, unsigned int count, double deadline)
{
	while (*counter < count && bench_now() < deadline) {
		bench_nap(5000);
		if (waitpid(-1, NULL, WNOHANG) > 0)
			bench_fail(&chat.options, "a child process failed");
	}
	return *counter >= count;
}

static void report(double start, int complete)
{
	unsigned long long delivered = 0, total;
	double end = complete ? start : bench_now();

	for (unsigned int i = 0; i < chat.rooms * CHAT_USERS; i++) {
		delivered += shared->users[i].received;
		if (complete && shared->users[i].finished > end)
			end = shared->users[i].finished;
	}
	total = delivered * CHAT_USERS / copies();
	if (chat.options.classic)
		printf("%2u rooms %3u messages boost %d %7.3f seconds%s Average throughput : %.0f messages per second\n",
		       chat.rooms, chat.messages, chat.boost, end - start, complete ? "" : " (cut short)",
		       (double)total / (end - start));
	if (chat.options.json)
		printf("{\"program\": \"%s\", \"seconds\": %.6f, \"per_second\": %.3f, \"total\": %llu, "
		       "\"delivered\": %llu, \"complete\": %s}\n",
		       chat.options.program, end - start, (double)total / (end - start), total, delivered,
		       complete ? "true" : "false");
}

static int own_option(const struct bench_options *options, int option, const char *value)
{
	if (option == 'r')
		chat.rooms = (unsigned int)bench_number(options, option, value, 1, CHAT_ROOMS_MAX);
	else if (option == 'n')
		chat.messages = (unsigned int)bench_number(options, option, value, 1, CHAT_MESSAGES_MAX);
	else if (option == 'b')
		chat.boost = (int)bench_number(options, option, value, 0, 20);
	else if (option == 'N')
		chat.nice = (int)bench_number(options, option, value, 0, 19);
	else
		return option == 'm' && ((over_tcp = strcmp(value, "tcp") == 0) || strcmp(value, "cpg") == 0);
	return 1;
}

int main(int argc, char **argv)
{
	pthread_barrierattr_t between_processes;
	unsigned int users;
	int listener = -1;
	double start;

	bench_options(&chat.options, argc, argv, "", "m:r:n:b:N:", own_option);
	if (chat.options.size_count > 0) {
		fprintf(stderr, "%s: messages always have 100 bytes; omit -s and -S\n", chat.options.program);
		return 2;
	}
	if (over_tcp && chat.nice != 0) {
		fprintf(stderr, "%s: the TCP relay does not support -N; omit it\n", chat.options.program);
		return 2;
	}
	users = chat.rooms * CHAT_USERS;
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	chat_require(shared != MAP_FAILED, "mmap");
	pthread_barrierattr_init(&between_processes);
	pthread_barrierattr_setpshared(&between_processes, PTHREAD_PROCESS_SHARED);
	pthread_barrier_init(&shared->start, &between_processes, users + 1);
	if (over_tcp) {
		listener = relay_listen();
		if (fork_child())
			relay_run(listener);
	}
	for (uint32_t seat = 0; seat < CHAT_USERS; seat++)
		if (fork_child())
			run_seat(seat, listener);
	/* Each user becomes ready twice: in its send thread and in its receive thread. */
	if (!await(&shared->ready_threads, 2 * users, bench_now() + SETUP_SECONDS))
		bench_fail(&chat.options, "the users did not all join within %.0f s", SETUP_SECONDS);
	start = bench_now();
	pthread_barrier_wait(&shared->start);
	report(start, await(&shared->finished_users, users, start + chat.options.seconds));
	/* Stop all children before killing any, so that none reports the death of another as an error. */
	for (int i = 0; i < child_count; i++)
		kill(children[i], SIGSTOP);
	for (int i = 0; i < child_count; i++)
		waitpid(children[i], NULL, WUNTRACED);
	for (int i = 0; i < child_count; i++)
		kill(children[i], SIGKILL);
	while (wait(NULL) > 0)
		continue;
	return 0;
}
