/*
 * Minimal coroutines on makecontext. A coroutine either has a stack of its own, or shares one with others. A shared
 * stack is copied out and in at each switch, as some libraries do, so that its coroutines use the same addresses.
 */
#ifndef COROUTINES_H
#define COROUTINES_H

#include "observe.h"
#include <ucontext.h>

struct coroutine {
	ucontext_t context;
	void (*run)(struct coroutine *);
	char *stack;
	size_t size;
	/* The contents of a shared stack while the coroutine is suspended, or NULL if the stack is its own. */
	char *saved;
	int started, done;
};

static ucontext_t scheduler;
static struct coroutine *running;

UNUSED static void yield(void)
{
	swapcontext(&running->context, &scheduler);
}

static void enter(void)
{
	running->run(running);
	running->done = 1;
}

UNUSED static void prepare(struct coroutine *self, void (*run)(struct coroutine *), char *stack, size_t size, int shared)
{
	*self = (struct coroutine){.run = run, .stack = stack, .size = size, .saved = shared ? malloc(size) : NULL};
}

/* Runs a coroutine until it yields or ends. Returns 0 if it had ended before. */
UNUSED static int resume(struct coroutine *self)
{
	if (self->done)
		return 0;
	if (!self->started++) {
		getcontext(&self->context);
		self->context.uc_stack = (stack_t){.ss_sp = self->stack, .ss_size = self->size};
		self->context.uc_link = &scheduler;
		makecontext(&self->context, enter, 0);
	} else if (self->saved) {
		memcpy(self->stack, self->saved, self->size);
	}
	running = self;
	swapcontext(&scheduler, &self->context);
	if (running->saved)
		memcpy(running->saved, running->stack, running->size);
	return 1;
}

#endif
