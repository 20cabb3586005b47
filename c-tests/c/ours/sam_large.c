/*
 * Calls sam_data_store with impossible sizes, such as an error result of -1 that a program passes as a size. corosync's
 * library then reads beyond the end of the data, and sends those bytes to the monitoring parent, which interprets them
 * as commands.
 */
#include "../behaviour/scenes.h"

static int stores(void)
{
	char data[4] = "";

	SHOW(sam_initialize(0, SAM_RECOVERY_POLICY_QUIT));
	SHOW(sam_data_store("abc", 4));
	SHOW(sam_data_store("x", (size_t)-1));
	SHOW(sam_register(NULL));
	SHOW(sam_data_store("x", (size_t)-1));
	SHOW(sam_data_store("x", (size_t)1 << 62));
	SHOW(sam_data_restore(data, sizeof(data)));
	printf("%s\n", data);
	/* An arbitrary exit status, which the monitoring parent must pass on. */
	return 3;
}

int main(void)
{
	begin();
	scenario("sam_data_store with invalid sizes", stores);
	return 0;
}
