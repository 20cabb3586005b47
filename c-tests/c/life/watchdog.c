/*
 * Preloaded into the daemon, so that a pipe can stand in for the watchdog device. It emulates the timeout ioctls of a
 * device whose minimum timeout is five seconds.
 */
#include <linux/watchdog.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

int ioctl(int fd, unsigned long request, ...);

int ioctl(int fd, unsigned long request, ...)
{
	static int seconds = 60;
	va_list rest;
	int *argument;

	va_start(rest, request);
	argument = va_arg(rest, int *);
	va_end(rest);
	if (request != WDIOC_SETTIMEOUT && request != WDIOC_GETTIMEOUT)
		return syscall(SYS_ioctl, fd, request, argument);
	if (request == WDIOC_SETTIMEOUT)
		seconds = *argument < 5 ? 5 : *argument;
	*argument = seconds;
	return 0;
}
