/*
 * Kills the daemon, and prints the results of libsam calls in processes that use the cmap or the quorum policy. The
 * scenarios start together and then continue one at a time.
 */
#include "scenes.h"
#include "kill.h"

#include <corosync/cmap.h>

static int turn[2];

/* Blocks until the parent has killed the daemon and lets this scenario continue. */
static void wait_for_turn(void)
{
	char byte;

	if (read(turn[0], &byte, 1) != 1)
		exit(99);
}

static unsigned int start(int interval, int policy)
{
	unsigned int instance = 0;
	cs_error_t error;

	if (sam_initialize(interval, (sam_recovery_policy_t)policy) != CS_OK)
		exit(98);
	error = sam_register(&instance);
	if (error != CS_OK) {
		SAY("sam_register", error);
		exit(97);
	}
	if (instance == 1 && sam_start() != CS_OK)
		exit(96);
	return instance;
}

static int in_the_map(void)
{
	start(0, SAM_RECOVERY_POLICY_RESTART | SAM_RECOVERY_POLICY_CMAP);
	wait_for_turn();
	SHOW(sam_hc_send());
	SHOW(sam_data_store("x", 1));
	SHOW(sam_warn_signal_set(SIGTERM));
	SHOW(sam_stop());
	SHOW(sam_finalize());
	SHOW(sam_hc_send());
	return 3;
}

static int marked(void)
{
	start(0, SAM_RECOVERY_POLICY_RESTART | SAM_RECOVERY_POLICY_CMAP);
	wait_for_turn();
	sam_mark_failed();
	wait_for_signal();
	return 0;
}

/*
 * The first instance of the process only waits. libsam restarts it once the daemon is dead, and the second instance
 * makes the calls.
 */
static int with_quorum(void)
{
	if (start(0, SAM_RECOVERY_POLICY_QUORUM_RESTART) == 2) {
		wait_for_turn();
		SHOW(sam_start());
		SHOW(sam_start());
		SHOW(sam_data_store("x", 1));
		return 4;
	}
	wait_for_signal();
	return 0;
}

/* Calls sam_initialize only after the daemon has been killed. */
static int late(void)
{
	wait_for_turn();
	SHOW(sam_initialize(0, SAM_RECOVERY_POLICY_QUORUM_QUIT));
	SHOW(sam_initialize(0, SAM_RECOVERY_POLICY_QUIT | SAM_RECOVERY_POLICY_CMAP));
	SHOW(sam_initialize(0, (sam_recovery_policy_t)0));
	SHOW(sam_register(NULL));
	SHOW(sam_register(NULL));
	SHOW(sam_data_store("x", (size_t)-1));
	return 5;
}

int main(void)
{
	static const struct {
		const char *title;
		int (*body)(void);
	} scenarios[] = {
		{"cmap policy", in_the_map}, {"marked as failed", marked}, {"quorum policy", with_quorum},
		{"initialize without a daemon", late}};
	enum { COUNT = sizeof(scenarios) / sizeof(scenarios[0]) };
	int turns[COUNT][2], status, fd = -1;
	pid_t pids[COUNT];
	cmap_handle_t map;

	begin();
	for (int i = 0; i < COUNT; i++) {
		if (pipe(turns[i]) != 0)
			return 1;
		pids[i] = fork();
		if (pids[i] == 0) {
			memcpy(turn, turns[i], sizeof(turn));
			alarm(20);
			exit(scenarios[i].body());
		}
	}
	usleep(500000);
	cmap_initialize(&map);
	cmap_fd_get(map, &fd);
	kill_daemon(fd);
	usleep(100000);
	for (int i = 0; i < COUNT; i++) {
		section(scenarios[i].title);
		fflush(stdout);
		if (write(turns[i][1], "go", 2) != 2)
			return 1;
		waitpid(pids[i], &status, 0);
		printf("ended by %d with %d\n", WIFSIGNALED(status) ? WTERMSIG(status) : 0, WEXITSTATUS(status));
	}
	return 0;
}
