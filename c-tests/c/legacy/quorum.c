/*
 * Exercises every function and callback of the libquorum of corosync 1, with valid and invalid arguments.
 *
 * The program is built twice, and both builds must print the same. One uses evensong's header. The other, with -DFACTS,
 * uses only the ABI that is recorded below.
 */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void on_quorum(uint64_t handle, uint32_t quorate, uint64_t ring_seq, uint32_t count, const uint32_t *members);

#ifdef FACTS
/*
 * The ABI as measured on the library of corosync 1 on x86-64: the callback structure holds one pointer, functions
 * return an int, and the dispatch flags start at 1.
 */
#include "placed.h"
enum { ONE = 1, ALL = 2, BLOCKING = 3, CURRENT = 1, CHANGES = 2 };

/* corosync 2 added a third argument. The library of corosync 1 must ignore the garbage that is passed there. */
extern unsigned long quorum_initialize(void *handle, void *callbacks, unsigned long rubbish);
extern unsigned long quorum_finalize(unsigned long handle);
extern unsigned long quorum_fd_get(unsigned long handle, void *fd);
extern unsigned long quorum_dispatch(unsigned long handle, unsigned long flags);
extern unsigned long quorum_getquorate(unsigned long handle, void *quorate);
extern unsigned long quorum_trackstart(unsigned long handle, unsigned long flags);
extern unsigned long quorum_trackstop(unsigned long handle);
extern unsigned long quorum_context_get(unsigned long handle, void *context);
extern unsigned long quorum_context_set(unsigned long handle, const void *context);

static void notified(unsigned long handle, unsigned long quorate, unsigned long seq, unsigned long count, void *members)
{
	on_quorum(handle, (uint32_t)quorate, seq, (uint32_t)count, members);
}

static int edge_initialize(uint64_t *handle, int functions)
{
	void *callbacks[1] = {functions ? (void *)notified : NULL};
	void *in = functions < 0 ? NULL : placed(callbacks, 8);

	ANSWERED(quorum_initialize(out, in, 0x5a5a5a5a5a5a), handle, 8);
}

static int edge_fd_get(uint64_t handle, int *fd)
{
	ANSWERED(quorum_fd_get(handle, out), fd, 4);
}

static int edge_getquorate(uint64_t handle, int *quorate)
{
	ANSWERED(quorum_getquorate(handle, out), quorate, 4);
}

static int edge_context_get(uint64_t handle, const void **context)
{
	ANSWERED(quorum_context_get(handle, out), context, 8);
}

#define edge_dispatch(handle, flags) quorum_dispatch(handle, poisoned(flags))
#define edge_trackstart(handle, flags) quorum_trackstart(handle, poisoned(flags))
#else
#include <corosync/corotypes.h>
#include <corosync/quorum.h>
enum { ONE = QUORUM_DISPATCH_ONE, ALL = QUORUM_DISPATCH_ALL, BLOCKING = QUORUM_DISPATCH_BLOCKING };
enum { CURRENT = CS_TRACK_CURRENT, CHANGES = CS_TRACK_CHANGES };

static void notified(quorum_handle_t handle, uint32_t quorate, uint64_t ring_seq, uint32_t count, uint32_t *members)
{
	on_quorum(handle, quorate, ring_seq, count, members);
}

static int edge_initialize(uint64_t *handle, int functions)
{
	static quorum_callbacks_t all = {notified}, none;

	return (int)quorum_initialize(handle, functions < 0 ? NULL : functions ? &all : &none);
}

#define edge_fd_get quorum_fd_get
#define edge_getquorate quorum_getquorate
#define edge_context_get quorum_context_get
#define edge_dispatch(handle, flags) quorum_dispatch(handle, (cs_dispatch_flags_t)(flags))
#define edge_trackstart quorum_trackstart
#endif

static const char *error_name(int error)
{
	static const char *const names[] = {[1] = "OK", [2] = "LIBRARY", [6] = "TRY_AGAIN", [7] = "INVALID_PARAM",
					    [9] = "BAD_HANDLE", [12] = "NOT_EXIST", [14] = "EXIST"};
	const char *name = (size_t)error < sizeof(names) / sizeof(names[0]) ? names[error] : NULL;

	return name ? name : "a number without a name";
}

#define SAY(text, call) printf("%s: %s\n", text, error_name((int)(call)))

/* Whether the callback finalizes its handle. */
static int ends;

static void on_quorum(uint64_t handle, uint32_t quorate, uint64_t ring_seq, uint32_t count, const uint32_t *members)
{
	printf("  quorate %u, ring number %s, members [", quorate, ring_seq && ring_seq < 1u << 30 ? "good" : "odd");
	for (uint32_t i = 0; i < count; i++)
		printf("%s%u", i ? " " : "", members[i]);
	printf("]\n");
	if (ends)
		SAY("  finalize in the callback", quorum_finalize(handle));
}

static int readable(uint64_t handle, int ms)
{
	struct pollfd entry = {-1, POLLIN, 0};

	edge_fd_get(handle, &entry.fd);
	return poll(&entry, 1, ms) == 1;
}

static void calls(uint64_t handle)
{
	const void *context = &handle;
	int quorate = -1;

	printf("== getquorate, tracking and context\n");
	SAY("quorate", edge_getquorate(handle, &quorate));
	printf("it is %d\n", quorate);
	SAY("null output pointer", edge_getquorate(handle, NULL));
	SAY("track the current state", edge_trackstart(handle, CURRENT));
	SAY("one", edge_dispatch(handle, ONE));
	SAY("stop", quorum_trackstop(handle));
	SAY("track changes", edge_trackstart(handle, CHANGES));
	readable(handle, 20000);
	SAY("all", edge_dispatch(handle, ALL));
	SAY("all, nothing there", edge_dispatch(handle, ALL));
	printf("there is %s to dispatch\n", readable(handle, 60) ? "something" : "nothing");
	SAY("stop", quorum_trackstop(handle));
	SAY("flag 4", edge_dispatch(handle, 4));
	SAY("flag 0", edge_dispatch(handle, 0));
	SAY("flag -1", edge_dispatch(handle, -1));
	SAY("context", edge_context_get(handle, &context));
	printf("it is %s\n", context ? "not null" : "null");
	SAY("set", quorum_context_set(handle, &handle));
	SAY("context", edge_context_get(handle, &context));
	printf("it is %s\n", context == &handle ? "the one set" : "another");
	SAY("null output pointer", edge_context_get(handle, NULL));
	SAY("fd_get with a null pointer", edge_fd_get(handle, NULL));
}

static void ended_by_callback(int flag)
{
	uint64_t handle = 0;

	ends = 1;
	edge_initialize(&handle, 1);
	edge_trackstart(handle, CURRENT);
	readable(handle, 20000);
	SAY("dispatch", edge_dispatch(handle, flag));
	SAY("again", edge_dispatch(handle, flag));
	ends = 0;
}

static void bad_handles(const char *title, uint64_t handle)
{
	const void *context;
	int number;

	printf("== %s\n", title);
	SAY("finalize", quorum_finalize(handle));
	SAY("descriptor", edge_fd_get(handle, &number));
	SAY("one", edge_dispatch(handle, ONE));
	SAY("all", edge_dispatch(handle, ALL));
	SAY("blocking dispatch", edge_dispatch(handle, BLOCKING));
	SAY("quorate", edge_getquorate(handle, &number));
	SAY("track", edge_trackstart(handle, CHANGES));
	SAY("stop", quorum_trackstop(handle));
	SAY("context", edge_context_get(handle, &context));
	SAY("set context", quorum_context_set(handle, NULL));
}

int main(void)
{
	uint64_t handle = 0, none = 0, silent = 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	/* The second argument selects a real callback (1), a NULL callback (0) or a NULL callback structure (-1). */
	SAY("initialize", edge_initialize(&handle, 1));
	SAY("with a null callback", edge_initialize(&silent, 0));
	SAY("without callbacks", edge_initialize(&none, -1));
	SAY("null handle pointer", edge_initialize(NULL, 1));
	calls(handle);
	SAY("track with a null callback", edge_trackstart(silent, CURRENT));
	SAY("one", edge_dispatch(silent, ONE));
	SAY("finalize", quorum_finalize(silent));
	SAY("finalize", quorum_finalize(none));
	SAY("finalize", quorum_finalize(handle));
	printf("== finalize inside of a callback\n");
	ended_by_callback(ONE);
	ended_by_callback(ALL);
	ended_by_callback(BLOCKING);
	bad_handles("handle 0", 0);
	bad_handles("a handle that was never issued", 0x1234567800000000u);
	bad_handles("a handle that was finalized", handle);
	setenv("EVENSONG_RUN_DIR", "/nonexistent", 1);
	SAY("without a daemon", edge_initialize(&handle, 1));
	return 0;
}
