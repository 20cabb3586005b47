/*
 * Calls libcpg while a thread or the process exits: from a destructor of thread-specific data, and from an atexit
 * handler.
 */
#include "observe.h"
#include <pthread.h>

static cpg_handle_t handle;
static pthread_key_t key;

static void last_calls(const char *title)
{
	struct cpg_name group = named("endings");
	struct cpg_address list[CPG_MEMBERS_MAX];
	cpg_iteration_handle_t iteration;
	int count = CPG_MEMBERS_MAX;
	cpg_handle_t another;
	void *buffer;

	section(title);
	SHOW(send_text(handle, "last words"));
	dispatch_until(handle, &messages, messages + 1);
	SHOW(cpg_dispatch(handle, CS_DISPATCH_ALL));
	SHOW(cpg_membership_get(handle, &group, list, &count));
	SHOW(cpg_zcb_alloc(handle, 100, &buffer));
	SHOW(cpg_iteration_initialize(handle, CPG_ITERATION_ALL, NULL, &iteration));
	SOON(cpg_initialize(&another, &both));
	SHOW(cpg_finalize(another));
	SOON(cpg_leave(handle, &group));
	dispatch_until(handle, &changes, changes + 1);
	SHOW(cpg_finalize(handle));
}

static void at_exit(void)
{
	last_calls("atexit");
}

static void of_thread(void *value)
{
	(void)value;
	last_calls("destructor of thread-specific data");
}

static void *thread(void *argument)
{
	pthread_setspecific(key, argument);
	dispatch_until(handle, &changes, changes + 1);
	return NULL;
}

int main(void)
{
	pthread_t one;

	begin();
	pthread_key_create(&key, of_thread);
	handle = joined(&both, "endings");
	pthread_create(&one, NULL, thread, &key);
	pthread_join(one, NULL);
	atexit(at_exit);
	handle = joined(&both, "endings");
	dispatch_until(handle, &changes, changes + 1);
	return 0;
}
