/*
 * member GROUP [rate=N] [size=N]
 *
 * A cpg member for the multi-node tests, on corosync and on evensong. It sends numbered messages with a checksum,
 * validates the messages that it receives, and prints all events in delivery order.
 *
 * It reads these commands from standard input, and exits when that is closed:
 *
 *   rate N     send N messages per second; 0 stops sending them, and -1 sends as many as possible
 *   size N     send messages of N bytes; 0 selects a mix of sizes from 32 bytes to 200 kB
 *   mark TEXT  send one marker message with this text, after all earlier messages
 *   nap N      spend N microseconds on each delivered message
 *   answer N   send N messages immediately, and again after each membership change
 *   leave      leave the group but stay connected
 *
 * It prints these lines:
 *
 *   self NODE PID              this member
 *   m NODE PID FIRST COUNT     COUNT consecutive valid messages from one sender
 *   v NODE:PID... +NODE:PID:REASON... -NODE:PID:REASON...   a membership change: members, joined, left
 *   r REP SEQ NODE...          a ring: its representative, sequence number and members
 *   mark NODE PID TEXT         a marker message
 *   bad NODE PID NUMBER WHAT   a corrupt message
 *   sent N WAIT                at exit: messages sent, and the longest time in ms that a message was blocked
 *   gone WHERE ERROR           the call WHERE failed, normally because the daemon has exited
 */
#include <corosync/cpg.h>
#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define LONGEST 1000000
#define MAGIC 0x6c616221u
#define BURST 64

enum kind { NUMBERED, MARK };

struct head {
	uint32_t magic, kind, length, pid;
	uint64_t number, sum;
};

static unsigned char buffer[LONGEST];
static char mark[64];
static uint64_t sent;
/*
 * `rate`, `size`, `nap` and `answer` are set by the commands of the same names. `owed` counts the messages that the
 * "answer" command has yet to send.
 */
static long rate, size, nap, answer, owed;
/*
 * `refused` is the time at which the pending message first got CS_ERR_TRY_AGAIN, or 0. `longest` is the longest time,
 * in seconds, that any message has waited between its first CS_ERR_TRY_AGAIN and its acceptance.
 */
static double refused, longest;
static int joined;
/* Consecutive messages from one sender that have not been printed yet. */
static struct {
	uint32_t node, pid;
	uint64_t first, count;
} row;

static uint64_t sum(const unsigned char *bytes, size_t len)
{
	uint64_t value = 0x9e3779b97f4a7c15u ^ len, word;

	for (; len >= sizeof word; bytes += sizeof word, len -= sizeof word) {
		memcpy(&word, bytes, sizeof word);
		value = (value ^ le64toh(word)) * 0xff51afd7ed558ccdu;
		value ^= value >> 32;
	}
	while (len--)
		value = (value ^ *bytes++) * 0x100000001b3u;
	return value;
}

/* Converts a header between host byte order and the little-endian order used in messages. */
static struct head converted(struct head h)
{
	return (struct head){htole32(h.magic), htole32(h.kind), htole32(h.length), htole32(h.pid), htole64(h.number), htole64(h.sum)};
}

static void end_row(void)
{
	if (row.count)
		printf("m %u %u %llu %llu\n", row.node, row.pid, (unsigned long long)row.first,
		       (unsigned long long)row.count);
	row.count = 0;
}

static void bad(uint32_t node, uint32_t pid, uint64_t number, const char *what)
{
	end_row();
	printf("bad %u %u %llu %s\n", node, pid, (unsigned long long)number, what);
}

static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec + time.tv_nsec / 1e9;
}

/* Busy-waits, because a sleep this short would take much longer than requested. */
static void busy_wait(double seconds)
{
	for (double end = now() + seconds; now() < end;)
		;
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
		    size_t len)
{
	struct head head;

	(void)handle, (void)group;
	if (nap)
		busy_wait(nap / 1e6);
	if (len < sizeof head) {
		bad(node, pid, 0, "short");
		return;
	}
	memcpy(&head, msg, sizeof head);
	head = converted(head);
	if (head.magic != MAGIC || head.pid != pid)
		bad(node, pid, head.number, "not of this sender");
	else if (head.length != len)
		bad(node, pid, head.number, "length");
	else if (sum((unsigned char *)msg + sizeof head, len - sizeof head) != head.sum)
		bad(node, pid, head.number, "checksum");
	else if (head.kind == MARK) {
		end_row();
		printf("mark %u %u %.*s\n", node, pid, (int)(len - sizeof head), (char *)msg + sizeof head);
	} else if (row.count && row.node == node && row.pid == pid && row.first + row.count == head.number) {
		row.count++;
	} else {
		end_row();
		row.node = node, row.pid = pid, row.first = head.number, row.count = 1;
	}
}

static void confchg(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		    size_t member_count, const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *added, size_t added_count)
{
	(void)handle, (void)group;
	end_row();
	owed += answer;
	printf("v");
	for (size_t at = 0; at < member_count; at++)
		printf(" %u:%u", members[at].nodeid, members[at].pid);
	for (size_t at = 0; at < added_count; at++)
		printf(" +%u:%u:%u", added[at].nodeid, added[at].pid, added[at].reason);
	for (size_t at = 0; at < left_count; at++)
		printf(" -%u:%u:%u", left[at].nodeid, left[at].pid, left[at].reason);
	printf("\n");
}

static void ring(cpg_handle_t handle, struct cpg_ring_id id, uint32_t count, const uint32_t *members)
{
	(void)handle;
	end_row();
	printf("r %u %llu", id.nodeid, (unsigned long long)id.seq);
	for (uint32_t at = 0; at < count; at++)
		printf(" %u", members[at]);
	printf("\n");
}

/* Some sizes in the mix are close to the payload of one frame, and others are far from it. Large messages are rare. */
static size_t next_size(void)
{
	static const int mix[] = {32, 1300, 100, 1431, 1376, 64, 2900, 1410, 320, 1000, 1390, 48, 8000, 1400, 40000, 200};

	if (size)
		return size < (long)sizeof(struct head) ? sizeof(struct head) : (size_t)size;
	return sent % 64 == 63 ? 200000 : (size_t)mix[sent % 16] + sent / 16 % 7;
}

static cs_error_t send_one(cpg_handle_t handle, enum kind kind)
{
	size_t text = strlen(mark), len = kind == MARK ? sizeof(struct head) + text : next_size();
	struct head head = {MAGIC, kind, len, getpid(), sent, 0};
	struct iovec parts[2] = {{&head, sizeof head}, {buffer, len - sizeof head}};
	cs_error_t error;

	if (kind == MARK) {
		parts[1].iov_base = mark;
	} else {
		/* Change a few bytes, so that the payload differs from that of the previous message. */
		memcpy(buffer, &sent, len < sizeof head + sizeof sent ? len - sizeof head : sizeof sent);
		buffer[(len - sizeof head) / 2] ^= (unsigned char)(sent * 31 + 1);
	}
	head.sum = sum(parts[1].iov_base, parts[1].iov_len);
	head = converted(head);
	error = cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, 2);
	if (error == CS_OK && kind == MARK)
		mark[0] = 0;
	else if (error == CS_OK)
		sent++;
	if (error == CS_ERR_TRY_AGAIN && !refused)
		refused = now();
	if (error == CS_OK && refused) {
		longest = now() - refused > longest ? now() - refused : longest;
		refused = 0;
	}
	return error;
}

static int gone(const char *where, cs_error_t error)
{
	end_row();
	printf("sent %llu %.0f\ngone %s %d\n", (unsigned long long)sent, longest * 1000, where, error);
	fflush(stdout);
	return 3;
}

static void run_command(cpg_handle_t handle, const struct cpg_name *group, char *line)
{
	line[strcspn(line, "\n")] = 0;
	if (!strncmp(line, "rate ", 5))
		rate = atol(line + 5);
	else if (!strncmp(line, "size ", 5))
		size = atol(line + 5);
	else if (!strncmp(line, "mark ", 5))
		snprintf(mark, sizeof mark, "%.63s", line + 5);
	else if (!strncmp(line, "nap ", 4))
		nap = atol(line + 4);
	else if (!strncmp(line, "answer ", 7))
		owed = answer = atol(line + 7);
	else if (!strcmp(line, "leave")) {
		while (cpg_leave(handle, group) == CS_ERR_TRY_AGAIN)
			usleep(1000);
		joined = 0;
	}
}

/* Sends the messages that are due. Returns whether it stopped because of CS_ERR_TRY_AGAIN. */
static int send_due(cpg_handle_t handle, double *due, cs_error_t *error)
{
	double time = now();

	while (joined && owed) {
		if ((*error = send_one(handle, NUMBERED)) != CS_OK)
			return *error == CS_ERR_TRY_AGAIN;
		owed--;
	}
	if (mark[0] && (*error = send_one(handle, MARK)) != CS_OK)
		return *error == CS_ERR_TRY_AGAIN;
	/* Do not catch up after falling behind by more than 0.1 s. */
	if (*due < time - 0.1)
		*due = time;
	for (int burst = 0; joined && rate && burst < BURST && (rate < 0 || *due <= time); burst++) {
		*error = send_one(handle, NUMBERED);
		if (*error != CS_OK)
			return *error == CS_ERR_TRY_AGAIN;
		if (rate > 0)
			*due += 1.0 / rate;
	}
	return 0;
}

int main(int argc, char **argv)
{
	cpg_model_v1_data_t model = {.cpg_deliver_fn = deliver,
				     .cpg_confchg_fn = confchg,
				     .cpg_totem_confchg_fn = ring,
				     .flags = CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF};
	struct pollfd polled[2] = {{-1, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}}, end = {STDIN_FILENO, 0, 0};
	static char input[4096];
	size_t have = 0;
	unsigned int node = 0;
	struct cpg_name group;
	cpg_handle_t handle;
	cs_error_t error;
	double due = now();
	/* Whether the last send got CS_ERR_TRY_AGAIN. */
	int full = 0;

	if (argc < 2)
		return 2;
	for (int at = 2; at < argc; at++) {
		if (!strncmp(argv[at], "rate=", 5))
			rate = atol(argv[at] + 5);
		else if (!strncmp(argv[at], "size=", 5))
			size = atol(argv[at] + 5);
	}
	for (size_t at = 0; at < sizeof buffer; at++)
		buffer[at] = (unsigned char)(at * 131 >> 3);
	setvbuf(stdout, NULL, _IOFBF, 1 << 16);
	group.length = strlen(argv[1]);
	memcpy(group.value, argv[1], group.length);
	/* The daemon may still be starting. Retry until standard input is closed. */
	while ((error = cpg_model_initialize(&handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL)) != CS_OK)
		if (poll(&end, 1, 1) > 0)
			return gone("initialize", error);
	cpg_fd_get(handle, &polled[0].fd);
	while ((error = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	if (error != CS_OK)
		return gone("join", error);
	joined = 1;
	cpg_local_get(handle, &node);
	printf("self %u %u\n", node, getpid());
	for (;;) {
		int busy = mark[0] || (joined && (rate || owed));
		int wait = !busy ? 1000 : full ? 1 : rate < 0 ? 0 : 1;

		if (poll(polled, 2, 0) == 0 && wait) {
			end_row();
			fflush(stdout);
			poll(polled, 2, wait);
		}
		if (polled[1].revents) {
			ssize_t count = read(STDIN_FILENO, input + have, sizeof input - 1 - have);

			if (count <= 0)
				break;
			have += count;
			input[have] = 0;
			for (char *end; (end = strchr(input, '\n'));) {
				*end = 0;
				run_command(handle, &group, input);
				have -= end + 1 - input;
				memmove(input, end + 1, have + 1);
			}
		}
		error = cpg_dispatch(handle, CS_DISPATCH_ALL);
		if (error != CS_OK && error != CS_ERR_TRY_AGAIN)
			return gone("dispatch", error);
		error = CS_OK;
		full = send_due(handle, &due, &error);
		if (error != CS_OK && !full)
			return gone("mcast", error);
	}
	end_row();
	printf("sent %llu %.0f\n", (unsigned long long)sent, longest * 1000);
	fflush(stdout);
	cpg_finalize(handle);
	return 0;
}
