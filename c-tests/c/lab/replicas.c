/*
 * replicas NAME... - joins the election of each name, prints "joined PID", and ends with its standard input.
 */
#include <stdio.h>
#include <unistd.h>

#include <evensong/replica.h>

static int on_loss(void *context, const evensong_loss_t *loss)
{
	(void)context, (void)loss;
	return EVENSONG_LOSS_CONTINUE;
}

int main(int argc, char **argv)
{
	evensong_election_options_t options = { .size = sizeof(options), .loss = on_loss };
	evensong_replica_handle_t handles[argc];

	for (int i = 1; i < argc; i++)
		if (evensong_election_initialize(&handles[i], argv[i], &options) != CS_OK)
			return 1;
	printf("joined %d\n", (int)getpid());
	fflush(stdout);
	while (getchar() != EOF)
		;
	for (int i = 1; i < argc; i++)
		if (evensong_replica_finalize(handles[i]) != CS_OK)
			return 1;
	return 0;
}
