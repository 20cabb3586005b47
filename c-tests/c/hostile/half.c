/*
 * half GROUP TOTAL FRAGMENTS
 *
 * A cpg member that sends only the first FRAGMENTS fragments of a message of TOTAL bytes. It prints the daemon's result
 * for the last fragment that it sent, and stays connected until its standard input is closed. It sends no further
 * fragment after an error.
 */
#include "wire.h"

#define FRAGMENT 1000000

/* Waits for the reply to request `number` and returns its error code, or 0 if the daemon closed the connection. */
static uint32_t await_reply(struct conn *conn, uint32_t number)
{
	uint32_t error;

	while (__atomic_load_n(word(conn, REPLY_SEQ), __ATOMIC_ACQUIRE) != number) {
		if (*(volatile uint32_t *)word(conn, CLOSED))
			return 0;
		usleep(100);
	}
	memcpy(&error, conn->memory + conn->welcome.reply_at + 4, sizeof error);
	return error;
}

int main(int argc, char **argv)
{
	static unsigned char fragment[FRAGMENT];
	uint32_t total, error, sent;
	struct conn conn;

	if (argc < 4 || !open_conn(&conn, CPG))
		return 1;
	total = strtoul(argv[2], NULL, 10);
	join(&conn, getpid(), argv[1]);
	error = await_reply(&conn, 1);
	/* Error code 1 is CS_OK. The high byte of the flags marks the first fragment (1) or a continuation (2). */
	for (sent = 0; sent < strtoul(argv[3], NULL, 10) && error == 1; sent++) {
		put(&conn, (struct record){FRAGMENT, CPG_PARTIAL, 2 | (sent ? 2 : 1) << 8, total, 2 + sent}, fragment,
		    FRAGMENT);
		publish(&conn, conn.tail);
		error = await_reply(&conn, 2 + sent);
	}
	printf("%u pieces, then %u\n", sent, error);
	fflush(stdout);
	while (read(STDIN_FILENO, fragment, sizeof fragment) > 0)
		;
	return 0;
}
