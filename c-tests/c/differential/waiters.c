/*
 * The kernel's ways to wait for a descriptor. A registration with epoll or for signals lasts from its first use until
 * the handle is finalized, so an edge-triggered waiter reports whether it was woken since its last use.
 */
#include "player.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/select.h>

enum waiter { POLL, PPOLL, SELECT, PSELECT, EPOLL_LEVEL, EPOLL_EDGE, EPOLL_ONESHOT, SIGNAL, URING, WAITERS };

static const char *const names[WAITERS] = {
	"poll", "ppoll", "select", "pselect", "epoll", "EPOLLET", "EPOLLONESHOT", "O_ASYNC", "io_uring",
};
static const struct timespec no_time;

static bool has_uring;
/* The epoll descriptors, or 0. */
static int epolls[SLOTS][WAITERS];
static bool oneshot_fired[SLOTS];
static bool signals_enabled[SLOTS];

/* Each handle has its own signal in place of SIGIO, so that signals for different descriptors do not merge. */
static int signal_of(const struct slot *slot)
{
	return SIGRTMIN + slot->number;
}

void create_waiters(void)
{
	sigset_t signals;

	sigemptyset(&signals);
	for (unsigned i = 0; i < SLOTS; i++)
		sigaddset(&signals, signal_of(&slots[i]));
	REQUIRE(sigprocmask(SIG_BLOCK, &signals, NULL) == 0);
	has_uring = uring_create();
	if (!has_uring)
		printf("io_uring is unavailable, so poll takes its place\n");
}

unsigned any_waiter(void)
{
	unsigned waiter = below(WAITERS);

	return waiter == URING && !has_uring ? POLL : waiter;
}

bool is_edge_triggered(unsigned waiter)
{
	return waiter == EPOLL_EDGE || waiter == SIGNAL;
}

static int descriptor(struct slot *slot)
{
	int fd;

	REQUIRE(slot->library->fd_get(slot->handle, &fd) == CS_OK);
	return fd;
}

static int with_poll(enum waiter waiter, int fd, bool block)
{
	struct pollfd entry = {fd, POLLIN | POLLPRI | POLLRDHUP, 0};

	if (waiter == POLL)
		REQUIRE(poll(&entry, 1, block ? -1 : 0) >= 0);
	else
		REQUIRE(ppoll(&entry, 1, block ? NULL : &no_time, NULL) >= 0);
	return entry.revents;
}

static int with_select(enum waiter waiter, int fd, bool block)
{
	struct timeval zero = {0};
	fd_set readable;

	REQUIRE(fd < FD_SETSIZE);
	FD_ZERO(&readable);
	FD_SET(fd, &readable);
	if (waiter == SELECT)
		return select(fd + 1, &readable, NULL, NULL, block ? NULL : &zero);
	return pselect(fd + 1, &readable, NULL, NULL, block ? NULL : &no_time, NULL);
}

static int with_epoll(enum waiter waiter, struct slot *slot, bool block)
{
	static const uint32_t modes[WAITERS] = {[EPOLL_EDGE] = EPOLLET, [EPOLL_ONESHOT] = EPOLLONESHOT};
	struct epoll_event event = {.events = EPOLLIN | EPOLLRDHUP | modes[waiter]};
	int *epoll = &epolls[slot->number][waiter];

	if (!*epoll) {
		*epoll = epoll_create1(0);
		REQUIRE(epoll_ctl(*epoll, EPOLL_CTL_ADD, descriptor(slot), &event) == 0);
	} else if (waiter == EPOLL_ONESHOT && oneshot_fired[slot->number]) {
		REQUIRE(epoll_ctl(*epoll, EPOLL_CTL_MOD, descriptor(slot), &event) == 0);
	}
	int count = TEMP_FAILURE_RETRY(epoll_wait(*epoll, &event, 1, block ? -1 : 0));

	REQUIRE(count >= 0);
	if (waiter == EPOLL_ONESHOT)
		oneshot_fired[slot->number] = count;
	return count ? event.events : 0;
}

/* Takes all pending signals of a handle, and returns whether one of them announced input. */
static bool take_signals(struct slot *slot, bool block)
{
	bool input = false;
	sigset_t signals;
	siginfo_t info;

	sigemptyset(&signals);
	sigaddset(&signals, signal_of(slot));
	while (TEMP_FAILURE_RETRY(sigtimedwait(&signals, &info, block && !input ? NULL : &no_time)) > 0)
		input |= info.si_code == POLL_IN;
	return input;
}

static void enable_signals(struct slot *slot, bool enabled)
{
	if (signals_enabled[slot->number] == enabled)
		return;
	int fd = descriptor(slot);
	int flags = fcntl(fd, F_GETFL) & ~O_ASYNC;

	take_signals(slot, false);
	REQUIRE(fcntl(fd, F_SETOWN, getpid()) == 0 && fcntl(fd, F_SETSIG, signal_of(slot)) == 0);
	REQUIRE(fcntl(fd, F_SETFL, enabled ? flags | O_ASYNC : flags) == 0);
	signals_enabled[slot->number] = enabled;
}

static int events(enum waiter waiter, struct slot *slot, bool block)
{
	/* QUIRKS.md, common: evensong delays a wake-up for a readable descriptor, but not beyond the next reply. */
	if (!block && is_edge_triggered(waiter) && with_poll(POLL, descriptor(slot), false))
		slot->library->round_trip(slot);
	switch (waiter) {
	case POLL:
	case PPOLL:
		return with_poll(waiter, descriptor(slot), block);
	case SELECT:
	case PSELECT:
		return with_select(waiter, descriptor(slot), block);
	case SIGNAL:
		enable_signals(slot, true);
		/* QUIRKS.md, common: evensong omits a delayed wake-up if its event has been dispatched meanwhile. */
		return take_signals(slot, block) && with_poll(POLL, descriptor(slot), false);
	case URING:
		return uring_poll(descriptor(slot), block);
	default:
		return with_epoll(waiter, slot, block);
	}
}

void wait_with(unsigned waiter, struct slot *slot, bool block)
{
	note(slot, "%s with %s: %#x", block ? "slept" : "checked", names[waiter], events(waiter, slot, block));
}

bool is_readable(struct slot *slot)
{
	bool readable = events(POLL, slot, false) & POLLIN;

	note(slot, "readable: %d", readable);
	return readable;
}

void forget_edges(unsigned waiter, struct slot *slot)
{
	events(waiter, slot, false);
}

void remove_waiters(struct slot *slot)
{
	int *own = epolls[slot->number];

	for (unsigned i = 0; i < WAITERS; i++) {
		if (own[i])
			close(own[i]);
		own[i] = 0;
	}
	enable_signals(slot, false);
}
