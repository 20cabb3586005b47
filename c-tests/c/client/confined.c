/*
 * Uses the libraries under a seccomp filter that kills the process at any system call but its own and those that
 * ALLOWED lists. It also checks that a core dump would leave out the shared memory.
 */
#include "../behaviour/observe.h"
#include <corosync/cmap.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#define ALLOW(number) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),

static void confine(void)
{
	struct sock_filter rules[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
#include ALLOWED
		/* The program's own calls. */
		ALLOW(SYS_write) ALLOW(SYS_clone) ALLOW(SYS_set_robust_list) ALLOW(SYS_wait4) ALLOW(SYS_exit_group)
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
	};
	struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};

	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter))
		exit(2);
}

static void show_dump_flag(void)
{
	FILE *maps = fopen("/proc/self/smaps", "r");
	char line[512];
	int is_ours = 0;

	while (fgets(line, sizeof line, maps)) {
		is_ours |= strstr(line, "memfd:evensong") != NULL;
		if (is_ours && !strncmp(line, "VmFlags:", 8)) {
			printf("the buffers are %s core dumps\n", strstr(line, " dd") ? "left out of" : "in");
			is_ours = 0;
		}
	}
	fclose(maps);
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	int status = -1;

	(void)handle, (void)group, (void)node, (void)pid, (void)msg, (void)len;
	if (fork() == 0)
		_exit(0);
	wait(&status);
	messages += status == 0;
}

int main(void)
{
	static char payload[3 << 20];
	cpg_callbacks_t callbacks = {deliver, NULL};
	struct cpg_name group = named("confined");
	cpg_handle_t handle;
	cmap_handle_t map;
	uint32_t token;
	void *buffer;

	begin();
	handle = joined(&callbacks, "dumped");
	show_dump_flag();
	cpg_finalize(handle);

	confine();
	handle = joined(&callbacks, "confined");
	for (size_t len = 3; len <= sizeof payload; len *= 32) {
		send_bytes(handle, payload, len);
		for (int before = messages; messages == before;)
			cpg_dispatch(handle, CS_DISPATCH_ONE);
	}
	printf("%d messages\n", messages);
	SHOW(cpg_zcb_alloc(handle, sizeof payload, &buffer));
	SHOW(cpg_leave(handle, &group));
	SHOW(cpg_finalize(handle));
	SHOW(cmap_initialize(&map));
	SHOW(cmap_get_uint32(map, "runtime.config.totem.token", &token));
	SHOW(cmap_finalize(map));
	return 0;
}
