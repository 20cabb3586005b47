/* Code that chatbench's clients and its TCP relay share: parameters, the message format, threads and socket I/O. */
#ifndef CHAT_H
#define CHAT_H

#include "bench.h"
#include <pthread.h>
#include <sys/socket.h>

#define CHAT_USERS 20
/* With this many rooms, the relay's connections, one per user, still fit the usual limit of 1024 descriptors. */
#define CHAT_ROOMS_MAX 50
#define CHAT_MESSAGES_MAX 10000

struct chat_message {
	uint32_t room, seat, number;
	char text[88];
};

static struct {
	struct bench_options options;
	unsigned int rooms, messages;
	int boost, nice;
} chat = {.rooms = 10, .messages = 100};

static inline void chat_require(int succeeded, const char *call)
{
	if (!succeeded)
		bench_fail(&chat.options, "%s: %s", call, strerror(errno));
}

static inline void chat_thread(void *(*run)(void *), void *argument)
{
	pthread_t thread;

	errno = pthread_create(&thread, NULL, run, argument);
	chat_require(errno == 0, "pthread_create");
}

/* Sleeps until the process is killed, which keeps the cost of exiting out of the measurement. */
static inline void __attribute__((noreturn)) chat_park(void)
{
	for (;;)
		pause();
}

/* Adds to the calling thread's nice value. On Linux, each thread has its own nice value. */
static inline void chat_nice(int increment)
{
	errno = 0;
	chat_require(nice(increment) != -1 || errno == 0, "-b above -N needs CAP_SYS_NICE");
}

static inline void chat_read(int socket, struct chat_message *message)
{
	errno = ECONNRESET;
	chat_require(recv(socket, message, sizeof(*message), MSG_WAITALL) == sizeof(*message), "recv");
}

static inline void chat_write(int socket, const struct chat_message *message)
{
	chat_require(send(socket, message, sizeof(*message), MSG_NOSIGNAL) == sizeof(*message), "send");
}

#endif
