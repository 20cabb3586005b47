/*
 * Calls every function of the libsam of corosync 1, in valid and invalid states.
 *
 * The program is built twice, and both builds must print the same. One uses evensong's header. The other, with -DFACTS,
 * uses only the ABI measured on the historical library: the policies are 1 (quit) and 2 (restart), and numeric
 * arguments and results are ints.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#ifdef FACTS
#include "placed.h"
extern unsigned long sam_initialize(unsigned long interval, unsigned long policy);
extern unsigned long sam_finalize(void);
extern unsigned long sam_register(void *instance);
extern unsigned long sam_start(void);
extern unsigned long sam_stop(void);
extern unsigned long sam_hc_send(void);
extern unsigned long sam_hc_callback_register(int (*callback)(void));
extern unsigned long sam_warn_signal_set(unsigned long number);
#define INT(value) poisoned(value)
#define POLICY(value) poisoned(value)
enum { OK = 1, INVALID_PARAM = 7, BAD_HANDLE = 9, QUIT = 1, RESTART = 2 };

static int edge_register(unsigned int *instance)
{
	ANSWERED(sam_register(out), instance, 4);
}
#else
#include <corosync/sam.h>
#define INT(value) (value)
#define POLICY(value) ((sam_recovery_policy_t)(value))
enum {
	OK = CS_OK,
	INVALID_PARAM = CS_ERR_INVALID_PARAM,
	BAD_HANDLE = CS_ERR_BAD_HANDLE,
	QUIT = SAM_RECOVERY_POLICY_QUIT,
	RESTART = SAM_RECOVERY_POLICY_RESTART,
};
#define edge_register sam_register
#endif

static const char *error_name(int error)
{
	return error == OK ? "OK" : error == INVALID_PARAM ? "INVALID_PARAM" : error == BAD_HANDLE ? "BAD_HANDLE" : "ANOTHER";
}

#define SAY(text, call) printf("%s: %s\n", text, error_name((int)(call)))

static int healthy(void)
{
	return 0;
}

static void warned(int number)
{
	(void)number;
	/* This runs in the instance that missed its health check and is about to be killed. */
	if (write(1, "  warned\n", 9) != 9)
		abort();
	_exit(3);
}

int main(void)
{
	unsigned int instance = 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	alarm(60);
	SAY("register too early", edge_register(&instance));
	SAY("start too early", sam_start());
	SAY("stop too early", sam_stop());
	SAY("health check too early", sam_hc_send());
	SAY("callback too early", sam_hc_callback_register(healthy));
	SAY("signal too early", sam_warn_signal_set(INT(SIGUSR1)));
	SAY("finalize too early", sam_finalize());
	SAY("no such policy", sam_initialize(INT(200), POLICY(0)));
	SAY("no such policy", sam_initialize(INT(200), POLICY(3)));
	SAY("initialize", sam_initialize(INT(200), POLICY(RESTART)));
	SAY("again", sam_initialize(INT(200), POLICY(QUIT)));
	SAY("signal", sam_warn_signal_set(INT(SIGUSR1)));
	SAY("register", edge_register(&instance));
	printf("instance %u\n", instance);
	signal(SIGUSR1, warned);
	if (instance == 1) {
		SAY("start", sam_start());
		SAY("health check", sam_hc_send());
		/* Send no more health checks, so that libsam terminates this instance. */
		for (;;)
			pause();
	}
	SAY("register twice", edge_register(&instance));
	SAY("callback", sam_hc_callback_register(healthy));
	SAY("start", sam_start());
	SAY("start twice", sam_start());
	/* Sleep for longer than the health check interval. The registered callback keeps the process alive. */
	usleep(600000);
	SAY("stop", sam_stop());
	SAY("stop twice", sam_stop());
	SAY("finalize", sam_finalize());
	SAY("finalize twice", sam_finalize());
	return 0;
}
