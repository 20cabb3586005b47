/*
 * A preloaded library that gives each sync the time of SLOW_SYNC_US, in microseconds. The files should be on tmpfs, so
 * that the real sync is shorter.
 *
 * Evensong calls fdatasync. libraft opens its log with O_DSYNC and writes it with io_submit, so that call is its sync.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <linux/aio_abi.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define NANOSECONDS 1000000000LL
#define SYSCALL_ARGUMENTS 6

static long long sync_ns;
static long (*next_syscall)(long, ...);

static void __attribute__((constructor)) initialize(void)
{
	const char *microseconds = getenv("SLOW_SYNC_US");

	if (microseconds != NULL)
		sync_ns = atoll(microseconds) * 1000;
	next_syscall = (long (*)(long, ...))dlsym(RTLD_NEXT, "syscall");
}

/* The time at which a sync ends if it starts now. */
static struct timespec end_of_sync(void)
{
	struct timespec end;
	long long nanoseconds;

	clock_gettime(CLOCK_MONOTONIC, &end);
	nanoseconds = end.tv_nsec + sync_ns;
	end.tv_sec += nanoseconds / NANOSECONDS;
	end.tv_nsec = nanoseconds % NANOSECONDS;
	return end;
}

/* The thread's timer slack would add up to 50 us. It is restored, because it also applies to the program's timers. */
static void sleep_until(struct timespec end)
{
	int error = errno;
	int slack = prctl(PR_GET_TIMERSLACK);

	prctl(PR_SET_TIMERSLACK, 1UL);
	while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == EINTR)
		continue;
	prctl(PR_SET_TIMERSLACK, (unsigned long)slack);
	errno = error;
}

static int sync_slowly(long number, int fd)
{
	struct timespec end = end_of_sync();
	int result = (int)next_syscall(number, fd);

	sleep_until(end);
	return result;
}

int fsync(int fd)
{
	return sync_slowly(SYS_fsync, fd);
}

int fdatasync(int fd)
{
	return sync_slowly(SYS_fdatasync, fd);
}

/*
 * A write that must not block is refused, as some file systems do, because a sleep would stop the caller's event loop.
 * libraft then writes in a worker thread, as evensong does.
 */
static long submit_slowly(long context, long count, struct iocb **requests)
{
	struct timespec end = end_of_sync();
	long result;

	if (count > 0 && (requests[0]->aio_rw_flags & RWF_NOWAIT) != 0) {
		errno = EOPNOTSUPP;
		return -1;
	}
	result = next_syscall(SYS_io_submit, context, count, requests);
	sleep_until(end);
	return result;
}

/* The C library has no function for io_submit, so programs reach it through this one. */
long syscall(long number, ...)
{
	long words[SYSCALL_ARGUMENTS];
	va_list arguments;

	va_start(arguments, number);
	for (int at = 0; at < SYSCALL_ARGUMENTS; at++)
		words[at] = va_arg(arguments, long);
	va_end(arguments);
	/* The constructor of another library can call this function before that of this library has run. */
	if (next_syscall == NULL)
		initialize();
	if (number == SYS_io_submit)
		return submit_slowly(words[0], words[1], (struct iocb **)words[2]);
	return next_syscall(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}
