/*
 * Tests cpg zero-copy buffers.
 *
 *   zcb MEMBERS      one of MEMBERS members, which all send from zero-copy buffers, overwrite them as soon as the
 *                    call returns, and check every delivery
 *   zcb exhaustion   allocates more buffers than the shared zero-copy area holds
 *   zcb fork         uses and frees buffers in a parent and in its child
 *   zcb paused       waits for a line on standard input before and after it sends
 *
 * In the last three modes the program is the only member of its group.
 */
#include <assert.h>
#include <corosync/cpg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define LARGEST (1 << 20)
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static const size_t sizes[] = {1000000, 600000, 1, 0, 17, 4095, 100, 5000, 70000, 1047552, 300000, LARGEST};
static cpg_handle_t handle;
static unsigned char pattern[LARGEST + 256];
static struct { uint32_t node, pid, next; } senders[8];
static size_t members, sent, received;

static void deliver(cpg_handle_t h, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	size_t i = 0, number;

	(void)h, (void)group;
	while (senders[i].next != 0 && (senders[i].node != node || senders[i].pid != pid))
		i++;
	senders[i].node = node, senders[i].pid = pid;
	number = senders[i].next++;
	assert(len == sizes[number % COUNT(sizes)] && memcmp(msg, pattern + number, len) == 0);
	/* Overwriting a delivered message must not affect the other members. */
	memset(msg, 0xdd, len);
	received++;
}

static void confchg(cpg_handle_t h, const struct cpg_name *group, const struct cpg_address *list, size_t count,
		    const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count)
{
	(void)h, (void)group, (void)list, (void)left, (void)left_count, (void)joined, (void)joined_count;
	members = count;
}

static void dispatch_until(const size_t *counter, size_t value)
{
	while (*counter < value)
		assert(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
}

static int is_filled(const char *buffer, char byte)
{
	return buffer[0] == byte && memcmp(buffer, buffer + 1, LARGEST - 1) == 0;
}

static char *allocate(void)
{
	void *buffer;

	assert(cpg_zcb_alloc(handle, LARGEST, &buffer) == CS_OK && is_filled(buffer, 0));
	return buffer;
}

static void send_from(char *buffer, size_t count)
{
	for (; count > 0; count--, sent++) {
		size_t len = sizes[sent % COUNT(sizes)];
		cs_error_t error;

		memcpy(buffer, pattern + sent, len);
		while ((error = cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, buffer, len)) == CS_ERR_TRY_AGAIN)
			assert(cpg_dispatch(handle, CS_DISPATCH_ALL) == CS_OK);
		assert(error == CS_OK);
		memset(buffer, 0xee, len);
	}
}

static int is_shared(const char *buffer)
{
	FILE *maps = fopen("/proc/self/maps", "r");
	unsigned long start, end;
	char mode[5];

	do
		assert(fscanf(maps, "%lx-%lx %4s%*[^\n]", &start, &end, mode) == 3);
	while ((unsigned long)buffer < start || (unsigned long)buffer >= end);
	fclose(maps);
	return mode[3] == 's';
}

static void exhaustion(void)
{
	char *first = allocate(), *second = allocate(), *third = allocate();

	assert(is_shared(first) && is_shared(second) && !is_shared(third));
	send_from(third, COUNT(sizes));
	send_from(second, COUNT(sizes));
	assert(is_filled(first, 0) && cpg_zcb_free(handle, second) == CS_OK && allocate() == second);
}

/* Parent and child each free a buffer that the other goes on using. The other process must find that buffer intact. */
static void forked(void)
{
	char *parents = allocate(), *childs = allocate(), byte;
	int go[2], status;

	assert(pipe(go) == 0);
	if (fork() == 0) {
		close(go[1]);
		assert(read(go[0], &byte, 1) == 1 && is_filled(childs, 0) && cpg_zcb_free(handle, parents) == CS_OK);
		memset(allocate(), 1, LARGEST);
		send_from(childs, COUNT(sizes));
		_exit(0);
	}
	assert(cpg_zcb_free(handle, childs) == CS_OK);
	memset(allocate(), 1, LARGEST);
	assert(write(go[1], "", 1) == 1 && wait(&status) > 0 && status == 0 && is_filled(parents, 0));
	sent = COUNT(sizes);
	send_from(parents, COUNT(sizes));
}

static void paused(void)
{
	char *buffer = allocate();

	assert(puts("joined") >= 0 && getchar() == '\n');
	send_from(buffer, 2);
	assert(puts("sent") >= 0 && getchar() == '\n');
	dispatch_until(&received, sent);
	send_from(buffer, 2 * COUNT(sizes) - 2);
}

int main(int argc, char **argv)
{
	cpg_callbacks_t callbacks = {deliver, confchg};
	struct cpg_name group = {1, ""};
	const char *mode = argc > 1 ? argv[1] : "1";
	size_t expected = atoi(mode) > 0 ? (size_t)atoi(mode) : 1;
	cs_error_t error;

	group.value[0] = mode[0];
	setlinebuf(stdout);
	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (unsigned char)(i % 251 + i / 4099);
	assert(cpg_initialize(&handle, &callbacks) == CS_OK);
	while ((error = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	assert(error == CS_OK);
	dispatch_until(&members, expected);
	if (strcmp(mode, "exhaustion") == 0)
		exhaustion();
	else if (strcmp(mode, "fork") == 0)
		forked();
	else if (strcmp(mode, "paused") == 0)
		paused();
	else
		send_from(allocate(), 2 * COUNT(sizes));
	dispatch_until(&received, expected * sent);
	printf("%zu received\n", received);
	return cpg_finalize(handle) != CS_OK;
}
