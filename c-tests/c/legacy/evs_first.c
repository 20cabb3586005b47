/*
 * evs_first early|late
 *
 * Reads the member list in its first confchg callback. The callback has the signature of corosync 0.97 ("early") or of
 * 1.4 ("late"). Both releases use libevs.so.4, which by default passes the handle first, as 1.4 does. The early form
 * takes that handle for the list, so it crashes unless EVENSONG_EVS4_RELEASE selects 0.97.
 */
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
	/*
	 * The library installs a temporary SIGSEGV handler to explain a crash of the early form. It must be gone by
	 * now.
	 */
	return signal(SIGSEGV, SIG_DFL) != SIG_DFL ? 3 : 0;
}
