/*
 * shrink: returns the unused space of a database and of its write-ahead log (WAL) to the system.
 *
 * All releases create their databases with auto_vacuum=INCREMENTAL. A vacuum step is therefore an
 * ordinary transaction that moves a few pages from the end of the file, and changes no format. The
 * file gets shorter at the next complete checkpoint. All functions return SQLite's result codes.
 */
#ifndef CHUBBY_STORE_SHRINK_H
#define CHUBBY_STORE_SHRINK_H

#include "base/error.h"

#include <sqlite3.h>
#include <stdbool.h>

/* Updates *is_due. A vacuum begins when an eighth of the file and `min_pages` are unused, and
 * continues until no page is. */
MUST_USE int vacuum_check(sqlite3 *db, int min_pages, bool *is_due);
MUST_USE int vacuum_step(sqlite3 *db, int pages);

/* Sets the length to which a longer WAL is cut when it restarts. */
MUST_USE int wal_retain(sqlite3 *db, int frames);
/* Copies the whole WAL and waits for its readers, so that the next commit restarts it. Gives up
 * without an error if they take seconds. */
MUST_USE int wal_restart(sqlite3 *db);

#endif
