/* evs_first early|late - reads the members in its first configuration callback, which has the form of 0.97 or 1.4. */
#include <corosync/evs.h>
#include <signal.h>
#include <string.h>

static int done;
static volatile unsigned int node;

static void early(const unsigned int *members, size_t count)
{
	for (size_t i = 0; i < count; i++)
		node = members[i];
	done = 1;
}

static void late(evs_handle_t handle, const unsigned int *members, size_t count)
{
	(void)handle;
	early(members, count);
}

int main(int argc, char **argv)
{
	void (*callback)(void) = !strcmp(argv[argc - 1], "early") ? (void (*)(void))early : (void (*)(void))late;
	evs_callbacks_t callbacks = { NULL, (evs_confchg_fn_t)callback };
	struct evs_group group = { "first" };
	evs_handle_t handle;

	if (evs_initialize(&handle, &callbacks) != CS_OK || evs_join(handle, &group, 1) != CS_OK)
		return 1;
	while (!done)
		if (evs_dispatch(handle, CS_DISPATCH_ONE) != CS_OK)
			return 2;
	/* The library leaves no handler behind. */
	return signal(SIGSEGV, SIG_DFL) != SIG_DFL ? 3 : 0;
}
