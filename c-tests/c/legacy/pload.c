/*
 * Calls every function of libpload, the load generator of corosync 1, with valid and invalid arguments. With the
 * argument COUNT, it only starts a run of that many messages.
 *
 * The program is built twice, and both builds must print the same. One uses evensong's header. The other, with -DFACTS,
 * uses only the ABI measured on the historical library: a handle is 8 bytes, a descriptor and the callback structure
 * are 4 bytes each, and a result is an int with the error numbers of openais.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#ifdef FACTS
#include "placed.h"

extern unsigned long pload_initialize(void *handle, void *callbacks);
extern unsigned long pload_finalize(unsigned long handle);
extern unsigned long pload_fd_get(unsigned long handle, void *fd);
extern unsigned long pload_start(unsigned long handle, unsigned long code, unsigned long count, unsigned long size);

static int edge_initialize(uint64_t *handle)
{
	void *callbacks = placed(NULL, 4);

	ANSWERED(pload_initialize(out, callbacks), handle, 8);
}

static int edge_fd_get(uint64_t handle, int *fd)
{
	ANSWERED(pload_fd_get(handle, out), fd, 4);
}

static int edge_start(uint64_t handle, unsigned int code, unsigned int count, unsigned int size)
{
	return (int)pload_start(handle, poisoned(code), poisoned(count), poisoned(size));
}
enum { OK = 1, TRY_AGAIN = 6, INVALID_PARAM = 7, BAD_HANDLE = 9, NOT_SUPPORTED = 20 };
#else
#include <corosync/pload.h>

static int edge_initialize(uint64_t *handle)
{
	pload_callbacks_t callbacks = {0};

	return (int)pload_initialize(handle, &callbacks);
}
#define edge_fd_get pload_fd_get
#define edge_start pload_start
enum {
	OK = PLOAD_OK,
	TRY_AGAIN = PLOAD_ERR_TRY_AGAIN,
	INVALID_PARAM = PLOAD_ERR_INVALID_PARAM,
	BAD_HANDLE = PLOAD_ERR_BAD_HANDLE,
	NOT_SUPPORTED = PLOAD_ERR_NOT_SUPPORTED,
};
#endif

static const char *error_name(int error)
{
	switch (error) {
	case OK:
		return "OK";
	case TRY_AGAIN:
		return "TRY_AGAIN";
	case INVALID_PARAM:
		return "INVALID_PARAM";
	case BAD_HANDLE:
		return "BAD_HANDLE";
	case NOT_SUPPORTED:
		return "NOT_SUPPORTED";
	default:
		return "a number without a name";
	}
}

#define SAY(text, call) printf("%s: %s\n", text, error_name((int)(call)))

int main(int argc, char **argv)
{
	uint64_t handle = 0, ended;
	int fd = -1;

	setvbuf(stdout, NULL, _IOLBF, 0);
	alarm(60);
	SAY("initialize", edge_initialize(&handle));
	if (argc > 1) {
		SAY("start", edge_start(handle, 0, (unsigned int)atoi(argv[1]), 300));
		return 0;
	}
	SAY("descriptor", edge_fd_get(handle, &fd));
	printf("it is %s\n", fd >= 0 ? "one" : "NONE");
	SAY("fd_get with a null pointer", edge_fd_get(handle, NULL));
	SAY("start", edge_start(handle, 1, 100, 300));
	SAY("no messages", edge_start(handle, 1, 0, 300));
	SAY("message size over the limit", edge_start(handle, 1, 1, 1000001));
	SAY("finalize", pload_finalize(handle));
	ended = handle;
	SAY("again", pload_finalize(ended));
	SAY("descriptor", edge_fd_get(ended, &fd));
	SAY("start", edge_start(0, 1, 1, 1));
	SAY("null handle pointer", edge_initialize(NULL));
	setenv("EVENSONG_RUN_DIR", "/nonexistent", 1);
	SAY("without a daemon", edge_initialize(&handle));
	return 0;
}
