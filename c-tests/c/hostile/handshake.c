/*
 * handshake SEED ROUNDS
 *
 * Sends invalid IPC handshakes to the test's daemon: random bytes, unsupported versions, unknown services, a truncated
 * hello, unexpected descriptors, and a hello from a client that never reads. Prints a line for each failed check, and
 * exits with 0 if there was none.
 */
#include "wire.h"

static int broken;

/* Reports a failed check. `what` describes the failure, and `got` is a value that helps to diagnose it. */
static void expect(int holds, const char *what, uint32_t got)
{
	if (!holds) {
		printf("broken: %s (%u)\n", what, got);
		broken++;
	}
}

static void garbage(void)
{
	unsigned char bytes[256];
	size_t len = 64 + random_below(192);
	int fd = connect_socket();

	for (size_t at = 0; at < len; at++)
		bytes[at] = random32();
	send(fd, bytes, len, MSG_NOSIGNAL);
	expect(hung_up(fd, 2000), "the daemon did not close the connection after random bytes", len);
	close(fd);
}

/*
 * Sends a hello that offers the protocol versions `first` to `last`, and expects a refusal with `status`: 3 is
 * CS_ERR_VERSION, and 19 is CS_ERR_NOT_SUPPORTED.
 */
static void refused(uint32_t first, uint32_t last, uint32_t service, uint32_t status, const char *what)
{
	uint32_t words[16] = {MAGIC, first, last, service, (uint32_t)getpid(), REQUIRED};
	int memory, fd = connect_socket();
	struct welcome welcome = send_hello(fd, words, &memory);

	expect(welcome.magic == MAGIC && welcome.status == status, what, welcome.status);
	expect(memory == -1, "the daemon passed a memfd although it refused the hello", memory);
	expect(hung_up(fd, 2000), "the daemon did not close the connection after a refusal", status);
	close(fd);
}

/*
 * Sends a truncated hello. With `stay`, the client leaves its socket open, so only the daemon's handshake timeout or
 * the exit of this program ends the connection.
 */
static void truncated_hello(int stay)
{
	uint32_t words[16] = {MAGIC, 1, 1, CPG, 1};
	int fd = connect_socket();

	send(fd, words, 1 + random_below(63), MSG_NOSIGNAL);
	if (!stay)
		close(fd);
}

/* A hello that arrives one byte at a time is valid. */
static void byte_by_byte(void)
{
	uint32_t words[16] = {MAGIC, 1, 1, CPG, (uint32_t)getpid(), REQUIRED};
	int memory, fd = connect_socket();
	struct welcome welcome;

	for (int at = 0; at < 64; at++)
		send(fd, (unsigned char *)words + at, 1, MSG_NOSIGNAL);
	welcome = read_welcome(fd, &memory);
	expect(welcome.status == 1 && memory >= 0, "a hello sent byte by byte was not accepted", welcome.status);
	close(memory);
	close(fd);
}

/* Passes descriptors with a hello. tests/hostile.rs checks afterwards that the daemon has not leaked them. */
static void descriptors(uint32_t service)
{
	enum { COUNT = 64 };
	uint32_t words[16] = {MAGIC, 1, 1, service, (uint32_t)getpid(), REQUIRED};
	char control[CMSG_SPACE(sizeof(int) * COUNT)];
	struct iovec part = {words, 64};
	struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = control,
				 .msg_controllen = sizeof control};
	struct cmsghdr *rights = CMSG_FIRSTHDR(&message);
	int fds[COUNT], fd = connect_socket();

	for (int at = 0; at < COUNT; at++)
		fds[at] = STDIN_FILENO;
	rights->cmsg_level = SOL_SOCKET;
	rights->cmsg_type = SCM_RIGHTS;
	rights->cmsg_len = CMSG_LEN(sizeof fds);
	memcpy(CMSG_DATA(rights), fds, sizeof fds);
	sendmsg(fd, &message, MSG_NOSIGNAL);
	/* Vary the delay, so that the socket is sometimes closed before the reply arrives and sometimes after. */
	if (random_below(2))
		usleep(random_below(2000));
	close(fd);
}

/* Sends a valid hello, never reads the reply, and fills the socket with wake-up bytes. */
static void never_reads(void)
{
	uint32_t words[16] = {MAGIC, 1, 1, CPG, (uint32_t)getpid(), REQUIRED};
	char bytes[1024];
	int fd = connect_socket();

	memset(bytes, '.', sizeof bytes);
	send(fd, words, 64, MSG_NOSIGNAL);
	for (int at = 0; at < 200; at++)
		send(fd, bytes, sizeof bytes, MSG_NOSIGNAL | MSG_DONTWAIT);
	close(fd);
}

int main(int argc, char **argv)
{
	int rounds = argc > 2 ? atoi(argv[2]) : 1;

	if (argc < 2)
		return 2;
	state = strtoull(argv[1], NULL, 0);
	for (int round = 0; round < rounds; round++) {
		garbage();
		refused(0, 0, CPG, 3, "an old version did not get CS_ERR_VERSION");
		refused(2 + random_below(1000), 0xffffffff, CPG, 3, "a future version did not get CS_ERR_VERSION");
		refused(1, 1, 64 + random_below(1000), 19, "an unknown service did not get CS_ERR_NOT_SUPPORTED");
		refused(0, 0xffffffff, 0x14000014, 19, "a huge service number did not get CS_ERR_NOT_SUPPORTED");
		truncated_hello(round % 4 == 0);
		byte_by_byte();
		descriptors(CPG);
		descriptors(EVS);
		never_reads();
	}
	printf("rounds %d broken %d\n", rounds, broken);
	return broken > 0;
}
