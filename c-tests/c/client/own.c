/*
 * A cpg client sends large messages to itself, which evensong can deliver by reference to the client's zero-copy area.
 * They must arrive intact and in order, also when the client sends a lot before it dispatches, sends from the callback
 * while it still uses the delivered message, or overwrites that message, and when another member joins and leaves.
 */
#include <corosync/cpg.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define LARGEST (1024 * 1024 - 1024)

static const size_t sizes[] = { 4096, 40000, 200000, LARGEST, 3000, 8192, 16385, 65537, 500000 };
#define SIZES (sizeof(sizes) / sizeof(sizes[0]))

/* The deliver callback sends up to `from_callback` messages each time, until `sent` reaches `enough`. */
static unsigned int sent, from_callback, enough;
static size_t members;
static unsigned char *data;

struct reader {
	unsigned int next, wrong;
};

static void must(cs_error_t code, const char *what)
{
	if (code != CS_OK) {
		printf("%s: %d\n", what, code);
		fflush(stdout);
		_exit(1);
	}
}

static void fill(unsigned char *bytes, size_t len, unsigned int number)
{
	for (size_t at = 0; at < len; at++)
		bytes[at] = (unsigned char)(number + at / 512 + at * 7);
}

static int is_intact(const unsigned char *bytes, size_t len, unsigned int number)
{
	for (size_t at = 0; at < len; at++)
		if (bytes[at] != (unsigned char)(number + at / 512 + at * 7))
			return 0;
	return 1;
}

/* Sends one message in two iovec parts. Returns 0 on CS_ERR_TRY_AGAIN. */
static int send_one(cpg_handle_t handle)
{
	size_t len = sizes[sent % SIZES];
	struct iovec parts[2] = { { data, len / 3 }, { data + len / 3, len - len / 3 } };
	cs_error_t code;

	fill(data, len, sent);
	code = cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, 2);
	if (code == CS_ERR_TRY_AGAIN)
		return 0;
	must(code, "cpg_mcast_joined");
	/* The library has copied the message, so overwriting the buffer must have no effect. */
	memset(data, 0xee, len);
	sent++;
	return 1;
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
		    size_t len)
{
	struct reader *reader;
	unsigned int number;

	(void)group, (void)node, (void)pid;
	must(cpg_context_get(handle, (void **)&reader), "cpg_context_get");
	number = reader->next++;
	if (len != sizes[number % SIZES] || !is_intact(msg, len, number))
		reader->wrong++;
	for (unsigned int more = from_callback; more > 0 && sent < enough && send_one(handle); more--)
		;
	if (from_callback && !is_intact(msg, len, number))
		reader->wrong++;
	memset(msg, 0x55, len);
}

static void change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *list,
		   size_t members_count, const struct cpg_address *left, size_t left_count,
		   const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)list, (void)left, (void)left_count, (void)joined, (void)joined_count;
	members = members_count;
}

static cpg_handle_t member(struct reader *reader)
{
	static cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver, .cpg_confchg_fn = change };
	struct cpg_name group = { .length = 3, .value = "own" };
	cpg_handle_t handle;

	must(cpg_initialize(&handle, &callbacks), "cpg_initialize");
	must(cpg_context_set(handle, reader), "cpg_context_set");
	must(cpg_join(handle, &group), "cpg_join");
	return handle;
}

static void read_all(cpg_handle_t handle, struct reader *reader)
{
	while (reader->next < sent)
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
}

static void report(const char *what, unsigned int first, const struct reader *reader)
{
	printf("%s: %u messages, %u wrong\n", what, reader->next - first, reader->wrong);
	fflush(stdout);
}

/* The second member: it reads 60 of the 120 messages that are sent after its join, and then leaves. */
static void visit(void)
{
	struct reader reader = { sent, 0 };
	cpg_handle_t handle = member(&reader);

	while (reader.next < sent + 60)
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
	must(cpg_finalize(handle), "cpg_finalize");
	_exit(reader.wrong != 0);
}

static void *dispatch(void *handle)
{
	cpg_dispatch(*(cpg_handle_t *)handle, CS_DISPATCH_BLOCKING);
	return NULL;
}

int main(void)
{
	struct reader reader = { 0, 0 };
	unsigned int number, first;
	cpg_handle_t handle;
	pthread_t thread;
	pid_t child;
	int status;

	data = malloc(LARGEST);
	handle = member(&reader);

	/* These 180 messages add up to 38 MB, far more than the zero-copy area holds. */
	for (number = 0; number < 180;)
		if (send_one(handle))
			number++;
		else
			usleep(1000);
	read_all(handle, &reader);
	report("sent before reading", 0, &reader);

	first = reader.next;
	from_callback = 2;
	enough = first + 900;
	send_one(handle);
	while (sent < enough)
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
	from_callback = 0;
	read_all(handle, &reader);
	report("sent from the callback", first, &reader);

	/*
	 * A second member joins and leaves. Each member overwrites a delivered message after checking it, which must
	 * not change the data that the other reads.
	 */
	first = reader.next;
	child = fork();
	if (child == 0)
		visit();
	while (members < 2)
		must(cpg_dispatch(handle, CS_DISPATCH_ONE), "cpg_dispatch");
	for (number = 0; number < 120;)
		if (send_one(handle))
			number++;
		else
			must(cpg_dispatch(handle, CS_DISPATCH_ALL), "cpg_dispatch");
	read_all(handle, &reader);
	waitpid(child, &status, 0);
	report("with a visitor", first, &reader);
	if (status != 0)
		printf("the visitor: %x\n", status);

	first = reader.next;
	pthread_create(&thread, NULL, dispatch, &handle);
	for (number = 0; number < 2000;)
		if (send_one(handle))
			number++;
		else
			usleep(50);
	while (*(volatile unsigned int *)&reader.next < sent)
		usleep(1000);
	report("read by another thread", first, &reader);
	must(cpg_finalize(handle), "cpg_finalize");
	pthread_join(thread, NULL);
	return 0;
}
