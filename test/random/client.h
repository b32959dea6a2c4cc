/*
 * A client of the random test: a process whose threads share a connection, and each take one action
 * after the other. It uses the library through chubby.h alone, and judges each answer at once.
 *
 *   client.c   the process, its connections and threads; which errors are allowed
 *   files.c    reads, writes, closes, names
 *   locks.c    locks, and the writes that they protect
 *   watches.c  events
 *   ledger.h   what all clients know
 */
#ifndef CHUBBY_TEST_RANDOM_CLIENT_H
#define CHUBBY_TEST_RANDOM_CLIENT_H

#include <inttypes.h>
#include <pthread.h>

#include "base/rng.h"
#include "ledger.h"

#define WATCHED_DIRECTORY "/ls/local/watched"
#define NAMES_DIRECTORY "/ls/local/names"
#define CODE(name) (UINT64_C(1) << CHUBBY_##name)

struct path {
	char text[48];
};

struct connection {
	struct chubby *cell;
	bool has_time_limit;
	struct chubby_handle *files[WATCHED_FILES + SHARED_LOCKS];
	atomic_bool is_over;     /* its threads are to end */
	atomic_bool must_expire; /* a call has ended as it does only in an expired session */
	atomic_int news;         /* the last event of the session; 0: none */
};

struct worker {
	struct connection *connection;
	struct chubby *cell;
	struct rng rng;
	struct chubby_error error; /* of its last call that failed */
	int role;
	pthread_t thread;
	_Atomic(const char *) action; /* NULL: the thread has ended */
};

/* What is counted beside the actions. `run` fails if too little has happened. */
enum count {
	COUNT_CACHE_HITS,
	COUNT_GRANTS,
	COUNT_CANCELLED,
	COUNT_EVENTS,
	COUNT_WHOLE_WATCHES,
	COUNT_BURST_WRITES,
	COUNT_EXPIRED,
	COUNT_EXITS,
	COUNT_END,
};

struct path file_path(uint64_t file);
struct path lock_path(uint64_t lock);
/* Draws a number below `bound`, and waits for up to so many milliseconds. */
uint64_t draw(struct worker *w, uint64_t bound);
void linger(struct worker *w, uint64_t most_ms);
/* Judge the code of a read and of a change, and return whether it is CHUBBY_OK. `allowed` has the
 * codes that this call may return beside those of all such calls. */
bool read_ok(struct worker *w, enum chubby_code code, uint64_t allowed);
bool change_ok(struct worker *w, enum chubby_code code, uint64_t allowed);
/* Judges the code of a function that asks nobody. */
void started(struct worker *w, enum chubby_code code);
/* Opens a node that exists; NULL: the cell did not answer. */
struct chubby_handle *node_open(struct worker *w, const char *path, int flags);

/* ---- files.c -------------------------------------------------------------------------------- */
void nodes_make(struct worker *w);
void read_by_path(struct worker *w);
void read_by_handle(struct worker *w);
void read_quiet_file(struct worker *w);
void read_by_new_handle(struct worker *w);
void read_in_background(struct worker *w);
void read_beside_close(struct worker *w);
void write_at_once(struct worker *w);
/* Returns whether a write of a busy file has succeeded. */
bool write_succeeds(struct worker *w);
void write_if_unchanged(struct worker *w);
void write_and_cancel(struct worker *w);
void name_read(struct worker *w);
void name_raise(struct worker *w);

/* ---- locks.c -------------------------------------------------------------------------------- */
void lock_by_path(struct worker *w);
void lock_and_write(struct worker *w);
void lock_and_give_up(struct worker *w);
/* Lets many sessions write under their locks at once, when a line comes on standard input. */
void burst(struct worker *w);

/* ---- watches.c ------------------------------------------------------------------------------ */
void watch_file(struct worker *w);
void watch_directory(struct worker *w);
void follow_feed(struct worker *w);

#endif
