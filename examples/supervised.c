/* supervised - crashes once, and resumes its work after a restart. */
#include <stdio.h>
#include <stdlib.h>
#include <corosync/corotypes.h>
#include <corosync/sam.h>

static void must(cs_error_t error, const char *call)
{
	if (error == CS_OK)
		return;
	fprintf(stderr, "%s: %s\n", call, cs_strerror(error));
	sam_finalize();
	exit(1);
}

int main(void)
{
	unsigned int instance, step = 0;

	must(sam_initialize(10000, SAM_RECOVERY_POLICY_RESTART),
		"initialize");
	/* Each restart returns from this call again. */
	must(sam_register(&instance), "register");
	must(sam_data_restore(&step, sizeof(step)), "data_restore");
	must(sam_start(), "start");
	while (step < 4) {
		printf("instance %u: step %u\n", instance, ++step);
		fflush(stdout);
		must(sam_data_store(&step, sizeof(step)), "data_store");
		must(sam_hc_send(), "hc_send");
		if (step == 2)
			_Exit(1); /* The crash. */
	}
	must(sam_finalize(), "finalize");
	return 0;
}
