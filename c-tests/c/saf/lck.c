/*
 * Tests every function of libSaLck, the lock service, and reproduces how clvmd uses it. See saf.h for how the steps are
 * run.
 */
#include "saf.h"
#include <saLck.h>
#include <sys/resource.h>

#define PR SA_LCK_PR_LOCK_MODE
#define EX SA_LCK_EX_LOCK_MODE

LIFE_CYCLE(Lck, 'B', (B03 ? 3 : 1))

static SaLckHandleT service;
static SaLckResourceHandleT resource;
static SaLckLockIdT held, blocking;
static SaLckLockStatusT status;
static SaLckWaiterSignalT signalled;

static void on_grant(SaInvocationT invocation, SaLckLockStatusT result, SaAisErrorT error)
{
	on_open(invocation, result, error);
}

static void on_waiter(SaLckWaiterSignalT signal, SaLckLockIdT id, SaLckLockModeT mode, SaLckLockModeT wanted)
{
	CHECK(mode == EX && wanted == PR);
	signalled = signal;
	blocking = id;
}

static SaLckLockStatusT lock(SaLckLockModeT mode, SaLckLockFlagsT flags)
{
	SaAisErrorT error;

	EVENTUALLY((error = saLckResourceLock(resource, &held, mode, flags, 0, SA_TIME_END, &status)) != SA_AIS_ERR_TRY_AGAIN);
	OK(error);
	return status;
}

/* A thread that blocks until it gets a shared lock. The holder's waiter callback receives the value 42. */
static void *reader(void *handle)
{
	SaLckLockIdT id;

	return (void *)(long)saLckResourceLock(*(SaUint64T *)handle, &id, PR, 0, 42, SA_TIME_END, &status);
}

/* Opens resource n as clvmd does: with API version B.01.01 and without callbacks. */
STEP(open)
{
	SaNameT name;

	name.length = sprintf((char *)name.value, "V_vg%d", n);
	OK(saLckInitialize(&service, NULL, VERSION('B', 1)));
	OK(saLckResourceOpen(service, &name, SA_LCK_RESOURCE_CREATE, SA_TIME_END, &resource));
}

static void bad_input(void)
{
	SaLckOptionsT options;

	step_open(0);
	OK(saLckOptionCheck(service, &options));
	EQUAL(options, SA_LCK_OPT_ORPHAN_LOCKS);
#if B03
	SaLimitValueT limit;

	FAILS(INVALID_PARAM, saLckLimitGet(service, 2, &limit));
	OK(saLckLimitGet(service, SA_LCK_MAX_NUM_LOCKS_ID, &limit));
	EQUAL(limit.uint64Value, 65536);
#endif
	FAILS(NOT_EXIST, saLckResourceOpen(service, NAME("missing"), 0, LONG, &resource));
	FAILS(BAD_FLAGS, saLckResourceOpen(service, NAME("missing"), 2, LONG, &resource));
	FAILS(INVALID_PARAM, saLckResourceOpen(service, NULL, 0, LONG, &resource));
	FAILS(INIT, saLckResourceOpenAsync(service, 1, NAME("missing"), 0));
	FAILS(INVALID_PARAM, saLckResourceLock(resource, NULL, EX, 0, 0, LONG, &status));
	FAILS(INVALID_PARAM, saLckResourceLock(resource, &held, EX, 0, 0, LONG, NULL));
	FAILS(INVALID_PARAM, saLckResourceLock(resource, &held, 3, 0, 0, LONG, &status));
	FAILS(BAD_FLAGS, saLckResourceLock(resource, &held, EX, 4, 0, LONG, &status));
	FAILS(INIT, saLckResourceLockAsync(resource, 1, &held, EX, 0, 0));
	EQUAL(lock(EX, SA_LCK_LOCK_ORPHAN), SA_LCK_LOCK_GRANTED);
	FAILS(INIT, saLckResourceUnlockAsync(1, held));
	OK(saLckFinalize(service));
	FAILS(NOT_EXIST, saLckResourceUnlock(held, LONG));
}

STEP(calls)
{
	SaLckResourceHandleT other;
	SaLckLockIdT pending;

	bad_input();
	OK(saLckInitialize(&service, &(SaLckCallbacksT){ on_open, on_grant, on_waiter, on_done }, VERSION('B', 1)));
	OK(saLckResourceOpen(service, NAME("V_vg0"), 0, LONG, &other));
	OK(saLckResourceOpenAsync(service, 1, NAME("V_vg0"), 0));
	DISPATCH_UNTIL(Lck, service, completed.invocation == 1);
	resource = completed.value;
	EQUAL(lock(EX, SA_LCK_LOCK_NO_QUEUE), SA_LCK_LOCK_NOT_QUEUED);
	OK(saLckResourceLock(resource, &held, EX, 0, 0, LONG, &status));
	EQUAL(status, SA_LCK_LOCK_ORPHANED);
	OK(saLckResourceLockAsync(resource, 9, &held, EX, 0, 0));
	DISPATCH_UNTIL(Lck, service, completed.invocation == 9);
	OK(completed.error);
	EQUAL(completed.value, SA_LCK_LOCK_ORPHANED);
	FAILS(NOT_EXIST, saLckResourceUnlock(held, LONG));
	OK(saLckLockPurge(resource));
	OK(saLckResourceLockAsync(resource, 2, &held, EX, 0, 0));
	DISPATCH_UNTIL(Lck, service, completed.invocation == 2);
	EQUAL(completed.value, SA_LCK_LOCK_GRANTED);
	OK(saLckResourceLock(resource, &pending, EX, 0, 0, LONG, &status));
	EQUAL(status, SA_LCK_LOCK_DUPLICATE_EX);
	FAILS(TIMEOUT, saLckResourceLock(other, &pending, PR, 0, 0, 5 * MS, &status));
	OK(saLckResourceLockAsync(other, 3, &pending, PR, 0, 0));
	OK(saLckResourceUnlock(pending, LONG));

	/*
	 * The handle stays usable while a thread blocks in a lock call. The request with invocation 3, which the unlock
	 * above has cancelled, gets no callback.
	 */
	pthread_t thread = spawn(reader, &other);
	DISPATCH_UNTIL(Lck, service, signalled == 42);
	CHECK(blocking == held && completed.invocation == 2);
	OK(saLckResourceUnlockAsync(4, held));
	DISPATCH_UNTIL(Lck, service, completed.invocation == 4);
	OK(completed.error);
	OK(join(thread));
	EQUAL(status, SA_LCK_LOCK_GRANTED);
	FAILS(NOT_EXIST, saLckResourceUnlock(held, LONG));
	FAILS(NOT_EXIST, saLckResourceUnlockAsync(5, held));

	/* Closing a resource handle releases its locks, and finalizing ends the lock calls that are blocked. */
	OK(saLckResourceLock(other, &pending, PR, 0, 0, LONG, &status));
	OK(saLckResourceClose(other));
	FAILS(NOT_EXIST, saLckResourceUnlock(pending, LONG));
	EQUAL(lock(EX, SA_LCK_LOCK_NO_QUEUE), SA_LCK_LOCK_GRANTED);
	OK(saLckResourceOpen(service, NAME("V_vg0"), 0, LONG, &other));
	signalled = 0;
	thread = spawn(reader, &other);
	DISPATCH_UNTIL(Lck, service, signalled == 42);
	OK(saLckFinalize(service));
	FAILS(BAD_HANDLE, join(thread));
}

/* If set, the next connect() first runs this function in another thread, and waits for it. */
static void *(*before_connect)(void *);

/*
 * The first blocking lock call on a handle opens a second connection. It does so after it has stored the lock id and
 * before it sends the request, so intercepting connect() lets a test unlock at exactly that point.
 */
int interposed_connect(int fd, const void *address, unsigned size) __asm__("connect");
int interposed_connect(int fd, const void *address, unsigned size)
{
	int (*next)(int, const void *, unsigned) = dlsym(RTLD_NEXT, "connect");

	if (before_connect)
		join(spawn(before_connect, NULL));
	before_connect = NULL;
	return next(fd, address, size);
}

static void *unlock_early(void *unused)
{
	FAILS(NOT_EXIST, saLckResourceUnlock(held, LONG));
	OK(saLckResourceUnlockAsync(5, held));
	DISPATCH_UNTIL(Lck, service, completed.invocation == 5);
	FAILS(NOT_EXIST, completed.error);
	return unused;
}

/* An unlock that reaches the daemon before the request for its lock must fail, and leave the lock id valid. */
STEP(overtake)
{
	OK(saLckInitialize(&service, &(SaLckCallbacksT){ on_open, on_grant, on_waiter, on_done }, VERSION('B', 1)));
	OK(saLckResourceOpen(service, NAME("overtaken"), SA_LCK_RESOURCE_CREATE, LONG, &resource));
	/* Retries until the node is quorate. With SA_LCK_LOCK_NO_QUEUE, this does not open the second connection. */
	EQUAL(lock(EX, SA_LCK_LOCK_NO_QUEUE), SA_LCK_LOCK_GRANTED);
	OK(saLckResourceUnlock(held, LONG));
	before_connect = unlock_early;
	EQUAL(lock(EX, 0), SA_LCK_LOCK_GRANTED);
	EQUAL(completed.invocation, 5);
	OK(saLckResourceUnlock(held, LONG));

	/* A lock that is released before its grant is dispatched gets no grant callback. */
	OK(saLckResourceLockAsync(resource, 6, &held, EX, 0, 0));
	OK(saLckResourceUnlockAsync(7, held));
	while (completed.invocation == 5)
		OK(saLckDispatch(service, SA_DISPATCH_ONE));
	EQUAL(completed.invocation, 7);
	OK(completed.error);
	FAILS(NOT_EXIST, saLckResourceUnlock(held, LONG));
}

STEP(exhaust_descriptors)
{
	EQUAL(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 3, 3 }), 0);
}

STEP(shared)
{
	EQUAL(lock(PR, 0), SA_LCK_LOCK_GRANTED);
}

STEP(exclusive)
{
	EQUAL(lock(EX, 0), SA_LCK_LOCK_GRANTED);
}

STEP(orphan)
{
	EQUAL(lock(EX, SA_LCK_LOCK_ORPHAN), SA_LCK_LOCK_GRANTED);
}

STEP(busy)
{
	EQUAL(lock(EX, SA_LCK_LOCK_NO_QUEUE), SA_LCK_LOCK_NOT_QUEUED);
}

STEP(purge)
{
	EQUAL(lock(EX, 0), SA_LCK_LOCK_ORPHANED);
	OK(saLckLockPurge(resource));
}

STEP(unlock)
{
	OK(saLckResourceUnlock(held, SA_TIME_END));
}

STEP(close)
{
	OK(saLckResourceClose(resource));
}

STEP(inquorate)
{
	FAILS(TRY_AGAIN, saLckResourceLock(resource, &held, EX, 0, 0, LONG, &status));
}

/* Checks that the client's lock is no longer valid after its side of a partition has lost a merge. */
STEP(lost)
{
	FAILS(BAD_HANDLE, saLckResourceUnlock(held, LONG));
}
