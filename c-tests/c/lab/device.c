/* device VOTE: a quorum device that casts its vote (1), withholds it (0), or only unregisters (u). */
#include <corosync/votequorum.h>
#include <stddef.h>
#include <unistd.h>

static votequorum_ring_id_t ring;

static void on_nodes(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t id, uint32_t count,
		     uint32_t nodes[])
{
	(void)handle, (void)context, (void)count, (void)nodes;
	ring = id;
}

int main(int argc, char **argv)
{
	votequorum_callbacks_t callbacks = {.votequorum_nodelist_notify_fn = on_nodes};
	votequorum_handle_t handle;

	if (argc != 2 || votequorum_initialize(&handle, &callbacks) != CS_OK ||
	    votequorum_trackstart(handle, 0, CS_TRACK_CHANGES) != CS_OK)
		return 1;
	if (argv[1][0] == 'u')
		return votequorum_qdevice_unregister(handle, "lab") != CS_OK;
	while (votequorum_qdevice_register(handle, "lab") != CS_OK)
		usleep(100000);
	while (votequorum_dispatch(handle, CS_DISPATCH_ALL) == CS_OK) {
		votequorum_qdevice_poll(handle, "lab", argv[1][0] == '1', ring);
		usleep(100000);
	}
	return 2;
}
