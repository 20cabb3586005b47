/*
 * Preloaded into the daemon or a client: while the file $NO_BUFFERS exists, two of three sends on Unix sockets fail with
 * ENOBUFS. Each failure appends a byte to that file. In a client, only the library's wake-ups of the daemon fail.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static int fails(int fd)
{
	static _Atomic unsigned int attempts[1024];
	int domain = 0, file, written;

	getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &(socklen_t){sizeof(domain)});
	if (domain != AF_UNIX || ++attempts[fd % 1024] % 3 == 0)
		return 0;
	file = open(getenv("NO_BUFFERS"), O_WRONLY | O_APPEND);
	if (file < 0)
		return 0;
	written = write(file, "x", 1);
	close(file);
	errno = ENOBUFS;
	return written == 1;
}

#ifdef CLIENT
long syscall(long number, ...)
{
	long (*real)(long, ...) = dlsym(RTLD_NEXT, "syscall");
	long words[6];
	va_list list;

	va_start(list, number);
	for (int i = 0; i < 6; i++)
		words[i] = va_arg(list, long);
	va_end(list);
	if (number == SYS_sendto && fails(words[0]))
		return -1;
	return real(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}
#else
ssize_t send(int fd, const void *data, size_t len, int flags)
{
	return fails(fd) ? -1 : sendto(fd, data, len, flags, NULL, 0);
}
#endif
