/*
 * Joins a group again after cpg_leave, on the same handle and on another handle of the same process. On corosync,
 * such a second cpg_join never returns if it uses the same handle, and is rejected if it uses the other. The program
 * also calls cpg_leave with the name of a group that the handle is not in.
 */
#include "../behaviour/observe.h"

static void members_of(cpg_handle_t handle, const char *text)
{
	struct cpg_address list[CPG_MEMBERS_MAX];
	struct cpg_name name = named(text);
	int count = CPG_MEMBERS_MAX;

	SHOW(cpg_membership_get(handle, &name, list, &count));
	printf("%s: %d members\n", text, count);
}

int main(void)
{
	struct cpg_name a = named("again-a"), b = named("again-b");
	cpg_handle_t one, two;

	begin();
	section("the same handle, the same group");
	cpg_initialize(&one, &both);
	for (int i = 0; i < 3; i++) {
		SOON(cpg_join(one, &a));
		SHOW(send_text(one, "once"));
		SOON(cpg_leave(one, &a));
		dispatch_until(one, &changes, 2 * i + 2);
	}
	section("the same handle, another group");
	SOON(cpg_join(one, &b));
	dispatch_until(one, &changes, changes + 1);
	SHOW(send_text(one, "in b"));
	dispatch_until(one, &messages, messages + 1);
	members_of(one, "again-a");
	section("another handle");
	cpg_initialize(&two, &both);
	SOON(cpg_leave(one, &b));
	SOON(cpg_join(two, &b));
	dispatch_until(two, &changes, changes + 1);
	dispatch_until(one, &changes, changes + 1);
	SHOW(send_text(one, "not in a group"));
	show_readable(two, 0);
	section("cpg_leave with the name of another group");
	SHOW(cpg_leave(two, &a));
	members_of(two, "again-b");
	SHOW(send_text(two, "still there?"));
	readable(two, TIMEOUT_MS);
	SHOW(cpg_dispatch(two, CS_DISPATCH_ALL));
	SHOW(cpg_leave(two, &b));
	readable(two, TIMEOUT_MS);
	SHOW(cpg_dispatch(two, CS_DISPATCH_ALL));
	members_of(two, "again-b");
	SHOW(cpg_finalize(one));
	SHOW(cpg_finalize(two));
	return 0;
}
