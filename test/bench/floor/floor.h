/*
 * The floor of test/bench/compare: the least work that five durable replicas must do for a lock
 * cycle, which is two entries in a replicated log on SQLite. replica.c is the server, and load.c
 * generates its load.
 *
 * The floor is not a lock service. It has no locks, sessions or other state, and its reply is a
 * copy of the request. It has no TLS, RPC framing, encoding or checksums, no elections, heartbeats
 * or recovery, and it never trims its log. Each process has one thread, and exits on any error.
 */
#ifndef CHUBBY_BENCH_FLOOR_H
#define CHUBBY_BENCH_FLOOR_H

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define FLOOR_MESSAGE_BYTES 100
/* The limit on connections, and on the requests in flight. */
#define FLOOR_WORKERS_MAX 64
#define FLOOR_BATCH_BYTES ((size_t)FLOOR_WORKERS_MAX * FLOOR_MESSAGE_BYTES)

static inline void need(bool condition, const char *action)
{
	if (condition)
		return;
	fprintf(stderr, "floor: cannot %s\n", action);
	exit(1);
}

static inline int64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static inline struct sockaddr_in loopback(const char *port)
{
	char *end;
	const unsigned long number = strtoul(port, &end, 10);

	need(*end == '\0' && number > 0 && number <= UINT16_MAX, "parse a port number");
	return (struct sockaddr_in){.sin_family = AF_INET,
				    .sin_port = htons((uint16_t)number),
				    .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}};
}

/* A connection that a listening socket accepts inherits TCP_NODELAY from it. */
static inline int socket_new(void)
{
	const int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;

	need(fd >= 0 && setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0,
	     "create a socket");
	return fd;
}

/* Returns -1 if nothing listens on the port. */
static inline int dial(const char *port)
{
	const struct sockaddr_in address = loopback(port);
	const int fd = socket_new();

	if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	close(fd);
	return -1;
}

static inline void watch(int epoll, int fd)
{
	struct epoll_event event = {.events = EPOLLIN, .data = {.fd = fd}};

	need(epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0, "watch a socket");
}

static inline void send_all(int fd, const void *bytes, size_t size)
{
	need(send(fd, bytes, size, MSG_NOSIGNAL) == (ssize_t)size, "send");
}

/*
 * Waits for at least one message, and receives all that have arrived and fit. `room` is a multiple
 * of the message size. Returns their size, or 0 if the connection has ended.
 */
static inline size_t receive_messages(int fd, unsigned char *bytes, size_t room)
{
	const ssize_t size = recv(fd, bytes, room, 0);
	size_t missing;

	if (size <= 0)
		return 0;
	missing = (FLOOR_MESSAGE_BYTES - (size_t)size % FLOOR_MESSAGE_BYTES) % FLOOR_MESSAGE_BYTES;
	if (missing > 0 && recv(fd, bytes + size, missing, MSG_WAITALL) != (ssize_t)missing)
		return 0;
	return (size_t)size + missing;
}

#endif
