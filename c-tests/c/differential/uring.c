/* Polls a descriptor through io_uring. The system calls are made directly, so the test does not need liburing. */
#include "player.h"

#include <errno.h>
#include <linux/io_uring.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/syscall.h>

enum request { POLL_REQUEST = 1, CANCEL_REQUEST };

static int uring;
static struct io_uring_params layout;
static char *submissions, *completions;
static struct io_uring_sqe *entries;

static void *map(size_t length, off_t offset)
{
	void *memory = mmap(NULL, length, PROT_READ | PROT_WRITE, MAP_SHARED, uring, offset);

	REQUIRE(memory != MAP_FAILED);
	return memory;
}

bool uring_create(void)
{
	uring = syscall(SYS_io_uring_setup, 1, &layout);
	if (uring < 0)
		return false;
	submissions = map(layout.sq_off.array + sizeof(unsigned), IORING_OFF_SQ_RING);
	completions = map(layout.cq_off.cqes + layout.cq_entries * sizeof(struct io_uring_cqe), IORING_OFF_CQ_RING);
	entries = map(sizeof(*entries), IORING_OFF_SQES);
	return true;
}

/* The submission queue has one entry, whose index is 0 from the start. */
static void submit(struct io_uring_sqe entry)
{
	_Atomic unsigned *tail = (void *)(submissions + layout.sq_off.tail);

	entries[0] = entry;
	++*tail;
	REQUIRE(syscall(SYS_io_uring_enter, uring, 1, 0, 0, NULL, 0) == 1);
}

/* Returns the request that has completed. */
static enum request await_completion(int *result)
{
	_Atomic unsigned *head = (void *)(completions + layout.cq_off.head);
	_Atomic unsigned *tail = (void *)(completions + layout.cq_off.tail);
	struct io_uring_cqe *queue = (void *)(completions + layout.cq_off.cqes);

	while (*head == *tail)
		REQUIRE(syscall(SYS_io_uring_enter, uring, 0, 1, IORING_ENTER_GETEVENTS, NULL, 0) >= 0 ||
			errno == EINTR);
	struct io_uring_cqe *completion = &queue[*head % layout.cq_entries];
	enum request request = completion->user_data;

	*result = completion->res;
	++*head;
	return request;
}

int uring_poll(int fd, bool block)
{
	struct io_uring_sqe request = {.opcode = IORING_OP_POLL_ADD, .fd = fd, .user_data = POLL_REQUEST};
	struct io_uring_sqe cancel = {.opcode = IORING_OP_POLL_REMOVE, .user_data = CANCEL_REQUEST};
	int events = 0;

	request.poll_events = POLLIN;
	cancel.addr = POLL_REQUEST;
	submit(request);
	if (!block)
		submit(cancel);
	for (unsigned pending = block ? 1 : 2; pending > 0; pending--) {
		int result;

		if (await_completion(&result) == POLL_REQUEST && result != -ECANCELED)
			events = result;
	}
	REQUIRE(events >= 0);
	/* The kernel adds further input flags only if the request had to wait. */
	return events & (POLLIN | POLLERR | POLLHUP);
}
