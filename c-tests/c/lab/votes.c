/*
 * Changes the node's votes, the expected votes and the votes of a quorum device on a freshly started single node, and
 * prints the effects. The changes cannot be undone, so other tests cannot reuse the daemon.
 */
#include "../behaviour/votes.h"

int main(void)
{
	votequorum_handle_t handle = 0;

	begin();
	SHOW(votequorum_initialize(&handle, &all));
	SHOW(votequorum_trackstart(handle, 1, CS_TRACK_CHANGES));
	settle(handle);

	section("votes of the node");
	for (unsigned int votes = 0; votes < 4; votes++) {
		printf("votes %u: %s\n", votes, code(votequorum_setvotes(handle, 1, votes)));
		settle(handle);
		show_info(handle, 1);
	}
	SHOW(votequorum_setvotes(handle, 1, 2));
	settle(handle);
	show_info(handle, 1);
	for (unsigned int votes = 0; votes < 6; votes++) {
		printf("expect %u: %s\n", votes, code(votequorum_setexpected(handle, votes)));
		settle(handle);
		show_info(handle, 0);
	}

	section("votes of a device");
	SHOW(votequorum_qdevice_register(handle, "one"));
	/* In votequorum_setvotes, node id 0 is the quorum device. */
	SHOW(votequorum_setvotes(handle, 0, 1));
	settle(handle);
	show_info(handle, 0);
	SHOW(votequorum_qdevice_poll(handle, "one", 1, last_ring));
	settle(handle);
	show_info(handle, 0);
	SHOW(votequorum_setvotes(handle, 0, 3));
	settle(handle);
	show_info(handle, 0);
	SHOW(votequorum_qdevice_poll(handle, "one", 0, last_ring));
	settle(handle);
	show_info(handle, 0);
	SHOW(votequorum_qdevice_master_wins(handle, "one", 1));
	settle(handle);
	SHOW(votequorum_qdevice_poll(handle, "one", 1, last_ring));
	settle(handle);
	show_info(handle, 0);
	SHOW(votequorum_setvotes(handle, 0, 0));
	settle(handle);
	SHOW(votequorum_setexpected(handle, 2));
	settle(handle);
	show_info(handle, 0);
	SHOW(votequorum_qdevice_unregister(handle, "one"));
	settle(handle);
	show_info(handle, 0);
	return 0;
}
