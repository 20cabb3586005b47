/*
 * Registers a quorum device, calls votequorum_qdevice_poll once and exits. At the next membership change, votequorum
 * waits for another such call until the device's sync_timeout expires.
 */
#include <corosync/votequorum.h>
#include <stddef.h>

static votequorum_ring_id_t ring;

static void on_nodes(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t id, uint32_t count,
		     uint32_t nodes[])
{
	(void)handle, (void)context, (void)count, (void)nodes;
	ring = id;
}

int main(void)
{
	votequorum_callbacks_t callbacks = {.votequorum_nodelist_notify_fn = on_nodes};
	votequorum_handle_t handle;

	if (votequorum_initialize(&handle, &callbacks) != CS_OK ||
	    votequorum_trackstart(handle, 0, CS_TRACK_CHANGES) != CS_OK)
		return 1;
	while (!ring.seq)
		if (votequorum_dispatch(handle, CS_DISPATCH_ONE) != CS_OK)
			return 2;
	if (votequorum_qdevice_register(handle, "silent") != CS_OK)
		return 3;
	return votequorum_qdevice_poll(handle, "silent", 1, ring) == CS_OK ? 0 : 4;
}
