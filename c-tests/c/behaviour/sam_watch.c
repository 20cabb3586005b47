/* Tests how libsam recovers processes that exit, are killed or stop sending health checks. */
#include "scenes.h"

static void on_signal(int number)
{
	if (write(STDOUT_FILENO, number == SIGTERM ? "warned by TERM\n" : "warned by USR1\n", 15) != 15)
		_exit(9);
}

static int quits(void)
{
	init_and_register(0, SAM_RECOVERY_POLICY_QUIT);
	SHOW(sam_start());
	return 7;
}

static int ends_unwatched(void)
{
	init_and_register(0, SAM_RECOVERY_POLICY_RESTART);
	return 8;
}

static int restarts(void)
{
	if (init_and_register(0, SAM_RECOVERY_POLICY_RESTART) == 4)
		return 4;
	SHOW(sam_start());
	kill(getpid(), SIGKILL);
	return 1;
}

/* The first instance sends no health check, so it receives the warning signal and is killed. The second one exits. */
static int silent(void)
{
	signal(SIGTERM, on_signal);
	if (init_and_register(300, SAM_RECOVERY_POLICY_RESTART) == 2)
		return 2;
	SHOW(sam_start());
	wait_for_signal();
	return 1;
}

static int silent_and_quits(void)
{
	signal(SIGUSR1, on_signal);
	SHOW(sam_initialize(300, SAM_RECOVERY_POLICY_QUIT));
	SHOW(sam_warn_signal_set(SIGUSR2));
	SHOW(sam_register(NULL));
	SHOW(sam_warn_signal_set(SIGUSR1));
	SHOW(sam_start());
	wait_for_signal();
	return 1;
}

/* Regular health checks prevent a recovery. After sam_stop, none are needed. */
static int sends_health_checks(void)
{
	init_and_register(400, SAM_RECOVERY_POLICY_QUIT);
	SHOW(sam_start());
	for (int i = 0; i < 12; i++) {
		usleep(100000);
		if (sam_hc_send() != CS_OK)
			return 1;
	}
	SHOW(sam_stop());
	usleep(900000);
	printf("no recovery after sam_stop, despite 900 ms without a health check\n");
	return 0;
}

static int health_checks;

/* The health check callback. It reports a failure from its fourth call on. */
static int check_health(void)
{
	return ++health_checks > 3;
}

/* The library's thread sends health checks for as long as the callback reports that the process is healthy. */
static int uses_health_callback(void)
{
	signal(SIGTERM, SIG_IGN);
	if (init_and_register(200, SAM_RECOVERY_POLICY_RESTART) == 2)
		return 2;
	SHOW(sam_hc_callback_register(NULL));
	SHOW(sam_hc_callback_register(check_health));
	SHOW(sam_hc_callback_register(check_health));
	SHOW(sam_start());
	for (;;) {
		usleep(1000);
		if (health_checks == 4) {
			health_checks = 5;
			printf("the callback has reported a failure\n");
		}
	}
}

int main(void)
{
	begin();
	scenario("exit with the quit policy", quits);
	scenario("exit before sam_start", ends_unwatched);
	scenario("restart after SIGKILL", restarts);
	scenario("restart after a missed health check", silent);
	scenario("missed health check with a custom warning signal", silent_and_quits);
	scenario("regular health checks", sends_health_checks);
	scenario("health check callback", uses_health_callback);
	return 0;
}
