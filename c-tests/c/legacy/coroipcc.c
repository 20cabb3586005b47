/*
 * Tests libcoroipcc, the low-level IPC library of corosync 1. evensong provides it only as a stub: connecting always
 * fails, and the other functions return CS_ERR_BAD_HANDLE.
 *
 * The program is built twice, and both builds must print the same. One uses evensong's header. The other, with -DFACTS,
 * uses only the ABI measured on the historical library: handles and sizes are 8 bytes, and service numbers and results
 * are ints.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>

#ifdef FACTS
#include "placed.h"
#define WORD unsigned long
extern WORD coroipcc_service_connect(const char *name, WORD service, WORD request, WORD response, WORD dispatch, void *handle);
extern WORD coroipcc_service_disconnect(WORD handle);
extern WORD coroipcc_fd_get(WORD handle, void *fd);
extern WORD coroipcc_dispatch_get(WORD handle, void *buffer, WORD timeout);
extern WORD coroipcc_dispatch_put(WORD handle);
extern WORD coroipcc_dispatch_flow_control_get(WORD handle, void *state);
extern WORD coroipcc_msg_send_reply_receive(WORD handle, const void *iov, WORD count, void *answer, WORD len);
extern WORD coroipcc_msg_send_reply_receive_in_buf_get(WORD handle, const void *iov, WORD count, void *answer);
extern WORD coroipcc_msg_send_reply_receive_in_buf_put(WORD handle);
extern WORD coroipcc_zcb_alloc(WORD handle, void *buffer, WORD size, WORD header);
extern WORD coroipcc_zcb_free(WORD handle, void *buffer);
extern WORD coroipcc_zcb_msg_send_reply_receive(WORD handle, void *msg, void *answer, WORD len);
#define INT(value) poisoned(value)
enum { TRY_AGAIN = 6, INVALID_PARAM = 7, BAD_HANDLE = 9, NOT_EXIST = 12 };
#else
#include <corosync/coroipcc.h>
#define INT(value) (value)
enum {
	TRY_AGAIN = CS_ERR_TRY_AGAIN,
	INVALID_PARAM = CS_ERR_INVALID_PARAM,
	BAD_HANDLE = CS_ERR_BAD_HANDLE,
	NOT_EXIST = CS_ERR_NOT_EXIST,
};
#endif

static const char *error_name(int error)
{
	switch (error) {
	case TRY_AGAIN:
		return "TRY_AGAIN";
	case INVALID_PARAM:
		return "INVALID_PARAM";
	case BAD_HANDLE:
		return "BAD_HANDLE";
	case NOT_EXIST:
		return "NOT_EXIST";
	default:
		return "a number without a name";
	}
}

#define SAY(text, call) printf("%s: %s\n", text, error_name((int)(call)))

int main(void)
{
	uint64_t handle = 0;
	unsigned int state = 0;
	void *memory = NULL;
	char answer[24];
	struct iovec part = {answer, sizeof(answer)};
	int fd = -1;

	/* The second argument is the service number; 8 is cpg. */
	SAY("a plug-in's service", coroipcc_service_connect("corosync.ipc", INT(10), 8192, 8192, 8192, &handle));
	SAY("the groups' service", coroipcc_service_connect("corosync.ipc", INT(8), 8192, 8192, 8192, &handle));
	SAY("another socket", coroipcc_service_connect("mine.ipc", INT(8), 8192, 8192, 8192, &handle));
	SAY("no socket", coroipcc_service_connect(NULL, INT(8), 8192, 8192, 8192, &handle));
	SAY("null handle pointer", coroipcc_service_connect("corosync.ipc", INT(8), 8192, 8192, 8192, NULL));
	SAY("disconnect", coroipcc_service_disconnect(handle));
	SAY("descriptor", coroipcc_fd_get(handle, &fd));
	SAY("dispatch", coroipcc_dispatch_get(handle, &memory, INT(-1)));
	SAY("dispatched", coroipcc_dispatch_put(handle));
	SAY("flow control", coroipcc_dispatch_flow_control_get(handle, &state));
	SAY("ask", coroipcc_msg_send_reply_receive(handle, &part, INT(1), answer, sizeof(answer)));
	SAY("ask in place", coroipcc_msg_send_reply_receive_in_buf_get(handle, &part, INT(1), &memory));
	SAY("asked in place", coroipcc_msg_send_reply_receive_in_buf_put(handle));
	/* In these three labels, "memory" is a zero-copy buffer. */
	SAY("memory", coroipcc_zcb_alloc(handle, &memory, 4096, 16));
	SAY("no memory", coroipcc_zcb_free(handle, memory));
	SAY("zero-copy request", coroipcc_zcb_msg_send_reply_receive(handle, memory, answer, sizeof(answer)));
	printf("%s was written\n", handle || fd != -1 || state || memory ? "SOMETHING" : "nothing");
	setenv("EVENSONG_RUN_DIR", "/nonexistent", 1);
	SAY("without a daemon", coroipcc_service_connect("corosync.ipc", INT(8), 8192, 8192, 8192, &handle));
	return 0;
}
