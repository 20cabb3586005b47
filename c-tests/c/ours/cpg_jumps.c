/*
 * A deliver callback exits through longjmp. The handle must remain usable, and cpg_finalize must still close the
 * connection. With corosync's library, the process stays connected and remains a member even after cpg_finalize.
 */
#include "../behaviour/observe.h"
#include <setjmp.h>

static jmp_buf back;

static void jumping_deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
			    size_t len)
{
	on_deliver(handle, group, node, pid, msg, len);
	longjmp(back, 1);
}

int main(void)
{
	cpg_callbacks_t callbacks = {jumping_deliver, on_change};
	struct cpg_address list[CPG_MEMBERS_MAX];
	struct cpg_name group = named("jumps");
	volatile int before, count;

	begin();
	before = open_descriptors();
	for (volatile int round = 0; round < 3; round++) {
		volatile cpg_handle_t handle = joined(&callbacks, "jumps");
		int found = CPG_MEMBERS_MAX;

		section("longjmp out of the deliver callback");
		messages = 0;
		for (volatile int i = 0; i < 3; i++)
			send_text(handle, "jump");
		while (messages < 3) {
			if (setjmp(back) == 0)
				cpg_dispatch(handle, CS_DISPATCH_BLOCKING);
			else
				printf("back\n");
		}
		SHOW(cpg_dispatch(handle, CS_DISPATCH_ALL));
		SHOW(cpg_membership_get(handle, &group, list, &found));
		count = found;
		printf("members: %d\n", count);
		SHOW(cpg_finalize(handle));
		wait_for_disconnect();
	}
	printf("descriptors: %s\n", open_descriptors() == before ? "as before" : "some are left");
	return 0;
}
