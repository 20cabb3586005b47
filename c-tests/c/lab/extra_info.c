/*
 * Tests the extra node information of quorum devices (votequorum_set_qdevice_extra_info and its getter). Reads the
 * commands "register", "unregister", "set SIZE" and "get NODE" from standard input, and prints each result and each
 * callback. The callback must receive the context that was passed to votequorum_trackstart.
 */
#include <assert.h>
#include <corosync/votequorum.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

static unsigned char pattern[VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE + 1];

static void on_info(votequorum_handle_t handle, uint64_t context, uint32_t node, uint32_t size, void *info)
{
	(void)handle;
	assert(context == 7 && (size == 0 || memcmp(info, pattern, size) == 0));
	printf("event %u %u\n", node, size);
}

static void get(votequorum_handle_t handle, unsigned int node)
{
	unsigned char copy[VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE];
	struct votequorum_info info = {0};
	uint32_t size = 0;
	cs_error_t error = votequorum_get_qdevice_extra_info(handle, node, &size, copy);

	assert(memcmp(copy, pattern, size) == 0);
	assert(votequorum_get_qdevice_extra_info(handle, node, NULL, copy) == CS_ERR_INVALID_PARAM);
	assert(votequorum_get_qdevice_extra_info(handle, node, &size, NULL) == CS_ERR_INVALID_PARAM);
	votequorum_getinfo(handle, node, &info);
	printf("result %d size %u flag %d\n", error, size, !!(info.flags & VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO));
}

int main(void)
{
	votequorum_model_v1_data_t model = {.model = VOTEQUORUM_MODEL_V1, .votequorum_qdevice_extra_info_fn = on_info};
	struct pollfd entries[] = {{0, POLLIN, 0}, {-1, POLLIN, 0}};
	votequorum_handle_t handle;
	unsigned int number;
	char line[64];

	setvbuf(stdin, NULL, _IONBF, 0);
	setvbuf(stdout, NULL, _IOLBF, 0);
	for (size_t at = 0; at < sizeof(pattern); at++)
		pattern[at] = at % 251;
	assert(votequorum_model_initialize(&handle, &model) == CS_OK);
	assert(votequorum_trackstart(handle, 7, CS_TRACK_CHANGES) == CS_OK);
	assert(votequorum_fd_get(handle, &entries[1].fd) == CS_OK);
	while (poll(entries, 2, -1) > 0 && votequorum_dispatch(handle, CS_DISPATCH_ALL) == CS_OK) {
		if (!entries[0].revents)
			continue;
		if (!fgets(line, sizeof(line), stdin))
			return 0;
		if (sscanf(line, "get %u", &number) == 1)
			get(handle, number);
		else if (sscanf(line, "set %u", &number) == 1)
			printf("result %d\n", votequorum_set_qdevice_extra_info(handle, number, pattern));
		else if (line[0] == 'r')
			printf("result %d\n", votequorum_qdevice_register(handle, "one"));
		else
			printf("result %d\n", votequorum_qdevice_unregister(handle, "one"));
	}
	return 1;
}
