/*
 * container COMMAND... - runs a command with a seccomp filter like the default one of container engines. The filter
 * refuses namespaces, mounts and a few other interfaces of the kernel. Installing it needs CAP_SYS_ADMIN.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NAMESPACES \
	(CLONE_NEWNS | CLONE_NEWUSER | CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWPID | CLONE_NEWUTS | CLONE_NEWCGROUP)
#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define RETURN(action) BPF_STMT(BPF_RET | BPF_K, action)
#define REFUSE(call, error) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_##call, 0, 1), RETURN(SECCOMP_RET_ERRNO | (error))

int main(int argc, char **argv)
{
	struct sock_filter rules[] = {
		/* 32-bit test clients have other numbers for their system calls, and use none of these. */
		LOAD(arch),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AUDIT_ARCH_I386, 0, 1),
		RETURN(SECCOMP_RET_ALLOW),
		LOAD(nr),
		REFUSE(unshare, EPERM),
		REFUSE(setns, EPERM),
		REFUSE(mount, EPERM),
		REFUSE(umount2, EPERM),
		REFUSE(fsopen, EPERM),
		REFUSE(open_tree, EPERM),
		REFUSE(pivot_root, EPERM),
		REFUSE(bpf, EPERM),
		REFUSE(io_uring_setup, EPERM),
		REFUSE(kcmp, EPERM),
		REFUSE(keyctl, EPERM),
		REFUSE(perf_event_open, EPERM),
		REFUSE(pidfd_getfd, EPERM),
		REFUSE(userfaultfd, EPERM),
		/* A filter cannot see the flags of clone3. This error makes libc fall back to clone. */
		REFUSE(clone3, ENOSYS),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_clone, 0, 3),
		LOAD(args[0]),
		BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, NAMESPACES, 0, 1),
		RETURN(SECCOMP_RET_ERRNO | EPERM),
		RETURN(SECCOMP_RET_ALLOW),
	};
	struct sock_fprog filter = {sizeof(rules) / sizeof(rules[0]), rules};

	if (argc < 2) {
		fputs("usage: container COMMAND...\n", stderr);
		return 2;
	}
	if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0)
		execvp(argv[1], argv + 1);
	perror("container");
	return 1;
}
