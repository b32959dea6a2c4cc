#include "net/accept/local_relay.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/time.h"

#include <errno.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#define PIECE_BYTES ((size_t)64 << 10)
#define EVENTS_AT_ONCE 64
#define ENDING_TIMEOUT_NS NS_PER_S

struct relay_end {
	int fd;
	uint32_t events;      /* that epoll reports; 0: the socket is not in its set */
	struct buffer unsent; /* at most one piece, for which this socket had no room */
	size_t sent;          /* of that piece */
	struct relay_end *other;
	struct relay_pair *pair;
};

struct relay_pair {
	struct relay_end ends[2];
	bool is_over;
	struct relay_pair *prev, *next;
};

struct local_relay {
	int epoll, stop;
	pthread_t thread;
	pthread_mutex_t lock;           /* guards the pairs */
	struct relay_pair *open, *over; /* owned */
	uint8_t piece[PIECE_BYTES];
};

/* A socket is read only when the other one has taken the previous piece. A socket without events
 * leaves the set, because epoll would report its hangup regardless. False: epoll has no room. */
static bool watch(const struct local_relay *r, struct relay_end *e)
{
	const uint32_t before = e->events;
	struct epoll_event event = {.data.ptr = e};
	int operation = EPOLL_CTL_MOD;

	event.events = (e->other->unsent.size == 0 ? EPOLLIN : 0) |
		       (e->unsent.size > 0 ? EPOLLOUT : 0);
	e->events = event.events;
	if (before == 0 || event.events == 0)
		operation = before == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_DEL;
	return event.events == before || epoll_ctl(r->epoll, operation, e->fd, &event) == 0;
}

/* Sends what fits, and returns the number of bytes that the caller may discard. If the receiver has
 * closed its socket, all bytes are discarded, but the relay still reads what it had sent. */
static size_t send_some(const struct relay_end *e, const uint8_t *data, size_t size)
{
	const ssize_t n = send(e->fd, data, size, MSG_NOSIGNAL);

	if (n >= 0)
		return (size_t)n;
	return errno == EAGAIN || errno == EINTR ? 0 : size;
}

/* Returns false when the socket has ended. */
static bool serve(struct local_relay *r, struct relay_end *e)
{
	ssize_t n;
	size_t sent;

	if (e->unsent.size > 0) {
		e->sent += send_some(e, e->unsent.data + e->sent, e->unsent.size - e->sent);
		if (e->sent == e->unsent.size) {
			buffer_release(&e->unsent);
			e->sent = 0;
		}
	}
	if (e->other->unsent.size > 0)
		return true;
	n = recv(e->fd, r->piece, sizeof(r->piece), 0);
	if (n <= 0)
		return n < 0 && (errno == EAGAIN || errno == EINTR);
	sent = send_some(e->other, r->piece, (size_t)n);
	if (sent < (size_t)n)
		CHECK(buffer_append(&e->other->unsent,
				    (struct bytes){r->piece + sent, (size_t)n - sent}));
	return true;
}

/* Later events of the same batch may refer to the pair, so it is freed afterwards. */
static void pair_end(struct local_relay *r, struct relay_pair *p)
{
	p->is_over = true;
	DL_DELETE(r->open, p);
	DL_APPEND(r->over, p);
}

static void pairs_free(const struct local_relay *r, struct relay_pair **list)
{
	while (*list != NULL) {
		struct relay_pair *p = *list;

		*list = p->next;
		for (int i = 0; i < 2; i++) {
			/* close() would not remove a socket that a child process has inherited. */
			(void)epoll_ctl(r->epoll, EPOLL_CTL_DEL, p->ends[i].fd, NULL);
			close(p->ends[i].fd);
			buffer_release(&p->ends[i].unsent);
		}
		free(p);
	}
}

static void *relay_main(void *context)
{
	struct local_relay *r = context;
	struct epoll_event events[EVENTS_AT_ONCE];
	int64_t end_ns = TIME_NEVER;
	int count;

	pthread_setname_np(pthread_self(), "local-relay");
	do {
		count = epoll_wait(r->epoll, events, EVENTS_AT_ONCE, end_ns == TIME_NEVER ? -1 : 0);
		pthread_mutex_lock(&r->lock);
		for (int i = 0; i < count; i++) {
			struct relay_end *e = events[i].data.ptr;

			if (e == NULL)
				end_ns = clock_now_ns() + ENDING_TIMEOUT_NS;
			else if (!e->pair->is_over &&
				 !(serve(r, e) && watch(r, e) && watch(r, e->other)))
				pair_end(r, e->pair);
		}
		pairs_free(r, &r->over);
		pthread_mutex_unlock(&r->lock);
	} while (end_ns == TIME_NEVER || (count != 0 && clock_now_ns() < end_ns));
	return NULL;
}

struct local_relay *local_relay_new(void)
{
	struct local_relay *r = mem_zalloc(sizeof(*r));
	struct epoll_event event = {.events = EPOLLIN | EPOLLONESHOT, .data.ptr = NULL};

	r->epoll = epoll_create1(EPOLL_CLOEXEC);
	r->stop = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	CHECK(r->epoll >= 0 && r->stop >= 0);
	CHECK(epoll_ctl(r->epoll, EPOLL_CTL_ADD, r->stop, &event) == 0);
	CHECK(pthread_mutex_init(&r->lock, NULL) == 0);
	CHECK(pthread_create(&r->thread, NULL, relay_main, r) == 0);
	return r;
}

void local_relay_add(struct local_relay *r, int client_fd, int server_fd)
{
	struct relay_pair *p = mem_zalloc(sizeof(*p));

	for (int i = 0; i < 2; i++) {
		p->ends[i] = (struct relay_end){.fd = i == 0 ? client_fd : server_fd,
						.other = &p->ends[1 - i],
						.pair = p};
		buffer_init(&p->ends[i].unsent, PIECE_BYTES);
	}
	pthread_mutex_lock(&r->lock);
	if (watch(r, &p->ends[0]) && watch(r, &p->ends[1])) {
		DL_APPEND(r->open, p);
	} else {
		/* The relay thread frees the pair, because it may already have an event for it. */
		(void)shutdown(client_fd, SHUT_RDWR);
		(void)shutdown(server_fd, SHUT_RDWR);
		p->is_over = true;
		DL_APPEND(r->over, p);
	}
	pthread_mutex_unlock(&r->lock);
}

void local_relay_free(struct local_relay *r)
{
	const uint64_t one = 1;

	if (r == NULL)
		return;
	CHECK(write(r->stop, &one, sizeof(one)) == sizeof(one));
	CHECK(pthread_join(r->thread, NULL) == 0);
	pairs_free(r, &r->open);
	pairs_free(r, &r->over);
	pthread_mutex_destroy(&r->lock);
	close(r->stop);
	close(r->epoll);
	free(r);
}
