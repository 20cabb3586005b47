/*
 * Tests libsam with a supervisor that is delayed or dead. The program replaces send and recv, so that it can delay the
 * supervisor at an exact point.
 */
#include "../behaviour/scenes.h"

#include <sys/socket.h>

enum { INTERVAL_MS = 1500 };
enum point { NOWHERE, BEFORE_REPLY, AFTER_EMPTY_READ };

static pid_t supervisor;
/* Where the supervisor is delayed next. Both processes share it, and the supervisor resets it after the delay. */
static volatile enum point *delay;

static void pass(enum point point)
{
	if (getpid() == supervisor && *delay == point) {
		usleep((INTERVAL_MS + 100) * 1000);
		*delay = NOWHERE;
	}
}

ssize_t send(int fd, const void *data, size_t len, int flags)
{
	pass(BEFORE_REPLY);
	return sendto(fd, data, len, flags, NULL, 0);
}

ssize_t recv(int fd, void *data, size_t len, int flags)
{
	ssize_t result = recvfrom(fd, data, len, flags, NULL, NULL);

	if (result < 0 && errno == EAGAIN)
		pass(AFTER_EMPTY_READ);
	return result;
}

static void start(int interval)
{
	supervisor = getpid();
	init_and_register(interval, SAM_RECOVERY_POLICY_QUIT);
	SHOW(sam_start());
}

static int finish(void)
{
	/* An immediate message could hide a wrong decision of the supervisor. */
	usleep(50000);
	printf("the supervisor was %s\n", *delay == NOWHERE ? "delayed" : "not delayed");
	SHOW(sam_finalize());
	return 3;
}

static int delayed_store(void)
{
	start(INTERVAL_MS);
	*delay = BEFORE_REPLY;
	SHOW(sam_data_store("x", 1));
	return finish();
}

static int delayed_check(void)
{
	start(INTERVAL_MS);
	*delay = AFTER_EMPTY_READ;
	while (*delay != NOWHERE && sam_hc_send() == CS_OK)
		usleep(50000);
	return finish();
}

/* The descriptors of a pipe that stays open until the orphaned process has ended. */
static int orphan[2];

static int killed(void)
{
	size_t size;

	start(0);
	kill(supervisor, SIGKILL);
	while (getppid() == supervisor)
		usleep(1000);
	SHOW(sam_finalize());
	SHOW(sam_data_getsize(&size));
	return 0;
}

int main(void)
{
	char byte;

	begin();
	delay = mmap(NULL, sizeof(*delay), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (delay == MAP_FAILED || pipe(orphan) != 0)
		return 1;
	scenario("supervisor delayed during a store", delayed_store);
	scenario("supervisor delayed while heartbeats arrive", delayed_check);
	section("supervisor killed");
	fflush(stdout);
	if (fork() == 0)
		exit(killed());
	close(orphan[1]);
	return read(orphan[0], &byte, 1) != 0;
}
