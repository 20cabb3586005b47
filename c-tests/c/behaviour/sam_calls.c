/* Tests libsam: which calls are valid in which state, and that data from sam_data_store survives a restart. */
#include "scenes.h"

static int healthy(void)
{
	return 0;
}

static void everything(void)
{
	char data[8];
	size_t size = 77;

	SHOW(sam_start());
	SHOW(sam_stop());
	SHOW(sam_hc_send());
	SHOW(sam_hc_callback_register(healthy));
	SHOW(sam_mark_failed());
	SHOW(sam_warn_signal_set(SIGUSR1));
	SHOW(sam_data_getsize(&size));
	SHOW(sam_data_store("x", 1));
	SHOW(sam_data_restore(data, sizeof(data)));
}

/* Makes each call without a successful sam_register: before sam_initialize, after it, and after sam_finalize. */
static int before(void)
{
	everything();
	SHOW(sam_register(NULL));
	SHOW(sam_finalize());
	SHOW(sam_initialize(100, (sam_recovery_policy_t)0));
	SHOW(sam_initialize(100, (sam_recovery_policy_t)3));
	SHOW(sam_initialize(100, (sam_recovery_policy_t)0x21));
	SHOW(sam_initialize(100, SAM_RECOVERY_POLICY_QUIT));
	SHOW(sam_initialize(100, SAM_RECOVERY_POLICY_QUIT));
	everything();
	SHOW(sam_finalize());
	SHOW(sam_finalize());
	SHOW(sam_initialize(100, SAM_RECOVERY_POLICY_QUIT));
	everything();
	return 3;
}

/* Makes the calls in the child that sam_register forks. */
static int child(void)
{
	init_and_register(0, SAM_RECOVERY_POLICY_QUIT);
	SHOW(sam_register(NULL));
	SHOW(sam_hc_callback_register(healthy));
	SHOW(sam_hc_send());
	SHOW(sam_stop());
	SHOW(sam_mark_failed());
	SHOW(sam_start());
	SHOW(sam_start());
	SHOW(sam_hc_send());
	SHOW(sam_hc_callback_register(healthy));
	SHOW(sam_stop());
	SHOW(sam_stop());
	SHOW(sam_start());
	SHOW(sam_finalize());
	everything();
	return 5;
}

static void show_data(void)
{
	static char data[300000];
	size_t size = 77;

	SHOW(sam_data_getsize(&size));
	printf("size %zu\n", size);
	if (size > 0)
		SHOW(sam_data_restore(data, size - 1));
	memset(data, '.', 8);
	SHOW(sam_data_restore(data, sizeof(data)));
	printf("sum %08x\n", checksum(data, size ? size : 8));
}

static int data(void)
{
	static char large[250000];
	unsigned int instance;

	SHOW(sam_initialize(0, SAM_RECOVERY_POLICY_RESTART));
	SHOW(sam_data_getsize(NULL));
	SHOW(sam_data_restore(NULL, 7));
	SHOW(sam_data_store("from the start", 14));
	SAY("sam_register", sam_register(&instance));
	printf("instance %u\n", instance);
	show_data();
	fill(large, sizeof(large), instance);
	if (instance == 1) {
		SHOW(sam_data_store(large, sizeof(large)));
		show_data();
	} else if (instance == 2) {
		SHOW(sam_data_store("small", 5));
		SHOW(sam_data_store(NULL, 5));
	} else {
		return 0;
	}
	SHOW(sam_start());
	return 6;
}

int main(void)
{
	begin();
	scenario("calls without sam_register, and after sam_finalize", before);
	scenario("calls after sam_register", child);
	scenario("stored data survives a restart", data);
	return 0;
}
