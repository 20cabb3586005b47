/*
 * A preloaded library that makes the disk misbehave, once the file exists that BAD_DISK_TRIGGER names. BAD_DISK says how:
 *
 *   write     every write to the log fails
 *   snapshot  every write to a snapshot fails
 *   read      every read of the log fails
 *   glitch    one read of the log fails, and removes the trigger
 *   sync      every sync fails
 *   tear      a write to the log stores only its first half, and the process dies
 *   lie       every sync succeeds, and does nothing
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int is_active(const char *fault)
{
	return !strcmp(getenv("BAD_DISK"), fault) && !access(getenv("BAD_DISK_TRIGGER"), F_OK);
}

static int is_named(int fd, const char *prefix)
{
	char link[64], path[4096] = "";

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	return readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, prefix);
}

static int fail(void)
{
	errno = EIO;
	return -1;
}

ssize_t pwrite64(int fd, const void *data, size_t len, off64_t offset)
{
	ssize_t (*next)(int, const void *, size_t, off64_t) = dlsym(RTLD_NEXT, "pwrite64");

	if (is_active("write") && is_named(fd, "/log-"))
		return fail();
	if (is_active("snapshot") && is_named(fd, "/snapshot-"))
		return fail();
	if (is_active("tear") && is_named(fd, "/log-")) {
		next(fd, data, len / 2, offset);
		raise(SIGKILL);
	}
	return next(fd, data, len, offset);
}

ssize_t pread64(int fd, void *data, size_t len, off64_t offset)
{
	ssize_t (*next)(int, void *, size_t, off64_t) = dlsym(RTLD_NEXT, "pread64");

	if (is_active("read") && is_named(fd, "/log-"))
		return fail();
	if (is_active("glitch") && is_named(fd, "/log-")) {
		unlink(getenv("BAD_DISK_TRIGGER"));
		return fail();
	}
	return next(fd, data, len, offset);
}

static int sync_with(const char *function, int fd)
{
	int (*next)(int) = dlsym(RTLD_NEXT, function);

	if (is_active("sync"))
		return fail();
	if (is_active("lie"))
		return 0;
	return next(fd);
}

int fsync(int fd)
{
	return sync_with("fsync", fd);
}

int fdatasync(int fd)
{
	return sync_with("fdatasync", fd);
}
