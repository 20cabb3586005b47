/*
 * What a deliver callback may do with its message, for cpg or, with EVS defined, for evs: write a terminating zero
 * behind it, and fork a worker that reads it later.
 */
#ifndef HABITS_H
#define HABITS_H

#include "observe.h"

enum { LARGEST = 3 << 20 };

static void (*on_message)(unsigned char *message, size_t len);
static uint64_t handle;

#ifdef EVS
static void deliver(hdb_handle_t own, unsigned int node, const void *msg, size_t len)
{
	(void)own, (void)node;
	on_message((unsigned char *)(uintptr_t)msg, len);
}

static uint64_t open_group(const char *name) { return evs_joined(&(evs_callbacks_t){deliver, NULL}, name); }
static cs_error_t multicast(const void *data, size_t len) { return evs_send(handle, data, len); }
static int await(int count) { return evs_pump(handle, &messages, count); }
#else
static void deliver(cpg_handle_t own, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	(void)own, (void)group, (void)node, (void)pid;
	on_message(msg, len);
}

static uint64_t open_group(const char *name) { return joined(&(cpg_callbacks_t){deliver, NULL}, name); }
static cs_error_t multicast(const void *data, size_t len) { return send_bytes(handle, data, len); }
static int await(int count) { return dispatch_until(handle, &messages, count); }
#endif

static unsigned char scratch[LARGEST];
static size_t size;
static int sent, wrong;

/* Sends the next message of `size` bytes. Its number determines its content. */
static void send_next(void)
{
	fill(scratch, size, sent++);
	wrong += multicast(scratch, size) != CS_OK;
}

static int is_message(const unsigned char *message, size_t len, int number)
{
	fill(scratch, size, number);
	return len == size && !memcmp(message, scratch, len);
}

static void check(unsigned char *message, size_t len)
{
	wrong += !is_message(message, len, messages++);
}

static void terminate(unsigned char *message, size_t len)
{
	check(message, len);
	message[len] = 0;
}

UNUSED static void write_terminators(size_t len)
{
	on_message = terminate, size = len, wrong = 0;
	/* The first messages let the library choose how it sends this size. */
	for (int round = 0; round < 2; round++) {
		for (int i = 0; i < 10; i++)
			send_next();
		usleep(QUIET_MS * 1000);
		await(sent);
	}
	printf("%zu bytes with a terminator: %d missing, %d wrong\n", len, sent - messages, wrong);
}

static int go[2];
static pid_t worker;
/* What the worker does before it checks its message again, or NULL. */
static void (*in_worker)(void);

static void fork_worker(unsigned char *message, size_t len)
{
	int number = messages, intact;
	char byte;

	check(message, len);
	on_message = check;
	if ((worker = fork()) != 0)
		return;
	intact = read(go[0], &byte, 1) == 1 && is_message(message, len, number);
	if (in_worker)
		in_worker();
	_exit(!intact || !is_message(message, len, number));
}

/* The worker reads its message after the parent has received `later` more bytes. */
UNUSED static void fork_in_callback(size_t len, size_t later)
{
	int status = -1;

	on_message = check, size = len, wrong = pipe(go);
	send_next();
	await(sent);
	on_message = fork_worker;
	for (size_t bytes = 0; bytes < later; bytes += len) {
		send_next();
		await(sent);
	}
	wrong += write(go[1], "", 1) != 1;
	waitpid(worker, &status, 0);
	printf("%zu bytes in a worker: %s, %d wrong in the parent\n", len, status ? "changed" : "intact", wrong);
}

#endif
