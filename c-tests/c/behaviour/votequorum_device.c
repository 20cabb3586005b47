/*
 * Tests a quorum device on a single node: which handles and device names are accepted, how the device affects
 * votequorum_getinfo, and the notifications. It leaves the daemon's state unchanged.
 */
#include "votes.h"

int main(void)
{
	votequorum_handle_t handle = 0, other = 0;
	votequorum_ring_id_t old;
	char name[400];

	begin();
	SHOW(votequorum_initialize(&handle, &all));
	SHOW(votequorum_initialize(&other, NULL));
	SHOW(votequorum_trackstart(handle, 1, CS_TRACK_CHANGES));
	settle(handle);

	section("before the qdevice is registered");
	SHOW(votequorum_qdevice_poll(handle, "one", 1, last_ring));
	SHOW(votequorum_qdevice_master_wins(handle, "one", 1));
	SHOW(votequorum_qdevice_update(handle, "one", "two"));
	SHOW(votequorum_qdevice_unregister(handle, "one"));

	section("qdevice names");
	SHOW(votequorum_qdevice_register(handle, ""));
	memset(name, 'n', sizeof(name));
	name[VOTEQUORUM_QDEVICE_MAX_NAME_LEN] = 0;
	SAY("register with 255 characters", votequorum_qdevice_register(handle, name));
	name[VOTEQUORUM_QDEVICE_MAX_NAME_LEN - 1] = 0;
	SAY("register with 254 characters", votequorum_qdevice_register(handle, name));
	SAY("and rename", votequorum_qdevice_update(handle, name, "one"));
	settle(handle);
	show_info(handle, 0);

	section("register and poll");
	SHOW(votequorum_qdevice_register(handle, "one"));
	SHOW(votequorum_qdevice_register(other, "one"));
	SHOW(votequorum_qdevice_register(other, "two"));
	SHOW(votequorum_qdevice_poll(handle, "two", 1, last_ring));
	old = last_ring;
	/* Poll with an outdated ring id. */
	old.seq -= 4;
	SHOW(votequorum_qdevice_poll(handle, "one", 1, old));
	SHOW(votequorum_qdevice_poll(handle, "one", 0, last_ring));
	settle(handle);
	show_info(handle, 0);
	SHOW(votequorum_qdevice_poll(handle, "one", 5, last_ring));
	settle(handle);
	show_info(handle, 1);

	section("master_wins");
	SHOW(votequorum_qdevice_master_wins(handle, "two", 1));
	SHOW(votequorum_qdevice_master_wins(handle, "one", 1));
	settle(handle);
	show_info(handle, 0);
	SHOW(votequorum_qdevice_master_wins(handle, "one", 0));

	section("unregister and finalize");
	SHOW(votequorum_qdevice_unregister(other, "two"));
	SHOW(votequorum_qdevice_unregister(other, "one"));
	settle(handle);
	SHOW(votequorum_qdevice_unregister(other, "one"));
	show_info(handle, 0);
	SHOW(votequorum_finalize(other));
	SHOW(votequorum_finalize(handle));
	SHOW(votequorum_qdevice_register(handle, "one"));
	SHOW(votequorum_qdevice_register(handle, ""));
	SHOW(votequorum_qdevice_poll(handle, "one", 1, last_ring));
	return 0;
}
