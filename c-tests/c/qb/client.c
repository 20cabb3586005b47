/*
 * client MODE [ARGUMENT...]
 *
 * A client that is linked with corosync's own libcpg and libqb, to test evensong's support for the libqb IPC protocol.
 * It runs the scenario MODE (see run()) and prints the name of the resulting error code.
 */
#include "../behaviour/observe.h"
#include <assert.h>
#include <fcntl.h>
#include <qb/qbipcc.h>
#include <signal.h>
#include <sys/wait.h>

static char data[5000000];
static int received;

/* Replaces the C library's sysconf, so that libqb rounds its ring buffers to the page size in $CLIENT_PAGE_SIZE. */
long sysconf(int name)
{
	extern long __sysconf(int);
	const char *size = name == _SC_PAGESIZE ? getenv("CLIENT_PAGE_SIZE") : NULL;

	return size ? atol(size) : __sysconf(name);
}

/* Asserts that a message starts with the next sequence number, and that the rest of it matches `data`. */
static void verify(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	(void)handle, (void)node, (void)pid;
	assert(group->length == 2 && memcmp(group->value, "qb", 2) == 0);
	assert(memcmp(msg, &received, 4) == 0 && memcmp((char *)msg + 4, data + 4, len - 4) == 0);
	received++;
}

static cpg_callbacks_t verifying = {verify, NULL}, ignoring;

static cs_error_t send_numbered(cpg_handle_t handle, int number, size_t len)
{
	struct iovec part = {memcpy(data, &number, 4), len};

	return cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);
}

static cs_error_t send_zero_copy(cpg_handle_t handle, int number, size_t len)
{
	cs_error_t error;
	void *buffer;

	assert(cpg_zcb_alloc(handle, len, &buffer) == CS_OK);
	memcpy(buffer, memcpy(data, &number, 4), len);
	error = cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, buffer, len);
	assert(cpg_zcb_free(handle, buffer) == CS_OK);
	return error;
}

static void receive(cpg_handle_t handle, int count)
{
	while (received < count)
		assert(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
}

/* Prints "ready", and waits until the test writes to standard input or closes it. */
static void pause_for_test(void)
{
	puts("ready");
	getchar();
}

/* Sends all messages before it reads any. The daemon must then drain the backlog although no more requests arrive. */
static cs_error_t echo(void)
{
	/* 1047552 bytes is the longest message that needs no fragments. */
	static const size_t sizes[] = {4, 1047552, 1047553, sizeof(data), 1001};
	cpg_handle_t handle = joined(&verifying, "qb");

	for (int i = 0; i < 20000; i++)
		while ((i == 1 ? send_zero_copy : send_numbered)(handle, i, i < 10 ? sizes[i % 5] : 65) != CS_OK)
			usleep(100);
	assert(send_zero_copy(handle, 0, 1047553) == CS_ERR_TOO_BIG);
	receive(handle, 20000);
	pause_for_test();
	return cpg_finalize(handle);
}

/* Sends enough messages to wrap around the request and event ring buffers several times. */
static cs_error_t wrap(void)
{
	struct cpg_name group = named("qb");
	cpg_handle_t handle;
	cs_error_t error;

	fill(data, sizeof(data), 1);
	assert(cpg_initialize(&handle, &verifying) == CS_OK);
	if ((error = cpg_join(handle, &group)) != CS_OK)
		return error;
	for (int i = 0; i < 600; i++) {
		while ((error = send_numbered(handle, i, 10000)) == CS_ERR_TRY_AGAIN)
			usleep(100);
		assert(error == CS_OK);
		receive(handle, i + 1);
	}
	return cpg_finalize(handle);
}

/* Sends without reading until its own backlog of 8 MiB blocks it. Calls must still return, and nothing may be lost. */
static cs_error_t blocked(void)
{
	cpg_handle_t handle = joined(&verifying, "qb");
	unsigned int node;
	int sent = 0;

	for (;;) {
		while (send_numbered(handle, sent, 10000) == CS_OK)
			assert(++sent < 10000);
		while (cpg_local_get(handle, &node) == CS_ERR_TRY_AGAIN)
			usleep(1000);
		/* A refusal is attributed to the backlog only after 800 messages, which nearly fill it. */
		if (send_zero_copy(handle, sent, 10000) == CS_OK)
			sent++;
		else if (sent > 800)
			break;
	}
	receive(handle, sent);
	while (send_numbered(handle, sent, 100) != CS_OK)
		usleep(1000);
	receive(handle, sent + 1);
	return cpg_finalize(handle);
}

/* Starts clients that disconnect by cpg_finalize, by exiting, by SIGKILL, or before their first request. */
static cs_error_t churn(void)
{
	for (int i = 0, status; i < 60; i++) {
		cpg_handle_t handle;
		void *buffer;

		if (fork() != 0) {
			assert(wait(&status) > 0 && status == (i % 4 == 2 ? SIGKILL : 0));
			continue;
		}
		if (i % 4 == 3)
			_exit(cpg_initialize(&handle, &ignoring) != CS_OK);
		handle = joined(&ignoring, "churn");
		assert(cpg_zcb_alloc(handle, 100, &buffer) == CS_OK && send_text(handle, "text") == CS_OK);
		if (i % 4 == 2)
			raise(SIGKILL);
		_exit(i % 4 == 0 && cpg_finalize(handle) != CS_OK);
	}
	return CS_OK;
}

/* Truncates or overwrites this client's ring buffer file whose path contains `name`, while a message is queued. */
static cs_error_t damage(const char *name, int truncate)
{
	struct cpg_name group = named("damage");
	char line[512], *path = NULL;
	cpg_handle_t handle;
	struct pollfd socket = {0};
	unsigned int node;
	FILE *maps;
	int file;

	assert(cpg_initialize(&handle, &ignoring) == CS_OK && (maps = fopen("/proc/self/maps", "r")));
	while (!path && fgets(line, sizeof(line), maps))
		path = strstr(line, name) ? strtok(strchr(line, '/'), "\n") : NULL;
	assert(path && (file = open(path, O_RDWR)) >= 0 && cpg_join(handle, &group) == CS_OK);
	socket.fd = fd_of(handle);
	/* The test now pauses the daemon, so the message is still queued when the damage is done. */
	pause_for_test();
	assert(send_numbered(handle, 0, 900000) == CS_OK);
	/* A synchronous call makes the daemon use the response ring buffer. The call blocks, so a child makes it. */
	if (strstr(name, "response") && fork() == 0) {
		signal(SIGBUS, _exit);
		_exit(cpg_local_get(handle, &node));
	}
	/* In the file with a ring buffer's header, 8248 bytes cover all fields through the flow control word. */
	assert(truncate ? ftruncate(file, 0) == 0 : write(file, memset(data, 0x7f, 8248), 8248) == 8248);
	puts("ready");
	assert(poll(&socket, 1, -1) == 1);
	return CS_OK;
}

/* Sends one raw request that names `path` as a zero-copy file. Returns CS_ERR_LIBRARY if the daemon disconnects. */
static cs_error_t raw(int id, size_t size, const char *path)
{
	struct {
		struct qb_ipc_request_header header;
		size_t size;
		char path[128];
	} request = {{id, (int)size}, 4, ""};
	qb_ipcc_connection_t *connection = qb_ipcc_connect("cpg", 1 << 20);
	struct qb_ipc_response_header response;

	strncpy(request.path, path, sizeof(request.path) - 1);
	assert(connection);
	qb_ipcc_send(connection, &request, size);
	while (qb_ipcc_is_connected(connection))
		if (qb_ipcc_recv(connection, &response, sizeof(response), 10) > 0)
			return (cs_error_t)response.error;
	return CS_ERR_LIBRARY;
}

static cs_error_t run(char **words)
{
	cpg_handle_t handle;
	cs_error_t error;
	unsigned int node;

	if (!strcmp(words[0], "raw"))
		return raw(atoi(words[1]), (size_t)atoi(words[2]), words[3]);
	if (!strcmp(words[0], "truncate") || !strcmp(words[0], "overwrite"))
		return damage(words[1], words[0][0] == 't');
	if (!strcmp(words[0], "wrap"))
		return wrap();
	if (!strcmp(words[0], "churn"))
		return churn();
	if (!strcmp(words[0], "deaf")) {
		handle = joined(&ignoring, words[1]);
		pause_for_test();
		return cpg_dispatch(handle, CS_DISPATCH_ALL);
	}
	if ((error = cpg_initialize(&handle, &ignoring)) != CS_OK)
		return error;
	if (!strcmp(words[0], "connect")) {
		pause_for_test();
		return cpg_local_get(handle, &node);
	}
	cpg_finalize(handle);
	fill(data, sizeof(data), 1);
	return !strcmp(words[0], "blocked") ? blocked() : echo();
}

int main(int argc, char **argv)
{
	assert(argc > 1);
	setvbuf(stdout, NULL, _IOLBF, 0);
	puts(code(run(argv + 1)));
	return 0;
}
