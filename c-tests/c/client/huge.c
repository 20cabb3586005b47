/*
 * huge FIRST COUNT MEMBERS SENDERS SIZE...
 *
 * Single-threaded clients exchange messages that are many times as large as a ring buffer. The group has MEMBERS
 * members, numbered from 0. This program forks COUNT of them, starting with number FIRST; the rest may run on other
 * nodes.
 *
 * The first SENDERS members send one message of each SIZE before they read any. The other members poll continuously,
 * except that member MEMBERS - 1 sleeps for a second first. Each member must receive every message intact, and its
 * descriptor must not be readable unless a callback is pending.
 */
#include <corosync/cpg.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAGE 4096

struct head {
	size_t size;
	unsigned int sender, number;
};

/* Totals of the local members, in shared memory. `spurious` counts the dispatches that called no callback. */
static struct sums {
	atomic_uint intact, wrong, spurious;
} *sums;

static size_t sizes[16];
static unsigned int sizes_count, next[64], calls, messages;
static size_t members;

static void must(cs_error_t code, const char *what)
{
	if (code != CS_OK) {
		printf("%s: %d\n", what, code);
		fflush(stdout);
		_exit(1);
	}
}

/* The check value in the middle of each page of a message. */
static size_t mark(const struct head *head, size_t at)
{
	return at * 31 + head->sender * 7 + head->number;
}

static void deliver(cpg_handle_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *msg,
		    size_t len)
{
	struct head head;
	int wrong;

	(void)handle, (void)name, (void)node, (void)pid;
	memcpy(&head, msg, sizeof head);
	wrong = head.size != len || head.sender >= 64 || head.number != next[head.sender]++;
	for (size_t at = PAGE / 2, found; !wrong && at + sizeof found <= len; at += PAGE) {
		memcpy(&found, (char *)msg + at, sizeof found);
		wrong = found != mark(&head, at);
	}
	if (wrong)
		sums->wrong++;
	else
		sums->intact++;
	messages++;
	calls++;
}

static void change(cpg_handle_t handle, const struct cpg_name *name, const struct cpg_address *list, size_t count,
		   const struct cpg_address *left, size_t left_count, const struct cpg_address *joined,
		   size_t joined_count)
{
	(void)handle, (void)name, (void)list, (void)left, (void)left_count, (void)joined, (void)joined_count;
	members = count;
	calls++;
}

/*
 * Dispatches one event. It polls every 200 us instead of blocking, so that it also catches a descriptor that is
 * readable only briefly.
 */
static void dispatch_one(cpg_handle_t handle)
{
	struct pollfd entry = { .events = POLLIN };
	unsigned int before = calls;

	must(cpg_fd_get(handle, &entry.fd), "cpg_fd_get");
	while (poll(&entry, 1, 0) == 0)
		usleep(200);
	must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
	sums->spurious += calls == before;
}

static void send_all(cpg_handle_t handle, unsigned int sender)
{
	for (unsigned int number = 0; number < sizes_count; number++) {
		struct head head = { sizes[number], sender, number };
		char *data = malloc(head.size);
		struct iovec part = { data, head.size };

		memcpy(data, &head, sizeof head);
		for (size_t at = PAGE / 2, value; at + sizeof value <= head.size; at += PAGE) {
			value = mark(&head, at);
			memcpy(data + at, &value, sizeof value);
		}
		must(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1), "cpg_mcast_joined");
		free(data);
	}
}

static void member(unsigned int number, unsigned int count, unsigned int senders)
{
	static cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver, .cpg_confchg_fn = change };
	struct cpg_name group = { .length = 4, .value = "huge" };
	cpg_handle_t handle;

	alarm(100);
	must(cpg_initialize(&handle, &callbacks), "cpg_initialize");
	must(cpg_join(handle, &group), "cpg_join");
	while (members < count)
		dispatch_one(handle);
	if (number < senders)
		send_all(handle, number);
	else if (number == count - 1)
		sleep(1);
	while (messages < senders * sizes_count)
		dispatch_one(handle);
	must(cpg_finalize(handle), "cpg_finalize");
	_exit(0);
}

int main(int argc, char **argv)
{
	unsigned int numbers[4], failed = 0;
	int status;

	if (argc < 6 || argc > 21)
		return 2;
	for (int at = 1; at < argc; at++)
		if (at < 5)
			numbers[at - 1] = atoi(argv[at]);
		else
			sizes[sizes_count++] = strtoul(argv[at], NULL, 10);
	sums = mmap(NULL, sizeof *sums, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	for (unsigned int number = numbers[0]; number < numbers[0] + numbers[1]; number++)
		if (fork() == 0)
			member(number, numbers[2], numbers[3]);
	while (wait(&status) > 0)
		failed += status != 0;
	printf("%u whole, %u wrong, readable for nothing %u times, %u failed\n", sums->intact, sums->wrong,
	       sums->spurious,
	       failed);
	return 0;
}
