/* Checks for the tests of libevensong_replica. A failed check ends the program with status 1. */
#ifndef CHECK_H
#define CHECK_H

#include <evensong/replica.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CHECK(condition) check(condition, #condition, __LINE__)
#define OK(call) CHECK((call) == CS_OK)
/* The call returns this code, and the last error has these words. */
#define FAILS(call, code, words) CHECK((call) == (code) && strstr(evensong_replica_last_error(), words))

static inline void check(int holds, const char *what, int line)
{
	if (holds)
		return;
	fprintf(stderr, "line %d: %s\nlast error: %s\n", line, what, evensong_replica_last_error());
	_exit(1);
}

static inline int accept_loss(void *context, const evensong_loss_t *loss)
{
	(void)context, (void)loss;
	return EVENSONG_LOSS_CONTINUE;
}

#endif
