/*
 * Uses libcpg as a plug-in does: loads, uses and unloads it repeatedly, both in a thread that exits after the dlclose
 * and in the main thread.
 */
#include "observe.h"
#include <dlfcn.h>
#include <pthread.h>

static void count_deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg,
			  size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)msg, (void)len;
	messages++;
}

static void *use(void *argument)
{
	cpg_callbacks_t callbacks = {count_deliver, NULL};
	struct cpg_name group = named("plugin");
	struct iovec part = {"message", 7};
	void *library = dlopen("libcpg.so.4", RTLD_NOW | RTLD_LOCAL);
	cpg_handle_t handle = 0;
	int until = messages + 1;

	if (!library) {
		printf("%s\n", dlerror());
		return NULL;
	}
#define CALL(name) ((__typeof__(&name))dlsym(library, #name))
	SAY("initialize", CALL(cpg_initialize)(&handle, &callbacks));
	SAY("join", CALL(cpg_join)(handle, &group));
	SAY("mcast", CALL(cpg_mcast_joined)(handle, CPG_TYPE_AGREED, &part, 1));
	while (messages < until && CALL(cpg_dispatch)(handle, CS_DISPATCH_ONE) == CS_OK)
		;
	SAY("finalize", CALL(cpg_finalize)(handle));
	printf("closed: %s\n", dlclose(library) == 0 ? "yes" : "no");
	wait_for_disconnect();
	return argument;
}

int main(void)
{
	pthread_t thread;

	begin();
	for (int i = 0; i < 3; i++) {
		section("dlopen and dlclose in a thread that exits");
		pthread_create(&thread, NULL, use, NULL);
		pthread_join(thread, NULL);
		section("dlopen and dlclose in the main thread");
		use(NULL);
	}
	printf("messages: %d\n", messages);
	return 0;
}
