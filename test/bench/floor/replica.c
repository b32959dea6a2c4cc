/*
 * One replica of the floor; see floor.h.
 *
 *   floor_replica FILE PORT            a follower
 *   floor_replica FILE PORT PORT...    the master, with the ports of its four followers
 *
 * The master collects the requests that have arrived into a batch. It and the first two followers
 * commit the batch at the same time, and the master replies when all three have synced it. As in
 * chubby, the other two followers receive the accumulated batches every 25 ms.
 */
#include <sqlite3.h>

#include "floor.h"

#define FOLLOWERS 4
#define QUORUM_FOLLOWERS 2
#define BACKLOG_MS 25
#define BACKLOG_BYTES (64 * FLOOR_BATCH_BYTES)
#define DIAL_ATTEMPTS 6000
#define DIAL_INTERVAL_US 10000

/*
 * The table `filler` grows the write-ahead log to the size at which SQLite reuses it, as in a
 * replica that has run for a while. A sync of a growing file would be slower.
 */
static const char schema_sql[] =
	"PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
	"CREATE TABLE log(slot INTEGER PRIMARY KEY, batch BLOB);"
	"CREATE TABLE filler(bytes); INSERT INTO filler VALUES(zeroblob(4200000))";

struct master {
	sqlite3_stmt *append;
	int epoll, listener, followers[FOLLOWERS];
	uint64_t log_bytes;
	/* What the followers outside the quorum have not received, and when they must. */
	unsigned char backlog[BACKLOG_BYTES];
	size_t backlog_bytes;
	int64_t backlog_due_ns;
};

/* The part of a batch that came from one connection. */
struct part {
	int fd;
	size_t size;
};

/* Returns the statement that appends to the new log. */
static sqlite3_stmt *log_create(const char *path)
{
	sqlite3 *db;
	sqlite3_stmt *append;

	need(sqlite3_open(path, &db) == SQLITE_OK &&
		     sqlite3_exec(db, schema_sql, NULL, NULL, NULL) == SQLITE_OK,
	     "create a new log");
	need(sqlite3_prepare_v2(db, "INSERT INTO log(batch) VALUES(?1)", -1, &append, NULL) ==
		     SQLITE_OK,
	     "prepare a statement");
	return append;
}

static void log_commit(sqlite3_stmt *append, const unsigned char *batch, size_t size)
{
	need(sqlite3_bind_blob(append, 1, batch, (int)size, SQLITE_STATIC) == SQLITE_OK &&
		     sqlite3_step(append) == SQLITE_DONE && sqlite3_reset(append) == SQLITE_OK,
	     "commit");
}

static int listen_on(const char *port)
{
	const struct sockaddr_in address = loopback(port);
	const int fd = socket_new();

	need(bind(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 &&
		     listen(fd, FLOOR_WORKERS_MAX) == 0,
	     "listen");
	return fd;
}

/* An acknowledgement is the number of bytes that the follower has synced so far. */
static void follow(sqlite3_stmt *append, int listener)
{
	static unsigned char batch[BACKLOG_BYTES];
	const int fd = accept(listener, NULL, NULL);
	uint64_t log_bytes = 0;
	size_t size;

	need(fd >= 0, "accept the master");
	while ((size = receive_messages(fd, batch, sizeof(batch))) > 0) {
		log_commit(append, batch, size);
		log_bytes += size;
		send_all(fd, &log_bytes, sizeof(log_bytes));
	}
}

static int dial_follower(const char *port)
{
	int fd = dial(port);

	for (int i = 1; fd < 0 && i < DIAL_ATTEMPTS; i++) {
		usleep(DIAL_INTERVAL_US);
		fd = dial(port);
	}
	need(fd >= 0, "reach a follower");
	return fd;
}

static void await_sync(int follower, uint64_t log_bytes)
{
	for (uint64_t synced = 0; synced < log_bytes;)
		need(recv(follower, &synced, sizeof(synced), MSG_WAITALL) == sizeof(synced),
		     "receive an acknowledgement");
}

static void send_backlog(struct master *m)
{
	for (int i = QUORUM_FOLLOWERS; i < FOLLOWERS; i++) {
		uint64_t unneeded[16];

		/* Unread acknowledgements would eventually block the follower. */
		(void)recv(m->followers[i], unneeded, sizeof(unneeded), MSG_DONTWAIT);
		send_all(m->followers[i], m->backlog, m->backlog_bytes);
	}
	m->backlog_bytes = 0;
}

static void replicate(struct master *m, const unsigned char *batch, size_t size)
{
	for (int i = 0; i < QUORUM_FOLLOWERS; i++)
		send_all(m->followers[i], batch, size);
	log_commit(m->append, batch, size);
	m->log_bytes += size;
	for (int i = 0; i < QUORUM_FOLLOWERS; i++)
		await_sync(m->followers[i], m->log_bytes);
}

static void serve_batch(struct master *m)
{
	unsigned char *const batch = m->backlog + m->backlog_bytes;
	struct epoll_event events[FLOOR_WORKERS_MAX];
	struct part parts[FLOOR_WORKERS_MAX];
	const int ready = epoll_wait(m->epoll, events, FLOOR_WORKERS_MAX,
				     m->backlog_bytes > 0 ? BACKLOG_MS : -1);
	size_t size = 0, count = 0;

	for (int i = 0; i < ready && size < FLOOR_BATCH_BYTES; i++) {
		struct part part = {.fd = events[i].data.fd};

		if (part.fd == m->listener) {
			watch(m->epoll, accept(m->listener, NULL, NULL));
			continue;
		}
		part.size = receive_messages(part.fd, batch + size, FLOOR_BATCH_BYTES - size);
		size += part.size;
		if (part.size > 0)
			parts[count++] = part;
		else
			close(part.fd);
	}
	if (size == 0)
		return;
	replicate(m, batch, size);
	for (size_t i = 0, at = 0; i < count; at += parts[i++].size)
		send_all(parts[i].fd, batch + at, parts[i].size);
	if (m->backlog_bytes == 0)
		m->backlog_due_ns = now_ns() + BACKLOG_MS * INT64_C(1000000);
	m->backlog_bytes += size;
}

/* The master listens last, so an open port means that all five replicas are ready. */
static _Noreturn void lead(sqlite3_stmt *append, const char *port, char **follower_ports)
{
	static struct master m;

	m.append = append;
	for (int i = 0; i < FOLLOWERS; i++)
		m.followers[i] = dial_follower(follower_ports[i]);
	m.epoll = epoll_create1(0);
	m.listener = listen_on(port);
	watch(m.epoll, m.listener);
	for (;;) {
		serve_batch(&m);
		if (m.backlog_bytes > BACKLOG_BYTES - FLOOR_BATCH_BYTES ||
		    (m.backlog_bytes > 0 && now_ns() >= m.backlog_due_ns))
			send_backlog(&m);
	}
}

int main(int argc, char **argv)
{
	sqlite3_stmt *append;

	if (argc != 3 && argc != 3 + FOLLOWERS) {
		fputs("usage: floor_replica FILE PORT [PORT PORT PORT PORT]\n", stderr);
		return 64;
	}
	append = log_create(argv[1]);
	if (argc > 3)
		lead(append, argv[2], argv + 3);
	follow(append, listen_on(argv[2]));
	return 0;
}
