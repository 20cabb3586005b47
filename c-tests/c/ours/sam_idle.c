/*
 * Tests libsam with the quorum policy when the daemon dies after sam_stop. The monitoring parent process must stay
 * idle. With corosync's library it busy-loops.
 */
#include "../behaviour/scenes.h"
#include "../behaviour/kill.h"

#include <corosync/cmap.h>

static double seconds_used(pid_t pid)
{
	struct timespec used = {0, 0};
	clockid_t clock;

	if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0)
		printf("cannot read the parent's CPU clock\n");
	return (double)used.tv_sec + (double)used.tv_nsec / 1e9;
}

static int stopped(void)
{
	cmap_handle_t map;
	double before;
	int fd = -1;

	init_and_register(0, SAM_RECOVERY_POLICY_QUORUM_RESTART);
	SHOW(sam_start());
	SHOW(sam_stop());
	cmap_initialize(&map);
	cmap_fd_get(map, &fd);
	kill_daemon(fd);
	usleep(200000);
	before = seconds_used(getppid());
	usleep(500000);
	printf("the parent %s\n", seconds_used(getppid()) - before < 0.05 ? "rests" : "is busy");
	SHOW(sam_start());
	/* An arbitrary exit status, which the monitoring parent must pass on. */
	return 6;
}

int main(void)
{
	begin();
	scenario("daemon killed after sam_stop", stopped);
	return 0;
}
