/*
 * An SQLite table that refuses writers without a valid lock. This is the storage's part of fencing.
 *
 * The storage remembers the largest token that it has seen for each lock, and refuses every smaller
 * one. So a holder gives it its token before it reads anything: from then on no earlier holder can
 * change the data. It sends the token again with each write, since it may lose the lock meanwhile.
 */
#ifndef FENCED_TABLE_H
#define FENCED_TABLE_H

#include <stdbool.h>
#include <stdint.h>

struct sqlite3;

enum fenced_result {
	FENCED_WRITTEN = 0,
	FENCED_REFUSED = 3, /* a larger token was here already: the writer lost its lock */
	FENCED_FAILED = 1,  /* the database's own error, in sqlite3_errmsg() */
};

/* One holder of a lock. */
struct fence {
	const char *begin; /* begins a fenced transaction; see chubby_hold_fence_sql() */
	uint64_t token;    /* is stored with each row, for display */
};

/* Opens a database in which `chubby fence install` has run, and creates the tables if they are
 * missing; NULL on failure. The caller closes it with sqlite3_close(). */
struct sqlite3 *fenced_open(const char *file);

/* Gives the storage the token. Do this first under the lock, before you read anything. */
enum fenced_result fenced_take(struct sqlite3 *db, const struct fence *f);

/* Writes `value` under `name`. */
enum fenced_result fenced_write(struct sqlite3 *db, const struct fence *f, const char *name,
				const char *value);

/* Copies the value, "" if there is none; false on failure. */
bool fenced_read(struct sqlite3 *db, const char *name, char *ret_value, int size_bytes,
		 uint64_t *ret_token);

#endif
