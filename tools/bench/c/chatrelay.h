/*
 * The TCP chat server that chatbench compares cpg with; it runs on the loopback interface. Each connection has two
 * threads. One appends the user's messages to the room's log. The other sends that user the messages of the room's
 * other users, with one system call per message.
 */
#ifndef CHATRELAY_H
#define CHATRELAY_H

#include "chat.h"
#include <netinet/in.h>

struct relay_room {
	pthread_mutex_t lock;
	pthread_cond_t appended;
	struct chat_message *log;
	size_t length;
};

struct relay_connection {
	struct relay_room *room;
	uint32_t seat;
	int socket;
};

static inline void *relay_receive(void *argument)
{
	struct relay_connection *connection = argument;
	struct relay_room *room = connection->room;
	struct chat_message message;

	for (unsigned int i = 0; i < chat.messages; i++) {
		chat_read(connection->socket, &message);
		pthread_mutex_lock(&room->lock);
		room->log[room->length++] = message;
		pthread_mutex_unlock(&room->lock);
		pthread_cond_broadcast(&room->appended);
	}
	chat_park();
}

static inline void *relay_send(void *argument)
{
	struct relay_connection *connection = argument;
	struct relay_room *room = connection->room;
	struct chat_message greeting = {0};

	chat_nice(-chat.boost);
	chat_write(connection->socket, &greeting);
	for (size_t next = 0, length;;) {
		pthread_mutex_lock(&room->lock);
		while ((length = room->length) == next)
			pthread_cond_wait(&room->appended, &room->lock);
		pthread_mutex_unlock(&room->lock);
		for (; next < length; next++)
			if (room->log[next].seat != connection->seat)
				chat_write(connection->socket, &room->log[next]);
	}
	return NULL;
}

static inline int relay_listen(void)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int listener = socket(AF_INET, SOCK_STREAM, 0);

	chat_require(listener >= 0, "socket");
	chat_require(bind(listener, (struct sockaddr *)&address, sizeof(address)) == 0, "bind");
	chat_require(listen(listener, CHAT_ROOMS_MAX * CHAT_USERS) == 0, "listen");
	return listener;
}

/* Connects a user to the relay that owns this listening socket. */
static inline int relay_connect(int listener, uint32_t room, uint32_t seat)
{
	struct chat_message hello = {.room = room, .seat = seat};
	struct sockaddr_in address;
	socklen_t length = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	chat_require(fd >= 0, "socket");
	chat_require(getsockname(listener, (struct sockaddr *)&address, &length) == 0, "getsockname");
	chat_require(connect(fd, (struct sockaddr *)&address, length) == 0, "connect");
	chat_write(fd, &hello);
	return fd;
}

static inline void __attribute__((noreturn)) relay_run(int listener)
{
	static struct relay_room rooms[CHAT_ROOMS_MAX];
	static struct relay_connection connections[CHAT_ROOMS_MAX][CHAT_USERS];

	for (unsigned int i = 0; i < chat.rooms; i++) {
		pthread_mutex_init(&rooms[i].lock, NULL);
		pthread_cond_init(&rooms[i].appended, NULL);
		rooms[i].log = calloc(CHAT_USERS * chat.messages, sizeof(struct chat_message));
		chat_require(rooms[i].log != NULL, "calloc");
	}
	for (unsigned int i = 0; i < chat.rooms * CHAT_USERS; i++) {
		int fd = accept(listener, NULL, NULL);
		struct relay_connection *connection;
		struct chat_message hello;

		chat_require(fd >= 0, "accept");
		chat_read(fd, &hello);
		if (hello.room >= chat.rooms || hello.seat >= CHAT_USERS || connections[hello.room][hello.seat].room)
			bench_fail(&chat.options, "another program connected to the relay");
		connection = &connections[hello.room][hello.seat];
		*connection = (struct relay_connection){&rooms[hello.room], hello.seat, fd};
		chat_thread(relay_receive, connection);
		chat_thread(relay_send, connection);
	}
	chat_park();
}

#endif
