/*
 * udpflood SECONDS [ADDRESS...] - measures the kernel's raw UDP throughput, without a protocol, encryption or clients.
 *
 * With addresses, it sends GSO batches of full datagrams to each in turn until it is killed. Without addresses, it is a
 * receiver: it prints "bound", warms up, measures for SECONDS, and prints the bytes received per second. A receiver
 * sleeps between reads instead of blocking, so that the sender does not pay for waking it.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define PORT 15406
/* A datagram fills an MTU of 1500 bytes, and a batch is as many datagrams as fit into one send of 64 KiB. */
#define DATAGRAM 1472
#define BATCH 44
/* The number of buffers that one recvmmsg() call can fill. */
#define READS 32
#define BUFFER_BYTES (4 << 20)
#define WARM_UP_SECONDS 0.3
#define NAP_MICROSECONDS 200

static char buffers[READS][65536];

static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void check(int result, const char *what)
{
	if (result < 0) {
		perror(what);
		exit(1);
	}
}

static void flood(int fd, char **addresses, int count)
{
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(PORT)};

	check(setsockopt(fd, SOL_UDP, UDP_SEGMENT, &(int){DATAGRAM}, sizeof(int)), "udpflood: UDP_SEGMENT");
	for (int next = 0;; next = (next + 1) % count) {
		to.sin_addr.s_addr = inet_addr(addresses[next]);
		check((int)sendto(fd, buffers[0], BATCH * DATAGRAM, 0, (struct sockaddr *)&to, sizeof(to)), "udpflood: send");
	}
}

/* The bytes per second that arrive from now on. */
static double receive(int fd, double seconds)
{
	struct mmsghdr messages[READS];
	struct iovec parts[READS];
	double start = now(), bytes = 0;

	for (int at = 0; at < READS; at++) {
		parts[at] = (struct iovec){buffers[at], sizeof(buffers[at])};
		messages[at].msg_hdr = (struct msghdr){.msg_iov = &parts[at], .msg_iovlen = 1};
	}
	while (now() < start + seconds) {
		int count = recvmmsg(fd, messages, READS, MSG_DONTWAIT, NULL);

		for (int at = 0; at < count; at++)
			bytes += messages[at].msg_len;
		if (count < READS)
			usleep(NAP_MICROSECONDS);
	}
	return bytes / (now() - start);
}

int main(int argc, char **argv)
{
	struct sockaddr_in own = {.sin_family = AF_INET, .sin_port = htons(PORT)};
	int fd = socket(AF_INET, SOCK_DGRAM, 0);

	if (argc < 2 || !(atof(argv[1]) > 0)) {
		fputs("usage: udpflood SECONDS [ADDRESS...]\n", stderr);
		return 2;
	}
	check(fd, "udpflood: socket");
	if (argc > 2)
		flood(fd, argv + 2, argc - 2);
	setvbuf(stdout, NULL, _IOLBF, 0);
	check(setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &(int){BUFFER_BYTES}, sizeof(int)), "udpflood: SO_RCVBUFFORCE");
	check(setsockopt(fd, SOL_UDP, UDP_GRO, &(int){1}, sizeof(int)), "udpflood: UDP_GRO");
	check(bind(fd, (struct sockaddr *)&own, sizeof(own)), "udpflood: bind");
	puts("bound");
	check((int)recv(fd, buffers[0], sizeof(buffers[0]), 0), "udpflood: receive");
	receive(fd, WARM_UP_SECONDS);
	printf("{\"bytes_per_second\": %.0f}\n", receive(fd, atof(argv[1])));
	/* Keep the port open. A closed one would answer with ICMP errors while another receiver still measures. */
	pause();
	return 0;
}
