/*
 * fragments: sends one message of 4 MiB while another thread floods the same handle with small ones. Prints the
 * kilobytes of small messages that were accepted meanwhile.
 */
#include "../behaviour/observe.h"
#include <pthread.h>
#include <stdatomic.h>

static cpg_handle_t handle;
static char payload[4 << 20];
static atomic_int accepted, is_over;

static void *dispatch(void *unused)
{
	cpg_dispatch(handle, CS_DISPATCH_BLOCKING);
	return unused;
}

static void *flood(void *unused)
{
	/* The large message goes first, since it would be refused behind a backlog. */
	usleep(100000);
	while (!is_over)
		accepted += cpg_mcast_joined(handle, CPG_TYPE_AGREED, &(struct iovec){payload, 1024}, 1) == CS_OK;
	return unused;
}

int main(void)
{
	pthread_t reader, flooder;
	cs_error_t result;

	handle = joined(&(cpg_callbacks_t){NULL, NULL}, "fragments");
	/* Wait for the join. Its delivery between two fragments would interrupt the large message. */
	cpg_dispatch(handle, CS_DISPATCH_ONE);
	if (pthread_create(&reader, NULL, dispatch, NULL) || pthread_create(&flooder, NULL, flood, NULL))
		return 2;
	result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &(struct iovec){payload, sizeof payload}, 1);
	printf("%d\n", accepted);
	if (result != CS_OK)
		fprintf(stderr, "the large message failed: %s\n", code(result));
	is_over = 1;
	pthread_join(flooder, NULL);
	return result != CS_OK;
}
