/* The ways in which a program waits for a handle's descriptor, for the tests of docs/programming/DISPATCH.md. */
#ifndef WAITING_H
#define WAITING_H

#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <unistd.h>

#define TIMEOUT_MS 30000

/* The handle's descriptor, and an epoll instance. The program sets both. */
static int fd, epoll;
static sigset_t sigio;

static int is_readable(int timeout_ms)
{
	return poll(&(struct pollfd){fd, POLLIN, 0}, 1, timeout_ms) == 1;
}

static void watch(int operation, uint32_t flags)
{
	assert(!epoll_ctl(epoll, operation, fd, &(struct epoll_event){.events = EPOLLIN | flags}));
}

static void wait_in_epoll(void)
{
	assert(epoll_wait(epoll, &(struct epoll_event){0}, 1, TIMEOUT_MS) == 1);
}

static void wait_once(void)
{
	watch(EPOLL_CTL_MOD, EPOLLONESHOT);
	wait_in_epoll();
}

static void wait_in_select(void)
{
	fd_set set;

	FD_ZERO(&set);
	FD_SET(fd, &set);
	assert(select(fd + 1, &set, NULL, NULL, &(struct timeval){TIMEOUT_MS / 1000, 0}) == 1);
}

static void request_signals(void)
{
	sigaddset(&sigio, SIGIO);
	assert(!sigprocmask(SIG_BLOCK, &sigio, NULL) && !fcntl(fd, F_SETOWN, getpid()));
	assert(!fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_ASYNC));
}

static void wait_for_signal(void)
{
	assert(sigtimedwait(&sigio, NULL, &(struct timespec){TIMEOUT_MS / 1000, 0}) == SIGIO);
}

#endif
