/*
 * The load generator of the floor; see floor.h. It reads the commands `connect` and `lock` that
 * generators.py describes, and connects only to loopback.
 *
 * One thread runs all workers. A request starts with its worker's number, and a lock cycle is two
 * requests, one after the other.
 */
#include <inttypes.h>

#include "floor.h"

struct connections {
	int epoll, fds[FLOOR_WORKERS_MAX];
	size_t count;
};

struct worker {
	int64_t began_ns;
	bool is_holding;
};

struct sample {
	int64_t until_ns;
	struct worker workers[FLOOR_WORKERS_MAX];
	size_t running;
	int64_t *cycles_ns; /* owned */
	size_t count, capacity;
};

static void reconnect(struct connections *c, const char *port, size_t count)
{
	need(count <= FLOOR_WORKERS_MAX, "open so many connections");
	while (c->count > 0)
		close(c->fds[--c->count]);
	for (; c->count < count; c->count++) {
		c->fds[c->count] = dial(port);
		need(c->fds[c->count] >= 0, "reach the master");
		watch(c->epoll, c->fds[c->count]);
	}
	printf("%zu\n", count);
}

static void record(struct sample *s, int64_t cycle_ns)
{
	if (s->count == s->capacity) {
		s->capacity = 2 * s->capacity + 1024;
		s->cycles_ns = reallocarray(s->cycles_ns, s->capacity, sizeof(*s->cycles_ns));
		need(s->cycles_ns != NULL, "allocate memory");
	}
	s->cycles_ns[s->count++] = cycle_ns;
}

/* Handles a reply. Returns whether its worker sends another request. */
static bool advance(struct sample *s, struct worker *w, int64_t at_ns)
{
	w->is_holding = !w->is_holding;
	if (w->is_holding)
		return true;
	record(s, at_ns - w->began_ns);
	w->began_ns = at_ns;
	if (at_ns < s->until_ns)
		return true;
	s->running--;
	return false;
}

/* The workers of one connection send their next requests together. */
static void serve_connection(struct sample *s, int fd)
{
	unsigned char messages[FLOOR_BATCH_BYTES];
	const size_t received = receive_messages(fd, messages, sizeof(messages));
	const int64_t at_ns = now_ns();
	size_t size = 0;

	need(received > 0, "receive a reply");
	for (size_t at = 0; at < received; at += FLOOR_MESSAGE_BYTES) {
		need(messages[at] < FLOOR_WORKERS_MAX, "understand a reply");
		if (advance(s, &s->workers[messages[at]], at_ns)) {
			messages[size] = messages[at];
			size += FLOOR_MESSAGE_BYTES;
		}
	}
	if (size > 0)
		send_all(fd, messages, size);
}

static int by_value(const void *a, const void *b)
{
	const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x > y) - (x < y);
}

static void measure(const struct connections *c, size_t workers, size_t used, int64_t window_ns)
{
	const int64_t began_ns = now_ns();
	struct sample s = {.until_ns = began_ns + window_ns, .running = workers};
	int64_t took_ns;

	need(workers > 0 && workers <= FLOOR_WORKERS_MAX && used > 0 && used <= c->count,
	     "run these numbers of workers and connections");
	for (size_t i = 0; i < workers; i++) {
		const unsigned char request[FLOOR_MESSAGE_BYTES] = {(unsigned char)i};

		s.workers[i].began_ns = now_ns();
		send_all(c->fds[i % used], request, sizeof(request));
	}
	while (s.running > 0) {
		struct epoll_event events[FLOOR_WORKERS_MAX];
		const int ready = epoll_wait(c->epoll, events, FLOOR_WORKERS_MAX, -1);

		for (int i = 0; i < ready; i++)
			serve_connection(&s, events[i].data.fd);
	}
	took_ns = now_ns() - began_ns;
	need(s.cycles_ns != NULL, "complete a cycle");
	qsort(s.cycles_ns, s.count, sizeof(*s.cycles_ns), by_value);
	printf("%zu %" PRId64 " %" PRId64 " %" PRId64 "\n", s.count, took_ns,
	       s.cycles_ns[s.count / 2], s.cycles_ns[s.count * 99 / 100]);
	free(s.cycles_ns);
}

int main(void)
{
	struct connections c = {.epoll = epoll_create1(0)};
	char line[256], port[6];
	size_t workers, count;
	int64_t window_ns;

	while (fgets(line, sizeof(line), stdin) != NULL) {
		if (sscanf(line, "connect 127.0.0.1:%5s %zu", port, &count) == 2)
			reconnect(&c, port, count);
		else if (sscanf(line, "lock %zu %zu %" SCNd64, &workers, &count, &window_ns) == 3)
			measure(&c, workers, count, window_ns);
		else
			need(false, "understand a command");
		fflush(stdout);
	}
	return 0;
}
