/*
 * Tests libvotequorum on a single node: votequorum_getinfo, tracking, changes of votes and their notifications, and
 * invalid arguments. It leaves the daemon's state unchanged.
 */
#include "votes.h"

int main(void)
{
	votequorum_handle_t handle = 0, other = 0;
	struct votequorum_info info;
	void *context = NULL;
	int fd = -1;

	begin();
	section("initialize and getinfo");
	SHOW(votequorum_initialize(&handle, NULL));
	SHOW(votequorum_initialize(&other, &all));
	SHOW(votequorum_fd_get(handle, &fd));
	printf("fd is valid: %d\n", fd > 2);
	show_info(handle, 0);
	show_info(handle, 1);
	show_info(handle, 2);

	section("tracking");
	for (unsigned int flags = 0; flags < 8; flags++) {
		printf("flags %u: %s\n", flags, code(votequorum_trackstart(other, 100 + flags, flags)));
		settle(other);
		printf("again: %s\n", code(votequorum_trackstart(other, 7, CS_TRACK_CHANGES_ONLY)));
		SHOW(votequorum_trackstop(other));
		SHOW(votequorum_trackstop(other));
	}
	SHOW(votequorum_dispatch(other, CS_DISPATCH_ONE_NONBLOCKING));

	section("setexpected and setvotes");
	SHOW(votequorum_trackstart(other, 5, CS_TRACK_CHANGES_ONLY));
	for (unsigned int votes = 0; votes < 5; votes++) {
		printf("expect %u: %s\n", votes, code(votequorum_setexpected(handle, votes)));
		settle(other);
	}
	for (unsigned int votes = 0; votes < 2; votes++) {
		printf("votes %u: %s\n", votes, code(votequorum_setvotes(handle, 1, votes)));
		settle(other);
		show_info(handle, 1);
	}
	SHOW(votequorum_setvotes(handle, 2, 1));

	/* `handle` was initialized without callbacks. */
	section("NULL callbacks");
	SHOW(votequorum_trackstart(handle, 6, CS_TRACK_CURRENT));
	SHOW(votequorum_dispatch(handle, CS_DISPATCH_ONE));
	SHOW(votequorum_dispatch(handle, CS_DISPATCH_ONE));
	SHOW(votequorum_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING));

	section("context and invalid handles");
	SHOW(votequorum_context_set(handle, &fd));
	SHOW(votequorum_context_get(handle, &context));
	printf("context is kept: %d\n", context == &fd);
	SHOW(votequorum_finalize(handle));
	SHOW(votequorum_finalize(handle));
	SHOW(votequorum_finalize(0));
	SHOW(votequorum_getinfo(handle, 0, &info));
	SHOW(votequorum_setexpected(handle, 1));
	SHOW(votequorum_setvotes(handle, 1, 1));
	SHOW(votequorum_trackstart(handle, 0, CS_TRACK_CURRENT));
	SHOW(votequorum_trackstop(handle));
	SHOW(votequorum_fd_get(handle, &fd));
	SHOW(votequorum_context_get(handle, &context));
	SHOW(votequorum_context_set(handle, NULL));
	SHOW(votequorum_dispatch(handle, CS_DISPATCH_ALL));
	SHOW(votequorum_finalize(other));
	return 0;
}
