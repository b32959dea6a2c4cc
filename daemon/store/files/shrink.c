/* Incremental vacuum and limits of write-ahead logs; see shrink.h. */
#include "store/store_internal.h"

#define WAL_HEADER_BYTES 32
#define WAL_FRAME_BYTES (24 + STORE_PAGE_BYTES)
#define AUTO_VACUUM_INCREMENTAL 2

static int pragma(sqlite3 *db, const char *name, long long value)
{
	char *sql = mem_format("PRAGMA %s(%lld)", name, value);
	const int rc = db_exec(db, sql);

	free(sql);
	return rc;
}

int vacuum_check(sqlite3 *db, int min_pages, bool *is_due)
{
	int64_t pages = 0, unused = 0, mode = 0;
	int rc = db_number(db, "PRAGMA freelist_count", &unused);

	if (rc != SQLITE_OK || unused < (*is_due ? 1 : min_pages)) {
		*is_due = false;
		return rc;
	}
	rc = db_number(db, "PRAGMA page_count", &pages);
	/* In a file that another tool has rewritten, the steps might never make progress. */
	if (rc == SQLITE_OK)
		rc = db_number(db, "PRAGMA auto_vacuum", &mode);
	*is_due = mode == AUTO_VACUUM_INCREMENTAL && (*is_due || unused >= pages / 8);
	return rc;
}

int vacuum_step(sqlite3 *db, int pages)
{
	CHECK(pages > 0); /* 0 would mean all pages */
	return pragma(db, "incremental_vacuum", pages);
}

/* The WAL is cut at the end of a frame, so that what remains never looks like a torn write. */
int wal_retain(sqlite3 *db, int frames)
{
	return pragma(db, "journal_size_limit",
		      WAL_HEADER_BYTES + (long long)frames * WAL_FRAME_BYTES);
}

int wal_restart(sqlite3 *db)
{
	const int rc = sqlite3_wal_checkpoint_v2(db, NULL, SQLITE_CHECKPOINT_RESTART, NULL, NULL);

	return rc == SQLITE_BUSY || rc == SQLITE_LOCKED ? SQLITE_OK : rc;
}
