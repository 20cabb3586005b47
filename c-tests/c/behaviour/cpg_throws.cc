/*
 * A C++ exception that a callback throws propagates through cpg_dispatch. The next dispatch continues with the
 * following event.
 */
#include <corosync/cpg.h>
#include <cstdio>
#include <cstring>
#include <string>
#include <unistd.h>

static int delivered;

static void deliver(cpg_handle_t, const cpg_name *, uint32_t, uint32_t, void *message, size_t len)
{
	std::string text(static_cast<char *>(message), len);

	std::printf("  deliver %s\n", text.c_str());
	if (++delivered % 2)
		throw text;
}

static void change(cpg_handle_t, const cpg_name *, const cpg_address *, size_t members, const cpg_address *, size_t left,
		   const cpg_address *, size_t joined)
{
	std::printf("  change: %zu members, %zu left, %zu joined\n", members, left, joined);
	throw 5;
}

int main()
{
	cpg_callbacks_t callbacks = {deliver, change};
	cpg_handle_t handle;
	cpg_name group = {};

	setvbuf(stdout, nullptr, _IOLBF, 0);
	alarm(25);
	group.length = 6;
	std::memcpy(group.value, "throws", 6);
	std::printf("%d\n", cpg_initialize(&handle, &callbacks));
	std::printf("%d\n", cpg_join(handle, &group));
	for (char text[] = "m0"; text[1] < '7'; text[1]++) {
		iovec part = {text, 2};
		std::printf("%d\n", cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1));
	}
	while (delivered < 7) {
		try {
			cpg_dispatch(handle, delivered < 4 ? CS_DISPATCH_ONE : CS_DISPATCH_ALL);
		} catch (const std::string &text) {
			std::printf("caught %s\n", text.c_str());
		} catch (int number) {
			std::printf("caught %d\n", number);
		}
	}
	std::printf("%d\n", cpg_finalize(handle));
	return 0;
}
