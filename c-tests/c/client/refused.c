/*
 * Uses the libraries while the kernel refuses system calls. The first argument names the scenario:
 *
 *   dispatch PID   poll fails: a dispatch call sleeps, receives a message, and notices the death of the daemon PID
 *   supervisor     poll fails in libsam's supervisor: it sleeps, answers, and notices the exit of its child
 *   packets        every other send and recv of libsam fails for lack of memory: all calls succeed
 */
#define _GNU_SOURCE
#include <corosync/cpg.h>
#include <corosync/sam.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

#define CHECK(condition) \
	do { \
		if (!(condition)) { \
			fprintf(stderr, "line %d: %s\n", __LINE__, #condition); \
			exit(1); \
		} \
	} while (0)

enum { IDLE_US = 300000 };

static cpg_handle_t handle;
static int received, lacks_memory;

ssize_t send(int fd, const void *bytes, size_t len, int flags)
{
	static unsigned calls;

	if (lacks_memory && calls++ % 2 == 0)
		return errno = ENOBUFS, -1;
	return sendto(fd, bytes, len, flags, NULL, 0);
}

ssize_t recv(int fd, void *bytes, size_t len, int flags)
{
	static unsigned calls;

	if (lacks_memory && calls++ % 2 == 0)
		return errno = ENOMEM, -1;
	return recvfrom(fd, bytes, len, flags, NULL, NULL);
}

/* poll fails with EINVAL for more descriptors than the process may open. */
static void break_poll(pid_t process)
{
	struct rlimit none = { 0, 0 };

	CHECK(prlimit(process, RLIMIT_NOFILE, &none, NULL) == 0);
}

static long cpu_us(pid_t process)
{
	struct timespec time;
	clockid_t clock;

	CHECK(clock_getcpuclockid(process, &clock) == 0 && clock_gettime(clock, &time) == 0);
	return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

static void on_message(cpg_handle_t own, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message,
	size_t len)
{
	received++;
}

static void *send_later(void *unused)
{
	struct iovec part = { "late", 4 };

	usleep(IDLE_US);
	CHECK(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1) == CS_OK);
	return NULL;
}

static void dispatch(pid_t daemon)
{
	cpg_callbacks_t callbacks = { on_message, NULL };
	struct cpg_name group = { 1, "g" };
	pthread_t sender;
	long before;

	CHECK(cpg_initialize(&handle, &callbacks) == CS_OK && cpg_join(handle, &group) == CS_OK);
	break_poll(getpid());
	before = cpu_us(getpid());
	CHECK(pthread_create(&sender, NULL, send_later, NULL) == 0);
	while (!received)
		CHECK(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
	CHECK(cpu_us(getpid()) - before < IDLE_US / 5);
	CHECK(pthread_join(sender, NULL) == 0 && kill(daemon, SIGKILL) == 0);
	CHECK(cpg_dispatch(handle, CS_DISPATCH_BLOCKING) == CS_ERR_LIBRARY);
}

/* The supervisor exits with the status of this child. */
static void become_child(void)
{
	CHECK(sam_initialize(0, SAM_RECOVERY_POLICY_QUIT) == CS_OK && sam_register(NULL) == CS_OK);
	alarm(10);
	CHECK(sam_start() == CS_OK);
}

static void supervisor(void)
{
	long before;

	become_child();
	break_poll(getppid());
	CHECK(sam_hc_send() == CS_OK);
	before = cpu_us(getppid());
	usleep(IDLE_US);
	CHECK(cpu_us(getppid()) - before < IDLE_US / 5);
	CHECK(sam_stop() == CS_OK);
}

static void packets(void)
{
	static char data[20000];

	lacks_memory = 1;
	become_child();
	CHECK(sam_data_store(data, sizeof data) == CS_OK && sam_stop() == CS_OK);
}

int main(int count, char **arguments)
{
	alarm(10);
	if (strcmp(arguments[1], "dispatch") == 0)
		dispatch(atoi(arguments[2]));
	else if (strcmp(arguments[1], "supervisor") == 0)
		supervisor();
	else
		packets();
	puts("done");
	return 0;
}
